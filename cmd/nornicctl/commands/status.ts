import { setTimeout as pause } from "node:timers/promises";
import { sh } from "../../../pkg/base/shell.ts";
import { clusterProblems } from "../../../pkg/replication/health/cluster.ts";
import { isFailure, needsAttention } from "../../../pkg/replication/health/verdict.ts";
import {
  diagnosisText,
  type HealthProblem,
  type ProblemCode,
} from "../../../pkg/replication/problem.ts";
import { EXIT } from "../../exit-codes.ts";
import { type Client, type Json, SLOW_REQUEST_TIMEOUT_MS } from "../client.ts";
import { attributed, leaderReport, ownReport } from "../health-reports.ts";
import type { Io } from "../io.ts";
import { bytesText, type CommandResult, rangeText, table, timeText } from "../output.ts";
import { list, object, show, unexpected } from "../response-fields.ts";
import { backupStatus } from "./backup-status.ts";
import { filesStatus, filesText } from "./files/status.ts";
import { conflictsText, historyRows, setAsideRows } from "./history-status.ts";
import { membersText } from "./member.ts";
import { regionsText } from "./region-recovery.ts";

/** Shows the role, log and known members of the contacted node; exit 2 if it is unhealthy. */
export async function status(client: Client): Promise<CommandResult> {
  const health = await client.json("/health", { alsoOk: [503] });
  if (typeof health.status !== "string") throw unexpected(client, "/health");
  const cluster = await client.json("/cluster/status");
  const log = await client.json("/admin/raft/state");
  const own = object(health.replication);
  const storage = await client.json("/admin/wal/position").catch((error: unknown): Json => {
    // The store of a failed node may return only the error that the state already shows.
    if (own.state === "failed") return {};
    throw error;
  });
  const isHealthy = health.status === "ok";
  const backup = own.backup ? await backupStatus(client, object(own.backup)) : undefined;
  const ownFiles = await filesStatus(client);
  const ofLeader = leaderReport(cluster);
  const problems = clusterProblems(ownReport(own), [ofLeader]);
  const application = object(cluster.application);
  const isWorking = isHealthy && application.serving !== false && !problems.some(isFailure);
  const isCurrent = isLeadersView(cluster);
  const files = isCurrent ? ownFiles : ownFiles && { ...ownFiles, pending: null, lagMs: null };
  const rows = [
    ["node", show(own.node_id)],
    ["cluster", show(cluster.cluster_id)],
    ["mode", show(own.mode)],
    ...regionRow(own),
    ["role", show(own.role)],
    ...pauseRow(own.failover_paused_until),
    ["state", own.reason ? `${show(own.state)}: ${show(own.reason)}` : show(own.state)],
    ["healthy", show(isHealthy)],
    ["leader", leaderText(object(cluster.leader))],
    ...(cluster.leader ? [] : otherMemberRows(list(cluster.members), own.node_id)),
    ...(application.summary === undefined ? [] : [["application", show(application.summary)]]),
    ["term", show(own.term)],
    ["log", `${rangeText(log.first_index, log.last_index)}, ${sizeText(log.log_bytes)}`],
    ["durable", show(log.durable_index)],
    ["committed", show(log.commit_index)],
    ["applied", show(object(storage.applied).index)],
    ["stored", show(object(storage.storage_durable).index)],
    ["pending", show(log.pending_proposals)],
    ["lag", isCurrent ? `${show(own.lag_entries)} entries, ${show(own.lag_ms)} ms` : "unknown"],
    ...faultToleranceRows(object(own.fault_tolerance), cluster),
    ...(backup === undefined ? [] : [["backup", backup.text]]),
    ...(files === undefined ? [] : [["files", filesText(files)]]),
    ...historyRows(own),
    ...setAsideRows(own),
    ...problems.filter(({ message }) => message !== own.reason).flatMap(problemRows),
  ];
  const members = statusMembersText(cluster);
  const conflicts = conflictsText(own, cluster);
  const next =
    conflicts ||
    (isHealthy
      ? ""
      : `next: ${sh`nornicctl ${own.divergence ? "verify" : "explain"}`}; for a recovery plan, nornicctl doctor on the node\n`);
  return {
    exit: isWorking ? EXIT.ok : EXIT.problemFound,
    json: {
      endpoint: client.endpoint,
      healthy: isHealthy,
      health: own,
      cluster,
      log,
      storage,
      backup,
      files,
    },
    text: `${table(rows)}${members && `\n${members}`}${next}`,
  };
}

/** Without the leader's report, this node may lack any number of entries and files. */
function isLeadersView({ leader, as_seen_by }: Json): boolean {
  return Boolean(leader) && as_seen_by === object(leader).id;
}

function statusMembersText(cluster: Json): string {
  const isKnown = ({ id, healthy }: Json) =>
    healthy || id === cluster.as_seen_by || isLeadersView(cluster);
  const members = list(cluster.members).map((one) =>
    isKnown(one) ? one : { ...one, healthy: "unknown" },
  );
  return membersText(members, 2, ["region", "application", "files"]);
}

