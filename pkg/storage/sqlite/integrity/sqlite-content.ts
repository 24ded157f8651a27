import type { AppliedRow } from "../../apply/state-engine.ts";
import type { EdgeRecord, IndexRecord, NodeRecord } from "../../graph/records.ts";
import type { IndexCheck } from "../../integrity/check-records.ts";
import { corruptionError, isSqliteCorruption } from "../../integrity/corruption.ts";
import type { ContentSource } from "../../integrity/inspect-content.ts";
import {
  graphShape,
  parseKey,
  type RecordKind,
  type StoredRecord,
} from "../../integrity/stored-record.ts";
import { type RowRecord, rowId } from "../../tables/row.ts";
import { SqliteRows } from "../applied-rows.ts";
import { type Connection, type Prepare, statementCache } from "../connection.ts";
import { FulltextCheck } from "../fulltext/fulltext-check.ts";
import { expectedKey, IndexList, type ReadableEntries } from "../graph/index-entries.ts";
import { PROPERTIES } from "../graph/stored-properties.ts";
import { keyspaceTable, listKeyspaces } from "../tables/table-rows.ts";
import {
  countOrphanedEntries,
  emptyIndexSums,
  type IndexEntryCounts,
  type IndexSums,
} from "./check-indexes.ts";
import { KeyCheck } from "./check-keys.ts";
import { idSlices, rowSlices, SLICE_ROWS_MAX } from "./table-slices.ts";

const COLUMNS = {
  n: `rowid, ${PROPERTIES}, id, version, hash, labels`,
  e: `rowid, ${PROPERTIES}, id, version, hash, type, from_id, to_id`,
} as const;
const TABLE = { n: "nodes", e: "edges" } as const;
const HASH_BY_ID = {
  n: "SELECT hash FROM nodes WHERE id = ?",
  e: "SELECT hash FROM edges WHERE id = ?",
} as const;

/** Limits the total length of the properties in one slice, in characters. */
const SLICE_CHARS_MAX = 256 * 1024;

/** The binding builds an array much faster than an object. A node's row ends with its labels. */
type Row = readonly [
  rowid: number,
  properties: string,
  id: string,
  version: number,
  hash: number,
  labelsOrType: string,
  from: string,
  to: string,
];
type LocalRecord = StoredRecord & { readonly rowid?: number };

/** Scans the records visible to a connection. No statement stays open between batches. */
export class SqliteContent implements ContentSource<StoredRecord> {
  readonly shape = graphShape;
  readonly #connection: Connection;
  readonly #prepared: Prepare;
  /** Number of index entries expected for the records that have been checked so far. */
  readonly #entries: IndexEntryCounts = { nodes: 0, edges: 0, labels: 0, values: 0 };
  /** The indexes and their backfill progress. Cached, because the snapshot does not change. */
  #declared: readonly ReadableEntries[] | undefined;
  #keyCheck: KeyCheck | undefined;
  #fulltextCheck: FulltextCheck | undefined;
  readonly #sums: IndexSums | undefined;

  constructor(connection: Connection, indexCheck: IndexCheck = "lookup") {
    this.#sums = indexCheck === "checksum" ? emptyIndexSums() : undefined;
    this.#connection = connection;
    this.#prepared = statementCache(connection);
  }

