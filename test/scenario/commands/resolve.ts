import type { Command } from "../command.ts";
import { listConflicts } from "./conflicts.ts";

export const resolve: Command = {
  usage:
    "resolve NODE KEY [keep=REGION] [value=TEXT]: resolves the key's conflict with one region's value or a new one",
  async run(context, args) {
    const id = args.word(0, "the node");
    const key = args.word(1, "the key");
    const [keep, value] = [args.text("keep"), args.text("value")];
    const conflict = (await listConflicts(context, id)).find((one) => one.key === key);
    if (conflict === undefined) throw new Error(`${id} lists no conflict for ${key}`);
    const loser = conflict.losers.find(({ origin }) => origin === keep);
    const choice =
      value !== undefined
        ? { value }
        : loser === undefined
          ? { keep: "winner" }
          : { keep: "loser", origin: loser.origin, seq: loser.seq };
    const route = `/admin/conflicts/${encodeURIComponent(conflict.id)}/resolve`;
    const { status, body } = await context.request(id, "POST", route, choice);
    return status === 200 ? "done" : `refused ${status} ${body.code}`;
  },
};
