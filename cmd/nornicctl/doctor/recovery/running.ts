import { formatList } from "../../../../pkg/base/index.js";
import { pendingRejoin } from "../../../../pkg/data-dir/rejoin.js";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.js";
import { configuredPeers } from "../../../../pkg/wiring/survey-members.js";
import type { Json } from "../../client.js";
import { changesText } from "../../commands/region-recovery.js";
import { readSides } from "../../commands/rejoin/sides.js";
import { list, object, show } from "../../response-fields.js";
import { directoriesOf } from "../../settings.js";
import type { RunningNode } from "./context.js";
import { planFailedEntry } from "./failed-entry.js";
import { planFork, REJOIN } from "./fork.js";
import { type Hint, type HintedCommand, readHints, statusMessages } from "./hints.js";
import { planLossOnline } from "./lost.js";
import { NOTHING, onFiles, online, type Plan, type Remedy } from "./plan.js";

/** Adds to a hint what its command would lose. Undefined if `doctor` cannot run it here. */
type Assessment = Omit<Plan, "problem"> | undefined;
type Assess = (node: RunningNode, hint: Hint) => Assessment | Promise<Assessment>;

const ON_ITS_MACHINE = "run nornicctl doctor on this node's machine, with its settings";
const IF_LOST = "or if they are permanently lost, run on a survivor: nornicctl doctor --lost";

/** Plans from the hints in the status of a running node. */
export async function planRunning(own: RunningNode): Promise<Plan | undefined> {
  const { options, client, loaded, isLocal } = own;
  // Only the leader knows the state of the other members and regions.
  const cluster = await client.json("/cluster/status");
  const peers = list(cluster.members).filter(({ id }) => id !== own.health.node_id);
  const health: Json = { ...own.health, peers, regions: cluster.regions };
  const node = { ...own, health };
  if (options.lost !== undefined) return planLossOnline(node, options.lost);
  const directories = directoriesOf(loaded);
  if (isLocal && pendingRejoin(directories, nodeFileSystem()) !== undefined)
    return { problem: "a rejoin is pending", next: "restart the node", isOptional: true };
  const plans = [
    isLocal && !health.healthy ? planFailedEntry(directories) : undefined,
    ...(await planHints(node)),
    planUnhinted(health),
    health.mode === "ha_standby" && health.healthy ? await planSalvage(node) : undefined,
  ].filter((plan) => plan !== undefined);
  // A state that may be intended, and lasts, must not hide another problem.
  return plans.find(({ isOptional }) => !isOptional) ?? plans[0];
}

async function planHints(node: RunningNode): Promise<readonly Plan[]> {
  const places = list(node.health.regions).map(({ region }) => show(region));
  const plans: Plan[] = [];
  for (const problem of statusMessages(node.health)) {
    for (const hint of readHints(problem, places)) {
      const assessment = await ASSESSMENTS[hint.command](node, hint);
      if (assessment !== undefined) plans.push({ problem, ...assessment });
    }
  }
  return plans;
}

