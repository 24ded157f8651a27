import type { KeyRange } from "../../../replication/ports/index.ts";
import { BatchedInsert } from "../../sqlite/batched-insert.ts";
import {
  type Connection,
  limitedBy,
  type Prepare,
  type Statement,
  statementCache,
} from "../../sqlite/connection.ts";
import { SqliteStore } from "../../sqlite/graph/sqlite-store.ts";
import { decodeEntity } from "../codec/entity-codec.ts";
import { endpointsOf, isEdgeKey } from "../merge/entity.ts";
import {
  type ChangeRun,
  type EntityIndexing,
  Mark,
  type RegionStore,
  type TextRecord,
} from "./region-store.ts";
import { isPageKey } from "./staged-pages.ts";

export const REGION_TABLES = `
CREATE TABLE region_things (
  key TEXT UNIQUE NOT NULL, text TEXT NOT NULL, version INTEGER NOT NULL, hash INTEGER NOT NULL,
  marks INTEGER NOT NULL
);
CREATE INDEX region_marked ON region_things (key) WHERE marks > 0;
CREATE TABLE region_ends (
  node_id TEXT NOT NULL, key TEXT NOT NULL, PRIMARY KEY (node_id, key)
) WITHOUT ROWID;
CREATE TABLE region_notes (
  id TEXT UNIQUE NOT NULL, text TEXT NOT NULL, version INTEGER NOT NULL, hash INTEGER NOT NULL
);
CREATE TABLE region_changes (
  origin TEXT NOT NULL, first_seq INTEGER NOT NULL, last_seq INTEGER NOT NULL,
  texts TEXT NOT NULL, UNIQUE (origin, last_seq)
);
`;

export const REGION_TABLE_NAMES = [
  "region_things",
  "region_ends",
  "region_notes",
  "region_changes",
] as const;

const GRAPH_TABLES: Readonly<Record<string, string>> = { "n:": "nodes", "e:": "edges" };

export const ENTITY_COLUMNS = "key AS id, text, version, hash";
export const NOTE_COLUMNS = "id, text, version, hash";

/** The graph and its CRDT metadata in SQLite. */
export class SqliteRegionStore extends SqliteStore implements RegionStore {
  readonly #getEntity: Statement;
  readonly #addEntity: BatchedInsert;
  readonly #setEntity: Statement;
  readonly #prepared: Prepare;

