import type { Awaitable, Position } from "../../base/index.ts";
import type { Logger } from "../../runtime/index.ts";
import type { Overruling } from "../abort/overruling.ts";
import { ForwardingStateMachine } from "../ports/forwarding-state-machine.ts";
import {
  type ApplyResult,
  type ComparableContent,
  type Digest,
  type Entry,
  type FormatInfo,
  type SnapshotReader,
  type StateMachine,
  StateMachineError,
} from "../ports/index.ts";
import { OPTIONAL_METHODS, type StateMachineMethod } from "../ports/state-machine.ts";
import type { SetAside } from "../set-aside/index.ts";

interface Lost {
  readonly reason: string;
  /**
   * The position of the last log entry that was skipped instead of applied because the state
   * machine's data is lost (corrupt or too old to catch up).
   */
  position: Position;
  /** The last durable position before the data was lost. A restart needs the log from here. */
  readonly durable: Position;
}

/**
 * VF-14: wraps the state machine of a replicated node so that corruption does not stop the node.
 * After an apply fails on corrupt data, the node keeps replicating its log, skips all applies and
 * refuses reads, until replica verification installs a snapshot.
 */
export class ReplaceableState extends ForwardingStateMachine {
  override readonly content: ComparableContent | undefined;
  readonly #logger: Logger;
  readonly #setAside: SetAside;
  readonly #overruling: Overruling | undefined;
  #lost: Lost | undefined;
  #format: FormatInfo | undefined;

  private constructor(
    inner: StateMachine,
    logger: Logger,
    setAside: SetAside,
    overruling: Overruling | undefined,
  ) {
    super(inner);
    this.#overruling = overruling;
    this.#setAside = setAside;
    this.#logger = logger;
    this.content = inner.content && this.#guarded(inner.content);
  }

  /**
   * @param base - the position of the last compacted log entry. A state machine that is behind it
   * cannot catch up from the log, so its data counts as lost.
   */
  static async open(
    inner: StateMachine,
    base: Position,
    logger: Logger,
    setAside: SetAside,
    overruling?: Overruling,
  ): Promise<ReplaceableState> {
    const state = new ReplaceableState(inner, logger, setAside, overruling);
    await state.format();
    const { index } = await inner.getWALPosition();
    if (index < base.index) {
      state.#markLost(`it ends at entry ${index}, the log begins after ${base.index}`, base, base);
    }
    return state;
  }

  override get lost(): string | undefined {
    return this.#lost?.reason;
  }

  /** Returns the last known format while the data is lost. */
  override async format(): Promise<FormatInfo | undefined> {
    if (this.#lost === undefined) this.#format = await this.inner.format?.();
    return this.#format;
  }

  override async applyBatch(
    entries: readonly Entry[],
    reportProgress?: () => void,
  ): Promise<readonly ApplyResult[]> {
    if (this.#lost === undefined) {
      try {
        return await this.inner.applyBatch(entries, reportProgress);
      } catch (error) {
        // Pipelined batches behind the failed one fail too. Only the first error is handled.
        if (this.#lost === undefined) await this.#onError(error, entries[0] as Entry);
      }
    }
    return this.#skip(entries);
  }

  async #onError(error: unknown, { index, term }: Entry): Promise<void> {
    if (!isCorruption(error)) throw error;
    const durable = await this.inner.durablePosition();
    this.#markLost(error.message, { index, term }, durable);
  }

  #markLost(reason: string, position: Position, durable: Position): void {
    this.#lost = { reason, position, durable };
    if (this.#overruling?.isActive) {
      const text = `[replication] A snapshot of the leader must replace the state: ${reason}`;
      this.#logger.log("warn", "state_overruled", text, { index: position.index });
      return;
    }
    const text =
      "[storage] This node cannot apply the log to its data. It still votes and keeps its log, and waits for a snapshot from another node";
    this.#logger.log("error", "storage_lost", text, { reason, index: position.index });
  }

  #skip(entries: readonly Entry[]): readonly ApplyResult[] {
    const last = entries.at(-1);
    if (this.#lost !== undefined && last !== undefined) {
      this.#lost.position = { index: last.index, term: last.term };
    }
    const commands = entries.filter(({ kind }) => kind === "command" || kind === "level");
    if (commands.length > 0) this.#overruling?.onCommandSkipped();
    return commands.map(({ index }) => ({ index, replayed: false, ok: false, ...SKIPPED }));
  }

  override getWALPosition() {
    return this.#lost?.position ?? this.inner.getWALPosition();
  }

  override durablePosition() {
    return this.#lost?.durable ?? this.inner.durablePosition();
  }

  override flush() {
    return this.#lost?.durable ?? this.inner.flush();
  }

  /** While the data is lost, optional methods return their default results. */
  protected invoke<T>(method: StateMachineMethod, call: () => Awaitable<T>): Awaitable<T> {
    return this.#lost === undefined ? call() : Reflect.get(OPTIONAL_METHODS, method);
  }

  override digest(): Digest | PromiseLike<Digest> {
    if (this.#lost === undefined) return this.inner.digest();
    return { position: this.#lost.position, shards: [] };
  }

  override async snapshot(): Promise<SnapshotReader> {
    this.#assertNotLost();
    return this.inner.snapshot();
  }

  /**
   * If a snapshot restores to a position other than the one its sender declared, entries would be
   * applied twice or skipped. The old state is already gone, so the data is marked as lost.
   */
  override async restore(
    chunks: AsyncIterable<Uint8Array>,
    expected?: Position,
  ): Promise<Position> {
    // A lost state is also replaced by the snapshot of an ordinary catch-up.
    if (this.#lost !== undefined) await this.#setAside.keepState(true);
    const position = await this.inner.restore(chunks, expected);
    this.#setAside.onRestored();
    if (expected === undefined || position.index === expected.index) {
      this.#lost = undefined;
      return position;
    }
    const reason = `the snapshot was rejected: snapshot() named entry ${expected.index}, but restore() returned entry ${position.index}; snapshot() must capture the state before it returns`;
    this.#markLost(reason, expected, this.#lost?.durable ?? expected);
    return expected;
  }

  override async close(): Promise<void> {
    try {
      await this.inner.close();
    } catch (error) {
      if (this.#lost === undefined) throw error;
    }
  }

  #guarded(content: ComparableContent): ComparableContent {
    const checked = <T>(run: () => T): T => {
      this.#assertNotLost();
      return run();
    };
    const { check, mend } = content;
    return {
      fix: () => this.#lost?.position ?? content.fix(),
      inspect: async (query) => checked(() => content.inspect(query)),
      release: () => content.release(),
      repair: (records, proof) => checked(() => content.repair(records, proof)),
      ...(check && { check: async () => checked(() => check.call(content)) }),
      ...(mend && { mend: async (found) => checked(() => mend.call(content, found)) }),
    };
  }

  #assertNotLost(): void {
    if (this.#lost !== undefined) throw new StateMachineError("STORAGE_DAMAGED", this.#lost.reason);
  }
}

function isCorruption(error: unknown): error is StateMachineError {
  return error instanceof StateMachineError && error.code === "STORAGE_DAMAGED";
}

const SKIPPED = {
  code: "COMMIT_UNKNOWN",
  message: "the write is in the log, but its result is unknown because this node cannot apply it",
} as const;
