import { corruptionError } from "../../integrity/corruption.ts";
import { type RowRecord, rowHash } from "../../tables/row.ts";
import type { RowStep } from "../../tables/row-command.ts";
import { INDEX_KEYSPACE, parseIndexDeclaration } from "../../tables/row-store.ts";
import type { Connection, Statement } from "../connection.ts";
import { indexColumns, keyspaceTable, listKeyspaces } from "./table-rows.ts";

/** A row as a transaction sees it. Null `data` means that it does not exist. */
export interface VisibleRow {
  readonly data: string | null;
  /** The row's version in the transaction's snapshot; 0 if the row did not exist. */
  readonly version: number;
}

export interface UncommittedRow extends VisibleRow {
  readonly space: string;
  readonly key: string;
}

/** A write set apart from its rows: preconditions, and the keyspaces to drop. */
export interface UncommittedSteps {
  readonly guards: readonly RowStep[];
  readonly drop: readonly string[];
}

/** The temporary table of a transaction's uncommitted rows. Generated SQL refers to it. */
const overlayTable = (space: string) => `own_${space}`;

interface RowBefore extends Pick<UncommittedRow, "space" | "key"> {
  /** The transaction's earlier uncommitted version of the row, if any. */
  readonly own: VisibleRow | undefined;
}

/** The undo log of a savepoint. */
interface Savepoint {
  readonly number: number;
  /** Before images of the rows written since the savepoint. */
  readonly before: Map<string, RowBefore>;
  /** Last rowid of the temporary table of `UncommittedSteps` when the savepoint was set. */
  readonly steps: number;
}

/** Temporary tables that a connection keeps for reuse by later transactions. */
const OVERLAY_TABLES_MAX = 100;
/** Size limit of the prepared statement cache. */
const STATEMENTS_MAX = 500;

/**
 * Overlays a transaction's uncommitted rows on a read snapshot. The rows are held in temporary
 * tables of a read-only connection, so they survive a switch to a newer snapshot.
 */
export class RowOverlay {
  readonly #connection: Connection;
  readonly #statements = new Map<string, Statement>();
  /** The keyspaces of the snapshot, which change only with its schema version. */
  #state: ReadonlySet<string> | undefined;
  #schemaVersion: number | undefined;
  /** The row count and highest version of each keyspace in the current snapshot. */
  readonly #fingerprints = new Map<string, string>();
  readonly #written = new Set<string>();
  /** Keyspaces that have a temporary table, possibly empty. */
  readonly #created = new Set<string>();
  /** Keyspaces that the snapshot lacks. An empty temporary table stands in for each. */
  readonly #missing = new Set<string>();
  /** Of the index definitions with which the temporary tables were created. */
  #indexFingerprint = "";
  #savepoints: Savepoint[] = [];
  /** Whether the temporary `steps` table holds preconditions or keyspace drops. */
  #hasSteps = false;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Keyspaces in which the transaction has uncommitted rows. */
  get spaces(): ReadonlySet<string> {
    return this.#written;
  }

  /** Whether the snapshot has the keyspace. */
  exists(space: string): boolean {
    this.#state ??= new Set(listKeyspaces(this.#connection));
    return this.#state.has(space);
  }