  constructor(connection: Connection) {
    super(connection);
    this.#prepared = statementCache(connection);
    this.#getEntity = connection.prepare(
      `SELECT ${ENTITY_COLUMNS} FROM region_things WHERE key = ?`,
    );
    this.#addEntity = new BatchedInsert(connection, "region_things", 5);
    this.#setEntity = connection.prepare(
      "UPDATE region_things SET text = ?, version = ?, hash = ?, marks = ? WHERE key = ?",
    );
  }

  entity(key: string): TextRecord | undefined {
    return this.#getEntity.get(key) as TextRecord | undefined;
  }

  override batchInserts(body: () => void): void {
    super.batchInserts(() => this.#addEntity.batch(body));
  }

  changeEntity(
    before: TextRecord | undefined,
    after: TextRecord | undefined,
    { marks, addedEndpoints: newEnds, removedEndpoints: oldEnds }: EntityIndexing,
  ): void {
    const { id } = (after ?? before) as TextRecord;
    for (const end of oldEnds) {
      this.#run("DELETE FROM region_ends WHERE node_id = ? AND key = ?", end, id);
    }
    if (after === undefined) {
      this.#run("DELETE FROM region_things WHERE key = ?", id);
      return;
    }
    const { text, version, hash } = after;
    if (before === undefined) this.#addEntity.add(id, text, version, hash, marks);
    else this.#setEntity.run(text, version, hash, marks, id);
    for (const end of newEnds)
      this.#run("INSERT OR IGNORE INTO region_ends VALUES (?, ?)", end, id);
  }

  markEntity(key: string, marks: number): void {
    this.#run("UPDATE region_things SET marks = ? WHERE key = ? AND marks <> ?", marks, key, marks);
  }

  edgeKeysAt(nodeId: string): readonly string[] {
    return this.#prepared(
      `SELECT key FROM region_ends WHERE node_id = @node
       UNION SELECT 'e:' || id FROM edges WHERE source = (SELECT key FROM nodes WHERE id = @node)
       UNION SELECT 'e:' || id FROM edges WHERE target = (SELECT key FROM nodes WHERE id = @node) ORDER BY 1`,
    )
      .pluck()
      .all({ node: nodeId }) as string[];
  }

  markedKeys(marks: number, after: string, limit: number): readonly string[] {
    return this.#prepared(
      `SELECT key FROM region_things WHERE marks > 0 AND marks & ? > 0 AND key > ?
       ORDER BY key ${limitedBy("?")}`,
    )
      .pluck()
      .all(marks, after, limit) as string[];
  }

  /** Returns the keys in the range that have CRDT metadata or a graph record, ascending. */
  entityKeys({ after, upTo }: KeyRange, limit: number): readonly string[] {
    const limited = `ORDER BY 1 ${limitedBy("@limit")}`;
    const prefix = after.slice(0, 2);
    const table = GRAPH_TABLES[prefix];
    const metadata = `SELECT key FROM region_things WHERE key > @after AND key <= @upTo ${limited}`;
    const records = `SELECT id FROM ${table} WHERE id > @id ${limited}`;
    const both = `SELECT key FROM (${metadata})
      UNION SELECT @prefix || id FROM (${records}) WHERE @prefix || id <= @upTo ${limited}`;
    return this.#prepared(table === undefined ? metadata : both)
      .pluck()
      .all({ after, upTo, limit, prefix, id: after.slice(2) }) as string[];
  }

  notes(): Iterable<TextRecord> {
    return this.#prepared(`SELECT ${NOTE_COLUMNS} FROM region_notes`).all() as TextRecord[];
  }

  changeNote(before: TextRecord | undefined, after: TextRecord | undefined): void {
    if (after === undefined) {
      this.#run("DELETE FROM region_notes WHERE id = ?", before?.id);
      return;
    }
    const { id, text, version, hash } = after;
    this.#run("INSERT OR REPLACE INTO region_notes VALUES (?, ?, ?, ?)", id, text, version, hash);
  }

  appendChanges({ origin, firstSeq, texts }: ChangeRun): void {
    const lastSeq = firstSeq + texts.length - 1;
    const sql = "INSERT INTO region_changes VALUES (?, ?, ?, ?)";
    this.#run(sql, origin, firstSeq, lastSeq, texts.join("\n"));
  }

  changeSizes(origin: string, after: number, bytesMax: number): { upTo: number; bytes: number } {
    const sql = `SELECT last_seq AS "upTo", octet_length(texts) AS bytes FROM region_changes
      WHERE origin = ? AND last_seq > ? ORDER BY last_seq`;
    const sum = { upTo: after, bytes: 0 };
    for (const run of this.#prepared(sql).iterate(origin, after) as Iterable<typeof sum>) {
      sum.upTo = run.upTo;
      sum.bytes += run.bytes;
      if (sum.bytes >= bytesMax) break;
    }
    return sum;
  }

  dropChanges(origin: string, upTo: number): void {
    this.#run("DELETE FROM region_changes WHERE origin = ? AND last_seq <= ?", origin, upTo);
  }

  /** Overwrites an entity's row unconditionally, for repair. */
  replaceEntity(key: string, after: TextRecord | undefined): void {
    this.#run("DELETE FROM region_things WHERE key = ?", key);
    if (after === undefined) return;
    const newEnds = isEdgeKey(key) ? endpointsOf(decodeEntity(key, after.text)) : [];
    const marks = isPageKey(key)
      ? 0
      : Mark.hasTombstone | Mark.conflicted | Mark.hidden | Mark.violating;
    this.changeEntity(undefined, after, { marks, addedEndpoints: newEnds, removedEndpoints: [] });
  }

  #run(sql: string, ...values: readonly unknown[]): void {
    this.#prepared(sql).run(...values);
  }
}
