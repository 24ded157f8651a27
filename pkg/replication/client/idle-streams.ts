import { messageOf } from "../../base/message-of.ts";
import type { Cancel, Timers } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import { isLocalLevel, type ReadLevel, type Replicator } from "../replicator.ts";

const INTERVAL_MS = 1_000;
const READ_TIMEOUT_MS = 2_000;
/** An election or a pause of the process can fail one read. */
const FAILURES_MAX = 2;

type EndStream = (error: ReplicationError) => void;

/**
 * SV-13, SM-22: ends the streams that wait on a node which cannot serve reads, because a consumer
 * cannot tell that silence from an idle cluster. The streams of a node share one read barrier.
 */
export class IdleStreams {
  readonly #replicator: Pick<Replicator, "read" | "mode">;
  readonly #timers: Timers;
  readonly #level: ReadLevel;
  /** Each waiting stream, with the number of reads that have failed in a row during its wait. */
  readonly #waiting = new Map<EndStream, number>();
  #cancelTimer: Cancel | undefined;
  #isChecking = false;
  #isClosed = false;

  constructor(replicator: Pick<Replicator, "read" | "mode">, timers: Timers, level: ReadLevel) {
    this.#replicator = replicator;
    this.#timers = timers;
    // A level above `LEADER` also fails for faults that do not delay this node's stream.
    this.#level = isLocalLevel(level) ? level : "LEADER";
  }

  /** @returns a function to call when the stream no longer waits */
  add(end: EndStream): Cancel {
    if (!this.#isClosed) this.#waiting.set(end, 0);
    this.#schedule();
    return () => {
      this.#waiting.delete(end);
      if (this.#waiting.size > 0) return;
      this.#cancelTimer?.();
      this.#cancelTimer = undefined;
    };
  }

  /** Ends no further stream. A node that is stopping serves no reads, but is not cut off. */
  close(): void {
    this.#isClosed = true;
    this.#waiting.clear();
    this.#cancelTimer?.();
  }

  #schedule(): void {
    if (this.#isChecking || this.#waiting.size === 0 || this.#replicator.mode() === "standalone")
      return;
    this.#cancelTimer ??= this.#timers.after(INTERVAL_MS, () => void this.#check());
  }

  async #check(): Promise<void> {
    const waiting = [...this.#waiting];
    this.#cancelTimer = undefined;
    this.#isChecking = true;
    const error = await this.#replicator
      .read(this.#level, { timeoutMs: READ_TIMEOUT_MS })
      .then(() => undefined, toStreamError);
    for (const [end, failures] of waiting) {
      if (!this.#waiting.has(end)) continue;
      this.#waiting.set(end, error ? failures + 1 : 0);
      if (error && failures + 1 >= FAILURES_MAX) end(error);
    }
    this.#isChecking = false;
    this.#schedule();
  }
}

function toStreamError(cause: unknown): ReplicationError {
  const message = `the stream ended, because this node may lack newer writes: ${messageOf(cause)}`;
  const hint = "resume after the last event, on another node or on this one once it is ready";
  return new ReplicationError("LAGGING", message, { retryAfterMs: INTERVAL_MS, hint }, { cause });
}
