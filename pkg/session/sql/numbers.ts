import { ReplicationError } from "../../replication/index.js";
import { SEQUENCES, SqlError } from "../../sql/index.js";
import type { RowCommand, RowOverlay } from "../../storage/index.js";
import { ExecutionInterrupted } from "./errors.js";
import type { Drawn, SharedNumbers } from "./protocol.js";

/** The slots of a block: its next value, its end, and the generation in which it was reserved. */
const [NEXT, END, GENERATION] = [0, 1, 2];
const BLOCK_BYTES = 24;
const BLOCK_MIN = 32;
const BLOCK_MAX = 100_000;

/** The replicated state of a sequence. */
export interface SequenceState {
  /** The first value that no node has reserved. */
  readonly next: bigint;
  /** Rises with each `setval`, which ends the blocks of earlier generations. */
  readonly generation: number;
  readonly version: number;
}

/** Released versions read only the first element of the row, and write no generation. */
export function readSequence(rows: Pick<RowOverlay, "row">, sequence: string): SequenceState {
  const { data, version } = rows.row(SEQUENCES, sequence);
  const [next, generation = 0] = JSON.parse(data ?? '["1"]') as readonly [string, number?];
  return { next: BigInt(next), generation, version };
}

/** `nextval` and `setval` for one execution of a statement, on a worker. */
export class Numbers {
  readonly #blocks: Map<string, BigInt64Array>;
  readonly #reused: Drawn;
  readonly #drawn = new Map<string, bigint[]>();
  /** The generation of the first block that each sequence's new values came from. */
  readonly #generations = new Map<string, bigint>();

  /**
   * @param blocks - the blocks that this worker knows; `given` is added to them
   * @param reused - the values of the previous execution, which are returned first
   */
  constructor(
    blocks: Map<string, BigInt64Array>,
    reused: Drawn = {},
    given: Readonly<Record<string, SharedNumbers>> = {},
  ) {
    this.#blocks = blocks;
    this.#reused = reused;
    for (const [sequence, shared] of Object.entries(given))
      blocks.set(sequence, new BigInt64Array(shared));
  }

  /** The values for the next execution, including those that this one has not reached. */
  get drawn(): Drawn {
    const drawn = { ...this.#reused };
    for (const [sequence, values] of this.#drawn)
      if (values.length > (drawn[sequence]?.length ?? 0)) drawn[sequence] = values;
    return drawn;
  }

  /** @throws ExecutionInterrupted if the block is used up */
  draw(sequence: string): bigint {
    const values = this.#valuesOf(sequence);
    const value = this.#reused[sequence]?.[values.length] ?? this.#next(sequence);
    if (value === undefined) throw new ExecutionInterrupted({ kind: "sequence", sequence });
    values.push(value);
    return value;
  }

  /**
   * `setval`, which takes effect at once and is not rolled back.
   * @throws ExecutionInterrupted until the session has performed it
   */
  restart(sequence: string, from: bigint): void {
    const values = this.#valuesOf(sequence);
    const done = this.#reused[sequence]?.[values.length];
    if (done === undefined) throw new ExecutionInterrupted({ kind: "sequence", sequence, from });
    values.push(done);
  }

  /**
   * Ends the blocks that a `setval` on another node has outdated. The connection is busy while a
   * statement runs, so this is checked afterwards, whether or not the statement failed.
   * @throws ExecutionInterrupted if the execution took a value from such a block
   */
  validate(rows: Pick<RowOverlay, "row">): void {
    let outdated: string | undefined;
    for (const [sequence, generation] of this.#generations) {
      if (BigInt(readSequence(rows, sequence).generation) <= generation) continue;
      const block = this.#blocks.get(sequence) as BigInt64Array;
      if (Atomics.load(block, GENERATION) === generation) Atomics.store(block, END, 0n);
      this.#drawn.delete(sequence);
      outdated = sequence;
    }
    if (outdated !== undefined)
      throw new ExecutionInterrupted({ kind: "sequence", sequence: outdated });
  }

  #valuesOf(sequence: string): bigint[] {
    const values = this.#drawn.get(sequence) ?? [];
    this.#drawn.set(sequence, values);
    return values;
  }

  #next(sequence: string): bigint | undefined {
    const block = this.#blocks.get(sequence);
    if (block === undefined) return undefined;
    for (;;) {
      const generation = Atomics.load(block, GENERATION);
      const next = Atomics.load(block, NEXT);
      if (next >= Atomics.load(block, END)) return undefined;
      if (Atomics.compareExchange(block, NEXT, next, next + 1n) !== next) continue;
      if (!this.#generations.has(sequence)) this.#generations.set(sequence, generation);
      return next;
    }
  }
}

export interface SequenceStore {
  /** Reads the leader's state of the sequence. */
  read(sequence: string): Promise<SequenceState>;
  replicate(command: RowCommand): Promise<unknown>;
}

/** The blocks of sequence values that this node has reserved. Unused values are lost at a restart. */
export class NumberSupply {
  readonly #store: SequenceStore;
  readonly #blocks = new Map<string, SharedNumbers>();
  readonly #reserving = new Map<string, Promise<void>>();

