import type { JsonValue } from "../../base/index.ts";
import { CommandType } from "../../replication/command.ts";
import type { Envelope, Refusal } from "../../replication/command-envelope.ts";
import { estimateCost, isSliceable } from "../apply/command-cost.ts";
import { isFeatureEnabled, LEVEL_FIRST } from "../apply/format-level.ts";
import { inSlices, runToCompletion, type Slices } from "../apply/slices.ts";
import {
  type Counts,
  type ParsedCommand,
  type Prepared,
  type PreparedSlices,
  refusedCommand,
  type StateRules,
} from "../apply/state-engine.ts";
import { hasSameEntries } from "../index/definitions.ts";
import type { DigestSums } from "../integrity/digest-sums.ts";
import { readRows } from "../tables/row-rules.ts";
import type { RowStore } from "../tables/row-store.ts";
import { isUserCommand, readUserCommand } from "../users/user-rules.ts";
import { applyOperations, writeSetTooLarge } from "./apply-operations.ts";
import { ColumnarBatch, type ColumnarView, isColumnarView } from "./columnar-apply.ts";
import { type DecodedCommand, readCommand } from "./commands.ts";
import { readCreationRows } from "./creation-batch.ts";
import { type CreationRows, countRows } from "./creations.ts";
import { effectsText, resultsText } from "./effects.ts";
import type { OperationResult } from "./graph.ts";
import type { EdgeRecord, IndexRecord, NodeRecord } from "./records.ts";
import { type Change, type GraphView, WriteSet } from "./write-set.ts";

/** Each `change…` method is called once for each record that a command changed. */
export interface GraphStore extends GraphView {
  changeNode(id: string, before: NodeRecord | undefined, after: NodeRecord | undefined): void;
  changeEdge(id: string, before: EdgeRecord | undefined, after: EdgeRecord | undefined): void;
  /**
   * Creates, drops or replaces an index.
   * @param isGradual - a new index may be backfilled in the background, and is unused until then
   */
  changeIndex(
    before: IndexRecord | undefined,
    after: IndexRecord | undefined,
    isGradual: boolean,
  ): void;
  /**
   * Runs `body` with its inserts batched. `body` must change each entity at most once, read no
   * entity and change no index.
   */
  batchInserts?(body: () => void): void;
}

/** From this many changed entities on, multi-row inserts are faster than single ones. */
const BATCHED_CHANGES_MIN = 64;

