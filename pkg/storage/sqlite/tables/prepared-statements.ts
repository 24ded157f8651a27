import type { Connection, Statement } from "../connection.ts";

const STATEMENTS_MAX = 200;
/** The total length of the cached texts. SQLite may allocate 50 bytes for each character. */
const CHARS_MAX = 1024 * 1024;
/** A statement with a longer text is cached only until `dropLarge`. */
const SMALL_CHARS_MAX = 64 * 1024;
const LARGE_STATEMENTS_MAX = 4;

/** Caches the statements that were compiled from clients' SQL, whose length the clients choose. */
export class PreparedStatements {
  readonly #connection: Connection;
  readonly #small = new Map<string, Statement>();
  readonly #large = new Map<string, Statement>();
  #chars = 0;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Returns a cached statement, or a new one if the cached one has an open cursor. */
  get(sql: string): Statement {
    const cache = sql.length > SMALL_CHARS_MAX ? this.#large : this.#small;
    const known = cache.get(sql);
    if (known !== undefined && !known.busy) return known;
    if (known === undefined) this.#makeRoom(sql.length);
    const statement = this.#connection.prepare(sql).raw().safeIntegers() as Statement;
    cache.set(sql, statement);
    return statement;
  }

  /** Frees the large statements. They are cached at all because a write may run one for each row. */
  dropLarge(): void {
    if (this.#large.size > 0) this.#large.clear();
  }

  #makeRoom(chars: number): void {
    if (chars > SMALL_CHARS_MAX) {
      if (this.#large.size >= LARGE_STATEMENTS_MAX) this.dropLarge();
      return;
    }
    this.#chars += chars;
    if (this.#small.size < STATEMENTS_MAX && this.#chars <= CHARS_MAX) return;
    this.#small.clear();
    this.#chars = chars;
  }
}
