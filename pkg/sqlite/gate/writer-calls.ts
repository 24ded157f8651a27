import { ReplicationError } from "../../replication/errors.js";
import type { RuntimeDeps } from "../../runtime/index.js";
import { SQLITE_LIMITS } from "../limits.js";

interface RunningCall {
  readonly sinceMs: number;
  readonly timeoutMs: number;
  reject(error: ReplicationError): void;
}

export interface WriterCallsDeps extends Pick<RuntimeDeps, "clock" | "logger"> {
  /** 0 if there is no limit. */
  readonly applyTimeoutMs: number;
}

/** Watches the gate's call to the writer thread, whose statement cannot be interrupted. */
export class WriterCalls {
  stall: string | undefined;
  readonly #deps: WriterCallsDeps;
  readonly #onIdle: () => void;
  #running: RunningCall | undefined;

  constructor(deps: WriterCallsDeps, onIdle: () => void) {
    this.#deps = deps;
    this.#onIdle = onIdle;
  }

  get isBusy(): boolean {
    return this.#running !== undefined;
  }

  /** Calls exactly one of the two callbacks, before the next call can start. */
  watch<T>(
    call: Promise<T>,
    timeoutMs: number,
    resolve: (value: T) => void,
    reject: (error: Error) => void,
  ): void {
    let isSettled = false;
    const once =
      <V>(settle: (value: V) => void) =>
      (value: V): void => {
        if (isSettled) return;
        isSettled = true;
        settle(value);
      };
    this.#running = { sinceMs: this.#deps.clock.monotonicMs(), timeoutMs, reject: once(reject) };
    void call.then(once(resolve), once(reject)).then(() => {
      this.#running = undefined;
      this.stall = undefined;
      this.#onIdle();
    });
  }

  /** Fails the caller. A slow write gets an error that no node forwards to the next leader. */
  abandon(error: ReplicationError): void {
    if (this.#running === undefined) return;
    const elapsedMs = Math.round(this.#deps.clock.monotonicMs() - this.#running.sinceMs);
    const message = `the write was not applied: a statement had run for ${elapsedMs / 1_000} s, and its node is stepping down`;
    const hint = "correct an endless statement; for a slow one, raise timeoutMs";
    const code = this.stall === undefined ? "OVERLOADED" : "CONFLICT";
    const isSlow = this.stall !== undefined || elapsedMs >= SQLITE_LIMITS.slowStatementMs;
    this.#running.reject(isSlow ? new ReplicationError(code, message, { hint }) : error);
  }

  tick(): void {
    const { clock, logger, applyTimeoutMs } = this.#deps;
    if (this.#running === undefined || this.stall !== undefined || applyTimeoutMs === 0) return;
    const limitMs = Math.max(applyTimeoutMs, this.#running.timeoutMs);
    if (clock.monotonicMs() - this.#running.sinceMs < limitMs) return;
    this.stall = `the SQLite writer is stalled: a write that is not in the log has run for ${limitMs / 1_000} s`;
    const hint = "if it is endless, restart this node with SIGKILL; no entry needs to be skipped";
    logger.log("error", "apply_stalled", `[sqlite] ${this.stall}`, { hint });
  }
}
