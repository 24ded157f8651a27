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
  /** Scans all rows of a keyspace (the key-value collection that holds one table or index). */
  rows(space: string): Iterable<readonly [key: string, data: string, version: number]>;
}

/** A row to write. The commit fails if the stored row's version no longer equals `version`. */
export interface ChangedRow extends VersionedRow {
  readonly space: string;
  readonly key: string;
}

/**
 * A statement's changed rows and its guards. A guard is a precondition on data that the statement
 * read; the commit fails if one no longer holds.
 */
export interface WriteSet {
  readonly rows: readonly ChangedRow[];
  /** Rows that, at commit, must still have the version that the statement read. */
  readonly versionGuards: readonly Omit<ChangedRow, "data">[];
  /** Rows that must still exist at commit, with any content. */
  readonly existenceGuards: readonly Pick<ChangedRow, "space" | "key">[];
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

/**
 * Collects one statement's writes and its commit preconditions (guards). Reads through the builder
 * see the statement's earlier writes.
 */
export class WriteSetBuilder {
  readonly #source: RowSource;
  readonly #rows = new Map<string, ChangedRow & { readonly before: string | null }>();
  readonly #versionGuards = new Map<string, Omit<ChangedRow, "data">>();
  readonly #existenceGuards = new Map<string, Pick<ChangedRow, "space" | "key">>();
  readonly rangeGuards: RangeGuard[] = [];
  readonly #insertedRanges = new Map<string, Pick<RangeGuard, "space" | "prefix">>();
  readonly drop = new Set<string>();

  constructor(source: RowSource) {
    this.#source = source;
  }

  get(space: string, key: string): string | null {
    return this.#currentRow(space, key).data;
  }

  set(space: string, key: string, data: string | null): void {
    this.#rows.set(`${space}\0${key}`, { ...this.#currentRow(space, key), data });
  }

  /** Makes the commit fail unless the row still has the version that was read. */
  guardVersion(space: string, key: string, version: number): void {
    this.#versionGuards.set(`${space}\0${key}`, { space, key, version });
  }

  /**
   * Returns whether the row exists. If it does, makes the commit fail should another transaction
   * delete it.
   */
  guardExistence(space: string, key: string): boolean {
    const { data, version } = this.#currentRow(space, key);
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
    this.rangeGuards.push({ space, prefix, ...this.#source.many(space, prefix) });
    const found = new Map<string, string | null>(this.#source.under(space, prefix));
    for (const row of this.#rows.values())
      if (row.space === space && row.key.startsWith(prefix)) found.set(row.key, row.data);
    return [...found.values()].filter((data) => data !== null);
  }

  /** The write set, without rows whose data ended up unchanged. */
  result(): WriteSet {
    const rows = [...this.#rows.values()].filter(({ data, before }) => data !== before);
    return {
      rows: rows.map(({ before: _, ...row }) => row),
      versionGuards: [...this.#versionGuards]
        .filter(([id]) => !this.#rows.has(id))
        .map(([, row]) => row),
      existenceGuards: [...this.#existenceGuards.values()],
      rangeGuards: this.rangeGuards,
      insertedRanges: [...this.#insertedRanges.values()],
      drop: [...this.drop],
    };
  }

  #currentRow(space: string, key: string) {
    const known = this.#rows.get(`${space}\0${key}`);
    if (known !== undefined) return known;
    const { data, version } = this.#source.row(space, key);
    return { space, key, data, version, before: data };
  }
}
