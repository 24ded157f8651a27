import type { Command } from "../command.ts";

export const mark: Command = {
  usage: "mark NODE: records the node's term and leader, for `successor` and `unmoved`",
  async run(context, args) {
    const { term, leader_id } = await context.health(args.word(0, "the node"));
    context.mark = { term, leader: leader_id };
    return "recorded";
  },
};
