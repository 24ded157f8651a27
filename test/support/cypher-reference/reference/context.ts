import type { Graph, Value } from "../graph.ts";
import type { Clause, Parameters } from "../query.ts";

export type Row = Readonly<Record<string, Value>>;

/** The reference cannot judge the query: it is too expensive, or its result is not determined. */
export class Undecided extends Error {}

const STEPS_MAX = 30_000;

/** The input of one evaluation, and its budget. */
export class Context {
  readonly graph: Graph;
  readonly parameters: Parameters;
  /** Evaluates a subquery. Passed in because clauses and expressions are mutually recursive. */
  readonly runClauses: (clauses: readonly Clause[], input: Row[], context: Context) => Row[];
  /** Stands for the result of a division by zero. */
  readonly substitute: bigint | null;
  hasDividedByZero = false;
  #steps = 0;

  constructor(
    graph: Graph,
    parameters: Parameters,
    runClauses: (clauses: readonly Clause[], input: Row[], context: Context) => Row[],
    substitute: bigint | null,
  ) {
    this.graph = graph;
    this.parameters = parameters;
    this.runClauses = runClauses;
    this.substitute = substitute;
  }

  step(): void {
    this.#steps += 1;
    if (this.#steps > STEPS_MAX) throw new Undecided("too many steps");
  }
}

export function lookUp(row: Row, variable: string): Value {
  const value = row[variable];
  if (value === undefined) throw new Error(`the generator used the unbound variable ${variable}`);
  return value;
}
