import { compareUtf8, type LogIndex, NO_POSITION, type Position } from "../../base/index.ts";
import type { User } from "../../base/user-roles.ts";
import { ReplicationError } from "../../replication/errors.ts";
import {
  type ApplyResult,
  type ComparableContent,
  type Digest,
  type Entry,
  type SnapshotReader,
  StateMachineError,
} from "../../replication/ports/index.ts";
import { drivenByLogError, OfflineWrites, toOperationResult } from "../apply/offline-writes.ts";
import { StateEngine } from "../apply/state-engine.ts";
import type { DecodedCommand } from "../graph/commands.ts";
import type { EdgeQuery, NodeQuery } from "../graph/graph.ts";
import { GraphRules } from "../graph/graph-rules.ts";
import {
  checkAfter,
  checkApplied,
  checkLimit,
  decodeCursor,
  matchesEdge,
  takePage,
  toChanges,
} from "../graph/queries.ts";
import { toGraphEdge, toGraphNode } from "../graph/records.ts";
import { needsFullScan, remainingIds, selectNodes } from "../graph/select-nodes.ts";
import { isDefinition } from "../index/definitions.ts";
import { sumContent } from "../integrity/digest-sums.ts";
import { inspectContent } from "../integrity/inspect-content.ts";
import { STORAGE_LIMITS } from "../limits.ts";
import type { Storage } from "../storage.ts";
import { decodeUser, USER_KEYSPACE } from "../users/user.ts";
import { MemoryContent, repairMemory } from "./memory-content.ts";
import { decodeSnapshot, encodeSnapshot } from "./memory-snapshot.ts";
import { MemoryStore } from "./memory-store.ts";

export interface MemoryStorageOptions {
  /**
   * The number of recent log entries whose request ids are retained to detect retries. Must be
   * equal on all nodes.
   */
  readonly rememberedRequestsMax?: number | undefined;
}

/** Creates a volatile in-memory storage, for tests and as a reference implementation. */
export function createMemoryStorage(options: MemoryStorageOptions = {}): MemoryStorage {
  return new MemoryStorage(options.rememberedRequestsMax ?? STORAGE_LIMITS.rememberedRequestsMax);
}

const CHUNK_BYTES = 256 * 1024;