  constructor(store: SequenceStore) {
    this.#store = store;
  }

  /**
   * Returns the sequence's block, refilled if it is used up.
   * @param drawn - the number of values that the statement has taken; it may need as many again
   * @param from - restarts the sequence at this value
   */
  async of(sequence: string, drawn: number, from?: bigint): Promise<SharedNumbers> {
    const shared = this.#blocks.get(sequence) ?? new SharedArrayBuffer(BLOCK_BYTES);
    this.#blocks.set(sequence, shared);
    const block = new BigInt64Array(shared);
    if (from !== undefined) {
      while (this.#reserving.has(sequence)) await this.#reserving.get(sequence);
      Atomics.store(block, END, 0n);
    }
    if (Atomics.load(block, NEXT) < Atomics.load(block, END)) return shared;
    const count = Math.min(Math.max(BLOCK_MIN, drawn), BLOCK_MAX);
    const reserving =
      this.#reserving.get(sequence) ??
      this.#refill(sequence, block, count, from).finally(() => this.#reserving.delete(sequence));
    this.#reserving.set(sequence, reserving);
    await reserving;
    return shared;
  }

  /** Ends all blocks: after a restore they may be free again, and a new leader must not reuse old ones. */
  forget(): void {
    for (const shared of this.#blocks.values()) Atomics.store(new BigInt64Array(shared), END, 0n);
  }

  async #refill(
    sequence: string,
    block: BigInt64Array,
    count: number,
    from: bigint | undefined,
  ): Promise<void> {
    for (;;) {
      const { command, values } = reservation(
        sequence,
        await this.#store.read(sequence),
        count,
        from,
      );
      try {
        await this.#store.replicate(command);
      } catch (error) {
        // Another node reserved a block first.
        if (error instanceof ReplicationError && error.code === "VERSION_MISMATCH") continue;
        throw error;
      }
      // Workers take no value until the end is stored.
      for (const slot of [NEXT, GENERATION, END])
        Atomics.store(block, slot, values[slot] as bigint);
      return;
    }
  }
}

/** The command that reserves a block, and the values of the block's slots. */
export function reservation(
  sequence: string,
  state: SequenceState,
  count: number,
  from: bigint | undefined,
): { readonly command: RowCommand; readonly values: readonly bigint[] } {
  const { version } = state;
  const first = from ?? state.next;
  const end = first + BigInt(count);
  if (end > 2n ** 63n - 1n)
    throw new SqlError("2200H", `nextval: reached maximum value of sequence "${sequence}"`);
  // Derived from the row's version, so it rises even after a released version has dropped it.
  const generation = from === undefined ? state.generation : version + 1;
  const data = JSON.stringify(generation === 0 ? [String(end)] : [String(end), generation]);
  return {
    command: { rows: [{ space: SEQUENCES, key: sequence, data, if: { version } }] },
    values: [first, end, BigInt(generation)],
  };
}
