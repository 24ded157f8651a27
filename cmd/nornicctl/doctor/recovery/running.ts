import { formatList } from "../../../../pkg/base/index.ts";
import { sh } from "../../../../pkg/base/shell.ts";
import { needsAttention } from "../../../../pkg/replication/health/verdict.ts";
import type {
  HealthProblem,
  ProblemCode,
  RemedyCommand,
} from "../../../../pkg/replication/problem.ts";
import { configuredPeers } from "../../../../pkg/wiring/survey-members.ts";
import { changesText } from "../../commands/region-recovery.ts";
import { readSides } from "../../commands/rejoin/sides.ts";
import { isPending } from "../../commands/salvage.ts";
import { attributed } from "../../health-reports.ts";
import { list, object, show } from "../../response-fields.ts";
import { directoriesOf } from "../../settings.ts";
import type { RunningNode } from "./context.ts";
import { planFailedEntry } from "./failed-entry.ts";
import { planFork, REJOIN } from "./fork.ts";
import { planLossOnline } from "./lost.ts";
import { NOTHING, onFiles, online, type Plan, type Remedy } from "./plan.ts";
import { guardBackup } from "./promotion-backup.ts";

/** Adds to a remedy what its command would lose. Undefined if `doctor` cannot run it here. */
type Assessment = Omit<Plan, "problem"> | undefined;
type Assess = (node: RunningNode, command: RemedyCommand) => Assessment | Promise<Assessment>;

const ON_ITS_MACHINE = "run nornicctl doctor on this node's machine, with its settings";
const IF_LOST = "or if they are permanently lost, run on a survivor: nornicctl doctor --lost";
const START_MEMBERS = `start the other members on their own disks, ${IF_LOST} ID,ID`;

/** Plans from the problems of a running node. */
export async function planRunning(node: RunningNode): Promise<Plan | undefined> {
  const { options, loaded, health, problems, isLocal } = node;
  if (options.lost !== undefined)
    return guardBackup(node, planLossOnline(await asLeaderSees(node), options.lost));
  if (has(node, "rejoin_pending"))
    return { problem: "a rejoin is pending", next: "restart the node", isOptional: true };
  const plans = [
    isLocal && !health.healthy ? planFailedEntry(directoriesOf(loaded)) : undefined,
    // Every other remedy for a missing leader would treat a member that responds as lost.
    health.leader_id === null
      ? planAdvice(problems.filter(({ code }) => code === "member_refused"))
      : undefined,
    ...(await planCommands(node)),
    planAdvice(problems.filter(needsAttention)),
  ].filter((plan) => plan !== undefined);
  // A state that may be intended, and lasts, must not hide another problem.
  const plan = plans.find(({ isOptional }) => !isOptional) ?? plans[0];
  const mayHaveFiles = health.mode === "ha_standby" || problems.some(isAboutSalvage);
  const maySalvage = mayHaveFiles && health.healthy === true;
  return maySalvage && (plan === undefined || options.keep === "salvage")
    ? planSalvage(node)
    : plan;
}

/** The same code also reports a superseded history of the backup, also in earlier releases. */
function isAboutSalvage({ code, subject }: RunningNode["problems"][number]): boolean {
  return code === "writes_left_behind" && subject !== undefined;
}

/** Only the leader knows the state of the other members and regions. */
async function asLeaderSees(node: RunningNode): Promise<RunningNode> {
  const cluster = await node.client.json("/cluster/status");
  const peers = list(cluster.members).filter(({ id }) => id !== node.health.node_id);
  return { ...node, health: { ...node.health, peers, regions: cluster.regions } };
}

function has({ problems }: RunningNode, code: ProblemCode): boolean {
  return problems.some((one) => one.code === code && one.reportedBy === undefined);
}

async function planCommands(node: RunningNode): Promise<readonly Plan[]> {
  const plans: Plan[] = [];
  for (const found of node.problems) {
    const { command } = found.remedy;
    // Any member forwards a region's command to its leader; the others act on one node.
    if (command === undefined || (found.reportedBy && !command.name.startsWith("region ")))
      continue;
    const assessment = await ASSESSMENTS[command.name]?.(node, command);
    if (assessment !== undefined) plans.push({ problem: show(found.message), ...assessment });
  }
  return plans;
}

