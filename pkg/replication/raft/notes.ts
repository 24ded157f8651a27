import { COMMON_EVENTS, type EventTexts, error, info, recorded, warn } from "../mode/events.ts";
import type { RaftNote } from "./core/effects.ts";

export const RAFT_EVENTS: EventTexts<RaftNote> = {
  ...COMMON_EVENTS,
  founded: recorded(info("[raft] First start in this cluster")),
  became_candidate: info("[raft] Transitioning to CANDIDATE state"),
  became_leader: recorded(info("[raft] Transitioning to LEADER state")),
  leader_ready: recorded(info("[raft] Leader accepts writes")),
  became_follower: recorded(info("[raft] Transitioning to FOLLOWER state")),
  campaign_ended: info("[raft] Transitioning to FOLLOWER state"),
  leader_changed: recorded(info("[raft] Leader changed")),
  members_changed: info("[raft] Membership change"),
  member_wiped: recorded(
    error(
      "[raft] A member returned with an empty or outdated disk; it votes again after catching up",
    ),
  ),
  transfer_started: recorded(info("[raft] Leadership transfer started")),
  transfer_failed: recorded(warn("[raft] Leadership transfer failed")),
  snapshot_needed: info("[raft] A follower needs a snapshot"),
  snapshot_ignored: info("[raft] Ignored a stale snapshot"),
  removed: recorded(warn("[raft] This node is not a member of the cluster")),
  log_lost: recorded(
    error(
      "[raft] This node lost entries it had acknowledged and does not vote until it has caught up",
    ),
  ),
  disk_renewed: warn("[raft] Rejoining as a learner under a new disk id"),
  tail_replaced: info("[raft] Uncommitted entries were replaced by the leader's"),
  message_refused: warn("[raft] A message was refused"),
};
