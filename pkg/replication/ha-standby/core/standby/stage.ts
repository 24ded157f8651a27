import type { HaState } from "../state.ts";
import type { CoreDeps } from "../turn.ts";

/** The life cycle of a standby. The stage is derived from the state and never stored. */
export const STAGES = [
  "stopped",
  "connecting",
  "syncing",
  "streaming",
  "full_sync",
  "reconnecting",
  "promoting",
  "promoted",
  "fenced",
  "failed",
] as const;
export type Stage = (typeof STAGES)[number];

/**
 * Returns the node's stage. The stages whose names do not explain them:
 * - `connecting`: no contact with a primary since startup.
 * - `syncing`: this log is being compared with the primary's, or is behind it.
 * - `streaming`: the primary reports this standby as in sync.
 * - `reconnecting`: the primary is silent.
 * - `fenced`: deposed, with no contact with a primary since.
 * - `failed`: committed entries are missing; waiting for a snapshot from a primary.
 */
export function stageOf({ options }: CoreDeps, s: HaState): Stage {
  if (s.phase !== "ready") return "stopped";
  if (s.lead !== null) return "promoted";
  if (s.claim !== null) return "promoting";
  if (s.rejoin?.kind === "full_sync" || s.rejoin?.kind === "installing") return "full_sync";
  if (s.lost) return "failed";
  if (s.fenced) return "fenced";
  if (s.follow === null) return "connecting";
  const { lastContactAt, epoch, reportedInSync, commit, gone } = s.follow;
  const silent = s.now - lastContactAt >= options.ticks.contactTicks;
  if (silent || gone || epoch !== s.hard.term) return "reconnecting";
  return s.aligned && reportedInSync && s.log.last >= commit ? "streaming" : "syncing";
}

/** Whether a standby in this stage receives the primary's log or snapshot. */
export function isConnected(stage: Stage): boolean {
  return stage === "syncing" || stage === "streaming" || stage === "full_sync";
}
