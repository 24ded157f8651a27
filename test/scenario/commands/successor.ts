import type { Command } from "../command.ts";

export const successor: Command = {
  usage:
    "successor NODE,…: waits until exactly one of the nodes leads, in a later term than `mark` recorded",
  async run(context, args) {
    const ids = args.list(0, "the nodes");
    await context.until("a new leader is elected", async () => {
      const all = await Promise.all(ids.map((id) => context.health(id)));
      const leaders = all.filter(({ is_leader }) => is_leader);
      const term = leaders[0]?.term;
      return (
        leaders.length === 1 && term > context.mark.term && all.every((one) => one.term === term)
      );
    });
    return "leader elected in a later term";
  },
};
