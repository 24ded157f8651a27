import { BLOCKED_MS } from "../../../pkg/replication/client/application-status.ts";
import type { SeededRandom } from "../../../pkg/simulation/index.ts";
import type { Observation } from "../../../pkg/supervisor/core/state.ts";
import { SUPERVISOR_LIMITS } from "../../../pkg/supervisor/limits.ts";

/** Shorter timeouts let every member fail in turn within one run. */
export const LIMITS = { ...SUPERVISOR_LIMITS, hangMs: 4_000, startMs: 8_000 };

/** How every instance of a broken member fails. A worker can only crash, or fail to be prepared. */
export const DEFECTS = [
  "crash",
  "failed preparation",
  "late crash",
  "early success",
  "hang",
  "no listener",
  "failed check",
] as const;
export type Defect = (typeof DEFECTS)[number];

/** An instance in the model of a cluster. Its times are those of its member. */
export class ModelInstance {
  readonly term: number | undefined;
  readonly startMs: number;
  stage: "running" | "exited" | "gone" | "settled" = "running";
  isSignalled = false;
  isFenced = false;
  isSuspended = false;
  readonly isDefective: boolean;
  /** Its event loop is blocked from then on. */
  hangsAtMs = Number.POSITIVE_INFINITY;
  checkFailsAtMs = Number.POSITIVE_INFINITY;
  /** Its statement never ends, and stalls its member's writer. */
  hasEndlessStatement = false;
  /** Until then, its event loop is blocked by a migration or a bulk load. */
  #load = { fromMs: 0, untilMs: 0 };
  /** Until then, a job's migration stalls the writer. */
  jobUntilMs = 0;
  #samples = 0;
  readonly #listensAtMs: number;

  /** @param startMs - how long it needs to listen, apart from a migration */
  constructor(
    term: number | undefined,
    startMs: number,
    defect: Defect | undefined,
    nowMs: number,
    random: SeededRandom,
  ) {
    this.term = term;
    this.startMs = startMs;
    this.isDefective = defect !== undefined;
    const migrationMs = defect === undefined && random.chance(1, 8) ? 3 * LIMITS.startMs : 0;
    const listens = defect === undefined || defect === "hang" || defect === "failed check";
    this.load(nowMs, migrationMs);
    this.#listensAtMs = listens ? nowMs + migrationMs + startMs : Number.POSITIVE_INFINITY;
    const failsAtMs = this.#listensAtMs + random.pick([0, 2_000, 15_000]);
    if (defect === "hang") this.hangsAtMs = failsAtMs;
    if (defect === "failed check") this.checkFailsAtMs = failsAtMs;
  }

  load(nowMs: number, durationMs: number): void {
    if (nowMs >= this.#load.untilMs) this.#load = { fromMs: nowMs, untilMs: nowMs + durationMs };
  }

  hasListened(nowMs: number): boolean {
    return nowMs >= this.#listensAtMs;
  }

  isStalled(nowMs: number): boolean {
    return this.hasEndlessStatement || nowMs >= Math.min(this.hangsAtMs, this.checkFailsAtMs);
  }

  observe(nowMs: number): Omit<Observation, "defect"> {
    const isLoading = nowMs < this.#load.untilMs;
    // Every third sample of a blocked event loop falls between two statements.
    const isMissed = nowMs - this.#load.fromMs >= BLOCKED_MS && ++this.#samples % 3 === 0;
    const stall = nowMs < this.jobUntilMs ? "excused" : undefined;
    const isWaiting = (isLoading && !isMissed) || this.hasEndlessStatement || stall !== undefined;
    const blockedSinceMs = Math.min(this.hangsAtMs, isLoading ? this.#load.fromMs : nowMs);
    return {
      listener: this.hasListened(nowMs) ? "own" : "none",
      blockedMs: nowMs - blockedSinceMs,
      checkFailure: nowMs >= this.checkFailsAtMs ? "status 500" : undefined,
      isWaiting,
      stall: stall ?? (this.hasEndlessStatement ? "counted" : undefined),
    };
  }
}
