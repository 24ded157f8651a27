import type { Command } from "../command.ts";

export const end: Command = {
  usage: "end NAME,…",
  async run(context, args) {
    await Promise.all(args.list(0, "the names").map((name) => context.library(name).shutdown()));
    return "closed";
  },
};
