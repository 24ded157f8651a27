import { invalid } from "../sqlite/errors.ts";
import { Allocation, type MemoryPool } from "./memory.ts";
import { asInteger, asString, type Fields, type SqlLookup } from "./requests.ts";

const sizeOf = (sql: string): number => 64 + 2 * sql.length;

/** The texts of `store_sql`, for one WebSocket or one HTTP stream. */
export class StoredSql {
  readonly #texts = new Map<number, string>();
  readonly #memory: Allocation;

  constructor(pool: MemoryPool) {
    this.#memory = new Allocation(pool);
  }

  get isEmpty(): boolean {
    return this.#texts.size === 0;
  }

  /** A queued request keeps its texts after `close_sql`, so they count against its memory too. */
  lookupFor(request: Allocation): SqlLookup {
    const counted = new Set<number>();
    return (id) => {
      const sql = this.#texts.get(id);
      if (sql !== undefined && !counted.has(id)) request.add(sizeOf(sql));
      counted.add(id);
      return sql;
    };
  }

  /** @returns the response; undefined unless the request is `store_sql` or `close_sql` */
  handle({ type, sql_id, sql }: Fields): string | undefined {
    if (type !== "store_sql" && type !== "close_sql") return undefined;
    const id = asInteger(sql_id, "sql_id");
    const stored = this.#texts.get(id);
    if (type === "store_sql") {
      if (stored !== undefined) throw invalid(`sql_id ${id} is in use: send close_sql first`);
      const text = asString(sql, "sql");
      this.#memory.reserve(sizeOf(text));
      this.#texts.set(id, text);
    } else if (stored !== undefined) {
      this.#memory.release(sizeOf(stored));
      this.#texts.delete(id);
    }
    return `{"type":"${type}"}`;
  }

  clear(): void {
    this.#texts.clear();
    this.#memory.release();
  }
}
