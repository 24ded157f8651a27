import type { SqlClient } from "../database.ts";
import { isRefusal } from "../errors.ts";
import { NAME, type SqlUnit } from "./sql-unit.ts";

const CREATE = new RegExp(String.raw`^CREATE\s+TABLE\s+(?:IF\s+NOT\s+EXISTS\s+)?(${NAME})`, "i");
const INSERT = new RegExp(String.raw`^INSERT\s+INTO\s+(${NAME})\s*(?:\([^)]*\)\s*)?VALUES\b`, "i");
/** After these, earlier rows may be gone, or their table may have another name. */
const INVALIDATING =
  /^(DELETE|TRUNCATE|DROP|WITH|MERGE|ROLLBACK)\b|^ALTER\b.*\b(RENAME|SCHEMA)\b|^(RE)?SET\b.*search_path/is;
/** The check locks the rows that it reads. */
const CHECKED_ROWS_MAX = 1_000;

/** A lower bound of the rows that the units before a checkpoint have left in each table. */
export class ExpectedRows {
  readonly #counts = new Map<string, number>();

  add(unit: SqlUnit): void {
    if (unit.kind === "bad") return;
    if (unit.kind === "row") {
      // With COPY options, a line may be a header or part of a record.
      if (/stdin$/i.test(unit.copy)) this.#count(unit.table, 1);
    } else if (INVALIDATING.test(unit.text)) this.#counts.clear();
    else {
      const table = INSERT.exec(unit.text)?.[1];
      const mayConflict = this.#counts.get(table ?? "") && /\bON\s+CONFLICT\b/i.test(unit.text);
      this.#count(table, mayConflict ? 0 : 1);
      this.#count(CREATE.exec(unit.text)?.[1], 0);
    }
  }

  /**
   * @param mayHaveSkipped - some of the units may have been bad rows
   * @returns a table that is missing or has fewer rows
   */
  async findMissing(client: SqlClient, mayHaveSkipped: boolean): Promise<string | undefined> {
    for (const [table, count] of this.#counts) {
      const limit = Math.min(count, mayHaveSkipped ? 1 : CHECKED_ROWS_MAX);
      try {
        const { rows } = await client.query(`SELECT 1 FROM ${table} LIMIT ${limit} FOR SHARE`);
        if (rows.length < limit) return table;
      } catch (error) {
        if (isRefusal(error) && error.code === "42P01") return table;
        throw error;
      }
    }
    return undefined;
  }

  #count(table: string | undefined, rows: number): void {
    if (table !== undefined) this.#counts.set(table, (this.#counts.get(table) ?? 0) + rows);
  }
}