  /** A fingerprint of a keyspace that changes whenever one of its rows does. */
  stampOf(space: string): string {
    if (this.#written.has(space)) return [...this.rows(space)].join();
    if (!this.exists(space)) return "";
    const known = this.#fingerprints.get(space);
    if (known !== undefined) return known;
    const sql = `SELECT count(*) || ' ' || coalesce(max(version), 0) FROM ${keyspaceTable(space)}`;
    const fingerprint = this.#prepared(sql).pluck().get() as string;
    this.#fingerprints.set(space, fingerprint);
    return fingerprint;
  }

  /** Resets cached state after a switch to another read snapshot. Uncommitted rows are kept. */
  begin(): void {
    const schemaVersion = this.#prepared("PRAGMA main.schema_version").pluck().get() as number;
    if (schemaVersion !== this.#schemaVersion) this.#state = undefined;
    this.#schemaVersion = schemaVersion;
    this.#fingerprints.clear();
    for (const space of this.#missing)
      if (this.exists(space)) this.#write(() => this.#dropPlaceholder(space));
  }

  /** Ends the transaction and discards its uncommitted rows. */
  end(): void {
    this.#savepoints = [];
    if (this.#written.size > 0 || this.#hasSteps) this.#write(() => this.#clear());
  }

  /**
   * Returns one row as the transaction sees it.
   * @throws StateMachineError `STORAGE_DAMAGED` if the row is corrupt
   */
  row(space: string, key: string): VisibleRow {
    if (this.#written.has(space)) {
      const own = this.#prepared(`SELECT data, version FROM ${overlayTable(space)} WHERE key = ?`);
      const found = own.get(key) as VisibleRow | undefined;
      if (found !== undefined) return found;
    }
    if (!this.exists(space)) return { data: null, version: 0 };
    const sql = `SELECT key, data, version, hash FROM ${keyspaceTable(space)} WHERE key = ?`;
    const found = this.#prepared(sql).get(key) as RowRecord | undefined;
    return found === undefined ? { data: null, version: 0 } : verifyRow(space, found);
  }

  /** All rows of a keyspace, uncommitted ones first. */
  *rows(space: string): Iterable<readonly [key: string, data: string, version: number]> {
    const hasWrites = this.#written.has(space);
    if (hasWrites) {
      const own = `SELECT key, data, version FROM ${overlayTable(space)} WHERE data IS NOT NULL`;
      yield* this.#connection.prepare(own).raw().all() as [string, string, number][];
    }
    if (!this.exists(space)) return;
    const rest = hasWrites ? ` WHERE key NOT IN (SELECT key FROM ${overlayTable(space)})` : "";
    const sql = `SELECT key, data, version, hash FROM ${keyspaceTable(space)}${rest}`;
    for (const row of this.#connection.prepare(sql).iterate() as IterableIterator<RowRecord>) {
      const { data, version } = verifyRow(space, row);
      yield [row.key, data, version];
    }
  }

  *under(space: string, prefix: string): Iterable<readonly [key: string, data: string]> {
    const hasWrites = this.#written.has(space);
    const begins = "key >= @prefix AND key < @prefix || char(1114111)";
    const own = `SELECT key, data FROM ${overlayTable(space)} WHERE ${begins} AND data IS NOT NULL`;
    const rest = hasWrites ? ` AND key NOT IN (SELECT key FROM ${overlayTable(space)})` : "";
    const state = `SELECT key, data FROM ${keyspaceTable(space)} WHERE ${begins}${rest}`;
    const all = (sql: string) =>
      this.#prepared(sql).raw().all({ prefix }) as (readonly [string, string])[];
    if (hasWrites) yield* all(own);
    if (this.exists(space)) yield* all(state);
  }

  /**
   * Returns the count and highest version of the committed rows whose keys begin with `prefix`. A
   * range precondition compares both at commit to detect concurrent changes.
   */
  many(space: string, prefix: string): { readonly count: number; readonly version: number } {
    if (!this.exists(space)) return { count: 0, version: 0 };
    const sql = `SELECT count(*) AS count, coalesce(max(version), 0) AS version FROM ${keyspaceTable(space)}
      WHERE key >= @prefix AND key < @prefix || char(1114111)`;
    return this.#prepared(sql).get({ prefix }) as {
      readonly count: number;
      readonly version: number;
    };
  }

  keep(rows: readonly UncommittedRow[], { guards, drop }: UncommittedSteps): void {
    if (rows.length + guards.length + drop.length === 0) return;
    this.#write(() => {
      for (const row of rows) {
        if (!this.#written.has(row.space)) this.#createOverlay(row.space);
        this.#recordUndo(row);
        this.#put(row);
      }
      for (const row of rows) if (row.space === INDEX_KEYSPACE) this.#createDeclared(row);
      if (guards.length + drop.length === 0) return;
      this.#connection.exec("CREATE TEMP TABLE IF NOT EXISTS steps (text TEXT UNIQUE)");
      this.#hasSteps = true;
      const add = this.#prepared("INSERT OR IGNORE INTO temp.steps VALUES (?)");
      for (const step of [...guards, ...drop]) add.run(JSON.stringify(step));
    });
  }

  /** The transaction's whole write set. */
  all(): UncommittedSteps & { readonly rows: readonly UncommittedRow[] } {
    const rows = [...this.#written].flatMap((space) => {
      const found = this.#prepared(`SELECT key, data, version FROM ${overlayTable(space)}`).all();
      return (found as Omit<UncommittedRow, "space">[]).map((row) => ({ ...row, space }));
    });
    const texts = this.#hasSteps
      ? (this.#prepared("SELECT text FROM temp.steps ORDER BY rowid").pluck().all() as string[])
      : [];
    const steps = texts.map((text) => JSON.parse(text) as RowStep | string);
    return {
      rows,
      guards: steps.filter((step): step is RowStep => typeof step !== "string"),
      drop: steps.filter((step) => typeof step === "string"),
    };
  }

  /** Adopts the write set and savepoints of a transaction from another connection. */
  takeOver(other: RowOverlay): void {
    const { rows, ...steps } = other.all();
    this.keep(rows, steps);
    this.#savepoints = other.#savepoints;
    other.#savepoints = [];
  }

  savepoint(number: number): void {
    const last = "SELECT coalesce(max(rowid), 0) FROM temp.steps";
    const steps = this.#hasSteps ? (this.#prepared(last).pluck().get() as number) : 0;
    this.#savepoints.push({ number, before: new Map(), steps });
  }

  /** Releases a savepoint, merging its undo log into the enclosing savepoint. */
  release(number: number): void {
    const at = this.#savepoints.findIndex((one) => one.number === number);
    if (at < 0) return;
    const last = this.#savepoints[at - 1]?.before;
    for (const { before } of this.#savepoints.splice(at))
      for (const [id, row] of before) if (last?.has(id) === false) last.set(id, row);
  }

  rollBackTo(number: number): void {
    const at = this.#savepoints.findIndex((one) => one.number === number);
    const undone = at < 0 ? [] : this.#savepoints.splice(at);
    this.#write(() => {
      for (const { before } of [...undone].reverse())
        for (const { space, key, own } of before.values()) {
          const remove = `DELETE FROM ${overlayTable(space)} WHERE key = ?`;
          if (own === undefined) this.#prepared(remove).run(key);
          else this.#put({ space, key, ...own });
        }
      const after = "DELETE FROM temp.steps WHERE rowid > ?";
      if (this.#hasSteps) this.#prepared(after).run(undone[0]?.steps ?? 0);
    });
    this.savepoint(number);
  }

  #put({ space, key, data, version }: UncommittedRow): void {
    this.#prepared(
      `INSERT INTO ${overlayTable(space)} VALUES (?, ?, ?)
       ON CONFLICT (key) DO UPDATE SET data = excluded.data`,
    ).run(key, data, version);
  }

