import { Arguments } from "../arguments.ts";
import type { Command } from "../command.ts";
import { configure } from "./start.ts";

export const pair: Command = {
  usage:
    "pair NODE,… [witness=NODE] [sync=M] …: starts the first node as primary and the others as its standbys",
  async run(context, args) {
    const ids = args.list(0, "the nodes");
    const [primary, ...standbys] = ids;
    const common = `mode=ha_standby pair=${ids.join(",")}`;
    await configure(context, ids, new Arguments(`${ids.join(",")} ${common}`));
    await configure(context, standbys, new Arguments("role=standby"));
    await configure(context, [primary as string], new Arguments("role=primary"));
    const members = await configure(context, ids, args);
    args.finish();
    await Promise.all(members.map((member) => member.start()));
    await context.until(`${primary} is primary, and the standbys are in sync`, async () => {
      const all = await Promise.all(ids.map((id) => context.health(id)));
      if (all.every(({ is_leader, in_sync }, at) => (at === 0 ? is_leader : in_sync))) return true;
      throw new Error(
        all.map(({ role, reason }, at) => `${ids[at]} is ${role} (${reason})`).join(),
      );
    });
    return `${primary} is primary, the others are in sync`;
  },
};
