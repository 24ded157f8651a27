/** Generates a graph and a series of statements, with the results that the reference expects. */

import { seededRandom } from "../../../pkg/simulation/index.ts";
import { generateGraph, generateIndexes, generateParameters } from "./generator/data.ts";
import { SUBQUERIES } from "./generator/match.ts";
import { queryOf, readQuery } from "./generator/queries.ts";
import { type Feature, Source } from "./generator/source.ts";
import { writeQuery } from "./generator/writes.ts";
import type { Graph } from "./graph.ts";
import { printGraph, printQuery } from "./print.ts";
import type { Chain, Parameters, Query } from "./query.ts";
import { type Expected, runQuery } from "./reference/clauses.ts";
import { Undecided } from "./reference/context.ts";

export interface Statement {
  readonly kind: "read" | "write" | "audit";
  readonly text: string;
  readonly parameters: Parameters;
  /** False for autocommit, which may run beside an open transaction. */
  readonly inTransaction: boolean;
  /** The graph that the statement sees. */
  readonly graph: Graph;
  readonly expected: Expected;
  /** A division by zero is a correct outcome too. */
  readonly mayFail: boolean;
}

export type Step = Statement | { readonly kind: "begin" | "commit" | "rollback" };

export interface Scenario {
  /** Creates the graph and its indexes. */
  readonly setup: readonly string[];
  readonly steps: readonly Step[];
}

/** Returns the paths that match a chain. */
const pathsOf = (chain: Chain): Query =>
  queryOf({
    clauses: [{ kind: "match", optional: false, patterns: [{ variable: "p", chain }] }],
    result: {
      distinct: false,
      star: false,
      items: [{ alias: "p", value: { kind: "variable", name: "p" } }],
      orderBy: [],
    },
  });

/** Reads the whole graph after each write, so that a wrong write is reported where it happens. */
const AUDIT = pathsOf({
  first: {},
  steps: [
    {
      link: {
        kind: "variableLength",
        relationship: { direction: "out" },
        bounds: { min: 0, max: 1 },
      },
      node: {},
    },
  ],
});

/** Most random queries match nothing. The share to discard, by the rows that reach RETURN. */
const DISCARD_PERCENT = [92, 65];

const divides = (text: string): boolean => text.includes(" / ");

class ScenarioBuilder {
  readonly newSource: () => Source;
  readonly steps: Step[] = [];
  readonly #reads: { query: Query; parameters: Parameters }[] = [];
  /** Graphs are never changed in place, so that each statement keeps the one it saw. */
  #committed: Graph;
  #uncommitted: Graph | undefined;

  constructor(newSource: () => Source, graph: Graph) {
    this.newSource = newSource;
    this.#committed = graph;
  }

  /** Adds steps that include one generated statement. */
  advance(): void {
    const source = this.newSource();
    if (source.percent(10)) this.#beginOrEnd(source);
    for (;;) {
      try {
        if (this.#tryStatement(this.newSource())) return;
      } catch (error) {
        if (!(error instanceof Undecided)) throw error;
      }
    }
  }

  #beginOrEnd(source: Source): void {
    const kind = this.#uncommitted ? source.pick(["commit", "commit", "rollback"]) : "begin";
    this.steps.push({ kind });
    if (kind === "commit") this.#committed = this.#uncommitted!;
    this.#uncommitted = kind === "begin" ? this.#committed : undefined;
    if (kind !== "begin") this.steps.push(this.#statement("audit", AUDIT, {}, false));
  }

  #tryStatement(source: Source): boolean {
    const isOpen = this.#uncommitted !== undefined;
    const parameters = generateParameters(source);
    if (source.percent(isOpen ? 18 : 8)) {
      const query = writeQuery(source, this.#uncommitted ?? this.#committed);
      this.steps.push(this.#statement("write", query, parameters, isOpen));
      this.steps.push(this.#statement("audit", AUDIT, {}, isOpen));
      return true;
    }
    // Repeating a query, with the same or other parameters, exposes stale plans and cached results.
    const earlier =
      this.#reads.length > 0 && source.percent(15)
        ? source.pick(this.#reads.slice(-12))
        : undefined;
    const read =
      earlier && source.percent(60)
        ? earlier
        : { query: earlier?.query ?? readQuery(source), parameters };
    const statement = this.#statement(
      "read",
      read.query,
      read.parameters,
      // An error would end the transaction.
      isOpen && source.percent(80) && !divides(printQuery(read.query)),
    );
    if (!earlier && source.percent(DISCARD_PERCENT[statement.expected.inputRows] ?? 0))
      return false;
    this.#reads.push(read);
    this.steps.push(statement);
    return true;
  }

  #statement(
    kind: Statement["kind"],
    query: Query,
    parameters: Parameters,
    inTransaction: boolean,
  ): Statement {
    const graph = inTransaction ? this.#uncommitted! : this.#committed;
    const after = kind === "write" ? structuredClone(graph) : graph;
    const expected = runQuery(query, after, parameters);
    if (inTransaction) this.#uncommitted = after;
    else this.#committed = after;
    const text = printQuery(query);
    const mayFail = query.isGuarded ? expected.alternative !== undefined : divides(text);
    return { kind, text, parameters, inTransaction, graph, expected, mayFail };
  }
}

/** With the same seed and features, a shorter scenario is a prefix of a longer one. */
export function generateScenario(
  seed: number,
  statements: number,
  features: readonly Feature[],
): Scenario {
  const random = seededRandom(seed);
  const newSource = () => new Source(random, features, SUBQUERIES);
  const graph = generateGraph(newSource());
  // In random order, so that some indexes are backfilled and others maintained by the write.
  const setup = random.shuffle([printGraph(graph), ...generateIndexes(newSource())]);
  const builder = new ScenarioBuilder(newSource, graph);
  for (let count = 0; count < statements; count += 1) builder.advance();
  return { setup: [...setup, "CALL db.awaitIndexes()"], steps: builder.steps };
}
