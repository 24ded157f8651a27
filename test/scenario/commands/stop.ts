import type { Command } from "../command.ts";

export const stop: Command = {
  usage: "stop NODE,…",
  async run(context, args) {
    await Promise.all(args.list(0, "the nodes").map((id) => context.member(id).stop()));
    return "stopped";
  },
};
