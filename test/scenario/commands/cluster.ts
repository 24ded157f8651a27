import { Arguments } from "../arguments.ts";
import type { Command } from "../command.ts";
import { lead } from "./lead.ts";
import { configure } from "./start.ts";

export const cluster: Command = {
  usage:
    "cluster NODE,… [election=D] …: bootstraps a Raft cluster and makes the first node its leader",
  async run(context, args) {
    const ids = args.list(0, "the nodes");
    const given = new Arguments(
      `${ids.join(",")} mode=raft founders=${ids.length === 1 ? "alone" : ids.join(",")}`,
    );
    await configure(context, ids, given);
    const members = await configure(context, ids, args);
    args.finish();
    await Promise.all(members.map((member) => member.start()));
    return lead.run(context, new Arguments(ids[0] as string));
  },
};
