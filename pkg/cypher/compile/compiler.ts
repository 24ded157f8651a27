import type { Value } from "../../values/index.js";
import type { Expression, PathPattern, Query } from "../parser/ast.js";
import type { Procedure } from "../run/context.js";
import type { Row, Rows, Running } from "../run/running.js";
import type { Scope } from "./scope.js";
import type { StaticType } from "./types.js";

export type Evaluate = (row: Row, run: Running) => Value;

/** An expression, ready to run. */
export interface Compiled {
  readonly evaluate: Evaluate;
  readonly type: StaticType;
  /** Its value, if it is the same for every row and run. */
  readonly constant?: Value;
}

/** One part of a plan as people read it. */
export interface PlanStep {
  readonly operator: string;
  readonly details: string;
  readonly children: readonly PlanStep[];
  /** When profiled. */
  readonly rows?: number;
}

/** Turns rows into rows. */
export interface Operator {
  readonly name: string;
  execute(input: Rows, run: Running): Rows;
  /** Asked when a plan is shown; the choice of indexes depends on the graph. */
  describe(run: Running | undefined): readonly PlanStep[];
}

/** A query inside another, which sees the outer row. */
export interface Nested {
  execute(row: Row, run: Running): Rows;
  /** Slots in its rows that hold the columns; none without RETURN. */
  readonly columns: readonly {
    readonly name: string;
    readonly slot: number;
    readonly type: StaticType;
  }[];
  describe(run: Running | undefined): readonly PlanStep[];
}

/** The functions that a query can call; found without regard to case. */
export interface FunctionSet {
  find(name: string): FunctionDefinition | undefined;
  readonly names: readonly string[];
}

export interface FunctionParameter {
  readonly name: string;
  /** Absent: anything. Others are refused before the query runs where that can be known. */
  readonly kinds?: readonly StaticType["kind"][];
  readonly optional?: boolean;
  /** Takes any number of values from here on. */
  readonly rest?: boolean;
}

export interface FunctionDefinition {
  readonly name: string;
  readonly category: string;
  readonly description: string;
  readonly parameters: readonly FunctionParameter[];
  readonly returns: StaticType;
  /** Called with nulls too; otherwise one null argument gives null. */
  readonly takesNull?: boolean;
  readonly aggregating?: boolean;
  /** Its result differs with each call. */
  readonly volatile?: boolean;
  call(values: readonly Value[], run: Running): Value;
}

/**
 * What the parts of the compiler need from each other: expressions hold patterns and queries, which
 * hold expressions.
 */
export interface Compiler {
  /** Known while compiling; a procedure is found again when the query runs. */
  readonly procedures: ReadonlyMap<string, Procedure>;
  readonly functions: FunctionSet;
  expression(expression: Expression, scope: Scope): Compiled;
  /** The same where a truth value is asked for; there alone a pattern may stand by itself. */
  predicate(expression: Expression, scope: Scope): Compiled;
  /** Finds a pattern from one row; new variables are declared in the scope. */
  pattern(pattern: PathPattern, where: Expression | undefined, scope: Scope): Nested;
  /** Reads only; sees the scope's variables. */
  subquery(query: Query, scope: Scope): Nested;
}
