import type { Command } from "../command.ts";

export const lead: Command = {
  usage: "lead NODE: transfers leadership to the node, unless it is the leader",
  async run(context, args) {
    const id = args.word(0, "the node");
    await context.until(`${id} leads`, async () => {
      const { is_leader, leader_id } = await context.health(id);
      if (is_leader) return (await context.request(id, "GET", "/leader")).status === 200;
      if (leader_id === null) return false;
      await context.request(id, "POST", "/admin/cluster/transfer-leadership", { target: id });
      return false;
    });
    return `${id} leads`;
  },
};
