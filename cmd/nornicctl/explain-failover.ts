import { formatList } from "../../pkg/base/index.js";
import { type Cluster, commandAt, type Kept, leaderOf } from "./accounts.js";
import { timeText } from "./answer.js";
import { type Explanation, spanText } from "./explanation.js";

const BEGINS: readonly string[] = ["became_leader", "became_primary"];
const SERVES: readonly string[] = ["leader_ready", "primary_ready"];

/** One node's tenure as leader, reconstructed from the members' histories. */
interface Reign {
  readonly began: Kept;
  readonly before: Before | undefined;
  readonly kind: "first" | "planned" | "restart" | "failover";
}

/** The previous leader and the start of its tenure. */
type Before = Pick<Kept, "node" | "at" | "epoch">;

function reignsOf({ events }: Cluster): readonly Reign[] {
  const leaders = events.flatMap(leaderIn);
  return events
    .filter(({ event }) => BEGINS.includes(event))
    .map((began) => {
      const before = leaders.findLast(({ epoch }) => epoch < began.epoch);
      return { began, before, kind: kindOf(began, before) };
    });
}

/** A dead leader reports nothing, but its followers recorded whom they followed. */
function leaderIn(kept: Kept): readonly Before[] {
  if (BEGINS.includes(kept.event)) return [kept];
  const followed = /^following (.+)$/.exec(kept.cause)?.[1];
  return followed === undefined ? [] : [{ node: followed, at: kept.at, epoch: kept.epoch }];
}

function kindOf({ cause, node }: Kept, before: Before | undefined): Reign["kind"] {
  if (cause.startsWith("first ")) return "first";
  if (/handed over$/.test(cause)) return "planned";
  return before?.node === node ? "restart" : "failover";
}

/** Explains which node is the leader, and since when. */
export function explainLeader(cluster: Cluster): Explanation {
  const question = "Which node is the leader, and since when?";
  if (cluster.mode === "standalone") {
    return {
      topic: "leader",
      question,
      lines: ["This node is standalone and accepts all writes."],
    };
  }
  const leader = leaderOf(cluster);
  if (leader === undefined) return { topic: "leader", question, ...nobody(cluster) };
  if (leader.isOlder) {
    const line = `${leader.id} is the leader. Its version is too old to report since when.`;
    return { topic: "leader", question, lines: [line] };
  }
  const reign = reignsOf(cluster).findLast(({ began }) => began.node === leader.id);
  const since =
    reign === undefined
      ? "since before its history begins"
      : `since ${timeText(reign.began.at)}, for ${spanText(cluster.nowMs - reign.began.at)}`;
  const cause = reign === undefined ? "" : `: ${reign.began.cause}`;
  return {
    topic: "leader",
    question,
    lines: [`${leader.id} has been the leader ${since}${cause}.`],
  };
}

/** Explains a cluster without a leader: the unreachable members, and how to restore writes. */
function nobody({ mode, members }: Cluster): Pick<Explanation, "lines" | "next"> {
  const silent = members.filter((member) => member.silent !== undefined);
  const names = formatList(silent.map(({ id }) => id));
  const disks = silent.length > 1 ? "their disks are" : "its disk is";
  const lines = ["There is no leader: writes are blocked."];
  if (silent.length > 0) lines.push(`${names} ${silent.length > 1 ? "do" : "does"} not answer.`);
  const [here] = members.filter(({ health }) => health.mode !== undefined);
  if (silent.length === 0) return { lines, next: "run nornicctl explain again in a moment" };
  if (mode === "ha_standby" && here !== undefined) {
    return {
      lines,
      next: `start ${names}; or, if that is not possible: ${commandAt(here, "promote")}`,
    };
  }
  return { lines, next: `start ${names}; if ${disks} permanently lost: nornicctl recover --help` };
}

/** Explains the last failover: new leader, cause, write pause and data loss. */
export function explainFailover(cluster: Cluster): Explanation {
  const topic = "failover";
  const question = "Why did the last failover happen?";
  const reigns = reignsOf(cluster);
  const last = reigns.findLast(({ kind }) => kind === "failover" || kind === "restart");
  const planned = reigns.findLast(({ kind }) => kind === "planned");
  if (last === undefined) {
    const lines = ["No member has recorded a failover."];
    if (planned !== undefined) lines.push(handover(planned));
    return { topic, question, lines };
  }
  const lines = [
    `${timeText(last.began.at)}: ${last.began.node} became ${roleOf(last.began)}: ${last.began.cause}.`,
    ...oldLeader(cluster, last),
    ...pause(cluster, last.began),
    ...loss(cluster, last.began),
  ];
  if (planned !== undefined && planned.began.epoch > last.began.epoch)
    lines.push(handover(planned));
  const next = nextOf(cluster, last);
  return { topic, question, lines, ...(next === undefined ? {} : { next }) };
}

const roleOf = ({ event }: Kept) => (event === "became_primary" ? "primary" : "leader");

const handover = ({ began }: Reign) =>
  `${timeText(began.at)}: ${began.cause} to ${began.node}; this was planned, and nothing was lost.`;

/** The previous leader's own record: only it can tell a crash from a partition. */
function oldLeader({ events, members }: Cluster, { began, before }: Reign): readonly string[] {
  if (before === undefined) return [];
  const { node } = before;
  const own = events.filter((one) => one.node === node && one.at > before.at);
  const ended = own.find(({ event }) => ENDS.includes(event));
  if (ended !== undefined) return [`${node} reports: ${ended.cause} (${timeText(ended.at)}).`];
  const isAway = members.find(({ id }) => id === node)?.silent !== undefined;
  if (isAway) return [`${node} does not answer; check its log.`];
  return node === began.node ? [] : [`${node} has no record of it.`];
}

const ENDS: readonly string[] = [
  "node_failed",
  "stopping",
  "started",
  "became_follower",
  "became_standby",
  "lease_lost",
  "fenced",
];

function pause({ events }: Cluster, began: Kept): readonly string[] {
  const ready = events.find(
    ({ event, node, epoch }) =>
      SERVES.includes(event) && node === began.node && epoch === began.epoch,
  );
  if (ready === undefined) return [`${began.node} accepted no writes in that role.`];
  const paused = /writes paused for [\d.]+ s/.exec(ready.cause)?.[0];
  return paused === undefined ? [] : [`${paused[0]?.toUpperCase()}${paused.slice(1)}.`];
}

function loss({ mode, events }: Cluster, began: Kept): readonly string[] {
  if (mode !== "ha_standby") {
    return ["No acknowledged write was lost: a majority had each of them."];
  }
  return events
    .filter(({ event, epoch }) => event === "salvaged" && epoch === began.epoch)
    .map(
      ({ node, entries }) => `${entries} entries that only ${node} had are kept in a salvage file.`,
    );
}

function nextOf(cluster: Cluster, { began, before }: Reign): string | undefined {
  const { events, members } = cluster;
  const aside = events.find(({ event, epoch }) => event === "salvaged" && epoch === began.epoch);
  const holder = members.find(({ id }) => id === aside?.node);
  if (aside !== undefined && holder !== undefined) {
    return commandAt(holder, `salvage show ${aside.salvage}`);
  }
  const old = members.find(({ id }) => id === before?.node);
  return old?.silent === undefined ? undefined : `start ${old.id}`;
}
