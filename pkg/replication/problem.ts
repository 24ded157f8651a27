import { sh } from "../base/shell.ts";

/** The reference page "Problems" describes each code. Later releases may add codes. */
export type ProblemCode =
  | "node_failed"
  | "backup_not_owned"
  | "sync_overdue"
  | "command_undecided"
  | "apply_stalled"
  | "statement_abandoned"
  | "state_lost"
  | "repair_blocked"
  | "data_corrupt"
  | "history_conflict"
  | "region_not_bootstrapped"
  | "leadership_uncertain"
  | "region_forked"
  | "region_recovering"
  | "wrong_kind"
  | "removed"
  | "not_a_member"
  | "log_incomplete"
  | "no_standby"
  | "writes_paused"
  | "disk_full"
  | "disk_low"
  | "seeking_cluster"
  | "quorum_lost"
  | "promotion_blocked"
  | "no_leader"
  | "catching_up"
  | "starting"
  | "stopping"
  | "replicas_diverged"
  | "setup_pending"
  | "node_unresponsive"
  | "storage_unresponsive"
  | "queries_stuck"
  | "application_blocked"
  | "application_failed"
  | "application_starting"
  | "application_not_serving"
  | "application_unassigned"
  | "application_down"
  | "backup_failing"
  | "secret_not_loaded"
  | "region_conflict"
  | "region_refused"
  | "region_differs"
  | "member_unready"
  | "member_refused"
  | "member_down"
  | "handshake_failed"
  | "arbiter_unreachable"
  | "arbiter_unusable"
  | "standby_not_in_sync"
  | "region_unreachable"
  | "application_unstable"
  | "backup_pending"
  | "not_examined"
  | "settings_differ"
  | "snapshot_incomplete"
  | "state_field_missing"
  | "command_failed"
  | "sqlite_file_modified"
  | "sqlite_source_differs"
  | "sqlite_file_replaced"
  | "sqlite_file_unguarded"
  | "sqlite_file_created"
  | "files_undecided"
  | "files_omitted"
  | "files_unwritable"
  | "files_not_replicated"
  | "files_behind"
  | "files_slow_database"
  | "files_interrupted"
  | "files_near_limit"
  | "files_set_aside"
  | "files_refused"
  | "files_unlisted"
  | "files_differ"
  | "files_unconfined"
  | "files_unheld"
  | "files_unencrypted"
  | "no_primary_region"
  | "region_waiting"
  | "region_given_up"
  | "fault_tolerance_limited"
  | "failover_paused"
  | "backup_missing"
  | "backup_at_risk"
  | "writes_left_behind"
  | "clock_skew"
  | "protection_inactive"
  | "settings_changed"
  | "rejoin_pending";

/** A `nornicctl` command that resolves a problem. */
export interface RemedyCommand {
  /** Such as `region rejoin`. */
  readonly name: string;
  readonly args: readonly string[];
  /** The node or region that must run the command, if the remedy names one. */
  readonly place?: string | undefined;
  /** The command rests on something that only the operator knows, such as the loss of a disk. */
  readonly isConditional?: boolean | undefined;
}

export interface Remedy {
  readonly text: string;
  readonly command?: RemedyCommand | undefined;
}

/** A problem of a node or its deployment. Match on `code`; the texts may change. */
export interface HealthProblem {
  readonly code: ProblemCode;
  /**
   * - `critical`: this node is not healthy.
   * - `error`: the node serves, but its data is not backed up or conflicts with a peer's, or it
   *   uses outdated credentials.
   * - `degraded`: the deployment survives fewer failures than it is configured to.
   * - `unknown`: something could not be examined.
   * - `warning`: a risk, or a state that may be intended.
   */
  readonly severity: "critical" | "error" | "degraded" | "unknown" | "warning";
  /** The other member, the region or the salvage file that the problem concerns. */
  readonly subject?: string | undefined;
  /** In a list for the whole cluster: the other member that reports the problem. */
  readonly reportedBy?: string | undefined;
  readonly cause: string;
  readonly remedy: Remedy;
  /** The cause, followed by the remedy unless that is the general one for the code. */
  readonly message: string;
}

/** A cause, with a remedy if one is known that is more specific than that of the problem's code. */
export interface Diagnosis {
  readonly cause: string;
  readonly remedy?: Remedy | undefined;
}

export function diagnosisText({ cause, remedy }: Diagnosis): string {
  return remedy === undefined ? cause : `${cause}; ${remedy.text}`;
}

/** Renders the text from the command, so that an operator reads what `doctor` acts on. */
export function byCommand(command: RemedyCommand, phrase: (line: string) => string): Remedy {
  return { text: phrase(sh`nornicctl ${[...command.name.split(" "), ...command.args]}`), command };
}
