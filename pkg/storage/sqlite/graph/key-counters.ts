import type { Connection, Statement } from "../connection.ts";

type Table = "nodes" | "edges";

/** Allocates local keys. They are never reused, so a stale key cannot name another entity. */
export class KeyCounters {
  readonly #connection: Connection;
  readonly #put: Statement;
  readonly #last = { nodes: 0, edges: 0 };
  /** The table itself shows the last key, unless that row has been deleted. */
  #needsSave = false;

  constructor(connection: Connection) {
    this.#connection = connection;
    this.#put = connection.prepare("INSERT OR REPLACE INTO meta VALUES (?, ?)");
  }

  reload(): void {
    for (const table of ["nodes", "edges"] as const) {
      const sql = `SELECT (SELECT max(key) FROM ${table}), (SELECT value FROM meta WHERE key = ?)`;
      const found = this.#connection.prepare(sql).raw().get(metaKey(table)) as unknown[];
      this.#last[table] = Math.max(0, ...(found.filter(Number.isSafeInteger) as number[]));
    }
    this.#needsSave = false;
  }

  next(table: Table): number {
    this.#last[table] += 1;
    return this.#last[table];
  }

  onDelete(): void {
    this.#needsSave = true;
  }

  /** Call before each commit. */
  save(): void {
    if (!this.#needsSave) return;
    for (const table of ["nodes", "edges"] as const)
      this.#put.run(metaKey(table), this.#last[table]);
    this.#needsSave = false;
  }
}

const metaKey = (table: Table): string => `last_key_${table}`;
