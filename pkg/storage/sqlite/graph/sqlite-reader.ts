import type { ForkedTerm, LogIndex, NewHistory, Position } from "../../../base/index.ts";
import type { User } from "../../../base/user-roles.ts";
import type {
  Change,
  EdgeQuery,
  GraphCounts,
  GraphEdge,
  GraphNode,
  NodeQuery,
  Page,
  PageSize,
} from "../../graph/graph.ts";
import { checkChars, checkLimit, decodeCursor, takePage } from "../../graph/queries.ts";
import {
  type EdgeRecord,
  type IndexRecord,
  type NodeRecord,
  toGraphEdge,
  toGraphNode,
  verifyEdge,
  verifyNode,
} from "../../graph/records.ts";
import { needsFullScan, remainingIds, selectNodes } from "../../graph/select-nodes.ts";
import { isDefinition } from "../../index/definitions.ts";
import { guardRead } from "../../integrity/corruption.ts";
import { sumContent } from "../../integrity/digest-sums.ts";
import { STORAGE_LIMITS } from "../../limits.ts";
import type { RowRecord } from "../../tables/row.ts";
import { decodeUser, USER_KEYSPACE } from "../../users/user.ts";
import { readChanges } from "../applied-rows.ts";
import { type Connection, limitedBy, type Prepare, statementCache } from "../connection.ts";
import { readState } from "../schema.ts";
import { allTableRows, keyspaceTable } from "../tables/table-rows.ts";
import { chooseIndex, type IndexAccess } from "./find-access.ts";
import { IndexList } from "./index-entries.ts";
import { PROPERTIES, propertiesSql } from "./stored-properties.ts";
import { labelKey, typeKey } from "./tokens.ts";

/** Larger properties are selected as NULL, because even copying them would delay other requests. */
const propertiesUpTo = (charsMax?: number): string =>
  charsMax === undefined
    ? PROPERTIES
    : `iif(octet_length(properties) > ${charsMax}, NULL, ${propertiesSql("properties")}) AS properties`;
const nodeColumns = (charsMax?: number): string =>
  `id, labels, ${propertiesUpTo(charsMax)}, version, hash`;
const edgeColumns = (charsMax?: number): string =>
  `id, from_id AS "from", to_id AS "to", type, ${propertiesUpTo(charsMax)}, version, hash`;

/** The number of properties of a row; 0 if they are corrupt, or packed because they hold a vector. */
const PROPERTY_COUNT =
  "iif(typeof(properties) = 'text' AND json_valid(properties), (SELECT count(*) FROM json_each(properties)), 0)";
/** The edges of a node, as far as one operation may delete them. */
const INCIDENT_EDGES = `(SELECT edges.properties FROM nodes JOIN edges 
  ON source = nodes.key OR target = nodes.key WHERE nodes.id = @id LIMIT ${STORAGE_LIMITS.detachEdgesMax})`;

const USERS = keyspaceTable(USER_KEYSPACE);
const NO_USERS: readonly User[] = [];

/** Sorting this many edges by id takes a few milliseconds. */
const SORTED_EDGES_MAX = 2_000;

/**
 * Each page of a range sorts all its entries by id. With this many, a scan of the label fills a
 * page sooner.
 */
const SORTED_MAX = 5_000;

/**
 * Reads committed graph data. Each call sees one consistent state. Every row read is verified
 * against its hash, and a corrupt row fails the call with `STORAGE_FAILED`.
 */
export class SqliteReader {
  readonly #connection: Connection;
  readonly #window: number;
  readonly #prepared: Prepare;
  #indexes: IndexList | undefined;
  #users: { readonly checksum: string; readonly all: readonly User[] } | undefined;

  constructor(connection: Connection, rememberedRequestsMax: number) {
    this.#connection = connection;
    this.#prepared = statementCache(connection);
    this.#window = rememberedRequestsMax;
  }

