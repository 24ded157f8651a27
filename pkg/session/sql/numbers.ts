import { ReplicationError } from "../../replication/index.js";
import { SEQUENCES, SqlError } from "../../sql/index.js";
import type { RowCommand } from "../../storage/index.js";
import type { Drawn, SharedNumbers, SqlAnswer } from "./protocol.js";

const [NEXT, END] = [0, 1];

/** A sequence has no numbers left, or this thread does not know it yet, or it is to go on elsewhere. */
export class NumbersMissing extends Error {
  override readonly name = "NumbersMissing";
  constructor(
    readonly sequence: string,
    readonly drawn: Drawn,
    /** From this number on; undefined: from where it is. */
    readonly from?: bigint | undefined,
  ) {
    super(`numbers of ${sequence} are missing`);
  }
}

/** Where statements of one thread draw the numbers of `serial` columns. */
export class Numbers {
  readonly #known = new Map<string, BigInt64Array>();
  readonly #again = new Map<string, bigint[]>();
  readonly #drawn = new Map<string, bigint[]>();

  #isWriting = false;

  /** A statement that writes begins. */
  begin(again: Drawn, given: Readonly<Record<string, SharedNumbers>>): void {
    this.#isWriting = true;
    this.#drawn.clear();
    this.#again.clear();
    for (const [sequence, numbers] of Object.entries(again))
      this.#again.set(sequence, [...numbers]);
    for (const [sequence, shared] of Object.entries(given))
      this.#known.set(sequence, new BigInt64Array(shared));
  }

  end(): void {
    this.#isWriting = false;
  }

  get drawn(): Drawn {
    return Object.fromEntries(this.#drawn);
  }

  /** @throws NumbersMissing */
  draw(sequence: string): bigint {
    if (!this.#isWriting)
      throw new SqlError("0A000", "nextval in a statement that only reads: not supported");
    const number = this.#again.get(sequence)?.shift() ?? this.#next(sequence);
    if (number === undefined) throw new NumbersMissing(sequence, this.drawn);
    const drawn = this.#drawn.get(sequence) ?? [];
    this.#drawn.set(sequence, drawn);
    drawn.push(number);
    return number;
  }

  /**
   * `setval`: at once and for all, whatever becomes of the statement.
   * @throws NumbersMissing until it has happened
   */
  goOn(sequence: string, from: bigint): void {
    if (!this.#isWriting)
      throw new SqlError("0A000", "setval in a statement that only reads: not supported");
    const done = this.#again.get(sequence)?.shift();
    if (done === undefined) throw new NumbersMissing(sequence, this.drawn, from);
    this.#drawn.set(sequence, [...(this.#drawn.get(sequence) ?? []), done]);
  }

  #next(sequence: string): bigint | undefined {
    const numbers = this.#known.get(sequence);
    if (numbers === undefined) return undefined;
    for (;;) {
      const next = Atomics.load(numbers, NEXT);
      if (next >= Atomics.load(numbers, END)) return undefined;
      if (Atomics.compareExchange(numbers, NEXT, next, next + 1n) === next) return next;
    }
  }
}

export interface SupplyParts {
  /** Takes numbers out of the replicated sequence, or from another number on. @returns the first one */
  readonly reserve: (sequence: string, count: number, from?: bigint) => Promise<bigint>;
}

const BLOCK_MIN = 32;
const BLOCK_MAX = 100_000;

/** Numbers that this node has reserved, a block at a time; what is left when it stops is lost. */
export class NumberSupply {
  readonly #parts: SupplyParts;
  readonly #known = new Map<string, SharedNumbers>();
  readonly #reserving = new Map<string, Promise<void>>();

  constructor(parts: SupplyParts) {
    this.#parts = parts;
  }

  /**
   * @param wanted - so many a statement has drawn already: it may need as many more
   * @param from - the sequence goes on there
   */
  async of(sequence: string, wanted: number, from?: bigint): Promise<SharedNumbers> {
    const shared = this.#known.get(sequence) ?? new SharedArrayBuffer(16);
    this.#known.set(sequence, shared);
    const numbers = new BigInt64Array(shared);
    if (from !== undefined) {
      while (this.#reserving.has(sequence)) await this.#reserving.get(sequence);
      Atomics.store(numbers, END, 0n);
    }
    if (Atomics.load(numbers, NEXT) < Atomics.load(numbers, END)) return shared;
    const reserving =
      this.#reserving.get(sequence) ?? this.#reserve(sequence, numbers, wanted, from);
    this.#reserving.set(sequence, reserving);
    try {
      await reserving;
    } finally {
      this.#reserving.delete(sequence);
    }
    return shared;
  }

  /** The state is about to be replaced by another one, where other numbers are free. */
  forget(): void {
    for (const shared of this.#known.values()) Atomics.store(new BigInt64Array(shared), END, 0n);
  }

  async #reserve(
    sequence: string,
    numbers: BigInt64Array,
    wanted: number,
    from?: bigint,
  ): Promise<void> {
    const count = Math.min(Math.max(BLOCK_MIN, wanted), BLOCK_MAX);
    const first = await this.#parts.reserve(sequence, count, from);
    if (first + BigInt(count) > 2n ** 63n - 1n)
      throw new SqlError("2200H", `nextval: reached maximum value of sequence "${sequence}"`);
    // The old end is not above the new beginning: nobody draws before the new end is there.
    Atomics.store(numbers, NEXT, first);
    Atomics.store(numbers, END, first + BigInt(count));
  }
}

export interface SequenceRows {
  readonly look: () => Promise<SqlAnswer<{ readonly next: bigint; readonly version: number }>>;
  readonly replicate: (command: RowCommand) => Promise<unknown>;
}

/**
 * Takes numbers out of a sequence that all nodes draw from.
 * @param from - the first one; undefined: the first that nobody has
 * @returns the first one
 */
export async function reserveNumbers(
  sequence: string,
  count: number,
  { look, replicate }: SequenceRows,
  from?: bigint,
): Promise<bigint> {
  for (;;) {
    const found = await look();
    if (!("value" in found)) throw new SqlError("55000", `sequence ${sequence} cannot be read`);
    const { version } = found.value;
    const next = from ?? found.value.next;
    const data = JSON.stringify([String(next + BigInt(count))]);
    try {
      await replicate({ rows: [{ space: SEQUENCES, key: sequence, data, if: { version } }] });
      return next;
    } catch (error) {
      // Another node was faster.
      if (!(error instanceof ReplicationError) || error.code !== "VERSION_MISMATCH") throw error;
    }
  }
}
