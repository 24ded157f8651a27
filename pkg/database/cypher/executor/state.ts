import type { Key } from "../../../storage/keyed-graph.ts";
import { float, type Value } from "../../../storage/values/index.ts";
import { ChangeLimitError } from "../change-limit.ts";
import type { Counters, QueryContext } from "../context.ts";
import type { CreationColumns } from "../graph/creation-columns.ts";
import { GraphView, type PropertyColumn } from "../graph/graph-view.ts";
import type { WriteSet } from "../graph/write-set.ts";
import { CYPHER_LIMITS } from "../limits.ts";
import type { Pipeline, Step } from "../planner/plan.ts";
import { MemoryTracker, Reservation } from "./memory.ts";
import { Profiler } from "./profiler.ts";

/** The values of all variables, by slot. A statement has one row, which its operators overwrite. */
export type Row = Value[];

/** `retry`: the batch had a write conflict and runs again. An error fails the batch. */
export type CommitFailure = "retry" | Error;

/** What the executor needs to know about a plan besides its operators. */
export interface PlanShape {
  readonly width: number;
  readonly columns: readonly PropertyColumn[];
  /** It has a DELETE, which may take back what it has created. */
  readonly deletes: boolean;
}

const ITEMS_PER_STEP_LOG2 = 8;

export class ExecutionState {
  readonly context: QueryContext;
  readonly writeSet: WriteSet;
  readonly graph: GraphView;
  readonly row: Row;
  readonly memory: MemoryTracker;
  /** The memory of what the statement has added to the write set. */
  readonly written: Reservation;
  readonly counters: Counters = {
    nodesCreated: 0,
    nodesDeleted: 0,
    relationshipsCreated: 0,
    relationshipsDeleted: 0,
    propertiesSet: 0,
    labelsAdded: 0,
    labelsRemoved: 0,
  };
  /** Defined if the statement is profiled. */
  readonly profiler: Profiler | undefined;
  /** State that compiled expressions keep for one execution, at positions that the compiler assigns. */
  readonly locals: unknown[] = [];
  /** Called when the execution ends. */
  readonly cleanups: (() => void)[] = [];
  /** The rows that have reached each presorted sort, by the slot of its index range. */
  readonly sortedRows: number[] = [];
  /** A lenient test has failed with an error. */
  hasDeferredError = false;
  /** For a running sort or join: false for a value of its `runtimeFilter` that it would discard. */
  runtimeFilters: Map<Step | Pipeline, (value: Value) => boolean> | undefined;
  /** Set before a pause in which the caller commits the write set. */
  commitWanted = false;
  /** Why that commit did not happen. */
  commitFailure: CommitFailure | undefined;
  /** The entities from which a columnar CREATE fills `creations` instead of the write set. */
  columnarMin = Infinity;
  creations: CreationColumns | undefined;
  /** Nodes deleted without DETACH. None may have relationships at the end. */
  deletedNodes: Key[] = [];
  /** The items that expressions have compared or hashed without counting a step for each. */
  probes = 0;
  readonly #deletes: boolean;
  readonly #workBefore: number;
  /** The steps since the last pause, and before it. */
  #steps = 0;
  #earlierSteps = 0;

  constructor(context: QueryContext, { width, columns, deletes }: PlanShape, isProfiled: boolean) {
    this.context = context;
    this.writeSet = context.writeSet;
    this.graph = new GraphView(context.writeSet, columns);
    this.row = new Array<Value>(width).fill(null);
    this.memory = new MemoryTracker(context.memory);
    this.written = new Reservation(this.memory);
    this.profiler = isProfiled ? new Profiler(context.writeSet) : undefined;
    this.#deletes = deletes;
    this.#workBefore = context.writeSet.work;
  }

  get work(): number {
    return this.#earlierSteps + this.#steps + this.probes + this.writeSet.work - this.#workBefore;
  }

  setRuntimeFilter(owner: Step | Pipeline, accepts: (value: Value) => boolean): void {
    this.runtimeFilters ??= new Map();
    this.runtimeFilters.set(owner, accepts);
  }

  random(): Value {
    return float(this.context.random());
  }

  /** Counts steps for a caller that cannot pause itself. True if it should return to one that can. */
  addSteps(steps: number): boolean {
    this.#steps += steps;
    return this.#steps >= CYPHER_LIMITS.stepsPerPause;
  }

  /** Counts steps. True once in a while, when the caller should pause. */
  isDue(steps = 1): boolean {
    if (!this.addSteps(steps)) return false;
    this.#earlierSteps += this.#steps;
    this.#steps = 0;
    return true;
  }

  /** Counts work in proportion to a list or string, so that the next pause comes sooner. */
  countWork<T extends Value>(value: T): T {
    if (typeof value === "string" || Array.isArray(value))
      this.#steps += value.length >>> ITEMS_PER_STEP_LOG2;
    return value;
  }

  /** Counts steps that were taken at once, so that the next pause comes sooner. */
  countSteps(steps: number): void {
    this.#steps += steps;
  }

  /** Counts a step where nothing can pause. A cancelled statement ends here. */
  step(): void {
    if (this.isDue()) this.context.checkCancelled?.();
  }

  /**
   * Fails as soon as the transaction is certain to change too many entities.
   * @param creating - entities that are about to be created
   * @param deleting - stored entities that are about to be deleted, and have no entry yet
   */
  checkChanges(creating = 0, deleting = 0): void {
    const { nodes, edges } = this.writeSet;
    const { changesMax = Infinity } = this.context;
    const created = this.#deletes ? 0 : nodes.createdCount + edges.createdCount + creating;
    if (nodes.storedCount + edges.storedCount + created + deleting <= changesMax) return;
    throw new ChangeLimitError(changesMax, this.#deletes ? "delete" : "write");
  }

  close(): void {
    for (const cleanup of this.cleanups.splice(0)) cleanup();
    this.memory.close();
  }
}