  *records(): Iterable<readonly StoredRecord[]> {
    yield* this.#rows("n");
    yield* this.#rows("e");
    yield this.#indexes();
    for (const space of listKeyspaces(this.#connection)) yield* this.#tableRows(space);
  }

  *keys(): Iterable<readonly string[]> {
    for (const kind of ["n", "e"] as const)
      for (const ids of idSlices(this.#connection, TABLE[kind], "id"))
        yield ids.map((id) => `${kind}:${id}`);
    yield this.#indexes().map(graphShape.keyOf);
    for (const space of listKeyspaces(this.#connection))
      for (const rows of this.#tableRows(space)) yield rows.map(graphShape.keyOf);
  }

  record(key: string): StoredRecord | undefined {
    const { kind, id } = parseKey(key);
    if (kind === "i") return this.#indexes().find((index) => graphShape.keyOf(index) === key);
    if (kind === "t") return this.#tableRow(id);
    const row = this.#prepared(`SELECT ${COLUMNS[kind]} FROM ${TABLE[kind]} WHERE id = ?`)
      .raw()
      .get(id);
    return row === undefined ? undefined : toRecord(kind, row as Row);
  }

  *orphanedEntries(): Iterable<number> {
    yield* countOrphanedEntries(this.#connection, this.#entries, this.#allDeclared(), this.#sums);
    yield this.#keys.wrongTokens();
    yield* this.#fulltext.corruptIndexes();
  }

  get #fulltext(): FulltextCheck {
    this.#fulltextCheck ??= new FulltextCheck(this.#connection, this.#allDeclared());
    return this.#fulltextCheck;
  }

  get #keys(): KeyCheck {
    this.#keyCheck ??= new KeyCheck(this.#connection, this.#sums);
    return this.#keyCheck;
  }

  /**
   * Whether the record is reachable through the id index and through its label and property indexes
   * (for a node) or endpoint indexes (for an edge). A check by checksum leaves missing entries to
   * `orphanedEntries`.
   */
  isFindable(record: StoredRecord): boolean {
    try {
      return this.#isFound(record);
    } catch (error) {
      if (isSqliteCorruption(error)) return false;
      throw error;
    }
  }

  #isFound({ kind, row, rowid = 0 }: LocalRecord): boolean {
    if (kind === "i") return true;
    if (kind === "t") return this.#tableRow(rowId(row))?.row.hash === row.hash;
    this.#entries[TABLE[kind]] += 1;
    this.#sums?.[TABLE[kind]].add([row.id, rowid]);
    // Follow the entry to its row: a corrupt entry may point to another row.
    if (!this.#sums && this.#prepared(HASH_BY_ID[kind]).pluck().get(row.id) !== row.hash)
      return false;
    if (!this.#fulltext.isIndexed(row)) return false;
    if (kind === "e")
      return this.#keys.isLinked(row, rowid) && this.#isIndexed(row, rowid, [row.type], true);
    const labels: readonly string[] = JSON.parse(row.labels);
    this.#entries.labels += labels.length;
    return this.#keys.hasLabelEntries(row.id, rowid, labels) && this.#isIndexed(row, rowid, labels);
  }

  #isIndexed(
    { id, properties }: NodeRecord | EdgeRecord,
    rowid: number,
    labels: readonly string[],
    isRelationship = false,
  ): boolean {
    const wanted = this.#allDeclared().filter(({ label }) => labels.includes(label));
    if (wanted.length === 0) return true;
    const node = { id, labels, properties: JSON.parse(properties), isRelationship };
    const keys = wanted.map((entries) => [entries.id, expectedKey(entries, node)] as const);
    const kept = keys.filter(([, key]) => key !== undefined);
    this.#entries.values += kept.length;
    if (this.#sums !== undefined) {
      for (const [index, key] of kept) this.#sums.values.add([index, key ?? null, id, rowid]);
      return true;
    }
    const entry = this.#prepared(
      `SELECT 1 FROM index_entries WHERE index_id = ? AND value_key = ? AND node_id = ?
       AND key = (SELECT t.key FROM ${TABLE[isRelationship ? "e" : "n"]} t WHERE t.id = node_id)`,
    );
    return kept.every(([index, key]) => entry.get(index, key, id) !== undefined);
  }

  #allDeclared(): readonly ReadableEntries[] {
    this.#declared ??= new IndexList(this.#connection).all();
    return this.#declared;
  }

  appliedRow(index: number): AppliedRow | undefined {
    return new SqliteRows(this.#connection).appliedRow(index);
  }

  #tableRow(id: string): (StoredRecord & { readonly kind: "t" }) | undefined {
    const [space = "", key = ""] = id.split("\0");
    if (!listKeyspaces(this.#connection).includes(space)) return undefined;
    const sql = `SELECT key, data, version, hash FROM ${keyspaceTable(space)} WHERE key = ?`;
    const row = this.#prepared(sql).get(key) as RowRecord | undefined;
    return row && { kind: "t", row: { ...row, space } };
  }

  *#tableRows(space: string): Iterable<readonly (StoredRecord & { readonly kind: "t" })[]> {
    const table = keyspaceTable(space);
    for (const rows of rowSlices<RowRecord>(this.#connection, table, "key, data, version, hash"))
      yield rows.map((row) => ({ kind: "t", row: { ...row, space } }));
  }

  *#rows(kind: "n" | "e"): Iterable<readonly StoredRecord[]> {
    const slice = this.#prepared(
      `SELECT ${COLUMNS[kind]} FROM ${TABLE[kind]} WHERE rowid > ? ORDER BY rowid LIMIT ${SLICE_ROWS_MAX}`,
    );
    let after = Number.MIN_SAFE_INTEGER;
    for (;;) {
      const records: StoredRecord[] = [];
      const before = after;
      let chars = 0;
      for (const row of slice.raw().iterate(after) as IterableIterator<Row>) {
        after = row[0];
        records.push(toRecord(kind, row));
        // The column may be missing if corruption has put a page of another table here.
        chars += row[1]?.length ?? 0;
        if (chars > SLICE_CHARS_MAX) break;
      }
      if (records.length === 0) return;
      // If corruption has swapped pages, rowids go backwards and the scan could loop forever.
      if (after <= before) throw corruptionError(`the key order of ${TABLE[kind]}`);
      yield records;
    }
  }

  #indexes(): readonly { readonly kind: "i"; readonly row: IndexRecord }[] {
    const rows = this.#prepared("SELECT label, property, version, hash FROM indexes").all();
    return rows.map((row) => ({ kind: "i", row: row as IndexRecord }));
  }
}

function toRecord(kind: Exclude<RecordKind, "i" | "t">, row: Row): LocalRecord {
  const [rowid, properties, id, version, hash, name] = row;
  if (kind === "n") return { kind, rowid, row: { id, labels: name, properties, version, hash } };
  return {
    kind,
    rowid,
    row: { id, from: row[6], to: row[7], type: name, properties, version, hash },
  };
}
