import { diagnosisText, type HealthProblem, type ProblemCode, type Remedy } from "./problem.ts";

export const CHECK_NAMES = [
  "loop",
  "storage",
  "log",
  "disk",
  "leader",
  "queries",
  "application",
] as const;
export type CheckName = (typeof CHECK_NAMES)[number];

interface ProblemKind {
  readonly severity: HealthProblem["severity"];
  /** The readiness check that a critical problem fails. */
  readonly check?: CheckName;
  /** The state that a critical problem gives the node. */
  readonly state?: "failed" | "unavailable";
  /** `Health.reason` shows the problem even if it is not critical. */
  readonly isReason?: true;
  /** The node logs the problem once it has lasted, because restarts and elections also cause it. */
  readonly isAnnounced?: true;
  readonly remedy: string;
}

const ANNOUNCED = { isAnnounced: true } as const;
const CRITICAL = { severity: "critical" } as const;
const UNREADY = { ...CRITICAL, check: "log" } as const;
const UNAVAILABLE = { ...UNREADY, state: "unavailable" } as const;
const READ_ONLY = { ...CRITICAL, ...ANNOUNCED, check: "disk" } as const;
const ERROR = { severity: "error" } as const;
const DEGRADED = { severity: "degraded", ...ANNOUNCED } as const;
const WARNING = { severity: "warning" } as const;
const NOTICE = { ...WARNING, isReason: true } as const;

const WAIT = "wait; this ends by itself";
const REGION_STATUS = "see nornicctl region status";
const FREE_SPACE = "free disk space, or enlarge the volume";
const UNLISTED = {
  severity: "degraded",
  remedy: "list them in NORNICDB_FILES or NORNICDB_LOCAL_FILES",
} as const;