const ASSESSMENTS: Readonly<Record<HintedCommand, Assess>> = {
  rejoin({ loaded, health, isLocal }) {
    if (!isLocal) return { next: ON_ITS_MACHINE };
    const sides = readSides(directoriesOf(loaded));
    if (sides.conflicts.length === 0) return undefined;
    const doesOtherLead = sides.conflicts.some(({ peerLeads }) => peerLeads);
    return planFork(sides, doesOtherLead && health.leader_id === null);
  },
  recover: () => ({ next: `start the other members on their own disks, ${IF_LOST} ID,ID` }),
  promote: ({ health }, { isConditional }) =>
    isConditional
      ? {
          next: `start the other nodes on their own disks, ${IF_LOST} ${idsOf(health.peers).join()}`,
        }
      : { steps: [online("promote")], loses: NOTHING },
  // A removed node cannot reach the leader with an admin command, but an empty one can join.
  "member add"({ loaded, health, isLocal }) {
    const canJoin = isLocal && configuredPeers(loaded.config).length > 0;
    if (!canJoin || !String(health.reason).startsWith("removed")) return undefined;
    const loses = "nothing: this node's data is set aside, and it copies the cluster's";
    return { steps: [REJOIN], loses, next: "restart the node" };
  },
  "region readmit": (_, { place, operands, isConditional }) =>
    place === undefined
      ? {
          steps: [online("region", "readmit", ...operands)],
          loses: "nothing: the writes of both regions are merged, and their conflicts are listed",
          isOptional: isConditional,
        }
      : { next: `in region ${place}, run nornicctl doctor` },
  "region rejoin": assessRegionFork,
  "region repair"({ health }) {
    const own = show(health.region);
    const other = show(list(health.regions).find(({ differences }) => differences)?.region);
    const loss = (region: string): string =>
      `the differing copies in ${region}, which are set aside`;
    const steps = [online("region", "repair", "--from", other, "--yes")];
    return {
      sides: { [own]: yieldThere(other, own, loss(other)), [other]: { steps, loses: loss(own) } },
    };
  },
  "verify --keep"({ health }) {
    const keep = (id: string): Remedy => ({
      steps: [online("verify", "--keep", id)],
      loses: `the state of each replica that differs from ${id}, which is set aside`,
    });
    const ids = [show(health.node_id), ...idsOf(health.peers)].sort();
    return { sides: Object.fromEntries(ids.map((id) => [id, keep(id)])) };
  },
  "backup replace": ({ health }, { operands: [url = "", id = ""] }) => ({
    sides: {
      [show(health.node_id)]: {
        steps: [onFiles("backup", "replace", "--from", url, "--with", id)],
        loses: "the writes that only the backup has, once its retention has passed",
      },
      backup: {
        loses: "the writes that only this node has, which are set aside",
        next: "stop the node, and run nornicctl doctor --keep backup --yes",
      },
    },
  }),
};

const idsOf = (members: unknown): string[] => list(members).map(({ id }) => show(id));

function yieldThere(other: string, own: string, loses: string): Remedy {
  return { loses, next: `in region ${other}, run nornicctl doctor --keep ${own} --yes` };
}

async function assessRegionFork({ client }: RunningNode, hint: Hint): Promise<Assessment> {
  const dryRun = await client.admin("rejoin region", { from: hint.place ?? hint.operands[0] });
  const own = show(dryRun.region);
  const other = show(dryRun.from);
  const yielding: Remedy = {
    steps: [online("region", "rejoin", "--from", other, "--yes")],
    loses: changesText(dryRun.here),
  };
  return {
    sides: { [own]: yieldThere(other, own, changesText(dryRun.there)), [other]: yielding },
    ...(list(dryRun.here).length === 0 && list(dryRun.there).length > 0 && yielding),
  };
}

/** Reports a problem for which the status names no command. */
function planUnhinted(health: Json): Plan | undefined {
  const regions = list(health.regions).filter(({ state }) => state !== "given_up");
  const silent = [
    ...idsOf(list(health.peers).filter(({ healthy }) => !healthy)),
    ...regions.filter(({ state }) => state === "asking").map(({ region }) => show(region)),
  ];
  const bringBack = `start or reconnect the missing nodes, ${IF_LOST} ${silent.join()}`;
  if (!health.healthy) {
    const inspect = "if this persists, stop the node and run doctor again, which checks its files";
    return { problem: show(health.reason), next: silent.length > 0 ? bringBack : inspect };
  }
  const troubled = regions.find(({ state, reason }) => state !== "asking" && reason);
  if (troubled !== undefined) {
    const problem = `region ${show(troubled.region)}: ${show(troubled.reason)}`;
    return { problem, next: "nornicctl region status", isOptional: troubled.state !== "refused" };
  }
  if (silent.length === 0) return undefined;
  return { problem: `not replicating: ${formatList(silent)}`, next: bringBack, isOptional: true };
}

/** A replay overwrites what clients have written since, so it is the operator's choice. */
async function planSalvage({ client }: RunningNode): Promise<Plan | undefined> {
  const { files } = object(await client.admin("list salvage"));
  const open = list(files).filter(({ replayed_at }) => replayed_at === null);
  if (open.length === 0) return undefined;
  return {
    problem: "a failover has left writes in this node's salvage files: nornicctl salvage list",
    isOptional: true,
    sides: {
      salvage: {
        steps: idsOf(open).map((id) => online("salvage", "replay", id)),
        loses: "newer values that a salvaged write without a version guard overwrites",
      },
    },
  };
}
