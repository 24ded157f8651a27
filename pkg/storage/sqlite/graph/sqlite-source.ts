import type { EngineState } from "../../apply/state-engine.ts";
import { ReadCache } from "../../cache/read-cache.ts";
import { valueKeyOfText } from "../../canonical.ts";
import { edgeKey, nodeKey } from "../../graph/command-keys.ts";
import { type EdgeRecord, type NodeRecord, verifyEdge, verifyNode } from "../../graph/records.ts";
import type {
  BackfillProgress,
  EdgeFilter,
  EdgePageRequest,
  GraphSource,
  IndexStats,
  OrderedIndex,
  PageRequest,
  RangePageRequest,
  RangeSeek,
  SourceEdge,
  SourceIndex,
  SourceNode,
  ValueSeek,
} from "../../graph-source.ts";
import { definitionOf, isDefinition, isOnRelationships } from "../../index/definitions.ts";
import { orderedBy } from "../../index/range-key.ts";
import type { SchemaDefinition } from "../../index/schema-definition.ts";
import { guardRead } from "../../integrity/corruption.ts";
import { isUnescaped, plainName, storedName } from "../../values/index.ts";
import {
  type Connection,
  limitedBy,
  type Prepare,
  type Statement,
  statementCache,
} from "../connection.ts";
import { fulltextPercent } from "../fulltext/fulltext-reader.ts";
import { readState } from "../schema.ts";
import { IndexList, type ReadableEntries } from "./index-entries.ts";
import { SqliteKeyedGraph } from "./sqlite-keyed-graph.ts";
import { PROPERTIES, propertiesSql } from "./stored-properties.ts";
import { labelKey, type TokenKind, TokenReader, typeKey } from "./tokens.ts";

const NODE = `id, labels, ${PROPERTIES}, version, hash`;
const EDGE = `id, from_id AS "from", to_id AS "to", type, ${PROPERTIES}, version, hash`;
const FIRST: EdgePageRequest = { limit: 1 };
/** Size limit of the cache of parsed label lists. A graph has few distinct ones. */
const LABEL_CACHE_MAX = 1_000;

/** The pairs of nodes with equal values that an index's statistics list as examples. */
const DUPLICATES_MAX = 3;

/** The property of a single-property index on nodes; undefined for any other definition. */
function onlyProperty(index: SourceIndex): string | undefined {
  const properties = isOnRelationships(index) ? [] : orderedBy(index);
  return properties.length === 1 ? properties[0] : undefined;
}

/** A `GraphSource` on a SQLite connection. The connection's owner holds the read transaction. */
export class SqliteSource implements GraphSource {
  readonly #connection: Connection;
  readonly #prepared: Prepare;
  readonly #sides: Statement[] = [];
  readonly #labels = new Map<string, readonly string[]>();
  readonly #list: IndexList;
  readonly #tokens: TokenReader;
  #indexes: readonly ReadableEntries[] | undefined;
  #state: EngineState | undefined;
  /** SQLite's `data_version`, which changes when another connection commits. */
  #version: number | undefined;

  readonly #cache: ReadCache;
  #keyed: SqliteKeyedGraph | undefined;

  constructor(connection: Connection, cache = new ReadCache()) {
    this.#connection = connection;
    this.#prepared = statementCache(connection);
    this.#cache = cache;
    this.#list = new IndexList(connection);
    this.#tokens = new TokenReader(connection);
  }

  /**
   * Call at the start of a read transaction. Drops cached metadata if the database has changed.
   * @returns whether it has changed
   */
  begin(): boolean {
    const version = this.#prepared("PRAGMA data_version").pluck().get() as number;
    const hasChanged = version !== this.#version;
    if (hasChanged) [this.#indexes, this.#state] = [undefined, undefined];
    this.end();
    (this.#cache.isEnabled ? this.keyed : this.#keyed)?.open(hasChanged);
    this.#version = version;
    return hasChanged;
  }

  /** Call at the end of a read transaction. */
  end(): void {
    this.#keyed?.close();
  }

  get keyed(): SqliteKeyedGraph {
    this.#keyed ??= new SqliteKeyedGraph(this.#connection, this, this.#cache);
    return this.#keyed;
  }

  /** Undefined if the store has never been written. */
  get state(): EngineState | undefined {
    this.#state ??= readState(this.#connection);
    return this.#state;
  }

  node(id: string): SourceNode | undefined {
    const row = this.#prepared(`SELECT ${NODE} FROM nodes WHERE id = ?`).get(id);
    return row === undefined ? undefined : this.#toNode(row as NodeRecord);
  }

  edge(id: string): SourceEdge | undefined {
    const row = this.#prepared(`SELECT ${EDGE} FROM edges WHERE id = ?`).get(id);
    return row === undefined ? undefined : toEdge(row as EdgeRecord);
  }

  nodes({ after = "", limit }: PageRequest): readonly SourceNode[] {
    return this.#nodes(
      `SELECT ${NODE} FROM nodes WHERE id > ? ORDER BY id ${limitedBy("?")}`,
      after,
      limit,
    );
  }

  nodesByLabel(label: string, { after = "", limit }: PageRequest): readonly SourceNode[] {
    return this.#nodes(
      `SELECT n.id, n.labels, ${PROPERTIES}, n.version, n.hash
       FROM node_labels l JOIN nodes n ON n.key = l.node
       WHERE l.label = ${labelKey("?")} AND l.node_id > ? ORDER BY l.node_id ${limitedBy("?")}`,
      label,
      after,
      limit,
    );
  }

