import { onAbort } from "../../base/on-abort.ts";
import { delay, type Timers } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import { type FormatInfo, isBelowFloor, RAISE_VERSION_ACTION } from "../ports/format-level.ts";
import type { ApplyOptions } from "../replicator.ts";
import type { ReplicatorClient } from "./replicator-client.ts";

/** By default, how long a write waits for a leader that has raised the level. */
const WAIT_MS_MAX = 5_000;
const RETRY_MS = 100;
const RETRIED = ["NO_LEADER", "NOT_LEADER", "NO_QUORUM", "NO_STANDBY", "COMMIT_UNKNOWN", "LAGGING"];

export interface FloorGateDeps {
  /** The format that this node has applied. */
  format(): FormatInfo | undefined | PromiseLike<FormatInfo | undefined>;
  readonly replicator: Pick<ReplicatorClient, "order" | "read">;
  readonly timers: Timers;
}

/**
 * UP-8: holds a node's writes until it has applied `LEVEL_FLOOR`, so that the code that prepares
 * them needs to know no lower level.
 */
export class FloorGate {
  readonly #deps: FloorGateDeps;
  readonly #waiters = new Set<(error?: unknown) => void>();
  #state: "closed" | "opening" | "open" = "closed";
  #lastRefusal: ReplicationError | undefined;

  constructor(deps: FloorGateDeps) {
    this.#deps = deps;
  }

  /** Once true, it stays true, because levels never decrease. */
  get isOpen(): boolean {
    return this.#state === "open";
  }

  /**
   * Callers resume in the order of their calls.
   * @throws ReplicationError `NO_LEADER` or `NO_STANDBY` if no leader raises the level in time
   */
  pass({ signal, timeoutMs }: ApplyOptions = {}): Promise<void> {
    if (this.isOpen) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const settle = (error?: unknown): void => {
        this.#waiters.delete(settle);
        cancel();
        unsubscribe?.();
        if (error === undefined) resolve();
        else reject(error);
      };
      const giveUp = () => settle(notSent(this.#lastRefusal));
      const cancel = this.#deps.timers.after(timeoutMs || WAIT_MS_MAX, giveUp);
      const unsubscribe = signal && !signal.aborted ? onAbort(signal, giveUp) : undefined;
      this.#waiters.add(settle);
      if (this.#state === "closed") void this.#open();
    });
  }

  async #open(): Promise<void> {
    this.#state = "opening";
    let isRaised = false;
    while (this.#waiters.size > 0) {
      isRaised ||= await this.#tryRaise();
      if (isRaised) for (const settle of this.#waiters) settle();
      // The released callers go first, or a later one would overtake them.
      await (this.#waiters.size > 0 ? delay(this.#deps.timers, RETRY_MS) : undefined);
    }
    this.#state = isRaised ? "open" : "closed";
  }

  async #tryRaise(): Promise<boolean> {
    const { format, replicator } = this.#deps;
    try {
      if (!isBelowFloor(await format())) return true;
      await replicator.order(RAISE_VERSION_ACTION, {});
      await replicator.read("LEADER");
      return true;
    } catch (error) {
      if (error instanceof ReplicationError && RETRIED.includes(error.code))
        this.#lastRefusal = error;
      else for (const settle of this.#waiters) settle(error);
      return false;
    }
  }
}

function notSent(cause: ReplicationError | undefined): ReplicationError {
  const reason = cause?.message ?? "no leader has confirmed the format level yet";
  const details = {
    ...(cause?.details.hint && { hint: cause.details.hint }),
    retryAfterMs: RETRY_MS,
  };
  const code = cause?.code === "NO_STANDBY" ? cause.code : "NO_LEADER";
  return new ReplicationError(code, `the write was not sent: ${reason}`, details);
}
