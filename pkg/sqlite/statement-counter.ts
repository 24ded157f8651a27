/**
 * Shows the other threads of a node what its writer does for a local transaction, whose statements
 * pass through neither of them. The writer adds one when a statement starts, and one when it ends.
 */
export class StatementCounter {
  readonly memory: Int32Array;

  constructor(memory: Int32Array = new Int32Array(new SharedArrayBuffer(4))) {
    this.memory = memory;
  }

  get value(): number {
    return Atomics.load(this.memory, 0);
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

  count<T>(run: () => T): T {
    Atomics.add(this.memory, 0, 1);
    try {
      return run();
    } finally {
      Atomics.add(this.memory, 0, 1);
    }
  }
}
