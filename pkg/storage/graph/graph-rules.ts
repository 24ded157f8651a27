import type { JsonValue } from "../../base/index.js";
import { CommandType } from "../../replication/command.js";
import type { DigestSums } from "../digest-sums.js";
import type { Envelope, Refusal } from "../envelope.js";
import { isInForce, LEVEL_FIRST } from "../format-level.js";
import { isSliceable, stepsOf } from "../short-commands.js";
import { inOneGo, inSlices, type Slices } from "../slices.js";
import {
  type Counts,
  type Prepared,
  type PreparedSlices,
  type ReadCommand,
  refusedCommand,
  type StateRules,
} from "../state-engine.js";
import { readRows } from "../tables/row-rules.js";
import type { RowStore } from "../tables/row-store.js";
import { applyOperations, tooMuchChanged } from "./apply-operations.js";
import { type DecodedCommand, readCommand } from "./commands.js";
import { hasSameEntries } from "./definitions.js";
import { type Change, Draft, type GraphView } from "./draft.js";
import { effectsText, resultsText } from "./effects.js";
import type { OperationResult } from "./graph.js";
import type { EdgeRecord, IndexRecord, NodeRecord } from "./records.js";

/**
 * Storage of the graph. A `change…` method is called once for each record that a command changed.
 */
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
}

/** The command semantics of the graph, independent of the store implementation. */
export class GraphRules implements StateRules {
  level: number = LEVEL_FIRST;
  readonly #store: GraphStore;
  readonly #rows: RowStore | undefined;
  readonly #known = {
    edgesOf: (id: string, limit: number) => this.#store.edgesOf(id, limit).length,
    isIndexed: (label: string, property: string) =>
      this.#store.index(label, property) !== undefined,
  };
  #nodes = 0;
  #edges = 0;

  /** @param rows - storage of SQL tables; omitted if the store has none */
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

  read(envelope: Envelope): ReadCommand {
    const isOfTables = envelope.type === CommandType.rows && isInForce("tables", this.level);
    if (isOfTables && this.#rows !== undefined && envelope.refusal === undefined)
      return readRows(this.#rows, envelope.data);
    const command = readCommand(envelope, this.level);
    const { operations } = command;
    return {
      steps: () => stepsOf(operations, this.#known),
      prepare: (index) => this.prepareCommand(command, index),
      sliced: () =>
        isSliceable(operations, this.#known)
          ? { steps: operations.length, prepare: (index) => this.#prepareInSlices(command, index) }
          : undefined,
    };
  }

  /** @param version - the version of the records that the command writes */
  prepareCommand(command: DecodedCommand, version: number): Prepared {
    if (command.refusal !== undefined) return refusedCommand(command.refusal);
    const draft = new Draft(this.#store);
    return this.#toPrepared(draft, inOneGo(applyOperations(draft, command, version, this.level)));
  }

  *#prepareInSlices(command: DecodedCommand, version: number): Slices<PreparedSlices> {
    const draft = new Draft(this.#store);
    const applied =
      command.refusal ?? (yield* applyOperations(draft, command, version, this.level));
    return {
      ...this.#toPrepared(draft, applied),
      commit: (digest) => this.#commitInSlices(draft, digest),
    };
  }

  #toPrepared(draft: Draft, applied: readonly OperationResult[] | Refusal): Prepared {
    if ("code" in applied) return refusedCommand(applied);
    const effects = effectsText(draft);
    if (effects === undefined) return refusedCommand(tooMuchChanged().refusal);
    return {
      outcome: { ok: true, value: applied as unknown as JsonValue },
      valueText: resultsText(applied),
      effects,
      commit: (digest) => this.commit(draft, digest),
    };
  }

  /** Applies a write set to the store, the counts and the digest. */
  commit(draft: Draft, digest: DigestSums): void {
    for (const [id, change] of draft.edges) this.#commitEdge(id, change, digest);
    for (const [id, change] of draft.nodes) this.#commitNode(id, change, digest);
    this.#commitIndexes(draft, digest);
  }

  *#commitInSlices(draft: Draft, digest: DigestSums): Slices {
    yield* inSlices(draft.edges, ([id, change]) => this.#commitEdge(id, change, digest));
    yield* inSlices(draft.nodes, ([id, change]) => this.#commitNode(id, change, digest));
    this.#commitIndexes(draft, digest);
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

  #commitIndexes(draft: Draft, digest: DigestSums): void {
    if (draft.indexes.size === 0) return;
    const isGradual = isInForce("gradualIndexes", this.level);
    const changes = [...draft.indexes.values()].filter(({ before, after }) => before !== after);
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
