import type { Connection, Statement } from "./connection.ts";

/** Rows per statement. Larger statements were no faster. */
const ROWS = 25;

/** Its array is reused, because emptying one frees its memory. */
interface RowBuffer {
  readonly values: unknown[];
  used: number;
}

/** Inserts into one table. Inside `batch`, multi-row statements save a third of the cost per row. */
export class BatchedInsert {
  readonly #connection: Connection;
  readonly #insert: string;
  readonly #columns: number;
  readonly #one: Statement;
  #many: Statement | undefined;
  /** Rows not inserted yet; undefined outside `batch`. */
  #buffer: RowBuffer | undefined;

  constructor(
    connection: Connection,
    table: string,
    columns: number,
    onConflict: "FAIL" | "IGNORE" = "FAIL",
  ) {
    this.#connection = connection;
    // Unlike ABORT, these need no statement journal; an error rolls back the whole transaction.
    this.#insert = `INSERT OR ${onConflict} INTO ${table} VALUES`;
    this.#columns = columns;
    this.#one = connection.prepare(`${this.#insert} ${this.#placeholders(1)}`);
  }

  add(...values: readonly unknown[]): void {
    const buffer = this.#buffer;
    if (buffer === undefined) {
      this.#one.run(...values);
      return;
    }
    for (let at = 0; at < values.length; at += 1) buffer.values[buffer.used++] = values[at];
    if (buffer.used === ROWS * this.#columns) {
      this.#many ??= this.#connection.prepare(`${this.#insert} ${this.#placeholders(ROWS)}`);
      this.#many.run(...buffer.values);
      buffer.used = 0;
    }
  }

  /**
   * Runs `body` with its inserts buffered. `body` must not read or change the rows that it adds,
   * because they may not be inserted until it returns.
   */
  batch(body: () => void): void {
    const buffer: RowBuffer = { values: [], used: 0 };
    this.#buffer = buffer;
    try {
      body();
    } finally {
      this.#buffer = undefined;
    }
    for (let at = 0; at < buffer.used; at += this.#columns) {
      this.#one.run(...buffer.values.slice(at, at + this.#columns));
    }
  }

  #placeholders(rows: number): string {
    const row = `(${Array(this.#columns).fill("?").join(", ")})`;
    return Array(rows).fill(row).join(", ");
  }
}
