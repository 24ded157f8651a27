import { COMMON_EVENTS, type EventTexts, error, info, recorded, warn } from "../mode/events.ts";
import type { HaNote } from "./core/effects.ts";

export const HA_EVENTS: EventTexts<HaNote> = {
  ...COMMON_EVENTS,
  became_primary: recorded(info("[failover] Promoting to PRIMARY role")),
  primary_ready: recorded(info("[failover] Primary accepts writes")),
  became_standby: recorded(info("[replication] This node is a standby")),
  stage_changed: info("[replication] The standby's stage changed"),
  primary_lost: recorded(warn("[failover] The primary is silent")),
  primary_back: info("[replication] Stream connected to primary"),
  claim_started: info("[failover] Seeking promotion"),
  claim_failed: warn("[failover] Not promoted"),
  fenced: recorded(warn("[failover] This node is fenced: it takes no writes")),
  lease_lost: recorded(warn("[failover] The lease is lost")),
  authority_lost: warn(
    "[failover] Writes are paused until the lease or the standbys' promises are renewed",
  ),
  authority_back: info("[failover] Writes are acknowledged again"),
  standby_in_sync: recorded(info("[replication] A standby is in sync")),
  standby_out_of_sync: recorded(
    warn("[replication] A standby is not in sync; it is excluded from automatic failover"),
  ),
  standby_wiped: recorded(error("[replication] A standby lost its disk")),
  degraded: recorded(error("[replication] Writes are acknowledged without a standby")),
  switchover_started: recorded(info("[failover] Handing over to a standby")),
  switchover_failed: recorded(
    warn("[failover] The standby did not take over; this node stays primary"),
  ),
  tail_salvaged: warn(
    "[replication] Writes that the new primary lacks are kept: nornicctl salvage list",
  ),
  tail_dropped: recorded(info("[replication] Log entries that the primary lacks were removed")),
  full_sync_needed: info("[replication] Full sync needed"),
  full_sync_done: recorded(info("[replication] Full sync done")),
  copy_ignored: info("[replication] A received snapshot was not needed"),
  message_refused: warn("[replication] A message was refused"),
  log_lost: recorded(
    error(
      "[replication] This node lost acknowledged entries; it needs a snapshot from the primary",
    ),
  ),
  split_brain_possible: recorded(error("[failover] There may be two primaries")),
};
