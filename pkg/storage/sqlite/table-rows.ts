import type { RowHead, RowRecord } from "../tables/row.js";
import { LOOK_UP_SPACE, parseLookUp, type RowStore } from "../tables/row-store.js";
import type { Connection, Statement } from "./connection.js";

/** Name prefix of the SQLite tables that hold keyspaces. */
const PREFIX = "rows_";

/** The SQLite table of a keyspace. The name needs no quoting. */
export const tableOfSpace = (space: string): string => PREFIX + space;

/** The keyspaces visible to the connection, sorted by name. */
export function spacesOf(connection: Connection): readonly string[] {
  const names = connection
    .prepare(`SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB '${PREFIX}*'`)
    .pluck()
    .all() as string[];
  return names.map((name) => name.slice(PREFIX.length)).sort();
}

export function* allTableRows(connection: Connection): Iterable<RowRecord> {
  for (const space of spacesOf(connection)) {
    const all = connection.prepare(`SELECT key, data, version, hash FROM ${tableOfSpace(space)}`);
    for (const row of all.iterate() as IterableIterator<RowRecord>) yield { ...row, space };
  }
}

/**
 * SQL expression for one column of a row's `data`. SQLite uses an expression index only if a query
 * repeats the expression exactly. The `json_valid` guard lets a corrupt row be overwritten.
 */
export const itemOfRow = (data: string, place: number): string =>
  `iif(json_valid(${data}), json_extract(${data}, '$[${place}]'), NULL)`;

interface SpaceStatements {
  readonly head: Statement;
  readonly add: Statement;
  readonly set: Statement;
  readonly delete: Statement;
}

/**
 * Stores each keyspace in its own SQLite table. The owner of the connection manages transactions.
 */
export class TableRows implements RowStore {
  readonly #connection: Connection;
  /** Existing keyspaces, with lazily prepared statements. */
  #spaces = new Map<string, SpaceStatements | undefined>();

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Reloads the list of keyspaces. Call before first use and after a rollback. */
  reload(): void {
    this.#spaces = new Map(spacesOf(this.#connection).map((space) => [space, undefined]));
  }

  head(space: string, key: string): RowHead | undefined {
    return this.#statements(space)?.head.get(key) as RowHead | undefined;
  }

  many(space: string, prefix: string): { readonly count: number; readonly newest: number } {
    if (!this.#spaces.has(space)) return { count: 0, newest: 0 };
    const all = `SELECT count(*) AS count, coalesce(max(version), 0) AS newest FROM ${tableOfSpace(space)}`;
    const some = `${all} WHERE key >= @prefix AND key < @prefix || char(1114111)`;
    const found =
      prefix === ""
        ? this.#connection.prepare(all).get()
        : this.#connection.prepare(some).get({ prefix });
    return found as { readonly count: number; readonly newest: number };
  }

  *heads(space: string): Iterable<RowHead & Pick<RowRecord, "key">> {
    if (!this.#spaces.has(space)) return;
    const all = this.#connection.prepare(`SELECT key, version, hash FROM ${tableOfSpace(space)}`);
    yield* all.iterate() as IterableIterator<RowHead & Pick<RowRecord, "key">>;
  }

  putRow({ space, key, data, version, hash }: RowRecord, isThere: boolean): void {
    this.#make(space);
    const { add, set } = this.#statements(space) as SpaceStatements;
    if (isThere) set.run(data, version, hash, key);
    else add.run(data, version, hash, key);
    if (space === LOOK_UP_SPACE) this.#makeLookUp(key, data);
  }

  deleteRow(space: string, key: string): void {
    this.#statements(space)?.delete.run(key);
    if (space === LOOK_UP_SPACE) this.#connection.exec(`DROP INDEX IF EXISTS look_up_${key}`);
  }

  dropSpace(space: string): void {
    if (this.#spaces.delete(space)) this.#connection.exec(`DROP TABLE ${tableOfSpace(space)}`);
  }

  /**
   * Creates a rowid table with a separate key index, so rows keep insertion order as in PostgreSQL.
   */
  #make(space: string): void {
    if (this.#spaces.has(space)) return;
    this.#connection.exec(
      `CREATE TABLE ${tableOfSpace(space)} (
         key TEXT UNIQUE NOT NULL, data TEXT NOT NULL, version INTEGER NOT NULL, hash INTEGER NOT NULL
       )`,
    );
    this.#spaces.set(space, undefined);
  }

  #makeLookUp(name: string, data: string): void {
    const lookUp = parseLookUp(data);
    if (lookUp === undefined) return;
    this.#make(lookUp.space);
    if (lookUp.items.length === 0) return;
    const items = lookUp.items.map((place) => itemOfRow("data", place)).join(", ");
    this.#connection.exec(
      `DROP INDEX IF EXISTS look_up_${name};
       CREATE INDEX look_up_${name} ON ${tableOfSpace(lookUp.space)} (${items})`,
    );
  }

  /** @returns undefined if the keyspace does not exist */
  #statements(space: string): SpaceStatements | undefined {
    const known = this.#spaces.get(space);
    if (known !== undefined || !this.#spaces.has(space)) return known;
    const table = tableOfSpace(space);
    const prepare = (sql: string) => this.#connection.prepare(sql) as Statement;
    const made = {
      head: prepare(`SELECT version, hash FROM ${table} WHERE key = ?`),
      add: prepare(`INSERT INTO ${table} (data, version, hash, key) VALUES (?, ?, ?, ?)`),
      set: prepare(`UPDATE ${table} SET data = ?, version = ?, hash = ? WHERE key = ?`),
      delete: prepare(`DELETE FROM ${table} WHERE key = ?`),
    };
    this.#spaces.set(space, made);
    return made;
  }
}
