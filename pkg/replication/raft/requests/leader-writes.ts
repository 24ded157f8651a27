import type { LogIndex } from "../../../base/index.js";
import type { Write } from "../../mode/tickets.js";
import type { LogStore } from "../../ports/index.js";
import type { RaftState } from "../core/state.js";
import type { KeysOf } from "./blocked-keys.js";
import { BlockedWrites } from "./blocked-writes.js";

export interface LeaderWritesDeps {
  readonly log: LogStore;
  /**
   * Extracts the keys that a command writes, so that reads and writes can be checked against
   * uncommitted writes of the same key. If undefined, those checks are skipped.
   */
  readonly keysOf: KeysOf | undefined;
  /**
   * Time without quorum contact after which the leader refuses writes to keys that have an
   * uncommitted write, in milliseconds.
   */
  readonly outageMs: number;
  silentMs(): number;
  state(): RaftState;
  /** Proposes the writes to the Raft log. */
  append(writes: readonly Write[]): void;
}

/**
 * Admission control for writes before they are proposed to the Raft log.
 *
 * RB-9: a new leader serves no requests until it has committed an entry of its own term (RA-13). A
 * write that arrives earlier is queued until that commit or the end of the leadership, because a
 * refusal would only cause a retry. The queue is bounded by the in-flight limits of clients and
 * forwarding nodes.
 */
export class LeaderWrites {
  readonly #deps: LeaderWritesDeps;
  readonly #blocked: BlockedWrites | undefined;
  #queued: Write[] = [];

  constructor(deps: LeaderWritesDeps) {
    const { keysOf } = deps;
    this.#deps = deps;
    this.#blocked = keysOf && new BlockedWrites({ ...deps, keysOf });
  }

  /** @returns the index of the newest uncommitted entry that writes the key, if any */
  blockedBy(key: string): LogIndex | undefined {
    return this.#blocked?.by(key);
  }

  tick(): void {
    this.#blocked?.tick();
  }

  take(writes: readonly Write[]): void {
    const admitted = this.#blocked?.admit(writes) ?? writes;
    if (awaitsFirstCommit(this.#deps.state()))
      for (const write of admitted) this.#queued.push(write);
    else if (admitted.length > 0) this.#deps.append(admitted);
  }

  /**
   * Submits the queued writes once the leader's first entry is committed or its leadership has
   * ended. Called after the Raft logic has handled each input.
   */
  release(): void {
    if (this.#queued.length > 0 && !awaitsFirstCommit(this.#deps.state()))
      this.take(this.#queued.splice(0));
  }
}

function awaitsFirstCommit({ lead, hard, phase }: RaftState): boolean {
  return phase === "ready" && lead !== null && hard.commit < lead.readyIndex;
}
