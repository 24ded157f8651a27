import { readFailoverCause } from "../../../../pkg/replication/stored-texts.ts";
import { timeText } from "../../output.ts";
import { list, show } from "../../response-fields.ts";
import {
  type ClusterDiagnostics,
  commandAt,
  type HistoryEvent,
  type LatencyMinute,
  leaderOf,
  type MemberDiagnostics,
} from "./diagnostics.ts";
import { durationText, type Explanation } from "./explanation.ts";

const RECENT_MS = 5 * 60_000;
/** Latency thresholds above which a write or an fsync is reported as slow. */
const SLOW_WRITE_MS = 250;
const SLOW_SYNC_MS = 50;
/** How far before and after a slow write to search for its cause. */
const MINUTE_MS = 60_000;

const sum = (minutes: readonly LatencyMinute[], of: (minute: LatencyMinute) => number) =>
  minutes.reduce((all, minute) => all + of(minute), 0);
const max = (minutes: readonly LatencyMinute[], of: (minute: LatencyMinute) => number) =>
  minutes.reduce((all, minute) => Math.max(all, of(minute)), 0);

function msText(ms: number): string {
  return ms >= 1000 ? `${Number((ms / 1000).toFixed(1))} s` : `${Number(ms.toPrecision(2))} ms`;
}

/** Explains which members lag, and why. */
export function explainLag(cluster: ClusterDiagnostics): Explanation {
  const topic = "lag";
  const question = "Why is a node lagging?";
  const leader = leaderOf(cluster);
  if (cluster.mode === "standalone") {
    return { topic, question, lines: ["This node is standalone: it has no replicas."] };
  }
  if (leader === undefined) {
    const lines = ["There is no leader, so the lag is unknown."];
    return { topic, question, lines, next: "nornicctl explain leader" };
  }
  const found = cluster.members
    .filter(({ id }) => id !== leader.id)
    .flatMap((member) => lagOf(cluster, leader, member) ?? []);
  found.push(...regionLags(leader));
  const lines = found.map(({ line }) => line);
  const next = found.find((one) => one.next !== undefined)?.next;
  if (lines.length === 0) return { topic, question, lines: ["No node is lagging."] };
  return { topic, question, lines, ...(next === undefined ? {} : { next }) };
}

interface Lag {
  readonly line: string;
  readonly next?: string;
}

const REGION_STATES: Readonly<Record<string, string>> = {
  streaming: "they are in flight",
  waiting: "it is waiting for changes from a third region, which are relayed to it after 5 s",
  asking: "it does not answer",
  refused: "it rejects them",
  needs_copy: "the regions have to merge their data, because changes are no longer retained",
  given_up: "it was given up",
};

function regionLags(leader: MemberDiagnostics): readonly Lag[] {
  return list(leader.health.regions)
    .filter(({ lagEntries }) => Number(lagEntries) > 0)
    .map(({ region, state, lagEntries, lagMs, reason }) => {
      const why = REGION_STATES[String(state)] ?? show(state);
      const since = `the oldest is ${durationText(Number(lagMs))} old`;
      const more = reason ? ` (${show(reason)})` : "";
      return {
        line: `region ${show(region)} is ${show(lagEntries)} ${lagEntries === 1 ? "change" : "changes"} behind, ${since}: ${why}${more}.`,
        next: commandAt(leader, "region", "status"),
      };
    });
}