export class MemoryStorage extends OfflineWrites implements Storage {
  readonly stateKind = "graph";
  readonly #window: number;
  #store = new MemoryStore();
  #rules: GraphRules;
  #engine: StateEngine<GraphRules>;
  #isDrivenByLog = false;
  #closed = false;
  #snapshot: MemoryContent | undefined;
  readonly content: ComparableContent = {
    fix: () => {
      this.#snapshot = new MemoryContent(this.#store);
      return this.#engine.position;
    },
    inspect: async (query) => {
      if (this.#snapshot === undefined) {
        throw new StateMachineError("STORAGE_FAILED", "no content snapshot is open");
      }
      return (await inspectContent(this.#snapshot, query, async () => {})) as never;
    },
    release: () => {
      this.#snapshot = undefined;
    },
    repair: (records, proof) => {
      const { content, counts } = repairMemory(this.#store, records, proof);
      this.#engine.recount(content.sums, { ...counts });
      return this.#engine.position;
    },
  };

  constructor(window: number) {
    super();
    this.#window = window;
    this.#rules = new GraphRules(this.#store, this.#store.tableRows);
    this.#engine = new StateEngine(this.#rules, this.#store, window);
  }

  applyBatch(entries: readonly Entry[]): readonly ApplyResult[] {
    this.#assertOpen();
    this.#isDrivenByLog = true;
    const results = this.#engine.apply(entries);
    this.#engine.flushRow();
    this.#store.dropApplied(this.#engine.position.index - this.#window);
    return results;
  }

  getWALPosition(): Position {
    return this.#engine.position;
  }

  format() {
    return this.#engine.format;
  }

  /** The start of the log, because the whole log is needed to rebuild the state on restart. */
  durablePosition(): Position {
    return NO_POSITION;
  }

  flush(): Position {
    return NO_POSITION;
  }

  setWALPosition(position: Position): void {
    if (this.#isDrivenByLog) throw drivenByLogError();
    this.#engine.setPosition(position);
  }

  digest(): Digest {
    return { position: this.#engine.position, shards: this.#engine.shards() };
  }

  /** Recomputes the digest from the records, ignoring their stored hashes. */
  recomputeDigest(): Digest {
    const { nodes, edges, indexes, tableRows } = this.#store;
    const content = {
      nodes: nodes.values(),
      edges: edges.values(),
      indexes: indexes.values(),
      tableRows: tableRows.all(),
    };
    return { position: this.#engine.position, shards: sumContent(content) };
  }

  async snapshot(): Promise<SnapshotReader> {
    this.#assertOpen();
    const bytes = encodeSnapshot(
      this.#store,
      this.#engine.state(),
      this.#engine.archive.toChunks(),
    );
    return {
      position: this.#engine.position,
      sizeBytes: bytes.length,
      chunks: async function* () {
        for (let at = 0; at < bytes.length; at += CHUNK_BYTES) {
          yield new Uint8Array(bytes.subarray(at, at + CHUNK_BYTES));
        }
      },
      close: async () => {},
    };
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<Position> {
    this.#assertOpen();
    const parts: Uint8Array[] = [];
    for await (const chunk of chunks) parts.push(chunk);
    const { store, state, archived } = decodeSnapshot(Buffer.concat(parts));
    const rules = new GraphRules(store, store.tableRows);
    const engine = new StateEngine(rules, store, this.#window);
    engine.load(state, store.rows, archived);
    this.#snapshot = undefined;
    this.#store = store;
    this.#rules = rules;
    this.#engine = engine;
    return engine.position;
  }

  async getNode(id: string, atLeast: Position) {
    this.#assertReadable(atLeast);
    const found = this.#store.node(id);
    return found === undefined ? undefined : toGraphNode(found);
  }

  async getEdge(id: string, atLeast: Position) {
    this.#assertReadable(atLeast);
    const found = this.#store.edge(id);
    return found === undefined ? undefined : toGraphEdge(found);
  }

  async findNodes(query: NodeQuery, atLeast: Position) {
    this.#assertReadable(atLeast);
    checkLimit(query.limit);
    if (query.ids !== undefined) {
      const found = remainingIds(query).flatMap((id) => this.#store.node(id) ?? []);
      return selectNodes(found, query);
    }
    const after = needsFullScan(query) ? "" : decodeCursor(query.cursor);
    const found = [...this.#store.nodes.values()]
      .filter((node) => after === "" || compareUtf8(node.id, after) > 0)
      .filter((node) => query.label === undefined || JSON.parse(node.labels).includes(query.label))
      .sort((a, b) => compareUtf8(a.id, b.id));
    return selectNodes(found, query);
  }

  async findEdges(query: EdgeQuery, atLeast: Position) {
    this.#assertReadable(atLeast);
    checkLimit(query.limit);
    const after = decodeCursor(query.cursor);
    const found = this.#store
      .edgesOf(query.nodeId, Number.POSITIVE_INFINITY)
      .filter((edge) => after === "" || compareUtf8(edge.id, after) > 0)
      .filter((edge) => matchesEdge(edge, query));
    return takePage(found, query, toGraphEdge);
  }

  async counts(atLeast: Position) {
    this.#assertReadable(atLeast);
    return this.#rules.counts;
  }

  async indexes(atLeast: Position) {
    this.#assertReadable(atLeast);
    return [...this.#store.indexes.values()]
      .filter((index) => !isDefinition(index))
      .map(({ label, property }) => ({ label, property }))
      .sort((a, b) => compareUtf8(a.label, b.label) || compareUtf8(a.property, b.property));
  }

  async users(atLeast: Position): Promise<readonly User[]> {
    this.#assertReadable(atLeast);
    const users = this.#store.tableRows.heads(USER_KEYSPACE).map(decodeUser);
    return users.sort((a, b) => compareUtf8(a.name, b.name));
  }

  async histories(atLeast: Position) {
    this.#assertReadable(atLeast);
    return this.#engine.state().histories ?? [];
  }

  async forks(atLeast: Position) {
    this.#assertReadable(atLeast);
    return this.#engine.state().forks ?? [];
  }

  async changes(after: LogIndex | Position, limit: number) {
    this.#assertOpen();
    checkLimit(limit);
    const state = this.#engine.state();
    const index = checkAfter(after, state, this.#window);
    return toChanges(
      this.#store.rows.filter((row) => row.lastIndex > index),
      index,
      limit,
      state,
    );
  }

  async close(): Promise<void> {
    this.#closed = true;
  }

  protected writeOffline(command: DecodedCommand) {
    this.#assertOpen();
    if (this.#isDrivenByLog) throw drivenByLogError();
    return toOperationResult(
      this.#engine.write((rules, version) => rules.prepareCommand(command, version)),
    );
  }

  #assertReadable(atLeast: Position): void {
    this.#assertOpen();
    checkApplied(this.#engine.position, atLeast);
  }

  #assertOpen(): void {
    if (this.#closed) throw new ReplicationError("CLOSED", "the storage is closed");
  }
}
