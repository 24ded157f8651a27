import type { LogIndex } from "../../../base/index.ts";
import { ReplicationError } from "../../errors.ts";
import type { Write } from "../../mode/tickets.ts";
import type { LogStore } from "../../ports/index.ts";
import type { RaftState } from "../core/state.ts";
import { BlockedKeys, type KeysOf } from "./blocked-keys.ts";

export interface BlockedWritesDeps {
  readonly log: LogStore;
  readonly keysOf: KeysOf;
  /** Time without quorum contact after which the leader assumes a write outage, in milliseconds. */
  readonly outageMs: number;
  state(): RaftState;
  /** Time since the last quorum contact, in milliseconds. */
  silentMs(): number;
}

/**
 * RB-7: while the leader cannot reach a quorum (a write outage), refuses writes to keys that
 * already have an uncommitted write, instead of logging them. The router retries them, and reports the
 * refusal if the outage outlasts the call.
 */
export class BlockedWrites {
  readonly #deps: BlockedWritesDeps;
  readonly #keys: BlockedKeys;
  /**
   * Whether the leader was in a write outage at the last timer tick. Cached because the check is
   * too expensive to run per batch.
   */
  #isOutage = false;

  constructor(deps: BlockedWritesDeps) {
    const { log, keysOf, state } = deps;
    this.#deps = deps;
    this.#keys = new BlockedKeys({ log, keysOf, commit: () => state().hard.commit });
  }

  /** @returns the index of the newest uncommitted entry that writes the key, if any */
  by(key: string): LogIndex | undefined {
    return this.#keys.by(key);
  }

  tick(): void {
    const { lead, log, hard } = this.#deps.state();
    const hasUncommitted = lead !== null && log.last !== hard.commit;
    this.#isOutage = hasUncommitted && this.#deps.silentMs() > this.#deps.outageMs;
  }

  /**
   * During a write outage, refuses the writes to keys that have an uncommitted write. Returns the
   * writes that may proceed.
   */
  admit(writes: readonly Write[]): readonly Write[] {
    if (!this.#isOutage) return writes;
    let behind: ReplicationError | undefined;
    return writes.filter(({ payload, routing, onResult }) => {
      // A transaction waits for the earlier write's lock instead, and a fenced write in the log.
      const isExempt = routing?.ordering === "entity locks" || routing?.term !== undefined;
      const key = isExempt ? undefined : this.#keys.blocking(payload);
      if (key === undefined && behind === undefined) return true;
      // DR-40: the blocked write is retried, so the router must resend the later ones after it.
      behind ??= new ReplicationError(
        "NO_LEADER",
        "an earlier write is waiting for a majority of the voters",
      );
      onResult({ refused: key === undefined ? behind : this.#blocked(key) });
      return false;
    });
  }

  #blocked(key: string): ReplicationError {
    const text = `an earlier write of ${key} is waiting for a majority of the voters, which are not responding`;
    return new ReplicationError("KEY_BLOCKED", text, { retryAfterMs: this.#deps.outageMs });
  }
}