function lagOf(
  cluster: ClusterDiagnostics,
  leader: MemberDiagnostics,
  member: MemberDiagnostics,
): Lag | undefined {
  const { id, silent, health } = member;
  const seen = list(leader.health.peers).find((peer) => peer.id === id);
  const entries = Math.max(Number(seen?.lag ?? 0), Number(health.lagEntries ?? 0));
  if (silent !== undefined) {
    const last = Number(seen?.lastContactMs);
    const silence = last > 0 ? `has not answered for ${durationText(last)}` : "does not answer";
    const line = `${id} ${silence}: it is stopped or unreachable.`;
    return { line, next: `start ${id}, or check its log` };
  }
  if (entries === 0) return undefined;
  const behind = `${id} is ${entries} entries behind`;
  if (health.state !== "ready") {
    const line = `${behind}: it is ${health.state}${health.reason ? `, ${health.reason}` : ""}.`;
    return { line, next: commandAt(member, "status") };
  }
  const isReceivingSnapshot = seen?.state === "snapshot" || health.stage === "full_sync";
  if (isReceivingSnapshot)
    return { line: `${behind}: it is receiving a snapshot.`, next: "nornicctl lag" };
  const recent = recentOf(cluster, id);
  const syncMs =
    sum(recent, (one) => one.syncMs) /
    Math.max(
      1,
      sum(recent, (one) => one.syncs),
    );
  if (syncMs >= SLOW_SYNC_MS) {
    const line = `${behind}: its disk is slow, an fsync takes ${msText(syncMs)}.`;
    return { line, next: "nornicctl doctor, on its machine" };
  }
  const unapplied = Number(health.lastIndex) - Number(health.appliedIndex);
  const where =
    unapplied * 2 > entries
      ? "it has received them and is still applying them"
      : "they are in flight";
  return { line: `${behind}: ${where}.`, next: "nornicctl lag" };
}

const recentOf = ({ minutes, nowMs }: ClusterDiagnostics, node?: string) =>
  minutes.filter((one) => one.at > nowMs - RECENT_MS && (node === undefined || one.node === node));

/** Explains recent write latency, and the cause of the slowest write of the last hour. */
export function explainWrites(cluster: ClusterDiagnostics): Explanation {
  const topic = "writes";
  const question = "Why are writes slow?";
  const leader = leaderOf(cluster);
  if (leader === undefined && cluster.mode !== "standalone") {
    return {
      topic,
      question,
      lines: ["There is no leader: writes are blocked."],
      next: "nornicctl explain leader",
    };
  }
  const writer = leader ?? cluster.members[0];
  if (writer !== undefined && writer.health.state !== "ready") {
    const lines = [`${writer.id} refuses writes: ${writer.health.reason ?? writer.health.state}.`];
    return { topic, question, lines, next: commandAt(writer, "status") };
  }
  const recent = recentOf(cluster);
  const writes = sum(recent, (one) => one.writes);
  const lines = [
    writes === 0
      ? "There were no writes in the last 5 min."
      : `In the last 5 min ${writes} ${writes === 1 ? "write" : "writes"} took ${msText(sum(recent, (one) => one.writeMs) / writes)} on average, the slowest ${msText(max(recent, (one) => one.writeMsMax))}.`,
  ];
  const slowest = cluster.minutes.toSorted((a, b) => b.writeMsMax - a.writeMsMax)[0];
  if (slowest === undefined || slowest.writeMsMax < SLOW_WRITE_MS) {
    return { topic, question, lines: [...lines, "No write of the last hour was slow."] };
  }
  const { cause, next } = causeOf(cluster, slowest);
  const when = timeText(slowest.at).slice(0, 16);
  lines.push(
    `The slowest of the last hour took ${msText(slowest.writeMsMax)}, at ${when}Z: ${cause}.`,
  );
  return { topic, question, lines, next };
}

function causeOf(
  cluster: ClusterDiagnostics,
  slowest: LatencyMinute,
): { readonly cause: string; readonly next: string } {
  const isNear = ({ at }: { readonly at: number }) =>
    at >= slowest.at - MINUTE_MS && at < slowest.at + MINUTE_MS;
  const failover = cluster.events.findLast((one) => isNear(one) && pauseOf(one) !== undefined);
  if (failover !== undefined) {
    return {
      cause: `the leader changed then, writes paused for ${pauseOf(failover)}`,
      next: "nornicctl explain failover",
    };
  }
  const disk = cluster.minutes
    .filter((one) => isNear(one) && one.syncMsMax >= slowest.writeMsMax / 4)
    .toSorted((a, b) => b.syncMsMax - a.syncMsMax)[0];
  if (disk !== undefined) {
    const cause = `the disk of ${disk.node} took ${msText(disk.syncMsMax)} for one fsync`;
    return { cause, next: `nornicctl doctor, on the machine of ${disk.node}` };
  }
  const cause = "no disk was slow and the leader did not change, so a CPU or the network was busy";
  return { cause, next: "compare nornicdb_event_loop_delay_seconds of the nodes in GET /metrics" };
}

const pauseOf = ({ cause }: HistoryEvent): string | undefined => readFailoverCause(cause).pause;
