import type { Compiler, PlanStep } from "./compile/compiler.js";
import { compileExpression, compilePredicate } from "./compile/expressions.js";
import { compilePatterns } from "./compile/patterns.js";
import {
  type CompiledQuery,
  compileExpressionQuery,
  compileQuery,
  hasTransactions,
  isWriting,
} from "./compile/queries.js";
import { Frame, Scope } from "./compile/scope.js";
import { CypherError } from "./errors.js";
import { Execution } from "./execution.js";
import { BUILT_IN_PROCEDURES } from "./functions/procedures.js";
import { BUILT_IN_FUNCTIONS } from "./functions/set.js";
import type { Draft } from "./graph/draft.js";
import { CYPHER_LIMITS } from "./limits.js";
import { findMatches } from "./match/find.js";
import { NamesInUse } from "./names-in-use.js";
import { type Notice, noticesOf } from "./notices.js";
import type { Query, SchemaCommand, Statement } from "./parser/ast.js";
import { parse, tooDeep } from "./parser/parse.js";
import type { Procedure, QueryContext } from "./run/context.js";
import { Running } from "./run/running.js";

export interface EngineOptions {
  /** Queries may call these with `CALL name(…)`. */
  readonly procedures?: Iterable<Procedure>;
}

/** Prepares queries and keeps the most recent ones. Pure: everything else comes with the context. */
export class CypherEngine {
  readonly #compiler: Compiler;
  /** The longest unused one first. */
  readonly #prepared = new Map<string, PreparedQuery>();

  constructor(options: EngineOptions = {}) {
    const procedures = new Map<string, Procedure>();
    for (const one of [...BUILT_IN_PROCEDURES, ...(options.procedures ?? [])])
      procedures.set(one.name.toLowerCase(), one);
    this.#compiler = createCompiler(procedures);
  }

  /**
   * Parses and checks a statement; cheap when it was prepared before.
   * @throws CypherError with the place in the text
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

/** A statement that is ready to run as often as wanted. */
export class PreparedQuery {
  readonly mode: Statement["mode"];
  /** Names of the result's columns. */
  readonly columns: readonly string[];
  /** Whether running it can change the graph. */
  readonly writes: boolean;
  /** Commits by itself with `CALL { … } IN TRANSACTIONS`; not possible inside a transaction. */
  readonly commitsItself: boolean;
  /** An index or constraint to create or drop, which the caller does; nothing is run. */
  readonly command: SchemaCommand | undefined;
  readonly #compiled: CompiledQuery | undefined;
  readonly #frame = new Frame();
  readonly #query: Query | undefined;
  /** Those of names go once something has had the name. */
  #notices: readonly Notice[] | undefined;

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
    this.columns = this.#compiled?.columns.map(({ name }) => name) ?? [];
    this.writes = command !== undefined || (query !== undefined && isWriting(compiler, query));
    this.commitsItself = query?.parts.some(({ clauses }) => hasTransactions(clauses)) ?? false;
  }

  /** Begins to run it; nothing happens before the first `advance`. */
  start(context: QueryContext): Execution {
    const running = new Running(context, this.mode === "profile");
    const compiled = this.mode === "explain" ? undefined : this.#compiled;
    return new Execution(this.text, compiled, this.#frame, running, () => this.plan(running));
  }

  /** What its author may not have meant, over the graph that it has been run on. */
  notices({ source, isClean }: Draft): readonly Notice[] {
    this.#notices ??= this.#query === undefined ? [] : noticesOf(this.#query, this.text);
    if (this.#notices.length === 0) return this.#notices;
    const names = new NamesInUse(source);
    const told: Notice[] = [];
    this.#notices = this.#notices.filter((notice) => {
      const has = names.has(notice);
      // What the transaction has written may have the name.
      if (has === false && (isClean || notice.kind === "CartesianProduct"))
        told.push({ ...notice, nearest: names.nearest(notice) });
      return has !== true;
    });
    return told;
  }

  /** @param running chooses the indexes; without it, only the clauses are told */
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
