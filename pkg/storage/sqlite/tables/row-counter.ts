import type { RowCommand } from "../../tables/row-command.ts";
import { type Connection, openConnection } from "../connection.ts";
import { TableRows } from "./table-rows.ts";

export interface RowCounts {
  created: number;
  changed: number;
  deleted: number;
}

/** Counts what a row command would do to the committed rows of a store, by keyspace. */
export class RowCounter {
  readonly #connection: Connection;
  readonly #rows: TableRows;

  constructor(path: string) {
    this.#connection = openConnection(path, "read");
    this.#rows = new TableRows(this.#connection);
  }

  count({ rows, drop = [] }: RowCommand): Map<string, RowCounts> {
    this.#rows.reload();
    const counts = new Map<string, RowCounts>();
    for (const space of drop)
      counts.set(space, {
        created: 0,
        changed: 0,
        deleted: this.#rows.prefixStats(space, "").count,
      });
    for (const step of rows) {
      if ("prefix" in step || step.data === undefined) continue;
      const { space, key, data } = step;
      const own = counts.get(space) ?? { created: 0, changed: 0, deleted: 0 };
      counts.set(space, own);
      const exists = !drop.includes(space) && this.#rows.head(space, key) !== undefined;
      if (exists) own[data === null ? "deleted" : "changed"] += 1;
      else if (data !== null) own.created += 1;
    }
    return counts;
  }

  close(): void {
    this.#connection.close();
  }
}
