import type { LogLevel } from "../../runtime/index.js";
import type { RaftNote } from "./core/effects.js";

interface NoteText {
  readonly level: LogLevel;
  readonly text: string;
}

const TEXTS: Readonly<Record<RaftNote, NoteText>> = {
  founded: { level: "info", text: "[raft] First start in this cluster" },
  became_candidate: { level: "info", text: "[raft] Transitioning to CANDIDATE state" },
  became_leader: { level: "info", text: "[raft] Transitioning to LEADER state" },
  leader_ready: { level: "info", text: "[raft] Leader accepts writes" },
  became_follower: { level: "info", text: "[raft] Transitioning to FOLLOWER state" },
  campaign_ended: { level: "info", text: "[raft] Transitioning to FOLLOWER state" },
  leader_changed: { level: "info", text: "[raft] Leader changed" },
  members_changed: { level: "info", text: "[raft] Membership change" },
  member_wiped: {
    level: "error",
    text: "[raft] A member returned with an empty or outdated disk; it votes again after catching up",
  },
  transfer_started: { level: "info", text: "[raft] Leadership transfer started" },
  transfer_failed: { level: "warn", text: "[raft] Leadership transfer failed" },
  snapshot_needed: { level: "info", text: "[raft] A follower needs a snapshot" },
  snapshot_ignored: { level: "info", text: "[raft] Ignored a stale snapshot" },
  removed: { level: "warn", text: "[raft] Removed from the cluster; this process may be stopped" },
  log_lost: {
    level: "error",
    text: "[raft] This node lost entries it had acknowledged and does not vote until it has caught up",
  },
  disk_renewed: { level: "warn", text: "[raft] Rejoining as a learner under a new disk id" },
  tail_replaced: {
    level: "info",
    text: "[raft] Uncommitted entries were replaced by the leader's",
  },
  message_refused: { level: "warn", text: "[raft] A message was refused" },
  writes_refused: { level: "warn", text: "[replication] Refusing writes" },
  writes_resumed: { level: "info", text: "[replication] Accepting writes again" },
  stopping: { level: "info", text: "[replication] Stopping" },
};

/** The log level and message for each event that the Raft core reports to the server log. */
export const NOTES: Readonly<Record<string, NoteText>> = TEXTS;

const RECORDED: readonly (RaftNote | "node_failed")[] = [
  "founded",
  "became_leader",
  "leader_ready",
  "became_follower",
  "leader_changed",
  "transfer_started",
  "transfer_failed",
  "member_wiped",
  "removed",
  "log_lost",
  "stopping",
  "node_failed",
];

/** Names of the server log events about regions, which occur only in mode `multi_region`. */
const REGION_EVENTS = [
  "region_promoted",
  "region_given_up",
  "region_needs_copy",
  "region_refuses",
  "region_forked",
  "region_copied",
  "region_repaired",
];

/** The events that are kept in this node's list of recent failovers and role changes. */
export const HISTORY_EVENTS: ReadonlySet<string> = new Set([...RECORDED, ...REGION_EVENTS]);
