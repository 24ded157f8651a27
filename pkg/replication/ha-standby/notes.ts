import type { LogLevel } from "../../runtime/index.js";
import type { HaNote } from "./core/effects.js";

interface NoteText {
  readonly level: LogLevel;
  readonly text: string;
  /**
   * The event affects roles or writes, so it is also recorded in the node's list of role changes,
   * which operators can query.
   */
  readonly inHistory?: true;
}

const info = (text: string): NoteText => ({ level: "info", text });
const warn = (text: string): NoteText => ({ level: "warn", text });
const error = (text: string): NoteText => ({ level: "error", text });
const inHistory = (note: NoteText): NoteText => ({ ...note, inHistory: true });

const TEXTS: Readonly<Record<HaNote | "node_failed", NoteText>> = {
  became_primary: inHistory(info("[failover] Promoting to PRIMARY role")),
  primary_ready: inHistory(info("[failover] Primary accepts writes")),
  became_standby: inHistory(info("[replication] This node is a standby")),
  stage_changed: info("[replication] The standby's stage changed"),
  primary_lost: inHistory(warn("[failover] The primary is silent")),
  primary_back: info("[replication] Stream connected to primary"),
  claim_started: info("[failover] Seeking promotion"),
  claim_failed: warn("[failover] Not promoted"),
  fenced: inHistory(warn("[failover] This node is fenced: it takes no writes")),
  lease_lost: inHistory(warn("[failover] The lease is lost")),
  authority_lost: warn(
    "[failover] Writes are paused until the lease or the standbys' promises are renewed",
  ),
  authority_back: info("[failover] Writes are acknowledged again"),
  standby_in_sync: inHistory(info("[replication] A standby is in sync")),
  standby_out_of_sync: inHistory(
    warn("[replication] A standby is not in sync; it is excluded from automatic failover"),
  ),
  standby_wiped: inHistory(error("[replication] A standby lost its disk")),
  degraded: inHistory(error("[replication] Writes are acknowledged without a standby")),
  switchover_started: inHistory(info("[failover] Handing over to a standby")),
  switchover_failed: inHistory(
    warn("[failover] The standby did not take over; this node stays primary"),
  ),
  tail_salvaged: warn(
    "[replication] Writes that the new primary lacks are kept: nornicctl salvage list",
  ),
  tail_dropped: inHistory(info("[replication] Log entries that the primary lacks were removed")),
  full_sync_needed: info("[replication] Full sync needed"),
  full_sync_done: inHistory(info("[replication] Full sync done")),
  copy_ignored: info("[replication] A received snapshot was not needed"),
  message_refused: warn("[replication] A message was refused"),
  log_lost: inHistory(
    error(
      "[replication] This node lost acknowledged entries; it needs a snapshot from the primary",
    ),
  ),
  split_brain_possible: inHistory(error("[failover] There may be two primaries")),
  writes_refused: warn("[replication] Refusing writes"),
  writes_resumed: info("[replication] Accepting writes again"),
  stopping: inHistory(info("[replication] Stopping")),
  node_failed: inHistory(error("[replication] The node has failed")),
};

/**
 * The log level and message of each hot standby protocol event, and whether it is also recorded in
 * the node's list of role changes.
 */
export const NOTES: Readonly<Record<string, NoteText>> = TEXTS;
