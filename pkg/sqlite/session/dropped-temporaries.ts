import type { SavedTemporaries } from "../api/connection.ts";
import { notReplicable } from "../errors.ts";
import type { PackedResult } from "../format/command.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import { classify, type StatementInfo } from "../sql/classify.ts";
import { findTableUse } from "../sql/table-uses.ts";
import { quoteName } from "../sql/tokens.ts";

const TEMPORARIES = `SELECT name, type = 'view', rootpage > 0 FROM temp.sqlite_schema
  WHERE type IN ('table', 'view') AND name NOT GLOB 'sqlite_*'`;

/** A statement that may run. */
interface Admitted {
  readonly info: StatementInfo;
  /** The dropped object that SQLite, too, no longer has in its old form after the statement. */
  readonly replaces?: string;
}

/**
 * The temporary tables and views that the commits of one connection have dropped. SQLite would have
 * kept them, so a statement that names one must reach neither an ordinary table nor a new, empty one.
 */
export class DroppedTemporaries {
  #dropped = new Map<string, boolean>();
  /** Those that the open transaction has replaced, with its number of savepoints at that time. */
  readonly #replaced = new Map<string, number>();
  #hasCreated = false;

  /** The names that a statement cannot use now. Undefined if there are none. */
  get names(): readonly string[] | undefined {
    if (this.#dropped.size === this.#replaced.size) return undefined;
    return [...this.#dropped.keys()].filter((name) => !this.#replaced.has(name));
  }

  /** Whether the open transaction needs `listTemporaries` before its commit. */
  get hasCreated(): boolean {
    return this.#hasCreated;
  }

  save(): SavedTemporaries | undefined {
    return this.#dropped.size > 0 ? [...this.#dropped] : undefined;
  }

  restore(saved: SavedTemporaries | undefined): void {
    this.#dropped = new Map(saved);
  }

  /** @throws ReplicationError `INVALID` if the statement would have used a dropped object */
  admit(info: StatementInfo): Admitted {
    const found = findTableUse(info.sql, this.names);
    if (found === undefined) return { info };
    const { name, use } = found;
    const target = `temp.${quoteName(name)}`;
    switch (use) {
      case "create temporary":
        return { info, replaces: name };
      case "create temporary if missing":
        return this.#dropped.get(name) ? { info } : { info, replaces: name };
      case "drop table":
      case "drop view":
        return { info: classify(`${use} IF EXISTS ${target}`), replaces: name };
      case "delete all":
        return { info: classify(`DELETE FROM ${target}`), replaces: name };
      case "other":
        throw notReplicable(
          `the use of the temporary (TEMP) object ${name} after its transaction`,
          "the commit has dropped it, and this statement was not run; create an ordinary object instead, or drop it before you reuse its name",
        );
    }
  }

  /** Call after a write has succeeded. */
  onWrite({ info, replaces }: Admitted, savepoints: number): void {
    this.#hasCreated ||= info.createsTemporary;
    if (replaces !== undefined) this.#replaced.set(replaces, savepoints);
  }

  /** @param savepoint - its position among the open ones */
  onRollbackTo(savepoint: number): void {
    for (const [name, savepoints] of this.#replaced)
      if (savepoints > savepoint) this.#replaced.delete(name);
  }

  /** @param left - the result of `listTemporaries` before the commit */
  onCommit(left: SavedTemporaries = []): void {
    const dropped = this.#dropped;
    for (const name of this.#replaced.keys()) dropped.delete(name);
    for (const [name, hasRows] of left) dropped.set(name, hasRows || dropped.get(name) === true);
    for (const name of dropped.keys())
      if (dropped.size > SQLITE_LIMITS.droppedTemporariesKept) dropped.delete(name);
    this.onEnd();
  }

  onEnd(): void {
    this.#replaced.clear();
    this.#hasCreated = false;
  }
}

/** @param query - runs a read in the open transaction */
export async function listTemporaries(
  query: (sql: string) => Promise<PackedResult>,
): Promise<SavedTemporaries> {
  const rowsOf = async (sql: string) => (await query(sql))[3] ?? [];
  const found: [string, boolean][] = [];
  for (const [name, isView, isStored] of await rowsOf(TEMPORARIES)) {
    const probe = `SELECT 1 FROM temp.${quoteName(String(name))} LIMIT 1`;
    // Some virtual tables cannot be read without arguments.
    const hasRows = isStored ? (await rowsOf(probe)).length > 0 : !isView;
    found.push([String(name).toLowerCase(), hasRows]);
  }
  return found;
}
