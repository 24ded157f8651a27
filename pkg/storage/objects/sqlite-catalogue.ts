import type { ContentRecord } from "../../replication/ports/index.ts";
import type { AppliedRow } from "../apply/state-engine.ts";
import { checkRecords } from "../integrity/check-records.ts";
import {
  type ContentShape,
  type ContentSource,
  ContentTotals,
  inspectContent,
} from "../integrity/inspect-content.ts";
import { SqliteRows } from "../sqlite/applied-rows.ts";
import type { Connection, Statement } from "../sqlite/connection.ts";
import { idSlices, rowSlices } from "../sqlite/integrity/table-slices.ts";
import { TEXT_KEY_LAYOUT } from "../sqlite/layout-versions.ts";
import type { Repaired, SqliteModel } from "../sqlite/model.ts";
import {
  type CatalogueRecord,
  catalogueShape,
  fromValue,
  hashOf,
  keyOf,
} from "./catalogue-record.ts";
import type { ObjectRecord, SegmentRecord } from "./records.ts";
import { CatalogueRules, type CatalogueStore } from "./rules.ts";

const TABLES = `
CREATE TABLE objects (
  id INTEGER PRIMARY KEY, key TEXT UNIQUE NOT NULL, complete INTEGER NOT NULL,
  put INTEGER NOT NULL, started_ms INTEGER NOT NULL, replicas TEXT NOT NULL,
  version INTEGER NOT NULL, hash INTEGER NOT NULL
);
CREATE INDEX objects_pending ON objects (key) WHERE complete = 0;
CREATE TABLE segments (
  segment TEXT PRIMARY KEY, address TEXT NOT NULL, bytes INTEGER NOT NULL, used INTEGER NOT NULL,
  mount INTEGER NOT NULL, version INTEGER NOT NULL, hash INTEGER NOT NULL
) WITHOUT ROWID;
`;

export const OBJECT_COLUMNS =
  'key, complete, put, started_ms AS "startedMs", replicas, version, hash';
export const SEGMENT_COLUMNS = "segment, address, bytes, used, mount, version, hash";

export const catalogueModel: SqliteModel<CatalogueRules> = {
  name: "objects",
  layout: TEXT_KEY_LAYOUT,
  tables: TABLES,
  open: (connection) => {
    const store = new SqliteCatalogueStore(connection);
    return {
      rules: new CatalogueRules(store),
      reload: () => {},
      repair: (records) => repair(connection, store, records),
    };
  },
  inspect: (connection, query, pause) =>
    inspectContent(new CatalogueContent(connection), query, pause),
  check: (connection, found, pause) => checkRecords(new CatalogueContent(connection), found, pause),
};

class SqliteCatalogueStore implements CatalogueStore {
  readonly #object: Statement;
  readonly #segment: Statement;
  readonly #putObject: Statement;
  readonly #dropObject: Statement;
  readonly #putSegment: Statement;
  readonly #dropSegment: Statement;

