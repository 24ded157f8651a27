import type { ValueMap } from "../values/index.js";
import { bindCommand } from "./compile/command-parameters.js";
import type { Compiler, PlanStep } from "./compile/compiler.js";
import { compileExpression, compilePredicate } from "./compile/expressions.js";
import { compilePatterns } from "./compile/patterns.js";
import {
  type CompiledQuery,
  compileExpressionQuery,
  compileQuery,
  hasTransactions,
  isWriting,
  listsTransactions,
} from "./compile/queries.js";
import { Frame, Scope } from "./compile/scope.js";
import { CypherError, positionOf } from "./errors.js";
import { Execution } from "./execution.js";
import { BUILT_IN_PROCEDURES } from "./functions/procedures.js";
import { BUILT_IN_FUNCTIONS } from "./functions/registry.js";
import type { WriteSet } from "./graph/write-set.js";
import { CYPHER_LIMITS } from "./limits.js";
import { findMatches } from "./match/find.js";
import { NamesInUse } from "./names-in-use.js";
import { type Notice, noticesOf } from "./notices.js";
import type { Query, SchemaCommand, Statement } from "./parser/ast.js";
import { parse, tooDeep } from "./parser/parse.js";
import type { Procedure, QueryContext } from "./run/context.js";
import { Running } from "./run/running.js";

export interface EngineOptions {
  /** Additional procedures that queries can invoke with `CALL name(…)`. */
  readonly procedures?: Iterable<Procedure>;
}

/**
 * Prepares queries and keeps them in an LRU cache. Performs no I/O: the graph, clock and randomness
 * come from the query context.
 */
export class CypherEngine {
  readonly #compiler: Compiler;
  /** The cache of prepared queries by query text, least recently used first. */
  readonly #prepared = new Map<string, PreparedQuery>();

  constructor(options: EngineOptions = {}) {
    const procedures = new Map<string, Procedure>();
    for (const one of [...BUILT_IN_PROCEDURES, ...(options.procedures ?? [])])
      procedures.set(one.name.toLowerCase(), one);
    this.#compiler = createCompiler(procedures);
  }

  /**
   * Parses and compiles a statement, or returns it from the cache.
   * @throws CypherError with its position in the query
   */
  prepare(text: string): PreparedQuery {
    const known = this.#prepared.get(text);
    if (known !== undefined) {
      this.#prepared.delete(text);
      this.#prepared.set(text, known);
      return known;
    }
    const prepared = new PreparedQuery(text, parse(text), this.#compiler);
    this.#prepared.set(text, prepared);
    const oldest = this.#prepared.keys().next().value;
    if (this.#prepared.size > CYPHER_LIMITS.preparedQueriesMax && oldest !== undefined) {
      this.#prepared.delete(oldest);
    }
    return prepared;
  }
}

function createCompiler(procedures: ReadonlyMap<string, Procedure>): Compiler {
  const compiler: Compiler = {
    procedures,
    functions: BUILT_IN_FUNCTIONS,
    expression: (expression, scope) => compileExpression(compiler, expression, scope),
    predicate: (expression, scope) => compilePredicate(compiler, expression, scope),
    pattern: (pattern, where, scope) => {
      const spec = compilePatterns(compiler, [pattern], where, scope);
      return { execute: findMatches(spec), columns: [], describe: () => [] };
    },
    subquery: (query, scope) => compileExpressionQuery(compiler, query, scope),
  };
  return compiler;
}

/** A compiled statement that can be executed any number of times. */
export class PreparedQuery {
  readonly mode: Statement["mode"];
  /** Names of the result's columns. */
  readonly columns: readonly string[];
  /** Whether the query can change the graph. */
  readonly writes: boolean;
  /**
   * True for `CALL { … } IN TRANSACTIONS`, which commits in batches and cannot run in an explicit
   * transaction.
   */
  readonly commitsItself: boolean;
  /** Whether it needs `Catalog.transactions` or `Catalog.terminate`. */
  readonly listsTransactions: boolean;
  /** Set for an index or constraint command, which the caller executes instead of the engine. */
  readonly command: SchemaCommand | undefined;
  readonly #compiled: CompiledQuery | undefined;
  readonly #frame = new Frame();
  readonly #query: Query | undefined;
  /**
   * Candidate warnings about the query. A warning about an unknown label, type or property is
   * discarded once the graph contains that name.
   */
  #notices: readonly Notice[] | undefined;
  /** Warnings that do not depend on the graph. */
  readonly #warnings: readonly Notice[];
  readonly #commandParameters: Statement["commandParameters"];

  constructor(
    readonly text: string,
    statement: Statement,
    compiler: Compiler,
  ) {
    const { mode, query, command } = statement;
    this.mode = mode;
    this.#query = query;
    this.command = command;
    this.#compiled = query && compileWhole(compiler, query, new Scope(this.#frame), text);
    this.#commandParameters = statement.commandParameters;
    const warnings = new Map(this.#frame.warnings.map((warning) => [warning.at, warning]));
    this.#warnings = [...warnings.values()].map(({ kind, subject, at }) => ({
      kind,
      subject,
      place: positionOf(text, at),
    }));
    this.columns = this.#compiled?.columns.map(({ name }) => name) ?? [];
    this.writes = command !== undefined || (query !== undefined && isWriting(compiler, query));
    this.commitsItself = query?.parts.some(({ clauses }) => hasTransactions(clauses)) ?? false;
    this.listsTransactions = query !== undefined && listsTransactions(query);
  }

  /** `command`, with its name and options filled in from the parameters. */
  commandWith(parameters: ValueMap): SchemaCommand | undefined {
    return this.command && bindCommand(this.command, this.#commandParameters ?? {}, parameters);
  }

  /** Creates an execution. No work is done before the first `advance`. */
  start(context: QueryContext): Execution {
    const running = new Running(context, this.mode === "profile");
    const compiled = this.mode === "explain" ? undefined : this.#compiled;
    return new Execution(this.text, compiled, this.#frame, running, () => this.plan(running));
  }

  /** Returns warnings about likely mistakes in the query, given the graph it ran on. */
  notices({ source, isClean }: Pick<WriteSet, "source" | "isClean">): readonly Notice[] {
    this.#notices ??= this.#query === undefined ? [] : noticesOf(this.#query, this.text);
    if (this.#notices.length === 0) return this.#warnings;
    const names = new NamesInUse(source);
    const warnings = [...this.#warnings];
    this.#notices = this.#notices.filter((notice) => {
      const has = names.has(notice);
      // Report an unknown label, type or property only if the transaction has no uncommitted
      // writes, because those could have introduced the name.
      if (has === false && (isClean || notice.kind === "CartesianProduct"))
        warnings.push({ ...notice, nearest: names.nearest(notice) });
      return has !== true;
    });
    return warnings;
  }

  /**
   * Returns the steps of the query plan.
   * @param running the execution state, whose available indexes determine the access paths
   */
  private plan(running: Running): readonly PlanStep[] {
    return this.#compiled?.operators.flatMap((one) => one.describe(running)) ?? [];
  }
}

function compileWhole(c: Compiler, query: Query, scope: Scope, text: string): CompiledQuery {
  try {
    return compileQuery(c, query, scope);
  } catch (error) {
    if (error instanceof CypherError) throw error.locate(text);
    if (error instanceof RangeError) throw tooDeep();
    throw error;
  }
}
