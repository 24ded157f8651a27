import type { Command } from "../command.ts";

export const unmoved: Command = {
  usage: "unmoved NODE,…: checks that the term and the leader are those that `mark` recorded",
  async run(context, args) {
    const { term, leader } = context.mark;
    for (const id of args.list(0, "the nodes")) {
      const now = await context.health(id);
      if (now.term !== term || now.leader_id !== leader) {
        return `${id}: changed from leader ${leader} in term ${term} to ${now.leader_id} in term ${now.term}`;
      }
    }
    return "unchanged";
  },
};
