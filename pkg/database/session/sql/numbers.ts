import { ReplicationError } from "../../../replication/errors.ts";
import type { RowCommand, RowOverlay } from "../../../storage/index.ts";
import {
  type Counter,
  type CounterState,
  decodeCounter,
  encodeCounter,
  RETIRED_POSITION,
  SEQUENCES,
  SqlError,
} from "../../sql/index.ts";
import { ExecutionInterrupted } from "./errors.ts";
import type { Drawn, SequenceNeed, SharedNumbers } from "./protocol.ts";

/** The slots of a block: its next value, its end, and the generation in which it was reserved. */
const [NEXT, END, GENERATION] = [0, 1, 2];
const BLOCK_BYTES = 24;
const BLOCK_MIN = 32;
const BLOCK_MAX = 100_000;

/** The end of the last block: the slots of a block are 64-bit integers. */
const POSITION_MAX = 2n ** 63n - 1n;
/** The end of a block that has no values left, whatever its next position. */
const ENDED = -(2n ** 63n);

/** The replicated state of a sequence, with the version of its row. */
export interface SequenceState extends CounterState {
  readonly version: number;
}

export function readSequence(rows: Pick<RowOverlay, "row">, sequence: string): SequenceState {
  const { data, version } = rows.row(SEQUENCES, sequence);
  return { ...decodeCounter(data), version };
}

/** `nextval` and `setval` for one execution of a statement, on a worker. */
export class Numbers {
  readonly #blocks: Map<string, BigInt64Array>;
  readonly #reused: Drawn;
  readonly #drawn = new Map<string, bigint[]>();
  /** The generation of the first block that each counter's new values came from. */
  readonly #generations = new Map<Counter, bigint>();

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
  draw(counter: Counter): bigint {
    const values = this.#valuesOf(counter.key);
    const value = this.#reused[counter.key]?.[values.length] ?? this.#next(counter);
    if (value === undefined) throw new ExecutionInterrupted({ kind: "sequence", counter });
    values.push(value);
    return value;
  }

  /**
   * `setval`, which takes effect at once and is not rolled back.
   * @throws ExecutionInterrupted until the session has performed it
   */
  restart(counter: Counter, restart: SequenceNeed["restart"]): void {
    const values = this.#valuesOf(counter.key);
    const done = this.#reused[counter.key]?.[values.length];
    if (done === undefined) throw new ExecutionInterrupted({ kind: "sequence", counter, restart });
    values.push(done);
  }

  /**
   * Ends the blocks that a `setval` on another node has outdated. The connection is busy while a
   * statement runs, so this is checked afterwards, whether or not the statement failed.
   * @throws ExecutionInterrupted if the execution took a value from such a block
   */
  validate(rows: Pick<RowOverlay, "row">): void {
    let outdated: Counter | undefined;
    for (const [counter, generation] of this.#generations) {
      const sequence = counter.key;
      if (BigInt(readSequence(rows, sequence).generation) <= generation) continue;
      const block = this.#blocks.get(sequence) as BigInt64Array;
      if (Atomics.load(block, GENERATION) === generation) Atomics.store(block, END, ENDED);
      this.#drawn.delete(sequence);
      outdated = counter;
    }
    if (outdated !== undefined)
      throw new ExecutionInterrupted({ kind: "sequence", counter: outdated });
  }

  #valuesOf(sequence: string): bigint[] {
    const values = this.#drawn.get(sequence) ?? [];
    this.#drawn.set(sequence, values);
    return values;
  }

  #next(counter: Counter): bigint | undefined {
    const block = this.#blocks.get(counter.key);
    if (block === undefined) return undefined;
    for (;;) {
      const generation = Atomics.load(block, GENERATION);
      const next = Atomics.load(block, NEXT);
      if (next >= Atomics.load(block, END)) return undefined;
      const after = next + counter.step < POSITION_MAX ? next + counter.step : POSITION_MAX;
      if (Atomics.compareExchange(block, NEXT, next, after) !== next) continue;
      if (!this.#generations.has(counter)) this.#generations.set(counter, generation);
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
   */
  async of(need: SequenceNeed, drawn: number): Promise<SharedNumbers> {
    const sequence = need.counter.key;
    const shared = this.#blocks.get(sequence) ?? new SharedArrayBuffer(BLOCK_BYTES);
    this.#blocks.set(sequence, shared);
    const block = new BigInt64Array(shared);
    if (need.restart !== undefined) {
      while (this.#reserving.has(sequence)) await this.#reserving.get(sequence);
      Atomics.store(block, END, ENDED);
    }
    if (Atomics.load(block, NEXT) < Atomics.load(block, END)) return shared;
    // Each refill compiles a long VALUES list again, so its remaining rows get one block.
    const remaining = drawn < BLOCK_MIN ? 0 : (need.rows ?? 0) - drawn;
    const count = Math.min(Math.max(BLOCK_MIN, drawn, remaining), BLOCK_MAX);
    const reserving =
      this.#reserving.get(sequence) ??
      this.#refill(need, block, count).finally(() => this.#reserving.delete(sequence));
    this.#reserving.set(sequence, reserving);
    await reserving;
    return shared;
  }

  /** Ends all blocks: after a restore they may be free again, and a new leader must not reuse old ones. */
  forget(): void {
    for (const shared of this.#blocks.values())
      Atomics.store(new BigInt64Array(shared), END, ENDED);
  }

  async #refill(need: SequenceNeed, block: BigInt64Array, count: number): Promise<void> {
    for (;;) {
      const { command, values } = reservation(
        need,
        await this.#store.read(need.counter.key),
        count,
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

/** The command that reserves a block or performs `setval`, and the values of the block's slots. */
export function reservation(
  { counter, restart }: SequenceNeed,
  state: SequenceState,
  count: number,
): { readonly command: RowCommand; readonly values: readonly bigint[] } {
  const { version } = state;
  const write = (data: string): RowCommand => ({
    rows: [{ space: SEQUENCES, key: counter.key, data, if: { version } }],
  });
  if (state.next === RETIRED_POSITION)
    throw new SqlError("40001", "the sequence was altered by a concurrent transaction");
  if (restart !== undefined) {
    // Derived from the row's version, so it rises even after a released version has dropped it.
    const generation = version + 1;
    // No block is reserved, so that `last_value` is the value that was set.
    const command = write(encodeCounter(restart.next, generation, restart.isCalled));
    return { command, values: [0n, ENDED, BigInt(generation)] };
  }
  const first = state.next ?? counter.first;
  if (first >= POSITION_MAX)
    throw new SqlError("2200H", "nextval: reached the end of the sequence");
  const next = first + BigInt(count) * counter.step;
  const end = next < POSITION_MAX ? next : POSITION_MAX;
  return {
    command: write(encodeCounter(next, state.generation)),
    values: [first, end, BigInt(state.generation)],
  };
}
