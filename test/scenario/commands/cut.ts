import type { Command } from "../command.ts";

export const cut: Command = {
  usage:
    "cut NODE,… [from=NODE,…] [ways=both|in|out]: partitions the nodes from the given ones, or from all others, until `heal`",
  async run(context, args) {
    const ids = args.list(0, "the nodes");
    const ways = args.text("ways") ?? "both";
    const from = args.text("from")?.split(",");
    for (const id of ids) {
      for (const other of from ?? context.links.others(id)) {
        if (ways !== "in") context.links.cut(id, other);
        if (ways !== "out") context.links.cut(other, id);
      }
    }
    return "partitioned";
  },
};