function regionRow(own: Json): readonly (readonly string[])[] {
  if (!("primary_region" in own)) return [];
  return [["region", `${show(own.region)} (primary: ${show(own.primary_region)})`]];
}

/** A node that knows no leader may be the only one that is cut off. */
function otherMemberRows(members: readonly Json[], own: unknown): readonly (readonly string[])[] {
  const others = members.filter(({ id }) => id !== own);
  if (others.length === 0) return [];
  const urls = others.flatMap(({ http }) => (typeof http === "string" ? show(http) : []));
  const ask = urls.length === 0 ? "ask them" : `ask them at ${urls.sort().join(", ")}`;
  return [["others", `unknown from this node; ${ask}`]];
}

function pauseRow(until: unknown): readonly (readonly string[])[] {
  return typeof until === "number" ? [["failover", `paused until ${timeText(until)}`]] : [];
}

function faultToleranceRows(own: Json, cluster: Json): readonly (readonly string[])[] {
  if (own.survives === undefined) return [];
  const now = own.now ?? object(cluster.fault_tolerance).now;
  const text = now === undefined ? show(own.survives) : `${show(now)}, at present`;
  const others = list(cluster.members).filter(({ id }) => id !== object(cluster.leader).id);
  const isUnfit = ({ application }: Json): boolean =>
    object(application).state === "no_command" || Boolean(object(application).problem);
  const hasNoSuccessor = others.length > 0 && others.every(isUnfit);
  return [
    ["survives", hasNoSuccessor ? `${text}, but no other member can run the application` : text],
  ];
}

/** The labels that differ from the severity. Null: another part of the output shows the problem. */
const PROBLEM_LABELS: Partial<Record<ProblemCode, string | null>> = {
  history_conflict: null,
  failover_paused: null,
  protection_inactive: "not active",
  rejoin_pending: "rejoin",
};

function problemRows(found: HealthProblem): readonly (readonly string[])[] {
  const { [found.code]: label = show(found.severity) } = PROBLEM_LABELS;
  const text = needsAttention(found) ? diagnosisText(found) : found.message;
  return label === null ? [] : [[label, attributed(found, text)]];
}

function leaderText({ id, address }: Json): string {
  if (id === undefined) return "none known";
  return address ? `${show(id)} at ${show(address)}` : show(id);
}

function sizeText(bytes: unknown): string {
  return typeof bytes === "number" ? bytesText(bytes) : show(bytes);
}

/** Shows the replication lag of this node and its peers; exit 2 if one exceeds `max`. */
export async function lag(client: Client, max: number | undefined): Promise<CommandResult> {
  const body = await client.json("/admin/replication/lag");
  if (body.lag_entries === undefined) throw unexpected(client, "/admin/replication/lag");
  const peers = list(body.peers);
  const rows = [
    ["node", "entries", "ms", "bytes"],
    ["this node", show(body.lag_entries), show(body.lag_ms), show(body.lag_bytes)],
    ...peers.map(({ id, lag_entries, lag_ms, lag_bytes }) => [
      show(id),
      show(lag_entries),
      show(lag_ms),
      show(lag_bytes),
    ]),
  ];
  const worst = Math.max(
    ...[body, ...peers].map(({ lag_entries: lag }) => (typeof lag === "number" ? lag : Infinity)),
  );
  const behind = max !== undefined && worst > max;
  return {
    exit: behind ? EXIT.problemFound : EXIT.ok,
    json: { endpoint: client.endpoint, ...body },
    text:
      table(rows) +
      (behind ? `a node is more than ${max} entries behind; next: nornicctl explain lag\n` : ""),
  };
}

/** Lists the persisted role changes and the events since startup, oldest first. */
export async function history(client: Client, limit: number | undefined): Promise<CommandResult> {
  const body = await client.json("/admin/history");
  if (!Array.isArray(body.events)) throw unexpected(client, "/admin/history");
  const last = (all: readonly Json[]) =>
    limit === undefined ? all : all.slice(Math.max(0, all.length - limit));
  const events = last(list(body.events));
  const failovers = last(list(body.failovers));
  const at = (event: Json) => (typeof event.at === "number" ? timeText(event.at) : "-");
  const rows = events.map((event) => [
    show(event.sequence),
    at(event),
    show(event.kind),
    eventText(event),
  ]);
  const kept = failovers.map((event) => [at(event), eventLabel(event.event), causeText(event)]);
  const since = rows.length === 0 ? "no events yet\n" : table(rows);
  return {
    exit: EXIT.ok,
    json: { endpoint: client.endpoint, failovers, events },
    text: kept.length === 0 ? since : `${table(kept)}\nsince the start\n${since}`,
  };
}

const EVENTS: Readonly<Record<string, string>> = {
  founded: "founded",
  became_primary: "became primary",
  primary_ready: "accepts writes",
  became_standby: "became standby",
  became_leader: "became leader",
  leader_ready: "accepts writes",
  became_follower: "became follower",
  leader_changed: "leader changed",
  primary_lost: "primary lost",
  switchover_started: "handing over",
  switchover_failed: "handover failed",
  transfer_started: "handing over",
  transfer_failed: "handover failed",
  salvaged: "writes salvaged",
  node_failed: "failed",
  fenced: "refuses writes",
};

