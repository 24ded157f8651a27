import { type Binder, pipeline } from "./binder/binder.ts";
import { bindOptions, withArguments } from "./binder/command-arguments.ts";
import { dependenciesOf } from "./binder/dependencies.ts";
import { describesServer, listsUsers, worksOnSystem } from "./binder/graph-access.ts";
import {
  bindQuery,
  createBinder,
  hasTransactions,
  isWriting,
  listsTransactions,
} from "./binder/queries.ts";
import { Frame, Scope } from "./binder/scope.ts";
import type { Dependencies, QueryContext } from "./context.ts";
import type { CsvReads } from "./csv-notices.ts";
import { CypherError, positionOf } from "./errors.ts";
import { Execution } from "./execution.ts";
import type { CompiledPlan } from "./executor/compile-plan.ts";
import { BUILT_IN_PROCEDURES } from "./functions/procedures.ts";
import { BUILT_IN_FUNCTIONS } from "./functions/registry.ts";
import type { WriteSet } from "./graph/write-set.ts";
import { CYPHER_LIMITS } from "./limits.ts";
import { NamesInUse } from "./names-in-use.ts";
import { type Notice, noticesOf } from "./notices.ts";
import type { RuleName } from "./optimizer/optimize.ts";
import type {
  CommandArguments,
  Query,
  SchemaCommand,
  Statement,
  UserCommand,
} from "./parser/ast.ts";
import { parse, tooDeep } from "./parser/parse.ts";
import { PlanCache } from "./plan-cache.ts";
import { contains } from "./planner/traversal.ts";
import type { Procedure } from "./procedure.ts";
import { mayReadRelationships } from "./relationship-reads.ts";

/** A longer query stays cached only until a garbage collection. */
const RETAINED_CHARS_MAX = 64 * 1024;

export interface EngineOptions {
  /** Additional procedures that queries can invoke with `CALL name(…)`. */
  readonly procedures?: Iterable<Procedure>;
  /** Optimizer rules that are not applied. No result depends on them. */
  readonly disabledRules?: Iterable<RuleName>;
  /** Limits the tokens of a statement, and the characters of the cached ones. Unlimited by default. */
  readonly tokensMax?: number;
}

/**
 * Prepares queries and keeps them in an LRU cache. Performs no I/O: the graph, clock and randomness
 * come from the query context.
 */
export class CypherEngine {
  readonly #binder: Binder;
  readonly #disabledRules: ReadonlySet<RuleName>;
  /** The cache of prepared queries by query text, least recently used first. */
  readonly #prepared = new Map<string, PreparedQuery | WeakRef<PreparedQuery>>();
  #cachedChars = 0;
  readonly #tokensMax: number;

  constructor(options: EngineOptions = {}) {
    const procedures = new Map<string, Procedure>();
    for (const one of [...BUILT_IN_PROCEDURES, ...(options.procedures ?? [])])
      procedures.set(one.name.toLowerCase(), one);
    this.#binder = createBinder(procedures, BUILT_IN_FUNCTIONS);
    this.#disabledRules = new Set(options.disabledRules);
    this.#tokensMax = options.tokensMax ?? Infinity;
  }

  /**
   * Parses and binds a statement, or returns it from the cache.
   * @throws CypherError with its position in the query
   */
  prepare(text: string): PreparedQuery {
    const entry = this.#prepared.get(text);
    if (entry !== undefined) {
      this.#prepared.delete(text);
      const known = entry instanceof PreparedQuery ? entry : entry.deref();
      if (known !== undefined) {
        this.#prepared.set(text, entry);
        return known;
      }
      this.#cachedChars -= text.length;
    }
    this.#evictFor(text);
    const prepared = new PreparedQuery(
      text,
      parse(text, this.#tokensMax),
      this.#binder,
      this.#disabledRules,
    );
    // The text of a user command may hold a password, which must not stay in memory.
    if (prepared.userCommand !== undefined) return prepared;
    this.#prepared.set(text, text.length > RETAINED_CHARS_MAX ? new WeakRef(prepared) : prepared);
    this.#cachedChars += text.length;
    return prepared;
  }

  /** Evicts before parsing, so that the trees of two large statements never fill the heap together. */
  #evictFor(text: string): void {
    for (const oldest of this.#prepared.keys()) {
      const fits = this.#cachedChars + text.length <= this.#tokensMax;
      if (fits && this.#prepared.size < CYPHER_LIMITS.preparedQueriesMax) return;
      this.#prepared.delete(oldest);
      this.#cachedChars -= oldest.length;
    }
  }
}

/** A bound statement that can be executed any number of times. */
export class PreparedQuery {
  readonly text: string;
  readonly mode: Statement["mode"];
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
  /** Whether it needs `Catalog.databases` or `Catalog.currentUser`. */
  readonly describesServer: boolean;
  /** Whether it needs `Catalog.users` or `Catalog.roles`. */
  readonly listsUsers: boolean;
  /** Whether it needs `Catalog.conflicts`. */
  readonly listsConflicts: boolean;
  /** Whether it needs `Catalog.resolveConflict`. */
  readonly resolvesConflict: boolean;
  /** Set for a command about users, which the caller executes instead of the engine. */
  readonly userCommand: UserCommand | undefined;
  /** The database that its USE clause selects. */
  readonly database: Statement["database"];
  /** Set for an index or constraint command, which the caller executes instead of the engine. */
  readonly command: SchemaCommand | undefined;
  /** True for a command, and for a query that calls a procedure of the mode `schema`. */
  readonly changesSchema: boolean;
  readonly #plans: PlanCache;
  readonly #binder: Binder;
  readonly #query: Query | undefined;
  /**
   * Candidate warnings about the query. A warning about an unknown label, type or property is
   * discarded once the graph contains that name.
   */
  #notices: readonly Notice[] | undefined;
  /** Warnings that do not depend on the graph. */
  readonly #warnings: readonly Notice[];
  readonly #commandArguments: CommandArguments;
  #dependencies: Dependencies | undefined;

