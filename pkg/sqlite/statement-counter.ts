import { crc32 } from "node:zlib";

/** The cells of the shared memory. */
const COUNT = 0;
/** The token of the last local transaction, until its caller ends it. */
const OWNER = 1;
/** Not 0 while the writer runs a statement for the write gate. */
const SERVING = 2;

const tokenOf = (transaction: string): number => crc32(transaction) | 1;

/**
 * Shows the other threads of a node what its writer does for a local transaction, whose statements
 * pass through neither of them. The writer adds one when a statement starts, and one when it ends.
 */
export class StatementCounter {
  readonly memory: Int32Array;

  constructor(memory: Int32Array = new Int32Array(new SharedArrayBuffer(12))) {
    this.memory = memory;
  }

  get value(): number {
    return Atomics.load(this.memory, COUNT);
  }

  /** Identifies the statement that is running. */
  get running(): number | undefined {
    const { value } = this;
    return (value & 1) === 1 ? value : undefined;
  }

  /** How many statements have ended since the counter had this value. */
  endedSince(value: number): number {
    return (this.value - value) >>> 1;
  }

  /** Whether the running statement belongs to a local transaction that its caller has ended. */
  get isAbandoned(): boolean {
    return this.running !== undefined && Atomics.load(this.memory, OWNER) === 0;
  }

  get isServing(): boolean {
    return Atomics.load(this.memory, SERVING) !== 0;
  }

  begin(transaction: string): void {
    Atomics.store(this.memory, OWNER, tokenOf(transaction));
  }

  /** A message would wait behind the statement. It has no effect on a later transaction. */
  abandon(transaction: string): void {
    Atomics.compareExchange(this.memory, OWNER, tokenOf(transaction), 0);
  }

  count<T>(run: () => T): T {
    return this.#during(COUNT, 1, run);
  }

  serve<T>(run: () => T): T {
    return this.#during(SERVING, -1, run);
  }

  #during<T>(cell: number, addedAtEnd: number, run: () => T): T {
    Atomics.add(this.memory, cell, 1);
    try {
      return run();
    } finally {
      Atomics.add(this.memory, cell, addedAtEnd);
    }
  }
}
