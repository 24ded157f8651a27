import { type LogIndex, toLogIndex } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { Page } from "../graph/graph.ts";
import { checkLimit, decodeCursor, type Identified, toPage } from "../graph/queries.ts";
import { ContentTotals } from "../integrity/inspect-content.ts";
import { type Connection, limitedBy, type Prepare, statementCache } from "../sqlite/connection.ts";
import { readState } from "../sqlite/schema.ts";
import type {
  CatalogueCounts,
  Evictable,
  PageQuery,
  PendingPut,
  Segment,
  StoredObject,
} from "./catalogue.ts";
import { hashOf, keyOf } from "./catalogue-record.ts";
import { liveReplicas, type MountOf, type ObjectRecord, type SegmentRecord } from "./records.ts";
import { CatalogueContent, OBJECT_COLUMNS, SEGMENT_COLUMNS } from "./sqlite-catalogue.ts";

/** Reads committed data. Each call sees one consistent state. */
export class CatalogueReader {
  readonly #connection: Connection;
  readonly #prepared: Prepare;

  constructor(connection: Connection) {
    this.#connection = connection;
    this.#prepared = statementCache(connection);
  }

  getObject(key: string): StoredObject | undefined {
    return this.#inSnapshot((mountOf) => {
      const row = this.#prepared(`SELECT ${OBJECT_COLUMNS} FROM objects WHERE key = ?`).get(key);
      return row === undefined ? undefined : visible(row as ObjectRecord, mountOf);
    });
  }

  findObjects(query: PageQuery & { readonly prefix?: string | undefined }): Page<StoredObject> {
    checkLimit(query.limit);
    const prefix = query.prefix ?? "";
    const after = decodeCursor(query.cursor);
    const sql = `SELECT ${OBJECT_COLUMNS} FROM objects WHERE key > ? AND key >= ? ORDER BY key`;
    return this.#inSnapshot((mountOf) => {
      const found: Identified<StoredObject>[] = [];
      for (const row of this.#rows<ObjectRecord>(sql, after, prefix)) {
        if (!row.key.startsWith(prefix)) break;
        const object = visible(row, mountOf);
        if (object === undefined) continue;
        found.push({ id: row.key, item: object });
        if (found.length > query.limit) break;
      }
      return toPage(found, query.limit);
    });
  }

  pendingPuts(query: PageQuery): Page<PendingPut> {
    checkLimit(query.limit);
    const sql = `SELECT ${OBJECT_COLUMNS} FROM objects WHERE complete = 0 AND key > ? ORDER BY key ${limitedBy("?")}`;
    const rows = this.#rows<ObjectRecord>(sql, decodeCursor(query.cursor), query.limit + 1);
    const found = [...rows].map(({ key, put, startedMs }) => ({
      id: key,
      item: { key, put: toLogIndex(put), startedMs },
    }));
    return toPage(found, query.limit);
  }

  segments(): readonly Segment[] {
    const sql = `SELECT ${SEGMENT_COLUMNS} FROM segments ORDER BY segment`;
    return [...this.#rows<SegmentRecord>(sql)].map((row) => ({
      segment: row.segment,
      address: row.address,
      bytes: row.bytes,
      used: row.used,
      version: row.version as LogIndex,
    }));
  }

  evictable(query: PageQuery): Page<Evictable> {
    checkLimit(query.limit);
    const after = Number(decodeCursor(query.cursor));
    if (!Number.isSafeInteger(after)) {
      throw new ReplicationError("INVALID", "the cursor does not belong to this query", {
        field: "cursor",
      });
    }
    const sql = `SELECT id, ${OBJECT_COLUMNS} FROM objects WHERE id > ? ORDER BY id`;
    return this.#inSnapshot((mountOf) => {
      const found: Identified<Evictable>[] = [];
      for (const row of this.#rows<ObjectRecord & { id: number }>(sql, after)) {
        const live = liveReplicas(row, mountOf);
        if (row.complete === 0 && live.length > 0) continue;
        const bytes = live.reduce((sum, replica) => sum + replica.bytes, 0);
        found.push({ id: String(row.id), item: { key: row.key, version: row.version, bytes } });
        if (found.length > query.limit) break;
      }
      return toPage(found, query.limit);
    });
  }

  counts(): CatalogueCounts {
    const { objects = 0, pending = 0, segments = 0 } = readState(this.#connection)?.counts ?? {};
    return { objects, pending, segments };
  }

  /** Hashes the content of each row instead of trusting its stored hash. */
  recomputeShards(): readonly number[] {
    return this.#connection.transaction(() => {
      const totals = new ContentTotals();
      for (const slice of new CatalogueContent(this.#connection).records()) {
        for (const record of slice) totals.add(keyOf(record), hashOf(record));
      }
      return totals.result().sums;
    })();
  }

  #inSnapshot<T>(body: (mountOf: MountOf) => T): T {
    const mount = this.#prepared("SELECT mount FROM segments WHERE segment = ?").pluck();
    const known = new Map<string, number | undefined>();
    const mountOf = (segment: string) => {
      if (!known.has(segment)) known.set(segment, mount.get(segment) as number | undefined);
      return known.get(segment);
    };
    return this.#connection.transaction(() => body(mountOf))();
  }

  #rows<R>(sql: string, ...values: readonly (string | number)[]): IterableIterator<R> {
    return this.#prepared(sql).iterate(...values) as IterableIterator<R>;
  }
}

function visible(row: ObjectRecord, mountOf: MountOf): StoredObject | undefined {
  if (row.complete === 0) return undefined;
  const replicas = liveReplicas(row, mountOf);
  if (replicas.length === 0) return undefined;
  return { key: row.key, replicas, version: toLogIndex(row.version) };
}
