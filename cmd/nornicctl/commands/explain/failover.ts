import { formatList } from "../../../../pkg/base/index.ts";
import { readFailoverCause } from "../../../../pkg/replication/stored-texts.ts";
import { timeText } from "../../output.ts";
import { object } from "../../response-fields.ts";
import { type ClusterDiagnostics, commandAt, type HistoryEvent, leaderOf } from "./diagnostics.ts";
import { durationText, type Explanation } from "./explanation.ts";

const ELECTED_EVENTS: readonly string[] = ["became_leader", "became_primary"];
const READY_EVENTS: readonly string[] = ["leader_ready", "primary_ready"];

/** One node's period as leader, reconstructed from the role changes that the members recorded. */
interface Tenure {
  readonly began: HistoryEvent;
  readonly previous: PreviousLeader | undefined;
  readonly kind: "first" | "planned" | "restart" | "failover";
}

/** The previous leader and the start of its tenure. */
type PreviousLeader = Pick<HistoryEvent, "node" | "at" | "epoch">;

function tenuresOf({ events }: ClusterDiagnostics): readonly Tenure[] {
  const leaders = events.flatMap(leaderIn);
  return events
    .filter(({ event }) => ELECTED_EVENTS.includes(event))
    .map((began) => {
      const previous = leaders.findLast(({ epoch }) => epoch < began.epoch);
      return { began, previous, kind: kindOf(began, previous) };
    });
}

/**
 * Returns the leader that an event identifies, if any: the node that was elected, or the node that
 * a follower began to follow. Followers' events are needed because a dead leader reports nothing.
 */
function leaderIn(record: HistoryEvent): readonly PreviousLeader[] {
  if (ELECTED_EVENTS.includes(record.event)) return [record];
  const { followed } = readFailoverCause(record.cause);
  return followed === undefined ? [] : [{ node: followed, at: record.at, epoch: record.epoch }];
}

function kindOf(
  { cause, node }: HistoryEvent,
  previous: PreviousLeader | undefined,
): Tenure["kind"] {
  const { isFirstLeader, isHandover } = readFailoverCause(cause);
  if (isFirstLeader) return "first";
  if (isHandover) return "planned";
  return previous?.node === node ? "restart" : "failover";
}

/** Explains which node is the leader, and since when. */
export function explainLeader(cluster: ClusterDiagnostics): Explanation {
  const question = "Which node is the leader, and since when?";
  if (cluster.mode === "standalone") {
    return {
      topic: "leader",
      question,
      lines: ["This node is standalone and accepts all writes."],
    };
  }
  const leader = leaderOf(cluster);
  if (leader === undefined) return { topic: "leader", question, ...explainNoLeader(cluster) };
  const tenure = tenuresOf(cluster).findLast(({ began }) => began.node === leader.id);
  const since =
    tenure === undefined
      ? "since before its history begins"
      : `since ${timeText(tenure.began.at)}, for ${durationText(cluster.nowMs - tenure.began.at)}`;
  const cause = tenure === undefined ? "" : `: ${tenure.began.cause}`;
  return {
    topic: "leader",
    question,
    lines: [`${leader.id} has been the leader ${since}${cause}.`],
  };
}

/** Explains a cluster without a leader: the unreachable members, and how to restore writes. */
function explainNoLeader({
  mode,
  members,
}: ClusterDiagnostics): Pick<Explanation, "lines" | "next"> {
  const silent = members.filter((member) => member.silent !== undefined);
  const names = formatList(silent.map(({ id }) => id));
  const disks = silent.length > 1 ? "their disks are" : "its disk is";
  const lines = ["There is no leader: writes are blocked."];
  if (silent.length > 0) lines.push(`${names} ${silent.length > 1 ? "do" : "does"} not answer.`);
  const [here] = members.filter(({ health }) => health.mode !== undefined);
  const { remedy } = object(here?.health.faultTolerance);
  if (mode !== "ha_standby" && typeof remedy === "string") return { lines, next: remedy };
  if (silent.length === 0) return { lines, next: "run nornicctl explain again in a moment" };
  if (mode === "ha_standby" && here !== undefined) {
    return {
      lines,
      next: `start ${names}; or, if ${names} ${silent.length > 1 ? "stay" : "stays"} stopped: ${commandAt(here, "promote", "--others-stopped")}`,
    };
  }
  return { lines, next: `start ${names}; if ${disks} permanently lost: nornicctl recover --help` };
}

/** Explains the last failover: new leader, cause, write pause and data loss. */
export function explainFailover(cluster: ClusterDiagnostics): Explanation {
  const topic = "failover";
  const question = "Why did the last failover happen?";
  const tenures = tenuresOf(cluster);
  const last = tenures.findLast(({ kind }) => kind === "failover" || kind === "restart");
  const planned = tenures.findLast(({ kind }) => kind === "planned");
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

const roleOf = ({ event }: HistoryEvent) => (event === "became_primary" ? "primary" : "leader");

const handover = ({ began }: Tenure) =>
  `${timeText(began.at)}: ${began.cause} to ${began.node}; this was planned, and nothing was lost.`;

/**
 * Returns the output lines on why the previous leader lost its role. They come from that node's own
 * events, because other nodes cannot distinguish its crash from a partition.
 */
function oldLeader(
  { events, members }: ClusterDiagnostics,
  { began, previous }: Tenure,
): readonly string[] {
  if (previous === undefined) return [];
  const { node } = previous;
  const own = events.filter((one) => one.node === node && one.at > previous.at);
  const ended = own.find(({ event }) => TENURE_END_EVENTS.includes(event));
  if (ended !== undefined) return [`${node} reports: ${ended.cause} (${timeText(ended.at)}).`];
  const isUnreachable = members.find(({ id }) => id === node)?.silent !== undefined;
  if (isUnreachable) return [`${node} does not answer; check its log.`];
  return node === began.node ? [] : [`${node} has no record of it.`];
}

const TENURE_END_EVENTS: readonly string[] = [
  "node_failed",
  "stopping",
  "started",
  "became_follower",
  "became_standby",
  "lease_lost",
  "fenced",
];

function pause({ events }: ClusterDiagnostics, began: HistoryEvent): readonly string[] {
  const ready = events.find(
    ({ event, node, epoch }) =>
      READY_EVENTS.includes(event) && node === began.node && epoch === began.epoch,
  );
  if (ready === undefined) return [`${began.node} accepted no writes in that role.`];
  const paused = readFailoverCause(ready.cause).pause;
  return paused === undefined ? [] : [`Writes paused for ${paused}.`];
}

function loss({ mode, events }: ClusterDiagnostics, began: HistoryEvent): readonly string[] {
  if (mode !== "ha_standby") {
    return ["No acknowledged write was lost: a majority had each of them."];
  }
  return events
    .filter(({ event, epoch }) => event === "salvaged" && epoch === began.epoch)
    .map(
      ({ node, entries }) => `${entries} entries that only ${node} had are kept in a salvage file.`,
    );
}

function nextOf(cluster: ClusterDiagnostics, { began, previous }: Tenure): string | undefined {
  const { events, members } = cluster;
  const salvaged = events.find(({ event, epoch }) => event === "salvaged" && epoch === began.epoch);
  const holder = members.find(({ id }) => id === salvaged?.node);
  if (salvaged !== undefined && holder !== undefined) {
    return commandAt(holder, "salvage", "show", String(salvaged.salvage));
  }
  const old = members.find(({ id }) => id === previous?.node);
  return old?.silent === undefined ? undefined : `start ${old.id}`;
}