/** Every problem and its effects. A cause precedes its consequences, and lists keep this order. */
export const PROBLEM_KINDS: Readonly<Record<ProblemCode, ProblemKind>> = {
  node_failed: {
    ...UNREADY,
    state: "failed",
    remedy:
      "correct the cause that the log event node_failed names, and restart; or stop the node, and run nornicctl doctor",
  },
  backup_not_owned: {
    ...UNAVAILABLE,
    remedy: "send requests to the instance that owns the backup",
  },
  sync_overdue: { ...UNAVAILABLE, remedy: "check the disk" },
  command_undecided: {
    ...UNAVAILABLE,
    remedy: "start a member with the release that logged the entry, or run nornicctl doctor",
  },
  apply_stalled: {
    ...UNAVAILABLE,
    remedy: "check the disk, and look for a command that does not return",
  },
  statement_abandoned: {
    ...UNAVAILABLE,
    remedy:
      "restart this node with SIGKILL, unless nornic-replication run hosts it and ends by itself",
  },
  state_lost: { ...UNAVAILABLE, remedy: "keep the leader running, which sends a snapshot" },
  repair_blocked: { ...UNAVAILABLE, remedy: "remove the cause, then run nornicctl verify" },
  data_corrupt: {
    ...CRITICAL,
    remedy: "run nornicctl verify; stop a single node, and run nornicctl doctor",
  },
  history_conflict: {
    ...UNAVAILABLE,
    isReason: true,
    remedy: "choose a side with nornicctl doctor",
  },
  region_not_bootstrapped: { ...CRITICAL, ...ANNOUNCED, remedy: REGION_STATUS },
  leadership_uncertain: { ...UNAVAILABLE, remedy: WAIT },
  region_forked: { ...UNAVAILABLE, remedy: REGION_STATUS },
  region_recovering: { ...UNAVAILABLE, ...ANNOUNCED, remedy: REGION_STATUS },
  wrong_kind: { ...CRITICAL, ...ANNOUNCED, remedy: "run the same application on every node" },
  removed: { ...CRITICAL, ...ANNOUNCED, remedy: "stop the node, or add it again" },
  not_a_member: { ...CRITICAL, ...ANNOUNCED, remedy: "add the node on the leader" },
  log_incomplete: { ...READ_ONLY, remedy: "start a primary, which sends a snapshot" },
  no_standby: { ...READ_ONLY, remedy: "start a standby, or use cluster.ha.sync_fallback" },
  writes_paused: {
    ...READ_ONLY,
    remedy: "if this persists, start or reconnect the standbys and the arbiter",
  },
  disk_full: { ...READ_ONLY, remedy: FREE_SPACE },
  disk_low: { ...READ_ONLY, remedy: FREE_SPACE },
  seeking_cluster: {
    ...CRITICAL,
    ...ANNOUNCED,
    remedy: "start the other members, and check cluster.raft.peers or cluster.raft.join",
  },
  quorum_lost: { ...CRITICAL, ...ANNOUNCED, remedy: "start the other voters" },
  promotion_blocked: { ...CRITICAL, ...ANNOUNCED, remedy: "start the primary" },
  no_leader: {
    ...CRITICAL,
    ...ANNOUNCED,
    check: "leader",
    remedy: "start or reconnect the other members; see nornicctl explain leader",
  },
  catching_up: { ...UNREADY, remedy: "if this persists, run nornicctl explain lag" },
  starting: { ...UNREADY, remedy: WAIT },
  stopping: { ...CRITICAL, remedy: "send requests to another node" },
  // VF-21: the node stays ready, because no other node is known to be better.
  replicas_diverged: { ...CRITICAL, remedy: "run nornicctl verify" },
  setup_pending: { ...UNREADY, remedy: "start the other nodes, and wait for the migrations" },
  node_unresponsive: {
    ...CRITICAL,
    check: "loop",
    remedy: "check the disk, and restart the process",
  },
  storage_unresponsive: { ...CRITICAL, check: "storage", remedy: "check the disk" },
  queries_stuck: { ...CRITICAL, check: "queries", remedy: "restart the node" },
  application_blocked: {
    ...CRITICAL,
    check: "loop",
    remedy: "look for an endless loop or a slow query, and restart the application",
  },
  application_failed: {
    ...CRITICAL,
    check: "application",
    remedy: "correct the error that the command printed",
  },
  application_starting: {
    ...CRITICAL,
    check: "application",
    remedy: "if this persists, check the application's output, and that it listens on PORT",
  },
  application_not_serving: {
    ...CRITICAL,
    check: "application",
    remedy: "if this persists, check the application's output, and restart it",
  },
  state_field_missing: {
    ...ERROR,
    isReason: true,
    remedy: "raise the version, and assign the fields in migrate",
  },
  application_unassigned: {
    ...ERROR,
    remedy: "start a voter with nornic-replication run, then run nornicctl transfer-leader ID",
  },
  application_down: { ...ERROR, remedy: "if this persists, see the output of run on that member" },
  backup_failing: { ...ERROR, remedy: "check the backup's volume or bucket, and its credentials" },
  secret_not_loaded: {
    ...ERROR,
    remedy: "provide a valid file that the node's user can read; see reload_failed in the log",
  },
  region_conflict: { ...ERROR, remedy: REGION_STATUS },
  region_refused: { ...ERROR, ...ANNOUNCED, remedy: REGION_STATUS },
  region_differs: { ...ERROR, remedy: "run nornicctl verify" },
  member_unready: { ...ERROR, ...ANNOUNCED, remedy: "run nornicctl doctor on that member" },
  member_refused: {
    ...DEGRADED,
    remedy: "give all nodes the same cluster.secret, cluster id and certificate authority",
  },
  member_down: { ...DEGRADED, remedy: "start or reconnect it; see nornicctl member list" },
  handshake_failed: {
    ...DEGRADED,
    remedy: "correct the certificate, secret, address or firewall before you restart any node",
  },
  arbiter_unreachable: { ...DEGRADED, remedy: "start it, or correct cluster.ha.arbiter_addr" },
  arbiter_unusable: {
    ...DEGRADED,
    remedy: "correct the arbiter or this node's access to it before you restart any node",
  },
  standby_not_in_sync: { ...DEGRADED, remedy: "if this persists, run nornicctl explain lag" },
  region_unreachable: { ...DEGRADED, remedy: "start or reconnect it" },
  application_unstable: {
    severity: "degraded",
    remedy: "correct the error that the command printed, and restart this member",
  },
  backup_pending: {
    severity: "degraded",
    remedy: "if this persists, check the backup's volume or bucket",
  },
  not_examined: { severity: "unknown", remedy: "run nornicctl doctor on that node" },
  settings_differ: { ...NOTICE, remedy: "give all nodes the same settings" },
  snapshot_incomplete: { ...NOTICE, remedy: "correct snapshot() and restore(), and restart" },
  command_failed: {
    ...NOTICE,
    remedy:
      "correct the command; for an expected error, call reject or declare its class in errors, and raise it before any change, because neither is undone",
  },
  sqlite_file_modified: { ...NOTICE, remedy: "open the file read-only, and run nornicctl verify" },
  sqlite_source_differs: { ...NOTICE, remedy: "stop the program that writes to the adopted file" },
  sqlite_file_replaced: { ...ERROR, remedy: "do as the message says; until then, no handle opens" },
  sqlite_file_unguarded: {
    ...WARNING,
    remedy: "put the file into a directory that the node's user can write, and restart",
  },
  sqlite_file_created: { ...WARNING, remedy: "run tools with their own SQLite on an export" },
  files_undecided: { ...ERROR, remedy: "name a member with nornicctl files choose MEMBER" },
  files_omitted: { ...ERROR, remedy: "give every member the same NORNICDB_FILES" },
  files_unwritable: {
    ...CRITICAL,
    check: "application",
    remedy:
      "check that disk, free space there, or let the node's user write; name a path that need not survive in NORNICDB_LOCAL_FILES",
  },
  files_not_replicated: {
    severity: "degraded",
    remedy: "correct the cause, or list the path in NORNICDB_LOCAL_FILES",
  },
  files_behind: { ...WARNING, remedy: WAIT },
  files_slow_database: {
    ...WARNING,
    remedy:
      "convert it on the leader: nornic-replication run --once -- sqlite3 FILE 'PRAGMA journal_mode=WAL'",
  },
  files_interrupted: { ...WARNING, remedy: "do as the message says" },
  files_near_limit: { ...WARNING, remedy: "delete files, or move them to shared storage" },
  files_set_aside: { ...WARNING, remedy: "see nornicctl files list --set-aside" },
  files_refused: UNLISTED,
  files_unlisted: UNLISTED,
  files_differ: {
    severity: "degraded",
    remedy:
      "list data in NORNICDB_FILES, copy what the application only reads to every member, and name the rest in NORNICDB_LOCAL_FILES",
  },
  files_unconfined: {
    ...WARNING,
    remedy:
      "use Linux 5.19 or later with Landlock enabled, or make all other paths read-only, as the example unit and manifest do",
  },
  files_unheld: { ...WARNING, remedy: "serve from a Node.js process that keeps NODE_OPTIONS" },
  files_unencrypted: { ...WARNING, remedy: "set NORNICDB_BACKUP_ENCRYPTION_KEY_FILE" },
  no_primary_region: { ...WARNING, remedy: "restart every voter with cluster.primary_region" },
  region_waiting: { ...WARNING, remedy: REGION_STATUS },
  region_given_up: { ...WARNING, remedy: REGION_STATUS },
  fault_tolerance_limited: {
    ...WARNING,
    remedy: "change the named settings, unless this is intended",
  },
  failover_paused: { ...WARNING, remedy: "run nornicctl failover resume" },
  backup_missing: { ...WARNING, remedy: "set NORNICDB_BACKUP_URL on every member" },
  backup_at_risk: { ...WARNING, remedy: "review the backup with nornicctl backup list" },
  writes_left_behind: { ...WARNING, remedy: "recover the writes that you need, then dismiss them" },
  clock_skew: { ...WARNING, remedy: "synchronize the clock of every machine" },
  protection_inactive: {
    ...WARNING,
    remedy: "upgrade every node, then run nornicctl upgrade finish",
  },
  settings_changed: {
    ...WARNING,
    remedy: "run nornicctl config check; then undo the change, or apply it to one node at a time",
  },
  rejoin_pending: { ...WARNING, remedy: "restart the node" },
};

const CODES = Object.keys(PROBLEM_KINDS);

interface ProblemDetails extends Partial<Pick<HealthProblem, "severity" | "subject">> {
  readonly remedy?: Remedy | undefined;
}

export function problem(code: ProblemCode, cause: string, details?: ProblemDetails): HealthProblem {
  const kind = PROBLEM_KINDS[code];
  const { severity = kind.severity, subject, remedy } = details ?? {};
  return {
    code,
    severity,
    ...(subject !== undefined && { subject }),
    cause,
    remedy: remedy ?? { text: kind.remedy },
    message: diagnosisText({ cause, remedy }),
  };
}

/** A list with the problem, which is empty if there is no cause. */
export function problemIf(
  code: ProblemCode,
  cause: string | false | null | undefined,
  details?: ProblemDetails,
): HealthProblem[] {
  return typeof cause === "string" ? [problem(code, cause, details)] : [];
}

export function inOrder(problems: readonly HealthProblem[]): HealthProblem[] {
  return problems.toSorted((a, b) => CODES.indexOf(a.code) - CODES.indexOf(b.code));
}