  nodesByValue(
    { label, property, value }: ValueSeek,
    { after = "", limit }: PageRequest,
  ): readonly SourceNode[] | undefined {
    const index = this.#declared().find(
      (one) =>
        one.label === label &&
        one.filledTo === undefined &&
        onlyProperty(one) === storedName(property),
    );
    if (index === undefined) return undefined;
    return this.#nodes(
      `SELECT n.id, n.labels, ${PROPERTIES}, n.version, n.hash
       FROM index_entries e JOIN nodes n ON n.key = e.key
       WHERE e.index_id = ? AND e.value_key = ? AND e.node_id > ? ORDER BY e.node_id ${limitedBy("?")}`,
      index.id,
      valueKeyOfText(value),
      after,
      limit,
    );
  }

  edgesOf(nodeId: string, filter: EdgeFilter, page: EdgePageRequest): readonly SourceEdge[] {
    const { direction } = filter;
    if (direction !== "both") return this.#side(nodeId, filter, direction, page);
    const { after, limit } = page;
    const isPastOut = after !== undefined && after.from !== nodeId;
    const out = isPastOut ? [] : this.#side(nodeId, filter, "out", page);
    if (out.length === limit) return out;
    const rest = { limit: limit - out.length, after: isPastOut ? after : undefined };
    return [...out, ...this.#side(nodeId, filter, "in", rest, "AND from_id <> to_id")];
  }

  edges(type: string | undefined, { after = "", limit }: PageRequest): readonly SourceEdge[] {
    const isOfType = type === undefined ? "" : "AND type = @type";
    const rows = this.#prepared(
      `SELECT ${EDGE} FROM edges WHERE id > @after ${isOfType} ORDER BY id ${limitedBy("@limit")}`,
    ).all({ after, limit, ...(type === undefined ? {} : { type }) }) as EdgeRecord[];
    return rows.map(toEdge);
  }

  countNodes(label?: string): number {
    if (label === undefined) return this.state?.counts.nodes ?? 0;
    return this.#count("label", label);
  }

  countEdges(type?: string): number {
    if (type === undefined) return this.state?.counts.edges ?? 0;
    return this.#count("type", type);
  }

  labels(): readonly string[] {
    return this.#namesInUse("label");
  }

  edgeTypes(): readonly string[] {
    return this.#namesInUse("type");
  }

  propertyKeys(): readonly string[] {
    const keys = (table: string) =>
      `SELECT k.key FROM ${table} t, json_each(${propertiesSql("t.properties")}) k`;
    return this.#strings(`${keys("nodes")} UNION ${keys("edges")} ORDER BY 1`).map(plainName);
  }

  usesProperty(key: string): boolean {
    // This is a substring search in the stored JSON, so it also matches a key of a nested map.
    const text = `${JSON.stringify(storedName(key))}:`;
    const has = (table: string) =>
      `EXISTS (SELECT 1 FROM ${table} WHERE instr(${propertiesSql("properties")}, @text))`;
    const sql = `SELECT ${has("nodes")} OR ${has("edges")}`;
    return this.#prepared(sql).pluck().get({ text }) === 1;
  }

  indexes(): readonly SourceIndex[] {
    return this.#declared().flatMap((index) => {
      const property = onlyProperty(index);
      if (property === undefined || isUnescaped(property)) return [];
      const { label, filledTo } = index;
      return [
        {
          label,
          property: plainName(property),
          ...(filledTo === undefined ? {} : { isFilling: true }),
        },
      ];
    });
  }

  orderedIndexes(): readonly OrderedIndex[] {
    return this.#entries()
      .filter((index) => index.id < 0 && index.filledTo === undefined && !isOnRelationships(index))
      .map((index) => ({ id: index.id, label: index.label, properties: orderedBy(index) }))
      .filter(({ properties }) => properties.length > 0 && !properties.some(isUnescaped))
      .map((index) => ({ ...index, properties: index.properties.map(plainName) }));
  }

  nodesByRange({ index, from, to, isDescending }: RangeSeek, { after, limit }: RangePageRequest) {
    const [sign, direction] = isDescending ? ["<", "DESC"] : [">", "ASC"];
    const afterCursor =
      after === undefined ? "" : `AND (e.value_key, e.node_id) ${sign} (@key, @id)`;
    const rows = this.#prepared(
      `SELECT n.id, n.labels, ${PROPERTIES}, n.version, n.hash, e.value_key AS key
       FROM index_entries e JOIN nodes n ON n.key = e.key
       WHERE e.index_id = @index AND e.value_key >= @from AND e.value_key < @to ${afterCursor}
       ORDER BY e.value_key ${direction}, e.node_id ${direction} ${limitedBy("@limit")}`,
    ).all({ index, from, to, limit, ...after }) as (NodeRecord & { readonly key: Uint8Array })[];
    const last = rows.length < limit ? undefined : rows.at(-1);
    return {
      nodes: rows.map((row) => this.#toNode(row)),
      last: last && { key: last.key, id: last.id },
    };
  }

  hasRegionHistory(kind: "node" | "edge", id: string): boolean {
    const exists = (sql: string, value: string) => this.#prepared(sql).get(value) !== undefined;
    const key = kind === "node" ? nodeKey(id) : edgeKey(id);
    if (exists("SELECT 1 FROM region_things WHERE key = ?", key)) return true;
    return kind === "node" && exists("SELECT 1 FROM region_ends WHERE node_id = ?", id);
  }

  unnamedIndexes(): readonly SourceIndex[] {
    return this.#declared()
      .filter((index) => !isDefinition(index))
      .map(({ label, property }) => ({ label, property }));
  }

  definitions(): readonly SchemaDefinition[] {
    return this.#declared().filter(isDefinition).map(definitionOf);
  }

  filling(): readonly BackfillProgress[] {
    return this.#declared().flatMap((index) => {
      const { id, label, property } = index;
      const analyzed = fulltextPercent(this.#connection, index);
      if (analyzed !== undefined)
        return [{ label, percent: analyzed, name: definitionOf(index).name }];
      const inOrder = this.#entries().find((entries) => entries.id === -id);
      const parts = [index, inOrder ?? index];
      if (parts.every(({ filledTo }) => filledTo === undefined)) return [];
      const percent = parts.reduce((sum, part) => sum + this.#percentOf(part) / parts.length, 0);
      const name = isDefinition(index) ? definitionOf(index).name : undefined;
      return [{ label, percent, ...(name === undefined ? { property } : { name }) }];
    });
  }

  indexed(name: string): IndexStats | undefined {
    const index = this.#filled(name);
    if (index === undefined) return undefined;
    const entries = "SELECT count(*) FROM index_entries WHERE index_id = ?";
    const equal = `SELECT min(node_id), max(node_id) FROM index_entries WHERE index_id = ?
                   GROUP BY value_key HAVING count(*) > 1 LIMIT ${DUPLICATES_MAX}`;
    return {
      entries: this.#prepared(entries).pluck().get(index.id) as number,
      equal: this.#prepared(equal).raw().all(index.id) as [string, string][],
    };
  }

  indexedIds(name: string, key: string, limit: number): readonly string[] {
    const index = this.#filled(name);
    if (index === undefined) return [];
    const sql = `SELECT node_id FROM index_entries WHERE index_id = ? AND value_key = ?
                 ORDER BY node_id ${limitedBy("?")}`;
    return this.#prepared(sql).pluck().all(index.id, key, limit) as string[];
  }

  #filled(name: string): ReadableEntries | undefined {
    return this.#declared().find(
      (one) => one.filledTo === undefined && isDefinition(one) && definitionOf(one).name === name,
    );
  }

  #percentOf(entries: ReadableEntries): number {
    const { label, filledTo } = entries;
    if (filledTo === undefined) return 100;
    if (isOnRelationships(entries)) {
      const scanned = this.#prepared("SELECT count(*) FROM edges WHERE id <= ?").pluck();
      return (100 * (scanned.get(filledTo) as number)) / Math.max(1, this.countEdges());
    }
    const sql = `SELECT count(*) FROM node_labels WHERE label = ${labelKey("?")} AND node_id <= ?`;
    const filled = this.#prepared(sql).pluck().get(label, filledTo) as number;
    return (100 * filled) / Math.max(1, this.countNodes(label));
  }

  /** The entry sets for equality lookups, one per index. */
  #declared(): readonly ReadableEntries[] {
    return this.#entries().filter(({ id }) => id > 0);
  }

  #entries(): readonly ReadableEntries[] {
    this.#indexes ??= this.#list.all();
    return this.#indexes;
  }

  #side(
    nodeId: string,
    { type, other }: EdgeFilter,
    direction: "out" | "in",
    { after, limit } = FIRST,
    extraCondition = "",
  ): readonly SourceEdge[] {
    const isTyped = type !== undefined;
    const isOrderedByEnd = isTyped && other === undefined;
    const shape = { direction, isTyped, hasOther: other !== undefined, extraCondition };
    const rows = this.#sideOf(shape).all({
      node: nodeId,
      id: after?.id ?? "",
      limit,
      ...(isTyped ? { type } : {}),
      ...(other === undefined ? {} : { other }),
      ...(isOrderedByEnd ? { end: (direction === "out" ? after?.to : after?.from) ?? "" } : {}),
    }) as EdgeRecord[];
    return rows.map(toEdge);
  }

  /** Cached, because building and hashing the SQL took a third of a lookup's time. */
  #sideOf(shape: Side): Statement {
    const { direction, isTyped, hasOther, extraCondition } = shape;
    const at =
      (direction === "out" ? 8 : 0) +
      (isTyped ? 4 : 0) +
      (hasOther ? 2 : 0) +
      (extraCondition === "" ? 1 : 0);
    this.#sides[at] ??= this.#connection.prepare(sideSql(shape));
    return this.#sides[at];
  }

  #nodes(sql: string, ...values: readonly unknown[]): readonly SourceNode[] {
    const rows = this.#prepared(sql).all(...values) as NodeRecord[];
    return rows.map((row) => this.#toNode(row));
  }

  #toNode(row: NodeRecord): SourceNode {
    const { id, labels, properties, version } = guardRead(() => verifyNode(row));
    return { id, labels: this.#labelsOf(labels), properties, version };
  }

  #labelsOf(text: string): readonly string[] {
    const known = this.#labels.get(text);
    if (known !== undefined) return known;
    const labels: readonly string[] = JSON.parse(text);
    if (this.#labels.size < LABEL_CACHE_MAX) this.#labels.set(text, labels);
    return labels;
  }

  #count(kind: TokenKind, name: string): number {
    return guardRead(() => this.#tokens.find(kind, name))?.count ?? 0;
  }

  #namesInUse(kind: TokenKind): readonly string[] {
    return guardRead(() => this.#tokens.all(kind)).flatMap(({ name, count }) =>
      count > 0 ? name : [],
    );
  }

  #strings(sql: string): readonly string[] {
    return this.#prepared(sql).pluck().all() as string[];
  }
}

