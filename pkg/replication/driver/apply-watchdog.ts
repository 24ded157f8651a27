import { type Awaitable, isPromiseLike, type Position } from "../../base/index.ts";
import type { Cancel, RuntimeDeps } from "../../runtime/index.ts";
import {
  type ApplyResult,
  describeRange,
  type Entry,
  ForwardingStateMachine,
  type StateMachine,
} from "../ports/index.ts";

export interface ApplyWatchdogDeps extends RuntimeDeps {
  readonly timeoutMs: number;
  /** Returns a further hint for the log, if it has one. */
  readonly onStall?: (() => string | undefined) | undefined;
}

/** State machine calls that block applying: no entry is applied while one of them is pending. */
const BLOCKING: ReadonlySet<string> = new Set(["digest", "restore", "format"]);

interface PendingCall {
  readonly description: string;
  readonly index: number | undefined;
}

/**
 * Detects a state machine that makes no progress. Heartbeats prove only that the log is healthy, so
 * without this a leader whose `applyBatch` hangs would lead forever. It runs in the replication
 * thread and therefore also sees an endless loop in the application's thread.
 */
export class ApplyWatchdog extends ForwardingStateMachine {
  readonly #deps: ApplyWatchdogDeps;
  /** The state machine calls in progress, oldest first. */
  readonly #pending = new Set<PendingCall>();
  #progressMs = 0;
  #timer: Cancel | undefined;
  #stall: string | undefined;
  #closed = false;

  constructor(inner: StateMachine, deps: ApplyWatchdogDeps) {
    super(inner);
    this.#deps = deps;
  }

  /**
   * A message naming the state machine call that exceeded the timeout; undefined while the state
   * machine makes progress.
   */
  get stall(): string | undefined {
    return this.#stall;
  }

  override applyBatch(entries: readonly Entry[]): Awaitable<readonly ApplyResult[]> {
    return this.#watch(this.inner.applyBatch(entries, this.#onProgress), {
      description: `applyBatch() of ${describeRange(entries)}`,
      index: entries[0]?.index,
    });
  }

  override restore(chunks: AsyncIterable<Uint8Array>, expected?: Position): Promise<Position> {
    return super.restore(this.#withProgress(chunks), expected);
  }

  override close(): Awaitable<void> {
    this.#closed = true;
    this.#timer?.();
    return super.close();
  }

  protected invoke<T>(method: keyof StateMachine, call: () => Awaitable<T>): Awaitable<T> {
    if (!BLOCKING.has(method)) return call();
    return this.#watch(call(), { description: `${method}()`, index: undefined });
  }

  async *#withProgress(chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
    for await (const chunk of chunks) {
      this.#onProgress();
      yield chunk;
    }
  }

  #watch<T>(result: Awaitable<T>, call: PendingCall): Awaitable<T> {
    if (!isPromiseLike(result)) return result;
    if (this.#pending.size === 0) this.#onProgress();
    this.#pending.add(call);
    const end = () => {
      this.#pending.delete(call);
      this.#onProgress();
    };
    result.then(end, end);
    return result;
  }

  readonly #onProgress = (): void => {
    // A state machine call may finish after the watchdog is closed. It must not start a timer then,
    // which would keep the process alive.
    if (this.#closed) return;
    const { clock, timers, logger, timeoutMs } = this.#deps;
    this.#progressMs = clock.monotonicMs();
    this.#timer ??= timers.after(timeoutMs, () => this.#check());
    if (this.#stall === undefined) return;
    this.#stall = undefined;
    logger.log("info", "apply_resumed", "[replication] The state machine is making progress again");
  };

  #check(): void {
    const { clock, timers, logger, timeoutMs } = this.#deps;
    this.#timer = undefined;
    const [oldest] = this.#pending;
    if (oldest === undefined) return;
    const remainingMs = this.#progressMs + timeoutMs - clock.monotonicMs();
    if (remainingMs > 0) {
      this.#timer = timers.after(remainingMs, () => this.#check());
      return;
    }
    this.#stall = `the state machine is stalled: ${oldest.description} has made no progress for ${timeoutMs / 1_000} s`;
    const advice = this.#deps.onStall?.();
    logger.log("error", "apply_stalled", `[replication] This node is not ready: ${this.#stall}`, {
      index: oldest.index,
      hint: `fix the state machine and restart; a long operation must call reportProgress(), or raise NORNICDB_CLUSTER_APPLY_TIMEOUT${advice ? `; ${advice}` : ""}`,
    });
  }
}
