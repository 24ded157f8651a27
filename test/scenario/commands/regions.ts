import { modeEnvironment } from "../../../cmd/testing/launcher/index.ts";
import { Arguments } from "../arguments.ts";
import type { Command } from "../command.ts";
import { lead } from "./lead.ts";
import { environmentOf } from "./start.ts";

export const regions: Command = {
  usage:
    "regions REGION=NODE,… … [primary=REGION] [strategy=S] [cross=M] [election=D] …: starts a Raft cluster per region, or one for all, led by its first node",
  async run(context, args) {
    const settings = environmentOf(args);
    const primary = settings.NORNICDB_CLUSTER_PRIMARY_REGION;
    const all = args.rest().map(([name, nodes]) => ({ name, nodes }));
    const byRegion = Object.fromEntries(all.map(({ name, nodes }) => [name, nodes.split(",")]));
    await Promise.all(
      Object.values(byRegion).flatMap((ids) => ids.map((id) => context.ensureMember(id))),
    );
    const topology = { mode: "multi_region", regions: byRegion } as const;
    const address = (id: string) => context.member(id).address;
    for (const ids of Object.values(byRegion)) {
      const members = ids.map((id) => context.member(id));
      for (const member of members) {
        member.configure({
          // Clears the list that a restarted node may have from an earlier command.
          NORNICDB_CLUSTER_REMOTE_REGIONS: "",
          ...modeEnvironment(topology, member.id, address),
          ...(primary && { NORNICDB_CLUSTER_CROSS_REGION_BATCH_TIMEOUT: "" }),
          ...settings,
        });
      }
      await Promise.all(members.map((member) => member.start()));
    }
    const leading = all.filter(({ name }) => name === (primary ?? name));
    const leaders = leading.map(({ nodes }) => nodes.split(",", 1)[0] as string);
    for (const id of leaders) await lead.run(context, new Arguments(id));
    for (const id of leaders) {
      await context.until(`${id} streams to every remote region`, async () => {
        const { regions: seen } = await context.health(id);
        return seen.every(({ state }: { readonly state: string }) => state === "streaming");
      });
    }
    for (const id of primary ? Object.values(byRegion).flat() : [])
      await context.until(`${id} has joined`, async () => (await context.health(id)).healthy);
    return leading.map(({ name }, at) => `${leaders[at]} leads ${name}`).join(", ");
  },
};
