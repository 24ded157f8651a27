import {
  type JsonValue,
  type LogIndex,
  type NodeId,
  type Position,
  toLogIndex,
} from "../../base/index.js";
import type { Timers } from "../../runtime/index.js";
import type { AdminCommand, SettleRead } from "../driver/mode.js";
import type { Refusal } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import type { ReadLevel } from "../replicator.js";

export interface HaReadsDeps {
  readonly self: NodeId;
  /** All other nodes. */
  readonly peers: readonly { readonly id: NodeId }[];
  readonly timers: Timers;
  /** How long a node may take to apply the read index of a read at consistency level ALL. */
  readonly applyTimeoutMs: number;
  nameOf(id: NodeId): NodeId;
  primary(): NodeId | null;
  position(): Position;
  /** Requests a read index from this node's protocol state machine. */
  ask(owner: (response: { readonly index: LogIndex } | Refusal) => void): void;
  runCommand(node: NodeId, command: AdminCommand): Promise<JsonValue | ReplicationError>;
  /**
   * Returns the error for strongly consistent reads while this replica is quarantined because its
   * data may be corrupt; otherwise undefined.
   */
  quarantine(): ReplicationError | undefined;
}

/**
 * Internal admin command for a read at consistency level ALL: the receiver obtains a read index and
 * responds once it has applied the log up to that index.
 */
export const READ_LOCAL_ACTION = "read here";
/**
 * Limit on other nodes' reads at consistency level ALL that wait for this node to apply their read
 * index.
 */
const WAITING_READS_MAX = 1_000;

type Outcome = Position | ReplicationError;

interface WaitingRead {
  readonly index: LogIndex;
  readonly done: (isApplied: boolean) => void;
}

/** HB-20, HB-22: determines the log position that a read at each consistency level must see. */
export class HaReads {
  readonly #deps: HaReadsDeps;
  readonly #waiting = new Set<WaitingRead>();

  constructor(deps: HaReadsDeps) {
    this.#deps = deps;
  }

  begin(level: ReadLevel, settle: SettleRead): void {
    const { position, quarantine } = this.#deps;
    if (level === "ONE" || level === "LOCAL_ONE") {
      settle(position());
      return;
    }
    const quarantined = quarantine();
    if (quarantined !== undefined) settle(quarantined);
    else if (level === "ALL") void this.#readAtAll().then(settle);
    else this.#confirm(settle);
  }

  /**
   * Serves another node's read at consistency level ALL: obtains a read index, and resolves once
   * the log is applied locally up to that index.
   */
  async readLocally(): Promise<JsonValue> {
    const outcome = this.#deps.quarantine() ?? (await this.#confirmed());
    if (outcome instanceof ReplicationError) throw outcome;
    const { index, term } = outcome;
    if (!(await this.#applied(index))) throw lagging(`entry ${index} is not applied here`);
    return { index, term };
  }

  /**
   * Wakes the reads whose index has been applied. Called after every input to the protocol state
   * machine.
   */
  release(): void {
    if (this.#waiting.size === 0) return;
    const { index } = this.#deps.position();
    for (const one of this.#waiting) if (one.index <= index) one.done(true);
  }

  async #readAtAll(): Promise<Outcome> {
    const { peers, nameOf, runCommand } = this.#deps;
    const own = await this.#confirmed();
    if (own instanceof ReplicationError) return own;
    const responses = await Promise.all(
      peers.map(async ({ id }) => {
        const response = await runCommand(id, { action: READ_LOCAL_ACTION, args: {} });
        return response instanceof ReplicationError ? [`${nameOf(id)} (${response.message})`] : [];
      }),
    );
    const missing = responses.flat();
    if (missing.length === 0) return own;
    return lagging(`not every node has entry ${own.index}: ${missing.join(", ")}`);
  }

  #confirmed(): Promise<Outcome> {
    return new Promise((settle) => this.#confirm(settle));
  }

  #confirm(settle: SettleRead): void {
    const { primary, self, ask, position } = this.#deps;
    const leader = primary();
    if (leader !== null && leader !== self) {
      void this.#requestReadIndex(leader, settle);
      return;
    }
    ask((response) =>
      settle(
        "refused" in response ? response.refused : { index: response.index, term: position().term },
      ),
    );
  }

  /**
   * Resolves with true once `index` is applied locally; with false on timeout, or if too many reads
   * are waiting.
   */
  #applied(index: LogIndex): Promise<boolean> {
    const { position, timers, applyTimeoutMs } = this.#deps;
    if (position().index >= index) return Promise.resolve(true);
    if (this.#waiting.size >= WAITING_READS_MAX) return Promise.resolve(false);
    return new Promise((resolve) => {
      const cancel = timers.after(applyTimeoutMs, () => waiting.done(false));
      const waiting: WaitingRead = {
        index,
        done: (isApplied) => {
          cancel();
          this.#waiting.delete(waiting);
          resolve(isApplied);
        },
      };
      this.#waiting.add(waiting);
    });
  }

  async #requestReadIndex(primary: NodeId, settle: SettleRead): Promise<void> {
    const { runCommand, position } = this.#deps;
    const outcome = await runCommand(primary, { action: "read index", args: {} });
    if (outcome instanceof ReplicationError) {
      const isUnknown = outcome.code === "COMMIT_UNKNOWN";
      const error = isUnknown ? new ReplicationError("NO_LEADER", outcome.message) : outcome;
      settle(error);
      return;
    }
    const { index } = Object(outcome) as { readonly index: number };
    settle({ index: toLogIndex(index), term: position().term });
  }
}

function lagging(text: string): ReplicationError {
  return new ReplicationError("LAGGING", text, {
    retryAfterMs: 1_000,
    hint: "level QUORUM sees every acknowledged write, without waiting for all nodes",
  });
}
