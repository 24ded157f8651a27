import type { LogIndex } from "../../../base/index.ts";
import { createProgress } from "../../progress/index.ts";
import type { StandbyProgress } from "./state.ts";

export function newStandbyProgress(now: number, disk: string | null): StandbyProgress {
  return {
    progress: { ...createProgress(1 as LogIndex), paused: true },
    disk,
    lastContactAt: now,
    promisedAt: Number.NEGATIVE_INFINITY,
    aligned: false,
    received: 0 as LogIndex,
    applied: 0 as LogIndex,
    evenAt: now,
    full: false,
    overdueSince: null,
    stopping: false,
    applyDelayMs: null,
  };
}