  constructor(connection: Connection) {
    this.#object = connection.prepare(`SELECT ${OBJECT_COLUMNS} FROM objects WHERE key = ?`);
    this.#segment = connection.prepare(`SELECT ${SEGMENT_COLUMNS} FROM segments WHERE segment = ?`);
    this.#putObject = connection.prepare(
      `INSERT INTO objects (key, complete, put, started_ms, replicas, version, hash)
       VALUES (@key, @complete, @put, @startedMs, @replicas, @version, @hash)
       ON CONFLICT (key) DO UPDATE SET complete = excluded.complete, put = excluded.put,
       started_ms = excluded.started_ms, replicas = excluded.replicas,
       version = excluded.version, hash = excluded.hash`,
    );
    this.#dropObject = connection.prepare("DELETE FROM objects WHERE key = ?");
    this.#putSegment = connection.prepare(
      `INSERT OR REPLACE INTO segments
       VALUES (@segment, @address, @bytes, @used, @mount, @version, @hash)`,
    );
    this.#dropSegment = connection.prepare("DELETE FROM segments WHERE segment = ?");
  }

  object(key: string): ObjectRecord | undefined {
    return this.#object.get(key) as ObjectRecord | undefined;
  }

  segment(name: string): SegmentRecord | undefined {
    return this.#segment.get(name) as SegmentRecord | undefined;
  }

  changeObject(before: ObjectRecord | undefined, after: ObjectRecord | undefined): void {
    if (after === undefined) {
      this.#dropObject.run(before?.key);
      return;
    }
    // When an object is uploaded again, reinsert its row to move it to the end of the eviction
    // order.
    if (before !== undefined && before.put !== after.put) this.#dropObject.run(before.key);
    this.#putObject.run(after);
  }

  changeSegment(before: SegmentRecord | undefined, after: SegmentRecord | undefined): void {
    if (after === undefined) this.#dropSegment.run(before?.segment);
    else this.#putSegment.run(after);
  }

  /** Overwrites or deletes a record unconditionally, for repair. */
  replace(key: string, record: CatalogueRecord | undefined): void {
    const id = key.slice(2);
    if (key.startsWith("o:")) {
      this.#dropObject.run(id);
      if (record?.kind === "o") this.#putObject.run(record.row);
    } else {
      this.#dropSegment.run(id);
      if (record?.kind === "s") this.#putSegment.run(record.row);
    }
  }
}

function repair(
  connection: Connection,
  store: SqliteCatalogueStore,
  records: readonly ContentRecord[],
): Repaired {
  for (const { key, value } of records) store.replace(key, fromValue(key, value));
  const totals = new ContentTotals();
  const counts = { objects: 0, pending: 0, segments: 0 };
  for (const slice of new CatalogueContent(connection).records()) {
    for (const record of slice) {
      const hash = hashOf(record);
      totals.add(keyOf(record), hash);
      if (record.kind === "s") counts.segments += 1;
      else if (record.row.complete === 1) counts.objects += 1;
      else counts.pending += 1;
      if (record.row.hash === hash) continue;
      const [table, column] = record.kind === "o" ? ["objects", "key"] : ["segments", "segment"];
      connection
        .prepare(`UPDATE ${table} SET hash = ? WHERE ${column} = ?`)
        .run(hash, keyOf(record).slice(2));
    }
  }
  return { content: totals.result(), counts };
}

export class CatalogueContent implements ContentSource<CatalogueRecord> {
  readonly shape: ContentShape<CatalogueRecord> = catalogueShape;
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  *records(): Iterable<readonly CatalogueRecord[]> {
    for (const rows of rowSlices<ObjectRecord>(this.#connection, "objects", OBJECT_COLUMNS))
      yield rows.map((row) => ({ kind: "o", row }));
    yield this.#segments();
  }

  *keys(): Iterable<readonly string[]> {
    for (const keys of idSlices(this.#connection, "objects", "key"))
      yield keys.map((key) => `o:${key}`);
    yield this.#segments().map(keyOf);
  }

  record(key: string): CatalogueRecord | undefined {
    const store = new SqliteCatalogueStore(this.#connection);
    const id = key.slice(2);
    const object = key.startsWith("o:") ? store.object(id) : undefined;
    if (object !== undefined) return { kind: "o", row: object };
    const segment = key.startsWith("s:") ? store.segment(id) : undefined;
    return segment === undefined ? undefined : { kind: "s", row: segment };
  }

  appliedRow(index: number): AppliedRow | undefined {
    return new SqliteRows(this.#connection).appliedRow(index);
  }

  #segments(): readonly CatalogueRecord[] {
    const rows = this.#connection.prepare(`SELECT ${SEGMENT_COLUMNS} FROM segments`).all();
    return rows.map((row) => ({ kind: "s", row: row as SegmentRecord }));
  }
}
