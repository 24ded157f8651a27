import type { TableLock } from "../access/table-locks.ts";
import { SqlError } from "../errors.ts";
import { cellBytes, type StatementMemory } from "../statement-memory.ts";

/** A row as the transaction sees it. `data` is null if the row does not exist. */
export interface VersionedRow {
  readonly data: string | null;
  /** The row's version in the snapshot; 0 if it did not exist there. */
  readonly version: number;
}

/** Read access to the snapshot, overlaid with the transaction's own writes. */
export interface RowSource {
  query(
    sql: string,
    parameters: Readonly<Record<string, unknown>>,
  ): Iterable<readonly (bigint | number | string | Uint8Array | null)[]>;
  row(space: string, key: string): VersionedRow;
  /** Scans the rows whose keys start with the prefix. */
  under(space: string, prefix: string): Iterable<readonly [key: string, data: string]>;
  /**
   * Returns the count and the highest version of the committed rows whose keys have the prefix,
   * ignoring the transaction's writes.
   */
  many(space: string, prefix: string): Omit<RangeGuard, "space" | "prefix">;
  /** Scans all rows of a keyspace. */
  rows(space: string): Iterable<readonly [key: string, data: string, version: number]>;
}

/** A row to write. The commit fails if the stored row's version no longer equals `version`. */
export interface ChangedRow extends VersionedRow {
  readonly space: string;
  readonly key: string;
}

/** The address of a table row or an index entry. */
export type RowAddress = Pick<ChangedRow, "space" | "key">;

/**
 * A statement's changed rows and its guards. A guard is a precondition on data that the statement
 * read; the commit fails if one no longer holds.
 */
export interface WriteSet {
  /**
   * Every table row that the statement wrote, even with its previous value, and the index entries
   * and definitions that changed. Lock all of them exclusively. One with null `data` and version 0
   * was inserted and deleted again: it needs its lock, but no log record.
   */
  readonly rows: readonly ChangedRow[];
  /**
   * Rows to lock exclusively that are not written: `ON CONFLICT DO UPDATE` whose condition failed.
   * They are in `versionGuards` too.
   */
  readonly lockedRows: readonly RowAddress[];
  /**
   * Existing rows and unique entries that made an insert fail with `23505`, or `DO NOTHING`.
   * PostgreSQL waits for a concurrent writer of such a row, decides again, and keeps no lock.
   */
  readonly conflictingRows: readonly RowAddress[];
  /**
   * The point reads of constraint checks, referential actions and ON CONFLICT, including absent
   * keys. A serializable transaction adds them to the statement's `readSetOf`.
   */
  readonly reads: readonly RowAddress[];
  /**
   * The target of DML, the tables that its foreign keys reached, and the relations of DDL. The
   * `tablesRead` of a prepared statement are not repeated. DDL that validates or discards rows has a
   * range guard on the table, so it must run on a snapshot taken after these locks were granted.
   */
  readonly tableLocks: readonly TableLock[];
  /** Rows that, at commit, must still have the version that the statement read. */
  readonly versionGuards: readonly Omit<ChangedRow, "data">[];
  /** Rows that must still exist at commit, with any content. */
  readonly existenceGuards: readonly RowAddress[];
  /**
   * Key ranges that the statement scanned. The commit fails if another transaction has inserted,
   * updated or deleted a row in one.
   */
  readonly rangeGuards: readonly RangeGuard[];
  /**
   * Key ranges that the statement inserts into. Each is locked in shared mode, so inserts do not
   * block each other but wait for a transaction that has scanned the range and locked it
   * exclusively.
   */
  readonly insertedRanges: readonly Pick<RangeGuard, "space" | "prefix">[];
  readonly drop: readonly string[];
}

export interface RangeGuard {
  readonly space: string;
  /** The common prefix of the keys; empty for the whole keyspace. */
  readonly prefix: string;
  readonly count: number;
  /** The highest row version in the range. */
  readonly version: number;
}

/** The size limits of one commit. A statement that exceeds them alone fails without running on. */
export interface WriteLimits {
  readonly rowStepsMax: number;
  readonly commandBytesMax: number;
}

const STEPS_PER_WATCH = 128;
/** The memory of a recorded row without its data: the key, and the entries of the maps. */
const ENTRY_BYTES = 192;

/**
 * Collects one statement's writes and its commit preconditions (guards). Reads through the builder
 * see the statement's earlier writes. After a statement has failed, `result` still returns the
 * reads and locks on which the error depends.
 */
export class WriteSetBuilder {
  readonly memory: StatementMemory;
  readonly #source: RowSource;
  readonly #limits: WriteLimits;
  readonly #rows = new Map<string, ChangedRow & { readonly before: string | null }>();
  /** The rows that stay in the write set even if their data is unchanged. */
  readonly #intents = new Set<string>();
  readonly #reads = new Map<string, ChangedRow>();
  readonly #lockedRows: RowAddress[] = [];
  readonly #conflictingRows: RowAddress[] = [];
  readonly #tableLocks = new Map<string, TableLock>();
  readonly #versionGuards = new Map<string, Omit<ChangedRow, "data">>();
  readonly #existenceGuards = new Map<string, RowAddress>();
  readonly rangeGuards: RangeGuard[] = [];
  readonly #insertedRanges = new Map<string, Pick<RangeGuard, "space" | "prefix">>();
  readonly drop = new Set<string>();

  #steps = 0;

  constructor(source: RowSource, memory: StatementMemory, limits: WriteLimits) {
    this.#source = source;
    this.memory = memory;
    this.#limits = limits;
  }