  getNode(id: string, charsMax?: number): GraphNode | undefined {
    return guardRead(() => {
      const found = this.#prepared(`SELECT ${nodeColumns(charsMax)} FROM nodes WHERE id = ?`).get(
        id,
      );
      if (found === undefined) return undefined;
      return toGraphNode(verifyNode(within(found as NodeRecord, charsMax)));
    });
  }

  getEdge(id: string, charsMax?: number): GraphEdge | undefined {
    return guardRead(() => {
      const found = this.#prepared(`SELECT ${edgeColumns(charsMax)} FROM edges WHERE id = ?`).get(
        id,
      );
      if (found === undefined) return undefined;
      return toGraphEdge(verifyEdge(within(found as EdgeRecord, charsMax)));
    });
  }

  findNodes(query: NodeQuery & PageSize): Page<GraphNode> {
    checkLimit(query.limit);
    const check = (node: NodeRecord): NodeRecord =>
      verifyNode(node.properties === null ? within(node, query.charsMax) : node);
    return this.#inSnapshot(() => selectNodes(verified(this.#candidates(query), check), query));
  }

  /** Whether `findNodes` may have to scan all nodes, or all nodes of a label. */
  isScan(query: NodeQuery): boolean {
    const { ids, where = [], ranges = [] } = query;
    if (ids !== undefined) return false;
    const isFiltered = where.length + ranges.length > 0;
    return needsFullScan(query) || (isFiltered && this.#usableIndex(query) === undefined);
  }

  /** Whether `findEdges` has to sort more edges than a point read should. */
  isHub({ nodeId }: EdgeQuery): boolean {
    const key = "(SELECT key FROM nodes WHERE id = @nodeId)";
    const sql = `SELECT 1 FROM edges WHERE source = ${key} UNION ALL
                 SELECT 1 FROM edges WHERE target = ${key} LIMIT 1 OFFSET ${SORTED_EDGES_MAX}`;
    return guardRead(() => this.#prepared(sql).get({ nodeId })) !== undefined;
  }

  findEdges(query: EdgeQuery & PageSize): Page<GraphEdge> {
    checkLimit(query.limit);
    // The query sorts edge ids rather than whole edge rows, which may be large.
    const side = (column: string) =>
      `SELECT id FROM edges WHERE ${column} = (SELECT key FROM nodes WHERE id = @node) AND id > @after
       ${query.type === undefined ? "" : `AND token = ${typeKey("@type")}`}`;
    const sides = { out: ["source"], in: ["target"], both: ["source", "target"] }[query.direction];
    const ids = `${sides.map(side).join(" UNION ")} ORDER BY id ${limitedBy("@limit")}`;
    const sql = `SELECT ${edgeColumns(query.charsMax)} FROM edges WHERE id IN (${ids}) ORDER BY id`;
    const after = decodeCursor(query.cursor);
    return guardRead(() => {
      const { nodeId: node, type = null, limit } = query;
      const found = this.#prepared(sql).iterate({ node, after, type, limit: limit + 1 });
      return takePage(
        verified(found as IterableIterator<EdgeRecord>, (edge) =>
          verifyEdge(within(edge, query.charsMax)),
        ),
        query,
        toGraphEdge,
      );
    });
  }

  /** Total bytes of the properties of the entities with these keys, such as `n:ID`. */
  storedBytes(keys: readonly string[]): number {
    let bytes = 0;
    for (const key of keys) {
      const table = key.startsWith("n:") ? "nodes" : "edges";
      const sql = `SELECT octet_length(${propertiesSql("properties")}) FROM ${table} WHERE id = ?`;
      bytes += (this.#prepared(sql).pluck().get(key.slice(2)) as number | undefined) ?? 0;
    }
    return bytes;
  }

  /** Counts the entities with these keys, the edges of the nodes `withEdges`, and their properties. */
  storedCounts(
    keys: readonly string[],
    withEdges: readonly string[],
  ): Readonly<Record<"entities" | "edges" | "properties", number>> {
    const counts = { entities: 0, edges: 0, properties: 0 };
    const add = (kind: "entities" | "edges", rows: string, key: string): void => {
      const sql = `SELECT count(*) AS count, total(${PROPERTY_COUNT}) AS properties FROM ${rows}`;
      const found = this.#prepared(sql).get({ id: key.slice(2) }) as Record<
        "count" | "properties",
        number
      >;
      counts[kind] += found.count;
      counts.properties += found.properties;
    };
    for (const key of keys)
      add("entities", `${key.startsWith("n:") ? "nodes" : "edges"} WHERE id = @id`, key);
    for (const key of withEdges) add("edges", INCIDENT_EDGES, key);
    return counts;
  }

  counts(): GraphCounts {
    const { nodes = 0, edges = 0 } = guardRead(() => readState(this.#connection))?.counts ?? {};
    return { nodes, edges };
  }

  forks(): readonly ForkedTerm[] {
    return guardRead(() => readState(this.#connection))?.forks ?? [];
  }

  histories(): readonly NewHistory[] {
    return guardRead(() => readState(this.#connection))?.histories ?? [];
  }

  indexes(): readonly { readonly label: string; readonly property: string }[] {
    const sql = "SELECT label, property FROM indexes ORDER BY label, property";
    const all = () => this.#prepared(sql).all() as { label: string; property: string }[];
    return guardRead(all).filter((index) => !isDefinition(index));
  }

  /** Returns the same array for as long as no user changes, which makes polling cheap. */
  users(): readonly User[] {
    return this.#inSnapshot(() => {
      const checksum = this.usersChecksum();
      if (checksum !== this.#users?.checksum) {
        const sql = `SELECT key, data, version, hash FROM ${USERS} ORDER BY key`;
        const rows = checksum === "" ? undefined : (this.#prepared(sql).all() as RowRecord[]);
        const all = rows?.map((row) => decodeUser({ ...row, space: USER_KEYSPACE })) ?? NO_USERS;
        this.#users = { checksum, all };
      }
      return this.#users.all;
    });
  }

  /** Empty if no user was ever stored. */
  usersChecksum(): string {
    const exists = this.#prepared("SELECT 1 FROM sqlite_schema WHERE name = ?").get(USERS);
    if (exists === undefined) return "";
    const sql = `SELECT count(*) || ' ' || coalesce(sum(hash % 1099511627776), 0) FROM ${USERS}`;
    return this.#prepared(sql).pluck().get() as string;
  }

  /** The last result of `users`, if it has this checksum. Does not access the file. */
  cachedUsers(checksum: string): readonly User[] | undefined {
    return checksum === this.#users?.checksum ? this.#users.all : undefined;
  }

  /** @throws ReplicationError `COMPACTED` */
  changes(after: LogIndex | Position, limit: number, charsMax?: number): Change[] {
    return readChanges(this.#connection, this.#window, after, limit, charsMax);
  }

  /**
   * Hashes the content of each row instead of trusting its stored hash.
   * @param read - progress counter: element 0 is incremented for each row
   */
  recomputeShards(read?: Int32Array): readonly number[] {
    return this.#inSnapshot(() =>
      sumContent({
        nodes: counted(this.#rows<NodeRecord>(`SELECT ${nodeColumns()} FROM nodes`), read),
        edges: counted(this.#rows<EdgeRecord>(`SELECT ${edgeColumns()} FROM edges`), read),
        indexes: this.#rows<IndexRecord>("SELECT label, property, version, hash FROM indexes"),
        tableRows: counted(allTableRows(this.#connection), read),
      }),
    );
  }

  #rows<R>(sql: string): IterableIterator<R> {
    return this.#connection.prepare(sql).iterate() as IterableIterator<R>;
  }

  /** No statement is opened until the first node is requested. */
  *#candidates(query: NodeQuery & PageSize): Iterable<NodeRecord> {
    if (query.ids !== undefined) {
      yield* this.#nodesBy("id", remainingIds(query), query.charsMax);
      return;
    }
    const after = needsFullScan(query) ? "" : decodeCursor(query.cursor);
    const index = this.#usableIndex(query);
    const isFiltered = index === undefined && Boolean(query.where?.length || query.ranges?.length);
    // A scan must pass the large nodes that it does not return.
    const charsMax = isFiltered || needsFullScan(query) ? undefined : query.charsMax;
    const node = `n.id, n.labels, ${propertiesUpTo(charsMax)}, n.version, n.hash`;
    if (index !== undefined) {
      const entries = `SELECT e.key FROM index_entries e WHERE ${index.where} AND e.node_id > ? ORDER BY e.node_id`;
      // Only keys are sorted, because nodes may be large.
      const keys = this.#prepared(entries)
        .pluck()
        .iterate(...index.parameters, after);
      yield* this.#nodesBy("key", keys, charsMax);
    } else if (query.label !== undefined) {
      yield* this.#prepared(
        `SELECT ${node} FROM node_labels l JOIN nodes n ON n.key = l.node
         WHERE l.label = ${labelKey("?")} AND l.node_id > ? ORDER BY l.node_id`,
      ).iterate(query.label, after) as IterableIterator<NodeRecord>;
    } else {
      const all = this.#prepared(
        `SELECT ${nodeColumns(charsMax)} FROM nodes WHERE id > ? ORDER BY id`,
      );
      yield* all.iterate(after) as IterableIterator<NodeRecord>;
    }
  }

  *#nodesBy(
    column: "id" | "key",
    values: Iterable<unknown>,
    charsMax?: number,
  ): Iterable<NodeRecord> {
    const read = this.#prepared(`SELECT ${nodeColumns(charsMax)} FROM nodes WHERE ${column} = ?`);
    for (const value of values) {
      const found = read.get(value) as NodeRecord | undefined;
      if (found !== undefined) yield found;
    }
  }

  #usableIndex(query: NodeQuery): IndexAccess | undefined {
    const { label, where = [], ranges = [] } = query;
    if (label === undefined || where.length + ranges.length === 0) return undefined;
    this.#indexes ??= new IndexList(this.#connection);
    const index = chooseIndex(query, this.#indexes.all());
    if (index === undefined || index.isInIdOrder || needsFullScan(query)) return index;
    const sql = `SELECT count(*) FROM (SELECT 1 FROM index_entries e WHERE ${index.where} LIMIT ${SORTED_MAX})`;
    return (this.#prepared(sql)
      .pluck()
      .get(...index.parameters) as number) < SORTED_MAX
      ? index
      : undefined;
  }

  #inSnapshot<T>(body: () => T): T {
    return guardRead(this.#connection.transaction(body));
  }
}

/** @throws ReplicationError `TOO_LARGE` */
function within<R extends { readonly properties: string | null }>(row: R, charsMax?: number): R {
  checkChars(row.properties?.length ?? Infinity, charsMax);
  return row;
}

/** Verifies each row against its hash before yielding it. */
function* verified<R>(rows: Iterable<R>, check: (row: R) => R): Iterable<R> {
  for (const row of rows) yield check(row);
}

function* counted<T>(rows: Iterable<T>, read: Int32Array | undefined): Iterable<T> {
  for (const row of rows) {
    yield row;
    if (read !== undefined) Atomics.add(read, 0, 1);
  }
}
