import { invariant } from "../../../base/index.ts";
import { nameOfKey } from "../../../replication/ports/index.ts";
import { processMemoryPlan } from "../../../runtime/node/process-memory.ts";
import { valueKey } from "../../canonical.ts";
import type { CheckEdges, CheckNodes } from "../../graph/graph.ts";
import type { GraphStore } from "../../graph/graph-rules.ts";
import {
  type EdgeRecord,
  type IndexRecord,
  indexId,
  type NodeRecord,
  type ResolvedEdge,
  verifyEdge,
  verifyIndex,
  verifyNode,
} from "../../graph/records.ts";
import { upToChars } from "../../graph/write-set.ts";
import {
  definitionOf,
  hasSameEntries,
  isConstraint,
  isDefinition,
  isIndexOf,
} from "../../index/definitions.ts";
import type { ParsedKey, StoredRecord } from "../../integrity/stored-record.ts";
import { replaceRow } from "../../tables/replace-row.ts";
import { BatchedInsert } from "../batched-insert.ts";
import {
  type Connection,
  limitedBy,
  type Prepare,
  type Statement,
  statementCache,
} from "../connection.ts";
import { selfRepairRecord } from "../integrity/self-repair-record.ts";
import { TableRows } from "../tables/table-rows.ts";
import { incidentIds } from "./incident-edges.ts";
import { type BackfillSizes, IndexEntries, type StoredIndex } from "./index-entries.ts";
import { KeyCache } from "./key-cache.ts";
import { KeyChangeWriter } from "./key-changes.ts";
import { KeyCounters } from "./key-counters.ts";
import { linkChecksum } from "./link-checksum.ts";
import { sealedProperties } from "./sealed-properties.ts";
import { PROPERTIES } from "./stored-properties.ts";
import { labelKey, TokenWriter, typeKey } from "./tokens.ts";

const EDGE = `key, source, token, target, id, from_id AS "from", to_id AS "to", type, ${PROPERTIES}, version, hash`;

const GET_EDGE = `SELECT ${EDGE} FROM edges WHERE id = ?`;
const anyIdIn = (table: string): string =>
  `SELECT 1 FROM json_each(?) j CROSS JOIN ${table} t ON t.id = j.value LIMIT 1`;
const HAS_ANY = { nodes: anyIdIn("nodes"), edges: anyIdIn("edges") } as const;
const IDS_WITH_KEY = `SELECT node_id FROM index_entries WHERE index_id = ? AND value_key = ?
  ORDER BY node_id ${limitedBy("?")}`;
const HAS_ANY_KEY = `SELECT 1 FROM json_each(?) j CROSS JOIN index_entries e
  ON e.index_id = ? AND e.value_key = j.value LIMIT 1`;
const END_KEYS_BYTES = 8 * 1024 * 1024;
/** About 1.4 million generated ids. */
const LOAD_END_KEYS_BYTES = 72 * 1024 * 1024;

interface StoredNode extends NodeRecord {
  readonly key: number;
}

interface StoredEdge extends EdgeRecord {
  readonly key: number;
  readonly source: number;
  readonly token: number;
  readonly target: number;
}

/**
 * The write side of the graph in SQLite. The caller manages transactions. Each record is verified
 * against its stored hash before a command uses it, because an update would compute a new, valid
 * hash over corrupt data and hide the corruption.
 */
export class SqliteStore implements GraphStore {
  /** Whether a corrupt record is repaired when read. Set only for the writer's store. */
  selfRepairs = false;
  /** Records that were repaired while commands were applied. */
  readonly repaired: string[] = [];
  readonly entries: IndexEntries;
  readonly tableRows: TableRows;
  readonly keyChanges: KeyChangeWriter;
  readonly #tokens: TokenWriter;
  readonly #counters: KeyCounters;
  /** The keys of the nodes that the open transaction has read or written, by id. */
  #nodeKeys = new Map<string, number>();
  /** The keys of verified nodes that new edges have ended at, by id. It outlasts commits. */
  #endKeys = new KeyCache(END_KEYS_BYTES);
  #isLoading = false;
  readonly #connection: Connection;
  readonly #prepared: Prepare;
  /** Declared indexes by `indexId`. */
  #indexes = new Map<string, StoredIndex>();
  #definitions: readonly IndexRecord[] = [];
  readonly #getNode: Statement;
  readonly #addNode: BatchedInsert;
  readonly #insertEdge: BatchedInsert;
  readonly #setNode: Statement;
  readonly #addLabel: BatchedInsert;