  constructor(
    text: string,
    statement: Statement,
    binder: Binder,
    disabledRules: ReadonlySet<RuleName>,
  ) {
    this.text = text;
    const { mode, query, command, commandArguments = {} } = statement;
    this.mode = mode;
    this.#query = query;
    this.command = command;
    const frame = new Frame();
    const scope = new Scope(frame);
    const { steps, columns } = located(text, () =>
      query ? bindQuery(binder, query, scope) : bindOptions(binder, commandArguments, scope),
    );
    const logical = pipeline(
      steps,
      columns.map(({ variable }) => variable),
    );
    this.#plans = new PlanCache(logical, frame.width, binder, disabledRules);
    this.#commandArguments = commandArguments;
    this.changesSchema =
      command !== undefined ||
      contains(
        logical,
        (step) =>
          step.op === "procedure" &&
          binder.procedures.get(String(step.name).toLowerCase())?.mode === "schema",
      );
    const warnings = new Map(frame.warnings.map((warning) => [warning.at, warning]));
    this.#warnings = [...warnings.values()].map(({ kind, subject, at }) => ({
      kind,
      subject,
      place: positionOf(text, at),
    }));
    this.columns = query ? columns.map(({ name }) => name) : [];
    this.writes = command !== undefined || (query !== undefined && isWriting(binder, query));
    this.commitsItself = query?.parts.some(({ clauses }) => hasTransactions(clauses)) ?? false;
    this.listsTransactions = query !== undefined && listsTransactions(query);
    this.describesServer = /\b(?:show|call)\b/i.test(text) && describesServer(binder, query);
    this.listsUsers = /\bshow\b/i.test(text) && listsUsers(query);
    this.listsConflicts =
      /\bshow\b/i.test(text) &&
      contains(logical, (step) => step.op === "show" && step.target === "CONFLICTS");
    this.resolvesConflict =
      this.describesServer &&
      contains(
        logical,
        (step) =>
          step.op === "procedure" &&
          binder.procedures.get(String(step.name).toLowerCase())?.resolvesConflict === true,
      );
    this.userCommand = statement.userCommand;
    this.database = statement.database;
    this.#binder = binder;
  }

  get mayReadRelationships(): boolean {
    return this.#query === undefined || mayReadRelationships(this.#query, this.commitsItself);
  }

  /** Whether the database `system`, which has no graph, can run it. */
  get worksOnSystem(): boolean {
    if (this.userCommand !== undefined) return true;
    return this.#query !== undefined && worksOnSystem(this.#binder, this.#query);
  }

  /** `command`, with its name and options evaluated. */
  commandWith(context: QueryContext): SchemaCommand | undefined {
    if (this.command === undefined) return undefined;
    const execution = this.start(context);
    while (execution.advance() === "pause") context.checkCancelled?.();
    const [options] = execution.row;
    execution.close();
    return withArguments(this.command, this.#commandArguments, context.parameters, options);
  }

  /**
   * Plans the statement, unless an earlier plan still fits, and creates an execution. No row is read
   * before the first `advance`.
   * @param retried - the plan of an earlier attempt, which is reused so that rows keep their order
   */
  start(context: QueryContext, retried?: CompiledPlan): Execution {
    const { statistics } = context.writeSet.source.keyed;
    return located(
      this.text,
      () =>
        new Execution(this, this.#plans.planFor(statistics, retried), this.#ownContext(context)),
    );
  }

  #ownContext(context: QueryContext): QueryContext {
    if (!context.recordsIntents || !this.writes || this.#query === undefined) return context;
    this.#dependencies ??= dependenciesOf(this.#query);
    return { ...context, dependencies: this.#dependencies };
  }

  /** Returns warnings about likely mistakes in the query, given the graph it ran on. */
  notices(graph: Pick<WriteSet, "source" | "isClean">, csv?: CsvReads): readonly Notice[] {
    const notices = this.#graphNotices(graph);
    return csv?.hasHeaders ? [...notices, ...csv.notices(this.#query, this.text)] : notices;
  }

  #graphNotices({ source, isClean }: Pick<WriteSet, "source" | "isClean">): readonly Notice[] {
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
}

/** Adds the position in the query to an error, and reports an overflow of the stack as one. */
function located<T>(text: string, compute: () => T): T {
  try {
    return compute();
  } catch (error) {
    if (error instanceof CypherError) throw error.locate(text);
    if (error instanceof RangeError) throw tooDeep();
    throw error;
  }
}
