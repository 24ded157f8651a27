import type { Command } from "../command.ts";

export const position: Command = {
  usage: "position NAME: prints the last and applied indexes of an embedded replicator",
  async run(context, args) {
    const { lastIndex, appliedIndex } = await context.library(args.word(0, "the name")).health();
    return `logged ${lastIndex}, applied ${appliedIndex}`;
  },
};
