import { CachedHashedIds } from "../../cache/cached-hashed-ids.ts";
import { CachedLinks } from "../../cache/cached-links.ts";
import { CachedRecords } from "../../cache/cached-records.ts";
import { CachedSeeks } from "../../cache/cached-seeks.ts";
import { CachedVectors, type MemberSource } from "../../cache/cached-vectors.ts";
import type { ReadCache } from "../../cache/read-cache.ts";
import { FROM, LABELS, SOURCE, TARGET, TO } from "../../cache/record-page.ts";
import { valueKeyOfText } from "../../canonical.ts";
import type { GraphSource, RangeEntry, RangeSeek, SourceNode } from "../../graph-source.ts";
import { dimensionsOf, similarityOf } from "../../index/index-config.ts";
import { corruptionError, guardRead } from "../../integrity/corruption.ts";
import type {
  ChangedKeys,
  ChangePosition,
  EntityKind,
  FulltextIndex,
  Key,
  KeyedEdge,
  KeyedGraph,
  KeyPage,
  Links,
  SearchIndex,
  VectorColumn,
  VectorIndex,
} from "../../keyed-graph.ts";
import { plainName } from "../../values/index.ts";
import { type Connection, limitedBy, type Prepare, statementCache } from "../connection.ts";
import { FulltextReader } from "../fulltext/fulltext-reader.ts";
import { GraphStatistics } from "./graph-statistics.ts";
import { KeyChangeReader, type KeyChanges, LINK_FIELDS } from "./key-changes.ts";
import { keyList, parseKeys } from "./key-list.ts";
import { KeyedLinks } from "./keyed-links.ts";
import { labelMembers, typeMembers } from "./keyed-members.ts";
import { KeyedEdges, KeyedNodes, unlessCorrupt } from "./keyed-records.ts";
import { linkChecksum } from "./link-checksum.ts";
import { rangeQueries, rangeValues } from "./range-queries.ts";
import { type TokenKind, TokenReader } from "./tokens.ts";

/** Keys that one page of a relationship scan covers at most, however few are of its type. */
const EDGE_WINDOW = 32_768;
const NO_LABELS: readonly string[] = [];
const END: KeyPage<never> = { keys: [], after: undefined };

type EdgeRow = [edge: Key, source: Key, target: Key, type: number, checksum: number];

type Owner = Pick<GraphSource, "countNodes" | "countEdges" | "definitions"> & {
  readonly state: { readonly position: { readonly index: number } } | undefined;
};

/** A `KeyedGraph` on a SQLite connection. The connection's owner holds the read transaction. */
export class SqliteKeyedGraph implements KeyedGraph {
  readonly generation: number;
  readonly nodes: CachedRecords<SourceNode>;
  readonly edges: CachedRecords<KeyedEdge>;
  readonly statistics: GraphStatistics;
  readonly #outgoing: CachedLinks;
  readonly #incoming: CachedLinks;
  readonly #seeks: Readonly<Record<EntityKind, CachedSeeks>>;
  readonly #hashedIds: Readonly<Record<EntityKind, CachedHashedIds>>;
  readonly #vectors: Readonly<Record<EntityKind, CachedVectors>>;
  readonly #labeled: MemberSource;
  readonly #owner: Owner;
  readonly #cache: ReadCache;
  readonly #changes: KeyChangeReader;
  readonly #tokens: TokenReader;
  readonly #fulltext: FulltextReader;

  readonly #tokenKeys = { label: new Map<string, number>(), type: new Map<string, number>() };
  readonly #prepared: Prepare;
  #isOpen = false;