function eventLabel(event: unknown): string {
  return EVENTS[String(event)] ?? show(event).replaceAll("_", " ");
}

function causeText({ cause, epoch, entries, salvage }: Json): string {
  const more = [
    ...(entries === undefined ? [] : [`${show(entries)} entries`]),
    ...(salvage === undefined ? [] : [sh`nornicctl salvage show ${show(salvage)}`]),
  ];
  return `${[show(cause), ...more].join("; ")} (epoch ${show(epoch)})`;
}

function eventText(event: Json): string {
  const { kind, term, role, leaderId, state, reason, voters, learners } = event;
  const names = (value: unknown) => (Array.isArray(value) ? value.map(show).join(", ") : "");
  if (kind === "leader") {
    return `${leaderId ? `${show(leaderId)} is leader` : "no leader is known"} (epoch ${show(term)})`;
  }
  if (kind === "role") return `this node is ${show(role)}`;
  if (kind === "state") return reason ? `${show(state)}: ${show(reason)}` : show(state);
  const more = names(learners) && `; learners ${names(learners)}`;
  return `voters ${names(voters)}${more}`;
}

/** Verifies the stored data against its checksums and across replicas; exit 2 on a mismatch. */
export async function verify(client: Client, io: Io): Promise<CommandResult> {
  const body = await verified(client, io);
  if (typeof body.equal !== "boolean") throw unexpected(client, "/admin/verify");
  const replicas = body.replicas === undefined ? "" : replicasText(object(body.replicas));
  return {
    exit: body.equal ? EXIT.ok : EXIT.problemFound,
    json: { endpoint: client.endpoint, ...body },
    text: storedDataText(body) + replicas + regionsText(body.regions),
  };
}

export const UNCHECKED_VALUES =
  "values were not checked in this file: it has no checksums, so only another replica can reveal a changed value\n";

function storedDataText({ position, differing, shards, structural, corruption }: Json): string {
  const at = `at index ${show(object(position).index)}`;
  const { length } = list(differing);
  const defect =
    length > 0
      ? `${length} of ${show(shards)} shards of the stored data do not match their checksums`
      : corruption;
  if (defect !== undefined)
    return (
      `different ${at}: ${show(defect)}\n` +
      "next: in a cluster or pair, nornicctl reseed ID copies the data of another node;\n" +
      "  on a standalone node, stop it, keep a copy of its data directory, and restore a snapshot\n"
    );
  if (structural === true)
    return `valid ${at}: the file's structure and indexes are intact\n${UNCHECKED_VALUES}`;
  return shards === 0
    ? "stored data: not checked; this state machine keeps no checksums of it\n"
    : `equal ${at}: all stored data matches its checksums\n`;
}

/** Interval between progress polls. */
const POLL_INTERVAL_MS = 5_000;

/**
 * Runs a verification on the node and returns its report. Keeps polling beyond the request timeout
 * for as long as the node reports progress.
 */
async function verified(client: Client, io: Io): Promise<Json> {
  const options = { method: "POST", timeoutMs: SLOW_REQUEST_TIMEOUT_MS } as const;
  let isOpen = true;
  let wasReading = false;
  const request = client.json("/admin/verify", options).finally(() => {
    isOpen = false;
  });
  const settled = request.catch((error: unknown) => error);
  for (;;) {
    const early = await Promise.race([settled, pause(POLL_INTERVAL_MS, undefined, { ref: false })]);
    if (early !== undefined && !(early instanceof Error)) return early as Json;
    if (early !== undefined && !wasReading) throw early;
    // The request's own response reports a failure, so a failed poll is ignored.
    const state = await client.json("/admin/verify").catch(() => undefined);
    if (state?.running === true) {
      wasReading = true;
      const { read, of } = state;
      io.progress(of === 0 ? "comparing" : `${show(read)} of ${show(of)} nodes and edges read`);
      if (!isOpen) await pause(POLL_INTERVAL_MS);
    } else if (!isOpen) {
      return state?.report === undefined ? request : object(state.report);
    }
  }
}

/**
 * Formats the result of the replica comparison. The comparison runs again after repairs: the
 * per-node rows show the first run, and the summary line shows the last.
 */
function replicasText({ equal, result, rounds, reason: cause }: Json): string {
  if (cause !== undefined) return `replicas: not compared: ${show(cause)}\n`;
  const [first, ...more] = list(rounds);
  const nodes = list(first?.nodes).map(({ id, status, reason, action }) => [
    show(id),
    show(status),
    action === "none" ? "" : show(action),
    reason ? show(reason) : "",
  ]);
  const unequal = result === "different" ? "different" : "not all could be compared,";
  const end = equal ? (more.length > 0 ? "equal after repairs" : "equal") : unequal;
  const isUndecided = list((more.at(-1) ?? first)?.nodes).some(({ action }) => action === "report");
  const next = isUndecided ? "next: name the replica to keep: nornicctl verify --keep ID\n" : "";
  return `replicas: ${end} at index ${show((more.at(-1) ?? first)?.index)}\n${table(nodes)}${next}`;
}
