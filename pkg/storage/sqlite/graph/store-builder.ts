import { closeSync, openSync } from "node:fs";
import { invariant, type Position } from "../../../base/index.ts";
import { LEVEL_NEWEST } from "../../apply/format-level.ts";
import type { Outcome } from "../../apply/state-engine.ts";
import type { Operation } from "../../graph/graph.ts";
import { GraphRules } from "../../graph/graph-rules.ts";
import type { EdgeRecord, IndexRecord, NodeRecord } from "../../graph/records.ts";
import { isConstraint } from "../../index/definitions.ts";
import type { EntityRecord } from "../../index/membership.ts";
import { DigestSums } from "../../integrity/digest-sums.ts";
import { STORAGE_LIMITS } from "../../limits.ts";
import { BatchedInsert } from "../batched-insert.ts";
import { type Connection, openConnection } from "../connection.ts";
import { prepareSchema, writeState } from "../schema.ts";
import { graphModel } from "./graph-model.ts";
import { linkChecksum } from "./link-checksum.ts";
import { sealedProperties } from "./sealed-properties.ts";
import { SqliteStore } from "./sqlite-store.ts";
import { TokenWriter } from "./tokens.ts";

/** The indexes of ids are part of their tables, so they cannot be built last and need a cache. */
const LOAD_CACHE_KIB = 128 * 1024;
/** Each of SQLite's sorter threads uses as much memory as the cache. */
const SORT_CACHE_KIB = 16 * 1024;
const SORT_THREADS = 2;

export interface StoreBuilderOptions {
  /** A file that does not exist. */
  readonly path: string;
  readonly clusterId: string;
  /** The log position of the finished store. Its index is the version of every record. */
  readonly position: Position;
}

export interface NodeKeys {
  /** @returns 0 for an unknown id */
  get(id: string): number;
  set(id: string, key: number): void;
}

/**
 * Writes a new graph store in one transaction, and builds its indexes last. The file is unusable
 * until `finish` returns. The caller checks ids, endpoints and constraints.
 */
export class StoreBuilder {
  readonly #connection: Connection;
  readonly #position: Position;
  readonly #nodeKeys: NodeKeys;
  readonly #store: SqliteStore;
  readonly #rules: GraphRules;
  readonly #tokens: TokenWriter;
  readonly #nodes: BatchedInsert;
  readonly #labels: BatchedInsert;
  readonly #edges: BatchedInsert;
  readonly #deferredIndexes: readonly string[];
  readonly #digest = new DigestSums();
  readonly #counts = { nodes: 0, edges: 0 };

  constructor({ path, clusterId, position }: StoreBuilderOptions, nodeKeys: NodeKeys) {
    closeSync(openSync(path, "wx", 0o600));
    const connection = openConnection(path, "write");
    try {
      // A rollback journal holds no new pages, so each page is written once.
      connection.exec(`PRAGMA journal_mode = memory; PRAGMA synchronous = full;
        PRAGMA temp_store = file; PRAGMA cache_size = -${LOAD_CACHE_KIB}; BEGIN`);
      const { rememberedRequestsMax } = STORAGE_LIMITS;
      const identity = { model: graphModel.name, clusterId, rememberedRequestsMax };
      prepareSchema(connection, identity, graphModel);
      this.#store = new SqliteStore(connection);
      this.#deferredIndexes = dropIndexes(connection);
    } catch (error) {
      connection.close();
      throw error;
    }
    this.#connection = connection;
    this.#position = position;
    this.#nodeKeys = nodeKeys;
    this.#rules = new GraphRules(this.#store);
    this.#rules.level = LEVEL_NEWEST;
    this.#tokens = new TokenWriter(connection);
    this.#nodes = new BatchedInsert(connection, "nodes", 6);
    this.#labels = new BatchedInsert(connection, "node_labels", 3);
    this.#edges = new BatchedInsert(connection, "edges", 12);
  }

  get constraints(): readonly IndexRecord[] {
    return this.#store.definitions().filter(isConstraint);
  }

  /** Defines an index, or before the first entity a constraint. */
  define(operation: Operation): Outcome {
    const command = { requestId: "", timestampMs: 0, operations: [operation] };
    const prepared = this.#rules.prepareCommand(command, this.#position.index);
    if (prepared.outcome.ok) prepared.commit(this.#digest);
    return prepared.outcome;
  }

  add(records: readonly EntityRecord[]): void {
    const addAll = () => {
      for (const record of records)
        if ("type" in record) this.#addEdge(record);
        else this.#addNode(record);
    };
    this.#nodes.batch(() => this.#labels.batch(() => this.#edges.batch(addAll)));
  }

  /** Builds all indexes and commits. The content of the file is durable on return. */
  finish(): void {
    const connection = this.#connection;
    const store = this.#store;
    this.#tokens.save();
    connection.exec(`PRAGMA cache_size = -${SORT_CACHE_KIB}; PRAGMA threads = ${SORT_THREADS}`);
    for (const sql of this.#deferredIndexes) connection.exec(sql);
    connection.exec(`PRAGMA cache_size = -${LOAD_CACHE_KIB}`);
    store.entries.addOrderedSets();
    store.entries.rebuild();
    while (store.entries.isPending) store.entries.step();
    store.flush();
    writeState(connection, {
      level: LEVEL_NEWEST,
      position: this.#position,
      counts: this.#counts,
      horizonMs: 0,
      digest: this.#digest.encode(),
      changesFrom: this.#position.index,
      lastRow: 0,
    });
    connection.exec("COMMIT; PRAGMA journal_mode = wal");
  }

  close(): void {
    this.#connection.close();
  }

  #addNode(node: NodeRecord): void {
    const { id, labels, version, hash } = node;
    const key = ++this.#counts.nodes;
    this.#nodeKeys.set(id, key);
    this.#digest.changeNode(id, undefined, node);
    this.#nodes.add(key, id, labels, sealedProperties(node), version, hash);
    for (const label of JSON.parse(labels) as readonly string[])
      this.#labels.add(this.#tokens.add("label", label, 1), key, id);
  }

  #addEdge(edge: EdgeRecord): void {
    const { id, from, to, type, version, hash } = edge;
    const key = ++this.#counts.edges;
    const source = this.#nodeKeys.get(from);
    const target = this.#nodeKeys.get(to);
    invariant(source > 0 && target > 0, "a relationship is added after its nodes");
    const token = this.#tokens.add("type", type, 1);
    const link = linkChecksum(key, source, token, target);
    const stored = sealedProperties(edge);
    this.#digest.changeEdge(id, undefined, edge);
    this.#edges.add(key, source, token, target, link, id, from, to, type, stored, version, hash);
  }
}

/** @returns the statements that create the indexes again */
function dropIndexes(connection: Connection): readonly string[] {
  const indexes = connection
    .prepare("SELECT name, sql FROM sqlite_schema WHERE type = 'index' AND sql IS NOT NULL")
    .all() as readonly { readonly name: string; readonly sql: string }[];
  for (const { name } of indexes) connection.exec(`DROP INDEX ${name}`);
  return indexes.map(({ sql }) => sql);
}