  constructor(connection: Connection, owner: Owner, cache: ReadCache) {
    this.#prepared = statementCache(connection);
    this.#owner = owner;
    this.#cache = cache;
    this.generation = cache.generation;
    this.nodes = new CachedRecords(cache, cache.nodes, new KeyedNodes(connection));
    this.edges = new CachedRecords(cache, cache.edges, new KeyedEdges(connection));
    const linksOf = (isOutgoing: boolean): KeyedLinks =>
      new KeyedLinks(connection, isOutgoing, cache.tuning.pageLinksMax);
    this.#seeks = {
      node: new CachedSeeks(cache, cache.nodeSeeks),
      edge: new CachedSeeks(cache, cache.edgeSeeks),
    };
    this.#outgoing = new CachedLinks(cache, cache.outgoing, linksOf(true));
    this.#incoming = new CachedLinks(cache, cache.incoming, linksOf(false));
    this.#labeled = labelMembers(this.#prepared, (label) => this.#tokenKey("label", label));
    const typed = typeMembers(this.#prepared, (type) => this.typeKey(type));
    this.#vectors = {
      node: new CachedVectors(cache, cache.vectors.node, this.nodes, this.#labeled),
      edge: new CachedVectors(cache, cache.vectors.edge, this.edges, typed),
    };
    this.#hashedIds = {
      node: new CachedHashedIds(cache, cache.hashedIds.node, (...at) => this.#ids("nodes", ...at)),
      edge: new CachedHashedIds(cache, cache.hashedIds.edge, (...at) => this.#ids("edges", ...at)),
    };
    this.statistics = new GraphStatistics(connection, owner, (kind, name) =>
      this.#tokenKey(kind, name),
    );
    this.#changes = new KeyChangeReader(connection);
    this.#tokens = new TokenReader(connection);
    this.#fulltext = new FulltextReader(connection);
  }

  /**
   * Call at the start of a read transaction, which is then the newest that the cache has seen.
   * @param hasChanged - whether there was a commit since the connection's last transaction
   */
  open(hasChanged: boolean): void {
    const cache = this.#cache;
    if (hasChanged) {
      this.statistics.invalidate();
      this.#fulltext.invalidate();
      for (const keys of Object.values(this.#tokenKeys)) keys.clear();
      if (cache.isEnabled) this.#catchUp();
    }
    cache.clock += 1;
    cache.openSnapshots += 1;
    this.#isOpen = true;
  }

  close(): void {
    if (this.#isOpen) this.#cache.openSnapshots -= 1;
    this.#isOpen = false;
    this.nodes.close();
    this.edges.close();
    this.#outgoing.view.close();
    this.#incoming.view.close();
    this.#seeks.node.close();
    this.#seeks.edge.close();
  }

  get version(): number {
    return this.#owner.state?.position.index ?? 0;
  }

  changePosition(): ChangePosition {
    return { sequence: guardRead(() => this.#changes.last()) };
  }

  changesSince({ sequence }: ChangePosition, keysMax: number): readonly ChangedKeys[] | undefined {
    const commits = unlessCorrupt(() => this.#changes.since(sequence, keysMax));
    return commits?.some(({ resetsEdges }) => resetsEdges) ? undefined : commits;
  }

  labels(node: Key): readonly string[] {
    return (this.nodes.get(LABELS, node) as readonly string[] | null) ?? NO_LABELS;
  }

  types(edge: Key): readonly string[] {
    return (this.edges.get(LABELS, edge) as readonly string[] | null) ?? NO_LABELS;
  }

  end(edge: Key, end: "source" | "target"): Key {
    return this.edges.get(end === "source" ? SOURCE : TARGET, edge) as Key;
  }

  endId(edge: Key, end: "source" | "target"): string {
    return this.edges.get(end === "source" ? FROM : TO, edge) as string;
  }

  typeKey(type: string): number {
    return this.#tokenKey("type", type);
  }

  scanNodes(label: string | undefined, after: Key, limit: number): KeyPage<Key> {
    const cached = this.nodes.scan(label, after, this.#labeled);
    if (cached !== undefined) return cached;
    const keys = guardRead(() =>
      parseKeys(
        label === undefined
          ? this.#prepared(ALL_NODES).pluck().get(after, limit)
          : this.#prepared(LABEL_NODES).pluck().get(this.#tokenKey("label", label), after, limit),
      ),
    );
    return { keys, after: keys.length < limit ? undefined : this.#advanced(keys.at(-1), after) };
  }

  scanEdges(type: string | undefined, after: Key, limit: number): KeyPage<Key> {
    return guardRead(() => {
      const first = this.#prepared(NEXT_EDGE).pluck().get(after) as Key | null;
      if (first === null) return END;
      const token = type === undefined ? null : this.typeKey(type);
      const last = this.#advanced(first, after) + EDGE_WINDOW;
      const rows = this.#prepared(EDGES).raw().all({ first, last, token, limit }) as EdgeRow[];
      const keys: Key[] = [];
      for (const [edge, source, target, own, link] of rows) {
        if (linkChecksum(edge, source, own, target) !== link)
          throw corruptionError("a relationship");
        keys.push(edge, source, target);
      }
      return { keys, after: rows.length < limit ? last : (keys.at(-3) as Key) };
    });
  }

  scanEdgeKeys(type: string | undefined, after: Key, limit: number): KeyPage<Key> {
    const cached = this.edges.scan(type, after);
    if (cached !== undefined) return cached;
    const first = guardRead(() => this.#prepared(NEXT_EDGE).pluck().get(after) as Key | null);
    if (first === null) return END;
    this.edges.prefetch([LABELS, SOURCE, TARGET], this.#advanced(first, after));
    const built = this.edges.scan(type, first - 1);
    if (built !== undefined) return built;
    const page = this.scanEdges(type, after, limit);
    return { keys: page.keys.filter((_, at) => at % 3 === 0), after: page.after };
  }

  links(node: Key, type: number, isOutgoing: boolean, into: Links): void {
    (isOutgoing ? this.#outgoing : this.#incoming).read(node, type, into);
  }

  vectors(entity: EntityKind, property: string): VectorColumn {
    return this.#vectors[entity].column(property);
  }

  vectorIndex(name: string): VectorIndex | undefined {
    const index = this.#owner.definitions().find((one) => one.name === name);
    if (index?.indexType !== "vector") return undefined;
    return {
      entity: index.entity === undefined ? "node" : "edge",
      label: index.label,
      property: plainName(index.properties[0] as string),
      dimensions: dimensionsOf(index),
      similarity: similarityOf(index),
    };
  }

  between(source: Key, type: number, target: Key): readonly Key[] {
    return this.#outgoing.between(source, type, target);
  }

  seek(
    index: SearchIndex,
    value: string,
    after: string | undefined,
    limit: number,
  ): KeyPage<string> {
    const seeks = this.#seeks[index.entity];
    const cached = after === undefined ? seeks.get(index, value) : undefined;
    if (cached !== undefined) return { keys: cached, after: undefined };
    const values = [index.id, valueKeyOfText(value), after ?? ""];
    return guardRead(() => {
      const keys = this.#prepared(SEEK)
        .pluck()
        .all(...values, limit) as Key[];
      if (keys.length === limit)
        return {
          keys,
          after: this.#prepared(SEEK_ID)
            .pluck()
            .get(...values, limit - 1) as string,
        };
      if (after === undefined) seeks.add(index, value, keys);
      return { keys, after: undefined };
    });
  }

  range(
    _: SearchIndex,
    seek: RangeSeek,
    after: RangeEntry | undefined,
    limit: number,
  ): KeyPage<RangeEntry> {
    const keys = guardRead(() =>
      parseKeys(
        this.#prepared(rangeQueries(seek, after).keys)
          .pluck()
          .get(rangeValues(seek, after, limit)),
      ),
    );
    return { keys, after: keys.length < limit ? undefined : this.skipEntries(seek, after, limit) };
  }

  skipEntries(
    seek: RangeSeek,
    after: RangeEntry | undefined,
    count: number,
  ): RangeEntry | undefined {
    const { last } = rangeQueries(seek, after);
    return guardRead(
      () => this.#prepared(last).get(rangeValues(seek, after, count)) as RangeEntry | undefined,
    );
  }

  seekHashedIds(
    entity: EntityKind,
    hashes: ReadonlySet<number>,
    after: Key | undefined,
    limit: number,
  ): KeyPage<Key> {
    const page = this.#hashedIds[entity].find(hashes, this.version, after, limit);
    const table = entity === "node" ? this.nodes : this.edges;
    return { keys: page.keys.filter((key) => table.id(key) !== null), after: page.after };
  }

  fulltext(name: string): FulltextIndex | undefined {
    return this.#fulltext.open(name);
  }

  #ids(table: "nodes" | "edges", after: Key, limit: number): readonly [Key, string][] {
    const sql = `SELECT key, id FROM ${table} WHERE key > ? ORDER BY key ${limitedBy("?")}`;
    const rows = guardRead(() => this.#prepared(sql).raw().all(after, limit)) as [Key, string][];
    if (rows.length > 0) this.#advanced(rows.at(-1)?.[0], after);
    return rows;
  }

  #catchUp(): void {
    const cache = this.#cache;
    const isUsed = !cache.isEmpty || cache.openSnapshots > 0;
    const commits = isUsed
      ? unlessCorrupt(() => this.#changes.since(cache.sequence, cache.tuning.patchesMax))
      : undefined;
    if (commits === undefined) cache.clear(guardRead(() => this.#changes.last()));
    else cache.sequence = commits.at(-1)?.sequence ?? cache.sequence;
    if (commits?.some(({ resetsEdges }) => resetsEdges)) cache.clearEdges();
    for (const { view } of [this.nodes, this.edges, this.#outgoing, this.#incoming])
      view.sequence = cache.sequence;
    for (const seeks of Object.values(this.#seeks)) seeks.sequence = cache.sequence;
    try {
      for (const commit of commits ?? []) this.#apply(commit);
    } catch (error) {
      cache.clear(cache.sequence);
      throw error;
    }
  }

  #apply({ nodes, edges, links }: KeyChanges): void {
    if (nodes.length > 0) this.#seeks.node.invalidate();
    if (edges.length > 0) this.#seeks.edge.invalidate();
    for (let at = 0; at < nodes.length; at += 1) this.nodes.refresh(nodes[at] as Key);
    for (let at = 0; at < edges.length; at += 1) this.edges.refresh(edges[at] as Key);
    this.#vectors.node.refresh(nodes);
    this.#vectors.edge.refresh(edges);
    for (let at = 0; at < links.length; at += LINK_FIELDS) {
      const edge = links[at] as Key;
      const source = links[at + 1] as Key;
      const type = links[at + 2] as number;
      const target = links[at + 3] as Key;
      this.#outgoing.refresh(source, edge, type, target);
      this.#incoming.refresh(target, edge, type, source);
    }
  }

  /** Swapped pages of a corrupt file could make a scan loop forever. */
  #advanced(key: Key | undefined, after: Key): Key {
    return guardRead(() => {
      if (key === undefined || !(key > after)) throw corruptionError("the key order of the graph");
      return key;
    });
  }

  #tokenKey(kind: TokenKind, name: string): number {
    let key = this.#tokenKeys[kind].get(name);
    if (key === undefined) {
      key = guardRead(() => this.#tokens.find(kind, name))?.key ?? 0;
      if (key !== 0) this.#tokenKeys[kind].set(name, key);
    }
    return key;
  }
}

const ALL_NODES = keyList(
  "key",
  `SELECT key FROM nodes WHERE key > ? ORDER BY key ${limitedBy("?")}`,
);
const LABEL_NODES = keyList(
  "node",
  `SELECT node FROM node_labels WHERE label = ? AND node > ? ORDER BY node ${limitedBy("?")}`,
);
const NEXT_EDGE = "SELECT min(key) FROM edges WHERE key > ?";
const EDGES = `SELECT key, source, target, token, link FROM edges NOT INDEXED
  WHERE key BETWEEN @first AND @last AND (@token IS NULL OR token = @token) ORDER BY key ${limitedBy("@limit")}`;
const ENTRIES =
  "FROM index_entries WHERE index_id = ? AND value_key = ? AND node_id > ? ORDER BY node_id";
const SEEK = `SELECT key ${ENTRIES} ${limitedBy("?")}`;
/** The cursor of a full page. Most seeks need none, and do not pay for the string. */
const SEEK_ID = `SELECT node_id ${ENTRIES} LIMIT 1 OFFSET ? + 0`;
