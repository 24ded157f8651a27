import type { Connection, Statement } from "./connection.js";

/** Rows per statement. Larger statements were no faster. */
const ROWS = 25;

/** Inserts into one table. Inside `batch`, multi-row statements save a third of the cost per row. */
export class BatchedInsert {
  readonly #connection: Connection;
  readonly #insert: string;
  readonly #columns: number;
  readonly #one: Statement;
  #many: Statement | undefined;
  /** Values of the rows not inserted yet; undefined outside `batch`. */
  #buffer: unknown[] | undefined;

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
    if (buffer === undefined) this.#one.run(...values);
    else if (buffer.push(...values) === ROWS * this.#columns) {
      this.#many ??= this.#connection.prepare(`${this.#insert} ${this.#placeholders(ROWS)}`);
      this.#many.run(...buffer);
      buffer.length = 0;
    }
  }

  /**
   * Runs `body` with its inserts buffered. `body` must not read or change the rows that it adds,
   * because they may not be inserted until it returns.
   */
  batch(body: () => void): void {
    const buffer: unknown[] = [];
    this.#buffer = buffer;
    try {
      body();
    } finally {
      this.#buffer = undefined;
    }
    for (let at = 0; at < buffer.length; at += this.#columns) {
      this.#one.run(...buffer.slice(at, at + this.#columns));
    }
  }

  #placeholders(rows: number): string {
    const row = `(${Array(this.#columns).fill("?").join(", ")})`;
    return Array(rows).fill(row).join(", ");
  }
}
