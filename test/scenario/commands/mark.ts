import type { Command } from "../command.js";

export const mark: Command = {
  usage: "mark NODE: records the node's term and leader, for `successor` and `unmoved`",
  async run(world, args) {
    const { term, leader_id } = await world.health(args.word(0, "the node"));
    world.mark = { term, leader: leader_id };
    return "remembered";
  },
};
