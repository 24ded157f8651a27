import type { Command } from "../command.ts";

export const compacted: Command = {
  usage: "compacted NODE: waits until the start of the log is truncated",
  async run(context, args) {
    const id = args.word(0, "the node");
    await context.until("the log is compacted", async () => {
      const { body } = await context.request(id, "GET", "/admin/wal/position");
      return body.first_index > 1;
    });
    return "compacted";
  },
};