  constructor(connection: Connection, sizes?: BackfillSizes) {
    this.#connection = connection;
    this.#prepared = statementCache(connection);
    this.entries = new IndexEntries(connection, (type) => this.#hasEdgesOf(type), sizes);
    this.tableRows = new TableRows(connection);
    this.keyChanges = new KeyChangeWriter(connection);
    this.#tokens = new TokenWriter(connection);
    this.#counters = new KeyCounters(connection);
    this.#getNode = connection
      .prepare(`SELECT key, labels, ${PROPERTIES}, version, hash FROM nodes WHERE id = ?`)
      .raw();
    this.#addNode = new BatchedInsert(connection, "nodes", 6);
    this.#insertEdge = new BatchedInsert(connection, "edges", 12);
    this.#setNode = connection.prepare(
      "UPDATE nodes SET labels = ?, properties = ?, version = ?, hash = ? WHERE key = ?",
    );
    this.#addLabel = new BatchedInsert(connection, "node_labels", 3);
    this.reload();
  }

  /** Reloads cached state from the database after a rollback. */
  reload(): void {
    this.#nodeKeys = new Map();
    this.#endKeys.clear();
    this.#tokens.reload();
    this.#counters.reload();
    this.keyChanges.reload();
    const rows = this.#connection
      .prepare("SELECT id, label, property, version, hash FROM indexes")
      .all() as StoredIndex[];
    this.#indexes = new Map(rows.map((row) => [indexId(row), verifyIndex(row)]));
    this.entries.reload(rows);
    for (const row of rows) if (isConstraint(row)) this.entries.complete(row);
    this.#listDefinitions();
    this.tableRows.reload();
  }

  /** Writes cached state to the database. Call before each commit. */
  flush(): void {
    this.#nodeKeys = new Map();
    this.#tokens.save();
    this.#counters.save();
    this.keyChanges.save();
    this.entries.save();
  }

  /** Runs reads between commands. They repair nothing and leave no cached keys behind. */
  readOnly<T>(body: () => T): T {
    const { selfRepairs } = this;
    const nodeKeys = this.#nodeKeys;
    this.selfRepairs = false;
    this.#nodeKeys = new Map();
    try {
      return body();
    } finally {
      this.selfRepairs = selfRepairs;
      this.#nodeKeys = nodeKeys;
    }
  }

  node(id: string): NodeRecord | undefined {
    return this.#readVerified(`n:${id}`, () => this.#readNode(id), verifyNode);
  }

  hasAny(table: "nodes" | "edges", ids: readonly string[]): boolean {
    if (ids.length === 0 || this.#isRangeEmpty(table, ids)) return false;
    return this.#prepared(HAS_ANY[table]).get(JSON.stringify(ids)) !== undefined;
  }

  /** Proves with one lookup that ascending ids are new, as generated ones usually are. */
  #isRangeEmpty(table: "nodes" | "edges", ids: readonly string[]): boolean {
    const bounds = [ids[0] as string, ids.at(-1) as string];
    // JavaScript and SQLite agree on the order of two strings if one of them is ASCII.
    if (!bounds.every((id) => /^[ -~]+$/.test(id))) return false;
    for (let at = 1; at < ids.length; at += 1) if (ids[at]! < ids[at - 1]!) return false;
    const sql = `SELECT 1 FROM ${table} WHERE id BETWEEN ? AND ? LIMIT 1`;
    return this.#prepared(sql).get(...bounds) === undefined;
  }

  /** An edge does not depend on its ends' content, so each end is read and verified only once. */
  endKey(id: string): number | undefined {
    const cached = this.#endKeys.get(id);
    if (cached !== undefined) return cached;
    const key = (this.node(id) as StoredNode | undefined)?.key;
    if (key !== undefined) this.#endKeys.set(id, key);
    return key;
  }

  /** During a bulk load, more keys are cached, including those of new nodes. */
  setLoading(isLoading: boolean): void {
    const bytes = processMemoryPlan()?.bulkCacheBytes ?? Infinity;
    this.#isLoading = isLoading;
    this.#endKeys = new KeyCache(isLoading ? Math.min(LOAD_END_KEYS_BYTES, bytes) : END_KEYS_BYTES);
  }