interface Side {
  readonly direction: "out" | "in";
  readonly isTyped: boolean;
  readonly hasOther: boolean;
  /**
   * An additional SQL condition, or empty. Only one such condition is ever used (it excludes
   * self-loops), so the statement cache key records only whether it is present.
   */
  readonly extraCondition: string;
}

/** SQL for a node's edges in one direction, ordered as `GraphSource.edgesOf` specifies. */
function sideSql({ direction, isTyped, hasOther, extraCondition }: Side): string {
  const [own, end] = direction === "out" ? ["source", "to_id"] : ["target", "from_id"];
  const isOrderedByEnd = isTyped && !hasOther;
  const page = isOrderedByEnd ? `(${end}, id) > (@end, @id)` : "id > @id";
  return `SELECT ${EDGE} FROM edges WHERE ${own} = (SELECT key FROM nodes WHERE id = @node)
    ${isTyped ? `AND token = ${typeKey("@type")}` : ""}
    ${hasOther ? `AND ${end} = @other` : ""} AND ${page} ${extraCondition}
    ORDER BY ${isOrderedByEnd ? `${end}, id` : "id"} ${limitedBy("@limit")}`;
}

function toEdge(row: EdgeRecord): SourceEdge {
  const { hash: _, ...edge } = guardRead(() => verifyEdge(row));
  return edge;
}