  /** @throws SqlError `54000` if no commit can write so many rows, or characters of row data */
  checkSize(rows: number, chars = 0): void {
    const { rowStepsMax, commandBytesMax } = this.#limits;
    if (rows <= rowStepsMax && chars <= commandBytesMax) return;
    const limit = rows > rowStepsMax ? `${rowStepsMax} rows` : `${commandBytesMax} bytes`;
    const message = `the statement writes more than ${limit}, the limit of one transaction`;
    throw new SqlError("54000", message, { hint: "split the write into several transactions" });
  }

  /** Counts one step of work outside SQLite, and regularly passes through a cancellation point. */
  step(): void {
    this.#steps += 1;
    if (this.#steps % STEPS_PER_WATCH === 0) Array.from(this.#source.query("SELECT _watch()", {}));
  }

  get(space: string, key: string): string | null {
    this.step();
    const id = `${space}\0${key}`;
    const known = this.#rows.get(id) ?? this.#reads.get(id);
    if (known !== undefined) return known.data;
    const { data, version } = this.#source.row(space, key);
    this.memory.hold(ENTRY_BYTES + cellBytes(data));
    this.#reads.set(id, { space, key, data, version });
    return data;
  }

  /** Changes an index entry or a definition. Setting the data that it already has is no write. */
  set(space: string, key: string, data: string | null): void {
    this.step();
    const { version, before } = this.#currentRow(space, key);
    // The caller has usually counted the new data, as the rows of its query.
    const size = this.#rows.size;
    this.#rows.set(`${space}\0${key}`, { space, key, data, version, before });
    if (this.#rows.size > size) this.memory.hold(ENTRY_BYTES + (before?.length ?? 0));
  }

  /** Writes a table row, whether or not its data changes. */
  write(space: string, key: string, data: string | null): void {
    this.set(space, key, data);
    this.#intents.add(`${space}\0${key}`);
    this.checkSize(this.#intents.size);
  }

  /** Locks a row exclusively without writing it. */
  lockRow(space: string, key: string): void {
    this.#lockedRows.push({ space, key });
    this.guardVersion(space, key, this.#currentRow(space, key).version);
  }

  /** Records an existing row or unique entry that prevents an insert. */
  markConflict(space: string, key: string): void {
    this.#conflictingRows.push({ space, key });
  }

  lockTable(table: string, mode: TableLock["mode"]): void {
    this.#tableLocks.set(`${mode}\0${table}`, { table, mode });
  }

  /** Makes the commit fail if another transaction changes a row whose key has the prefix. */
  guardRange(space: string, prefix: string): void {
    this.rangeGuards.push({ space, prefix, ...this.#source.many(space, prefix) });
  }

  /** Whether the row's data differs from what it was before the statement. */
  isChanged(space: string, key: string): boolean {
    const row = this.#rows.get(`${space}\0${key}`);
    return row !== undefined && row.data !== row.before;
  }

  /** The keys of a keyspace whose data the statement has changed. */
  changedKeys(space: string): readonly string[] {
    return [...this.#rows.values()]
      .filter((row) => row.space === space && row.data !== row.before)
      .map(({ key }) => key);
  }

  /** Makes the commit fail unless the row still has the version that was read. */
  guardVersion(space: string, key: string, version: number): void {
    this.#versionGuards.set(`${space}\0${key}`, { space, key, version });
  }

  /** If the row exists, makes the commit fail should another transaction delete it. */
  guardExistence(space: string, key: string): boolean {
    const data = this.get(space, key);
    const { version } = this.#currentRow(space, key);
    if (data !== null && version > 0) this.#existenceGuards.set(`${space}\0${key}`, { space, key });
    return data !== null;
  }

  /** Records an insert into the key range with this prefix. */
  markInsert(space: string, prefix: string): void {
    this.#insertedRanges.set(`${space}\0${prefix}`, { space, prefix });
  }

  /**
   * Returns the data of all rows whose keys have the prefix. To prevent phantoms, makes the commit
   * fail if another transaction changes that key range.
   */
  under(space: string, prefix: string): readonly string[] {
    this.guardRange(space, prefix);
    const found = new Map<string, string | null>(this.#source.under(space, prefix));
    for (const row of this.#rows.values())
      if (row.space === space && row.key.startsWith(prefix)) found.set(row.key, row.data);
    return [...found.values()].filter((data) => data !== null);
  }

  result(): WriteSet {
    const rows = new Map<string, ChangedRow>();
    for (const [id, { before, ...row }] of this.#rows)
      if (row.data !== before || this.#intents.has(id)) rows.set(id, row);
    return {
      rows: [...rows.values()],
      lockedRows: this.#lockedRows.filter(({ space, key }) => !rows.has(`${space}\0${key}`)),
      conflictingRows: this.#conflictingRows,
      reads: [...this.#reads.values()].map(({ space, key }) => ({ space, key })),
      tableLocks: [...this.#tableLocks.values()],
      versionGuards: [...this.#versionGuards].filter(([id]) => !rows.has(id)).map(([, row]) => row),
      existenceGuards: [...this.#existenceGuards.values()],
      rangeGuards: this.rangeGuards,
      insertedRanges: [...this.#insertedRanges.values()],
      drop: [...this.drop],
    };
  }

  #currentRow(space: string, key: string) {
    const id = `${space}\0${key}`;
    const known = this.#rows.get(id);
    if (known !== undefined) return known;
    const { data, version } = this.#reads.get(id) ?? this.#source.row(space, key);
    return { space, key, data, version, before: data };
  }
}