  #readNode(id: string): StoredNode | undefined {
    const found = this.#getNode.get(id) as [number, string, string, number, number] | undefined;
    if (found === undefined) return undefined;
    const [key, labels, properties, version, hash] = found;
    this.#nodeKeys.set(id, key);
    return { id, labels, properties, version, hash, key };
  }

  #storedKey(id: string): number | undefined {
    const find = "SELECT key FROM nodes WHERE id = ?";
    return this.#nodeKeys.get(id) ?? (this.#prepared(find).pluck().get(id) as number | undefined);
  }

  #newKey(id: string): number {
    const key = this.#counters.next("nodes");
    this.#nodeKeys.set(id, key);
    return key;
  }

  /** The key of a relationship's end. If the node is yet to be written, reserves one for it. */
  #keyOrNew(id: string): number {
    return this.#endKeys.get(id) ?? this.#storedKey(id) ?? this.#newKey(id);
  }

  edge(id: string): EdgeRecord | undefined {
    const get = this.#prepared(GET_EDGE);
    return this.#readVerified(`e:${id}`, () => get.get(id) as EdgeRecord, verifyEdge);
  }

  edgesOf(nodeId: string, limit: number, charsMax = Infinity): readonly EdgeRecord[] {
    const node = this.#storedKey(nodeId) ?? null;
    const found = this.#prepared(
      `SELECT ${EDGE} FROM edges WHERE id IN (${incidentIds(limit, charsMax)}) ORDER BY id`,
    ).iterate({ node, limit }) as Iterable<EdgeRecord>;
    return upToChars(found, charsMax).map(
      (row) => this.#readVerified(`e:${row.id}`, () => row, verifyEdge) as EdgeRecord,
    );
  }

  /** With `selfRepairs`, repairs a corrupt record if its hash proves the repair correct. */
  #readVerified<R extends { readonly id: string }>(
    key: string,
    read: () => R | undefined,
    check: (row: R) => R,
  ): R | undefined {
    const found = read();
    if (found === undefined) return undefined;
    try {
      return check(found);
    } catch (error) {
      if (!this.selfRepairs || !selfRepairRecord(this.#connection, key)) throw error;
      this.repaired.push(nameOfKey(key));
      this.keyChanges.reset();
      return key.startsWith("n:") ? (this.node(found.id) as never) : (this.edge(found.id) as never);
    }
  }

  definitions(): readonly IndexRecord[] {
    return this.#definitions;
  }

  allIndexes(): Iterable<IndexRecord> {
    return this.#indexes.values();
  }

  idsWithKey(definition: IndexRecord, key: string, limit: number): readonly string[] {
    const index = this.#indexes.get(indexId(definition));
    return this.#prepared(IDS_WITH_KEY).pluck().all(index?.id, key, limit) as string[];
  }

  hasAnyKey(definition: IndexRecord, keys: readonly string[]): boolean {
    if (keys.length === 0) return false;
    const index = this.#indexes.get(indexId(definition));
    return this.#prepared(HAS_ANY_KEY).get(JSON.stringify(keys), index?.id) !== undefined;
  }

  isProvenByIndex(constraint: IndexRecord): boolean {
    const definition = definitionOf(constraint);
    const { type } = definition;
    const index = [...this.#indexes.values()].find((one) => isIndexOf(one, definition));
    if (index === undefined || type === "property_type") return false;
    this.entries.complete(index);
    const isUnique = () => !this.entries.hasDuplicates(index);
    const coversLabel = () => this.entries.coversLabel(index);
    return (type === "exists" || isUnique()) && (type === "unique" || coversLabel());
  }

  nodesWithLabel(label: string, after: string, limit: number): readonly NodeRecord[] {
    return this.#prepared(
      `SELECT n.id, n.labels, ${PROPERTIES}, n.version, n.hash
       FROM node_labels l JOIN nodes n ON n.key = l.node
       WHERE l.label = ${labelKey("?")} AND l.node_id > ? ORDER BY l.node_id ${limitedBy("?")}`,
    ).all(label, after, limit) as NodeRecord[];
  }

  edgesWithType(type: string, after: string, limit: number): readonly EdgeRecord[] {
    if (!this.#hasEdgesOf(type)) return [];
    const rows = this.#prepared(
      `SELECT ${EDGE} FROM edges WHERE id > ? AND type = ? ORDER BY id ${limitedBy("?")}`,
    ).all(after, type, limit) as EdgeRecord[];
    return rows.map(
      (row) => this.#readVerified(`e:${row.id}`, () => row, verifyEdge) as EdgeRecord,
    );
  }

  #hasEdgesOf(type: string): boolean {
    return (this.#tokens.find("type", type)?.count ?? 0) > 0;
  }

  index(label: string, property: string): IndexRecord | undefined {
    return this.#indexes.get(indexId({ label, property }));
  }

  checkedNodes(check: CheckNodes, limit: number): readonly number[] | undefined {
    const { label, property, value } = check;
    const index = this.#indexes.get(indexId({ label, property }));
    const key = valueKey(value);
    if (index !== undefined) {
      // Finish the index backfill first, so that the lookup gives the same result on every
      // replica.
      this.entries.complete(index);
      return this.#prepared(
        `SELECT n.version FROM index_entries e JOIN nodes n ON n.key = e.key
         WHERE e.index_id = ? AND e.value_key = ? ${limitedBy("?")}`,
      )
        .pluck()
        .all(index.id, key, limit) as number[];
    }
    const nodes = this.#connection
      .prepare(
        `SELECT n.version, ${PROPERTIES} FROM node_labels l JOIN nodes n ON n.key = l.node
         WHERE l.label = ${labelKey("?")} ${limitedBy("?")}`,
      )
      .iterate(label, limit + 1) as Iterable<Pick<NodeRecord, "version" | "properties">>;
    const versions: number[] = [];
    let scanned = 0;
    for (const { version, properties } of nodes) {
      scanned += 1;
      if (scanned > limit) return undefined;
      const found = JSON.parse(properties);
      if (Object.hasOwn(found, property) && valueKey(found[property]) === key) {
        versions.push(version);
      }
    }
    return versions;
  }

  checkedEdges({ node, direction, type }: CheckEdges, limit: number): readonly number[] {
    const ends = { out: "source = @node", in: "target = @node" };
    const at = direction === "both" ? `(${ends.out} OR ${ends.in})` : ends[direction];
    const ofType = type === undefined ? "" : `AND token = ${typeKey("@type")}`;
    return this.#prepared(`SELECT version FROM edges WHERE ${at} ${ofType} ${limitedBy("@limit")}`)
      .pluck()
      .all({ node: this.#storedKey(node) ?? null, type, limit }) as number[];
  }

  batchInserts(body: () => void): void {
    const withIndexes = (): void => this.#addLabel.batch(() => this.entries.inserts.batch(body));
    this.#addNode.batch(() => this.#insertEdge.batch(withIndexes));
  }

  /** @param before - the old record as this store returned it, because an update needs its key */
  changeNode(id: string, before: NodeRecord | undefined, after: NodeRecord | undefined): void {
    const key =
      (before as StoredNode | undefined)?.key ?? this.#nodeKeys.get(id) ?? this.#newKey(id);
    if (before?.labels !== after?.labels)
      this.#changeLabels(key, id, before?.labels, after?.labels);
    this.entries.change(key, id, before, after);
    this.keyChanges.node(key);
    if (after === undefined) {
      this.#prepared("DELETE FROM nodes WHERE key = ?").run(key);
      this.#nodeKeys.delete(id);
      this.#endKeys.delete(id);
      this.#counters.onDelete();
    } else if (before === undefined) {
      if (this.#isLoading) this.#endKeys.set(id, key);
      this.#addNode.add(key, id, after.labels, sealedProperties(after), after.version, after.hash);
    } else {
      const { labels, version, hash } = after;
      const { changes } = this.#setNode.run(labels, sealedProperties(after), version, hash, key);
      invariant(changes === 1, "a node is updated through the key it was read with");
    }
  }

  /** @param before - the old record as this store returned it */
  changeEdge(id: string, before: EdgeRecord | undefined, after: EdgeRecord | undefined): void {
    const old = before as StoredEdge | undefined;
    const key = old?.key ?? this.#counters.next("edges");
    this.entries.change(key, id, before, after);
    this.keyChanges.edge(key);
    if (
      old !== undefined &&
      old.from === after?.from &&
      old.to === after.to &&
      old.type === after.type
    ) {
      // SQLite rewrites every index on a column in the SET list, even if the value is unchanged.
      const sql = "UPDATE edges SET properties = ?, version = ?, hash = ? WHERE key = ?";
      this.#prepared(sql).run(sealedProperties(after), after.version, after.hash, key);
      return;
    }
    if (old !== undefined) {
      this.#prepared("DELETE FROM edges WHERE key = ?").run(key);
      this.#tokens.add("type", old.type, -1);
      this.keyChanges.link(-key, old.source, old.token, old.target);
      this.#counters.onDelete();
    }
    if (after !== undefined) this.#addEdge(key, id, after);
  }

  #addEdge(key: number, id: string, edge: ResolvedEdge): void {
    const { from, to, type, version, hash } = edge;
    const properties = sealedProperties(edge);
    const source = edge.fromKey ?? this.#keyOrNew(from);
    const target = edge.toKey ?? this.#keyOrNew(to);
    const token = this.#tokens.add("type", type, 1);
    const link = linkChecksum(key, source, token, target);
    this.#insertEdge.add(
      key,
      source,
      token,
      target,
      link,
      id,
      from,
      to,
      type,
      properties,
      version,
      hash,
    );
    this.keyChanges.link(key, source, token, target);
  }

  changeIndex(
    before: IndexRecord | undefined,
    after: IndexRecord | undefined,
    isGradual = false,
  ): void {
    const known = before && this.#indexes.get(indexId(before));
    if (known !== undefined && after !== undefined && hasSameEntries(known, after)) {
      this.#renameIndex(known, after);
      return;
    }
    if (known !== undefined) {
      this.#prepared("DELETE FROM indexes WHERE id = ?").run(known.id);
      this.#indexes.delete(indexId(known));
      this.entries.drop(known, isGradual);
    }
    if (after !== undefined) {
      const index = { ...after, id: this.entries.newId() };
      const sql = "INSERT INTO indexes VALUES (@id, @label, @property, @version, @hash)";
      this.#prepared(sql).run(index);
      this.#indexes.set(indexId(after), index);
      // A constraint's index decides which commands are rejected, so the index is built
      // synchronously.
      this.entries.add(index, isGradual && !isConstraint(after));
    }
    this.#listDefinitions();
  }

  /** Keeps the entries, for example when an index becomes that of a constraint. */
  #renameIndex(known: StoredIndex, after: IndexRecord): void {
    const index = { ...after, id: known.id };
    this.#prepared(
      "UPDATE indexes SET property = @property, version = @version, hash = @hash WHERE id = @id",
    ).run(index);
    this.#indexes.delete(indexId(known));
    this.#indexes.set(indexId(after), index);
    this.entries.rename(known, index);
    if (isConstraint(after)) this.entries.complete(index);
    this.#listDefinitions();
  }

  /**
   * Overwrites or deletes a record for repair, without reading the possibly corrupt old one. The
   * caller must rebuild the derived structures afterwards.
   */
  replace({ kind, id }: ParsedKey, record: StoredRecord | undefined): void {
    this.#counters.onDelete();
    if (kind === "t") replaceRow(this.tableRows, id, record);
    else if (kind === "i") {
      this.changeIndex(this.#indexes.get(id), undefined);
      if (record?.kind === "i") this.changeIndex(undefined, record.row);
    } else if (kind === "e") {
      const remove = this.#prepared("DELETE FROM edges WHERE id = ? RETURNING key").pluck();
      const key = (remove.get(id) as number | undefined) ?? this.#counters.next("edges");
      if (record?.kind === "e") this.#addEdge(key, id, record.row);
    } else {
      // The node keeps its key, to which its relationships refer.
      this.#nodeKeys.set(id, this.#keyOrNew(id));
      this.#endKeys.delete(id);
      this.#prepared("DELETE FROM node_labels WHERE node_id = ?").run(id);
      this.#prepared("DELETE FROM index_entries WHERE node_id = ?").run(id);
      this.#prepared("DELETE FROM nodes WHERE id = ?").run(id);
      if (record?.kind === "n") this.changeNode(id, undefined, record.row);
    }
  }

  #listDefinitions(): void {
    this.#definitions = [...this.#indexes.values()].filter(isDefinition);
  }

  #changeLabels(
    key: number,
    id: string,
    before: string | undefined,
    after: string | undefined,
  ): void {
    const old: readonly string[] = before === undefined ? [] : JSON.parse(before);
    const now: readonly string[] = after === undefined ? [] : JSON.parse(after);
    for (const label of old) {
      if (now.includes(label)) continue;
      const token = this.#tokens.add("label", label, -1);
      this.#prepared("DELETE FROM node_labels WHERE label = ? AND node = ?").run(token, key);
    }
    for (const label of now)
      if (!old.includes(label)) this.#addLabel.add(this.#tokens.add("label", label, 1), key, id);
  }
}