const ASSESSMENTS: Readonly<Record<string, Assess>> = {
  rejoin({ loaded, health, isLocal }) {
    if (!isLocal) return { next: ON_ITS_MACHINE };
    const sides = readSides(directoriesOf(loaded));
    if (sides.conflicts.length === 0) return undefined;
    const doesOtherLead = sides.conflicts.some(({ peerLeads }) => peerLeads);
    return planFork(sides, doesOtherLead && health.leader_id === null);
  },
  recover: () => ({ next: START_MEMBERS }),
  promote: ({ health }, { isConditional }) =>
    isConditional
      ? {
          next: `start the other nodes on their own disks, ${IF_LOST} ${idsOf(health.peers).join()}`,
        }
      : { steps: [online("promote")], loses: NOTHING },
  // A removed node cannot reach the leader with an admin command, but an empty one can join.
  "member add"(node) {
    const canJoin = node.isLocal && configuredPeers(node.loaded.config).length > 0;
    if (!canJoin || !has(node, "removed")) return undefined;
    const loses = "nothing: this node's data is set aside, and it copies the cluster's";
    return { steps: [REJOIN], loses, next: "restart the node" };
  },
  "region readmit": (_, { place, args, isConditional = false }) =>
    place === undefined
      ? {
          steps: [online("region", "readmit", ...args)],
          loses: "nothing: the writes of both regions are merged, and their conflicts are listed",
          isOptional: isConditional,
        }
      : { next: `in region ${place}, run nornicctl doctor` },
  "region rejoin": assessRegionFork,
  "region repair"({ health, problems }) {
    const own = show(health.region);
    const other = show(problems.find(({ code }) => code === "region_differs")?.subject);
    const loss = (region: string): string =>
      `the differing copies in ${region}, which are set aside`;
    const steps = [online("region", "repair", "--from", other, "--yes")];
    return {
      sides: { [own]: yieldThere(other, own, loss(other)), [other]: { steps, loses: loss(own) } },
    };
  },
  verify({ health }) {
    const keep = (id: string): Remedy => ({
      steps: [online("verify", "--keep", id)],
      loses: `the state of each replica that differs from ${id}, which is set aside`,
    });
    const ids = [show(health.node_id), ...idsOf(health.peers)].sort();
    return { sides: Object.fromEntries(ids.map((id) => [id, keep(id)])) };
  },
  "backup replace": ({ health }, { args }) => ({
    sides: {
      [show(health.node_id)]: {
        steps: [onFiles("backup", "replace", ...args)],
        loses: "the writes that only the backup has, once its retention has passed",
      },
      backup: {
        loses: "the writes that only this node has, which are set aside",
        next: keepBackup(idsOf(health.peers)),
      },
    },
  }),
};

const idsOf = (members: unknown): string[] => list(members).map(({ id }) => show(id));

/** A member that keeps running would go on serving the data that the restore replaces. */
function keepBackup(others: readonly string[]): string {
  const restore = "run nornicctl doctor --keep backup --yes";
  if (others.length === 0) return `stop the node, and ${restore}`;
  const names = formatList(others);
  return `stop all members; here, ${restore}; on ${names}, run nornicctl rejoin --yes; then start all of them`;
}

function yieldThere(other: string, own: string, loses: string): Remedy {
  return { loses, next: `in region ${other}, run ${sh`nornicctl doctor --keep ${own} --yes`}` };
}

async function assessRegionFork(
  { client, health }: RunningNode,
  { place, args }: RemedyCommand,
): Promise<Assessment> {
  // A command for the other region names this one as its source.
  const from = place === undefined || place === health.region ? args.at(-1) : place;
  const dryRun = await client.admin("rejoin region", { from });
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

const ABSENCES: readonly ProblemCode[] = ["member_down", "region_unreachable"];
const CAUSED_BY_ABSENCE: readonly ProblemCode[] = [
  ...ABSENCES,
  "no_leader",
  "quorum_lost",
  "no_standby",
  "writes_paused",
  "region_recovering",
];

/** Reports the first problem, for which `doctor` has no step to run here. */
function planAdvice(problems: readonly HealthProblem[]): Plan | undefined {
  const [first] = problems;
  return (
    first && { problem: attributed(first, first.cause), next: show(adviceFor(first, problems)) }
  );
}

function adviceFor(
  { code, remedy, reportedBy }: HealthProblem,
  all: readonly HealthProblem[],
): string {
  const absent = all
    .filter((one) => ABSENCES.includes(one.code) && one.reportedBy === reportedBy)
    .map(({ subject }) => subject);
  if (absent.length > 0 && CAUSED_BY_ABSENCE.includes(code))
    return `start or reconnect the missing nodes, ${IF_LOST} ${absent.join()}`;
  if (reportedBy !== undefined) return `on ${reportedBy}, run nornicctl doctor`;
  return code === "seeking_cluster"
    ? `correct any setting named above; ${START_MEMBERS}`
    : remedy.text;
}

/** A replay overwrites what clients have written since, so it is the operator's choice. */
async function planSalvage({ client }: RunningNode): Promise<Plan | undefined> {
  const { files } = object(await client.admin("list salvage"));
  const open = list(files).filter(isPending);
  if (open.length === 0) return undefined;
  const problem = "a failover has left writes in this node's salvage files: nornicctl salvage list";
  const replayable = open.filter(
    ({ recovery = "replay", replayed_at }) => recovery === "replay" && replayed_at === null,
  );
  if (replayable.length === 0) {
    const review = open[0]?.recovery === "script" ? "script" : "show";
    const next = `review ${sh`nornicctl salvage ${review} ID`}, repeat the writes that you need, then run nornicctl salvage discard ID`;
    return { problem, isOptional: true, next };
  }
  return {
    problem,
    isOptional: true,
    sides: {
      salvage: {
        steps: idsOf(replayable).map((id) => online("salvage", "replay", id)),
        loses: "newer values that a salvaged write without a version guard overwrites",
      },
    },
  };
}
