import { float, type NodeValue, type Value } from "../../values/index.js";
import type { WriteSet } from "../graph/write-set.js";
import { CYPHER_LIMITS } from "../limits.js";
import type { Counters, QueryContext } from "./context.js";

/** Values of the variables, by slot. */
export type Row = Value[];

/** Rows as they are made; null is a pause in which the caller may stop or do something else. */
export type Rows = Generator<Row | null, void, void>;

/** `retry`: the batch had a write conflict and runs again. An error fails the batch. */
export type CommitFailure = "retry" | Error;

const ITEMS_PER_STEP_LOG2 = 8;

/** One execution of a statement. */
export class Running {
  readonly writeSet: WriteSet;
  readonly counters: Counters = {
    nodesCreated: 0,
    nodesDeleted: 0,
    relationshipsCreated: 0,
    relationshipsDeleted: 0,
    propertiesSet: 0,
    labelsAdded: 0,
    labelsRemoved: 0,
  };
  /** Rows per step of the plan, when the statement is profiled. */
  readonly profile: Map<object, number> | undefined;
  /** Plans of the matches, made at their first row. */
  readonly plans = new Map<object, unknown>();
  /** Matches whose rows do not come in the order that their plan has. */
  readonly unordered = new Set<object>();
  /** The outer row that each running subquery started from, keyed by its imports. */
  readonly argumentRows = new Map<object, Row>();
  /** Values of expressions that are evaluated once per statement. */
  readonly constants = new Map<object, Value>();
  /** Set before a pause in which the caller commits what the draft holds. */
  commitWanted = false;
  /** Why that commit did not happen. */
  commitFailure: CommitFailure | undefined;
  /** Nodes deleted without DETACH: at the end none may have relationships. */
  readonly deletedNodes = new Map<string, NodeValue>();
  #steps = 0;

  constructor(
    readonly context: QueryContext,
    isProfiled: boolean,
  ) {
    this.writeSet = context.writeSet;
    this.profile = isProfiled ? new Map() : undefined;
  }

  /** For a plan: how many rows left a step, when that was counted. */
  rowsOf(step: object): { readonly rows?: number } {
    return this.profile === undefined ? {} : { rows: this.profile.get(step) ?? 0 };
  }

  /** Counts the rows that leave a step of a profiled statement. */
  counted(step: object, rows: Rows): Rows {
    return this.profile === undefined ? rows : countRows(step, rows, this.profile);
  }

  random(): Value {
    return float(this.context.random());
  }

  /** True once in a while: time for a pause. */
  isDue(): boolean {
    this.#steps += 1;
    if (this.#steps < CYPHER_LIMITS.stepsPerPause) return false;
    this.#steps = 0;
    return true;
  }

  /** Counts work in proportion to a list or string, so that the next pause comes sooner. */
  countWork<T extends Value>(value: T): T {
    if (typeof value === "string" || Array.isArray(value))
      this.#steps += value.length >>> ITEMS_PER_STEP_LOG2;
    return value;
  }

  /** Counts a step where nothing can be yielded; a cancelled statement ends here. */
  step(): void {
    if (this.isDue()) this.context.checkCancelled?.();
  }

  /** The rows of a query inside an expression, where a pause can only check for cancelling. */
  *uninterrupted(rows: Rows): Generator<Row, void, void> {
    for (const row of rows) {
      if (row === null) this.context.checkCancelled?.();
      else yield row;
    }
  }
}

function* countRows(step: object, rows: Rows, profile: Map<object, number>): Rows {
  for (const row of rows) {
    if (row !== null) profile.set(step, (profile.get(step) ?? 0) + 1);
    yield row;
  }
}
