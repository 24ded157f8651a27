import type { EntityKind } from "../../../storage/keyed-graph.ts";
import type { Value } from "../../../storage/values/index.ts";
import type { FunctionSet } from "../functions/definition.ts";
import type { Assignment, Expr, Pipeline, Variable } from "../planner/plan.ts";
import type { Procedure } from "../procedure.ts";
import type { Cursor, Operator } from "./cursor.ts";
import type { ExecutionState, Row } from "./state.ts";

export type Evaluate = (row: Row, run: ExecutionState) => Value;
export type Test = (row: Row, run: ExecutionState) => boolean;

/** Creates the cursor of a pipeline. The caller opens it. */
export type CursorFactory = (run: ExecutionState) => Cursor;

/** The variables that an operator must save with a row that it buffers. */
export interface Live {
  /** Of an input row. */
  before(): readonly Variable[];
  /** Of a row that it produces. */
  after(): readonly Variable[];
}

/** Turns a plan into closures, once for all of its executions. */
export interface Compiler {
  readonly functions: FunctionSet;
  readonly procedures: ReadonlyMap<string, Procedure>;
  expression(expression: Expr): Evaluate;
  /** Like `expression`, but a variable gives what its slot holds, which may be a key. */
  stored(expression: Expr): Evaluate;
  /** True if all predicates are. They are tested in order. */
  test(predicates: readonly Expr[]): Test;
  /** Performs assignments in order. */
  assign(assignments: readonly Assignment[]): (row: Row, run: ExecutionState) => void;
  /** @param afterEach - follows each of its steps */
  pipeline(pipeline: Pipeline, afterEach?: Operator): CursorFactory;
  /** The index of a property for `GraphView.property`. */
  column(entity: EntityKind, name: string): number;
  /** Whether the expression is a property that the plan passes to a similarity function. */
  isComparedVector(expression: Expr): boolean;
  /** State that is created at its first use in each execution. */
  local<T>(create: (run: ExecutionState) => T): (run: ExecutionState) => T;
}
