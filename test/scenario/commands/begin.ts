import type { Command } from "../command.ts";

export const begin: Command = {
  usage: "begin NAME,…",
  async run(context, args) {
    await Promise.all(args.list(0, "the names").map((name) => context.library(name).start()));
    return "started";
  },
};