/** The command semantics of the graph, independent of the store implementation. */
export class GraphRules implements StateRules {
  level: number = LEVEL_FIRST;
  readonly #store: GraphStore;
  readonly #rows: RowStore | undefined;
  readonly #stats = {
    edgesOf: (id: string, limit: number) => this.#store.edgesOf(id, limit).length,
    isIndexed: (label: string, property: string) =>
      this.#store.index(label, property) !== undefined,
  };
  #nodes = 0;
  #edges = 0;

  /** @param rows - storage of SQL tables and users; omitted if the store has none */
  constructor(store: GraphStore, rows?: RowStore) {
    this.#store = store;
    this.#rows = rows;
  }

  get counts(): { readonly nodes: number; readonly edges: number } {
    return { nodes: this.#nodes, edges: this.#edges };
  }

  set counts(counts: Counts) {
    this.#nodes = counts.nodes ?? 0;
    this.#edges = counts.edges ?? 0;
  }

  prepare(envelope: Envelope, index: number): Prepared {
    return this.read(envelope).prepare(index);
  }

  read(envelope: Envelope): ParsedCommand {
    const isRowCommand =
      envelope.type === CommandType.rows && isFeatureEnabled("tables", this.level);
    if (isRowCommand && this.#rows !== undefined && envelope.refusal === undefined)
      return readRows(this.#rows, envelope.data, this.level);
    if (this.#rows !== undefined && isUserCommand(envelope, this.level))
      return readUserCommand(this.#rows, envelope.data, this.level);
    const store = this.#store;
    if (isColumnarView(store)) {
      const rows = readCreationRows(envelope, this.level);
      if (rows !== undefined) return this.#columnarCommand(store, rows, envelope);
    }
    const command = readCommand(envelope, this.level);
    const { operations } = command;
    return {
      cost: () => estimateCost(operations, this.#stats),
      prepare: (index) => this.prepareCommand(command, index),
      sliced: () =>
        isSliceable(operations, this.#stats)
          ? { cost: operations.length, prepare: (index) => this.#prepareInSlices(command, index) }
          : undefined,
    };
  }

  #columnarCommand(store: ColumnarView, rows: CreationRows, envelope: Envelope): ParsedCommand {
    const cost = countRows(rows);
    const prepare = (index: number): Slices<PreparedSlices> =>
      this.#prepareColumnar(new ColumnarBatch(store, rows, index), envelope, index);
    return {
      cost: () => cost,
      prepare: (index) => {
        const prepared = runToCompletion(prepare(index));
        return { ...prepared, commit: (digest) => runToCompletion(prepared.commit(digest)) };
      },
      sliced: () => ({ cost, prepare }),
    };
  }

  *#prepareColumnar(
    batch: ColumnarBatch,
    envelope: Envelope,
    version: number,
  ): Slices<PreparedSlices> {
    const lazyEffects = yield* batch.check();
    if (lazyEffects === undefined)
      return yield* this.#prepareInSlices(readCommand(envelope, this.level), version);
    const commit = (digest: DigestSums): Slices =>
      batch.write(
        (after) => this.#commitNode(after.id, { before: undefined, after }, digest),
        (after) => this.#commitEdge(after.id, { before: undefined, after }, digest),
        this.#store.batchInserts?.bind(this.#store),
      );
    return {
      outcome: { ok: true, value: [] },
      valueText: "[]",
      effects: "[]",
      lazyEffects,
      commit,
    };
  }

  /** Evaluates a command into a write set, whose records get `version`. Commits nothing. */
  prepareCommand(command: DecodedCommand, version: number): Prepared {
    if (command.refusal !== undefined) return refusedCommand(command.refusal);
    const writeSet = new WriteSet(this.#store);
    return this.#toPrepared(
      writeSet,
      runToCompletion(applyOperations(writeSet, command, version, this.level)),
    );
  }

  *#prepareInSlices(command: DecodedCommand, version: number): Slices<PreparedSlices> {
    const writeSet = new WriteSet(this.#store);
    const applied =
      command.refusal ?? (yield* applyOperations(writeSet, command, version, this.level));
    return {
      ...this.#toPrepared(writeSet, applied),
      commit: (digest) => this.#commitInSlices(writeSet, digest),
    };
  }

  #toPrepared(writeSet: WriteSet, applied: readonly OperationResult[] | Refusal): Prepared {
    if ("code" in applied) return refusedCommand(applied);
    const effects = effectsText(writeSet);
    if (effects === undefined) return refusedCommand(writeSetTooLarge().refusal);
    return {
      outcome: { ok: true, value: applied as unknown as JsonValue },
      valueText: resultsText(applied),
      effects,
      commit: (digest) => this.commit(writeSet, digest),
    };
  }

  /** Applies a write set to the store, and updates the record counts and the state digest. */
  commit(writeSet: WriteSet, digest: DigestSums): void {
    if (writeSet.nodes.size + writeSet.edges.size >= BATCHED_CHANGES_MIN) {
      runToCompletion(this.#commitInSlices(writeSet, digest));
      return;
    }
    for (const [id, change] of writeSet.nodes) this.#commitNode(id, change, digest);
    for (const [id, change] of writeSet.edges) this.#commitEdge(id, change, digest);
    this.#commitIndexes(writeSet, digest);
  }

  *#commitInSlices(writeSet: WriteSet, digest: DigestSums): Slices {
    const batched = this.#store.batchInserts?.bind(this.#store);
    yield* inSlices(
      writeSet.nodes,
      ([id, change]) => this.#commitNode(id, change, digest),
      batched,
    );
    yield* inSlices(
      writeSet.edges,
      ([id, change]) => this.#commitEdge(id, change, digest),
      batched,
    );
    this.#commitIndexes(writeSet, digest);
  }

  #commitEdge(id: string, { before, after }: Change<EdgeRecord>, digest: DigestSums): void {
    if (before === after) return;
    this.#edges += count(after) - count(before);
    digest.changeEdge(id, before, after);
    this.#store.changeEdge(id, before, after);
  }

  #commitNode(id: string, { before, after }: Change<NodeRecord>, digest: DigestSums): void {
    if (before === after) return;
    this.#nodes += count(after) - count(before);
    digest.changeNode(id, before, after);
    this.#store.changeNode(id, before, after);
  }

  #commitIndexes(writeSet: WriteSet, digest: DigestSums): void {
    if (writeSet.indexes.size === 0) return;
    const isGradual = isFeatureEnabled("gradualIndexes", this.level);
    const changes = [...writeSet.indexes.values()].filter(({ before, after }) => before !== after);
    const dropped = new Set(changes.flatMap(({ before }) => before ?? []));
    for (const { before, after } of changes) {
      digest.changeIndex(before, after);
      if (after === undefined) continue;
      const known = before ?? [...dropped].find((one) => hasSameEntries(one, after));
      if (known !== undefined) dropped.delete(known);
      this.#store.changeIndex(known, after, isGradual);
    }
    for (const index of dropped) this.#store.changeIndex(index, undefined, isGradual);
  }
}

function count(record: unknown): number {
  return record === undefined ? 0 : 1;
}