  #recordUndo({ space, key }: UncommittedRow): void {
    const before = this.#savepoints.at(-1)?.before;
    const id = `${space}\0${key}`;
    if (before === undefined || before.has(id)) return;
    const own = this.#prepared(`SELECT data, version FROM ${overlayTable(space)} WHERE key = ?`);
    before.set(id, { space, key, own: own.get(key) as VisibleRow | undefined });
  }

  /** Permits writes to temporary tables. The database file itself stays read-only. */
  #write(run: () => void): void {
    const connection = this.#connection;
    // The SQLite driver's unsafe mode permits writes while the transaction has open cursors.
    connection.unsafeMode(true);
    connection.pragma("query_only = 0");
    try {
      run();
    } finally {
      connection.pragma("query_only = 1");
      connection.unsafeMode(false);
    }
  }

  #clear(): void {
    if (this.#hasSteps) this.#connection.exec("DELETE FROM temp.steps");
    this.#hasSteps = false;
    for (const space of this.#missing) this.#dropPlaceholder(space);
    for (const space of this.#written) this.#prepared(`DELETE FROM ${overlayTable(space)}`).run();
    this.#written.clear();
    if (this.#created.size > OVERLAY_TABLES_MAX) this.#dropTables();
  }

  #dropPlaceholder(space: string): void {
    this.#connection.exec(`DROP TABLE temp.${keyspaceTable(space)}`);
    this.#missing.delete(space);
  }

  #dropTables(): void {
    for (const space of this.#created)
      this.#connection.exec(`DROP TABLE temp.${overlayTable(space)}`);
    this.#created.clear();
    this.#statements.clear();
  }

  /**
   * Handles an uncommitted index definition. If the keyspace that it names does not exist yet,
   * creates a temporary table for it, so that the keyspace can be queried before it has rows.
   */
  #createDeclared({ data }: UncommittedRow): void {
    const space = data === null ? undefined : parseIndexDeclaration(data)?.space;
    if (space !== undefined && !this.#written.has(space) && !this.exists(space))
      this.#createOverlay(space);
  }

  #createOverlay(space: string): void {
    if (this.#written.size === 0) {
      const indexFingerprint = this.stampOf(INDEX_KEYSPACE);
      if (indexFingerprint !== this.#indexFingerprint) this.#dropTables();
      this.#indexFingerprint = indexFingerprint;
    }
    // Queries read both the temporary table and the keyspace's table of committed rows. If the
    // latter does not exist yet, create an empty substitute.
    if (!this.exists(space) && !this.#missing.has(space)) {
      this.#connection.exec(`CREATE TEMP TABLE ${keyspaceTable(space)} (key, data, version, hash)`);
      this.#missing.add(space);
    }
    this.#written.add(space);
    if (this.#created.has(space)) return;
    this.#created.add(space);
    const table = overlayTable(space);
    const columns = "(key TEXT PRIMARY KEY, data TEXT, version INTEGER NOT NULL)";
    this.#connection.exec(`CREATE TEMP TABLE ${table} ${columns}`);
    if (space === INDEX_KEYSPACE) return;
    for (const [name, data] of this.rows(INDEX_KEYSPACE)) {
      const declaration = parseIndexDeclaration(data);
      if (declaration?.space !== space || declaration.items.length === 0) continue;
      const items = indexColumns(declaration);
      this.#connection.exec(`CREATE INDEX temp.own_look_up_${name} ON ${table} (${items})`);
    }
  }

  #prepared(sql: string): Statement {
    let statement = this.#statements.get(sql);
    if (statement === undefined) {
      if (this.#statements.size >= STATEMENTS_MAX) this.#statements.clear();
      statement = this.#connection.prepare(sql);
      this.#statements.set(sql, statement);
    }
    return statement;
  }
}

function verifyRow(space: string, row: RowRecord): { data: string; version: number } {
  const { key, data, version, hash } = row;
  if (rowHash({ space, key, data, version }) !== hash)
    throw corruptionError(`table row "${space}.${key}"`);
  return { data, version };
}
