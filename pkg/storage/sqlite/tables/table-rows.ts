import type { RowHead, RowRecord } from "../../tables/row.ts";
import {
  INDEX_KEYSPACE,
  type IndexDeclaration,
  parseIndexDeclaration,
  type RowStore,
} from "../../tables/row-store.ts";
import type { Connection, Statement } from "../connection.ts";

/** Begins the names of the SQLite tables that hold keyspaces. */
const PREFIX = "rows_";

/** The SQLite table of a keyspace. The name needs no quoting. */
export const keyspaceTable = (space: string): string => PREFIX + space;

/** The keyspaces visible to the connection, sorted by name. */
export function listKeyspaces(connection: Connection): readonly string[] {
  const names = connection
    .prepare(`SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB '${PREFIX}*'`)
    .pluck()
    .all() as string[];
  return names.map((name) => name.slice(PREFIX.length)).sort();
}

export function* allTableRows(connection: Connection): Iterable<RowRecord> {
  for (const space of listKeyspaces(connection)) {
    const all = connection.prepare(`SELECT key, data, version, hash FROM ${keyspaceTable(space)}`);
    for (const row of all.iterate() as IterableIterator<RowRecord>) yield { ...row, space };
  }
}

/**
 * SQL expression for one column of a row's `data`. SQLite uses an expression index only if a query
 * repeats the expression exactly. The `json_valid` guard lets a corrupt row be overwritten.
 */
const columnExpression = (data: string, column: number): string =>
  `iif(json_valid(${data}), json_extract(${data}, '$[${column}]'), NULL)`;

/** The column list of an index on a keyspace. */
export const indexColumns = ({ items }: IndexDeclaration): string =>
  items
    .map(({ position, ignoresTrailingSpaces }) => {
      const collation = ignoresTrailingSpaces ? " COLLATE RTRIM" : "";
      return columnExpression("data", position) + collation;
    })
    .join(", ");

interface KeyspaceStatements {
  readonly head: Statement;
  readonly add: Statement;
  readonly set: Statement;
  readonly delete: Statement;
}

/** Stores each keyspace in its own SQLite table. The caller begins and commits transactions. */
export class TableRows implements RowStore {
  readonly #connection: Connection;
  /** Existing keyspaces, with lazily prepared statements. */
  #keyspaces = new Map<string, KeyspaceStatements | undefined>();

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Reloads the list of keyspaces. Call before first use and after a rollback. */
  reload(): void {
    this.#keyspaces = new Map(listKeyspaces(this.#connection).map((space) => [space, undefined]));
  }

  head(space: string, key: string): RowHead | undefined {
    return this.#statements(space)?.head.get(key) as RowHead | undefined;
  }

  row(space: string, key: string): RowRecord | undefined {
    if (!this.#keyspaces.has(space)) return undefined;
    const sql = `SELECT key, data, version, hash FROM ${keyspaceTable(space)} WHERE key = ?`;
    const row = this.#connection.prepare(sql).get(key) as RowRecord | undefined;
    return row && { ...row, space };
  }

  prefixStats(space: string, prefix: string): { readonly count: number; readonly newest: number } {
    if (!this.#keyspaces.has(space)) return { count: 0, newest: 0 };
    const all = `SELECT count(*) AS count, coalesce(max(version), 0) AS newest FROM ${keyspaceTable(space)}`;
    const some = `${all} WHERE key >= @prefix AND key < @prefix || char(1114111)`;
    const found =
      prefix === ""
        ? this.#connection.prepare(all).get()
        : this.#connection.prepare(some).get({ prefix });
    return found as { readonly count: number; readonly newest: number };
  }

  *heads(space: string): Iterable<RowHead & Pick<RowRecord, "key">> {
    if (!this.#keyspaces.has(space)) return;
    const all = this.#connection.prepare(`SELECT key, version, hash FROM ${keyspaceTable(space)}`);
    yield* all.iterate() as IterableIterator<RowHead & Pick<RowRecord, "key">>;
  }

  putRow({ space, key, data, version, hash }: RowRecord, exists: boolean): void {
    this.#createKeyspace(space);
    const { add, set } = this.#statements(space) as KeyspaceStatements;
    if (exists) set.run(data, version, hash, key);
    else add.run(data, version, hash, key);
    if (space === INDEX_KEYSPACE) this.#createIndex(key, data);
  }

  deleteRow(space: string, key: string): void {
    this.#statements(space)?.delete.run(key);
    if (space === INDEX_KEYSPACE) this.#connection.exec(`DROP INDEX IF EXISTS look_up_${key}`);
  }

  dropKeyspace(space: string): void {
    if (this.#keyspaces.delete(space)) this.#connection.exec(`DROP TABLE ${keyspaceTable(space)}`);
  }

  /** A rowid table with a separate key index, so rows keep insertion order as in PostgreSQL. */
  #createKeyspace(space: string): void {
    if (this.#keyspaces.has(space)) return;
    this.#connection.exec(
      `CREATE TABLE ${keyspaceTable(space)} (
         key TEXT UNIQUE NOT NULL, data TEXT NOT NULL, version INTEGER NOT NULL, hash INTEGER NOT NULL
       )`,
    );
    this.#keyspaces.set(space, undefined);
  }

  #createIndex(name: string, data: string): void {
    const declaration = parseIndexDeclaration(data);
    if (declaration === undefined) return;
    this.#createKeyspace(declaration.space);
    if (declaration.items.length === 0) return;
    const items = indexColumns(declaration);
    this.#connection.exec(
      `DROP INDEX IF EXISTS look_up_${name};
       CREATE INDEX look_up_${name} ON ${keyspaceTable(declaration.space)} (${items})`,
    );
  }

  /** Undefined if the keyspace does not exist. */
  #statements(space: string): KeyspaceStatements | undefined {
    const known = this.#keyspaces.get(space);
    if (known !== undefined || !this.#keyspaces.has(space)) return known;
    const table = keyspaceTable(space);
    const prepare = (sql: string) => this.#connection.prepare(sql) as Statement;
    const statements = {
      head: prepare(`SELECT version, hash FROM ${table} WHERE key = ?`),
      add: prepare(`INSERT INTO ${table} (data, version, hash, key) VALUES (?, ?, ?, ?)`),
      set: prepare(`UPDATE ${table} SET data = ?, version = ?, hash = ? WHERE key = ?`),
      delete: prepare(`DELETE FROM ${table} WHERE key = ?`),
    };
    this.#keyspaces.set(space, statements);
    return statements;
  }
}
