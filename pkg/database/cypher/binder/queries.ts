import { syntaxError } from "../errors.ts";
import { expectKinds } from "../failures.ts";
import type { FunctionSet } from "../functions/definition.ts";
import type { Clause, ClauseOf, Query, SingleQuery } from "../parser/ast.ts";
import type { Step } from "../planner/plan.ts";
import { ANY, INTEGER, LIST, MAP, STRING } from "../types.ts";
import { type Binder, type BoundClauses, type Column, pipeline } from "./binder.ts";
import { bindExpression, bindPredicate } from "./expressions.ts";
import { alreadyBound, bindPatterns } from "./patterns.ts";
import { bindProcedure, WRITING_MODES } from "./procedure-clause.ts";
import { bindProjection } from "./projection.ts";
import { Scope } from "./scope.ts";
import { bindShow } from "./show-clause.ts";
import { bindSubqueryCall, replaceKeysByValues } from "./subquery-clause.ts";
import { bindWrite, isWriteClause } from "./write-clauses.ts";

interface QueryPosition {
  /** Inside EXISTS, COUNT, COLLECT: nothing may write, and RETURN may be missing. */
  readonly isExpression?: boolean;
  /** Inside CALL { … }: RETURN may be missing. */
  readonly isCall?: boolean;
  /** The scope that a branch of the UNION starts with, if the branches differ. */
  readonly scopeOf?: (part: SingleQuery) => Scope;
}

/** Whether running it can change the graph. */
export function isWriting(b: Binder, query: Query): boolean {
  return query.parts.some(({ clauses }) => clauses.some((clause) => isWritingClause(b, clause)));
}

function isWritingClause(b: Binder, clause: Clause): boolean {
  if (clause.kind === "subquery-call") return isWriting(b, clause.query);
  if (clause.kind !== "procedure") return isWriteClause(clause);
  return WRITING_MODES.includes(b.procedures.get(clause.name.toLowerCase())?.mode);
}

/** Whether the query has a SHOW TRANSACTIONS or a TERMINATE TRANSACTIONS, at any depth. */
export function listsTransactions({ parts }: Query): boolean {
  const isListing = (clause: Clause): boolean =>
    clause.kind === "show"
      ? clause.show.target === "TRANSACTIONS" || clause.show.target === "TERMINATIONS"
      : clause.kind === "subquery-call" && listsTransactions(clause.query);
  return parts.some(({ clauses }) => clauses.some(isListing));
}

/** Whether a `CALL { … } IN TRANSACTIONS` is among the clauses, at any depth. */
export function hasTransactions(clauses: readonly Clause[]): boolean {
  return clauses.some(
    (clause) =>
      clause.kind === "subquery-call" &&
      (clause.transactions !== undefined ||
        clause.query.parts.some((part) => hasTransactions(part.clauses))),
  );
}

/** Whether the clause is or contains a call of a procedure that commits in batches. */
function callsBatches(b: Binder, clause: Clause): boolean {
  if (clause.kind === "procedure")
    return b.procedures.get(clause.name.toLowerCase())?.commitsBatches === true;
  return (
    clause.kind === "subquery-call" &&
    clause.query.parts.some(({ clauses }) => clauses.some((one) => callsBatches(b, one)))
  );
}

export function bindQuery(
  b: Binder,
  query: Query,
  scope: Scope,
  position: QueryPosition = {},
): BoundClauses {
  checkUnions(query);
  const { frame } = scope;
  const { csvPosition } = frame;
  const parts = query.parts.map((part) => {
    const builder = new QueryBuilder(
      b,
      position.scopeOf?.(part) ?? scope.inner(),
      part.clauses,
      position,
    );
    for (const clause of part.clauses) builder.add(clause, clause === part.clauses.at(-1));
    frame.csvPosition = csvPosition;
    return builder;
  });
  const first = parts[0] as BoundClauses;
  if (parts.length === 1) return first;
  const names = first.columns.map(({ name }) => name);
  const branches = parts.map(({ steps, columns }, at) => {
    const outputs = names.flatMap(
      (name) => columns.find((column) => column.name === name)?.variable ?? [],
    );
    if (outputs.length === names.length && columns.length === names.length)
      return pipeline(steps, outputs);
    const message = `All sub queries in an UNION must have the same return column names: ${names.join(", ")}`;
    throw syntaxError("DifferentColumnsInUnion", message, query.unions[at - 1]?.at);
  });
  const after = new Scope(frame);
  const results = names.map((name) => after.declare(name, ANY));
  const steps: Step[] = [{ op: "union", parts: branches, results }];
  if (query.unions.some(({ all }) => !all)) steps.push({ op: "distinct", keys: results });
  return {
    steps,
    columns: results.map((variable) => ({ name: variable.name, variable })),
    scope: after,
  };
}

function checkUnions({ unions }: Query): void {
  const odd = unions.find(({ all }) => all !== unions[0]?.all);
  if (odd === undefined) return;
  const message = "Invalid combination of UNION and UNION ALL: use one of them throughout";
  throw syntaxError("InvalidClauseComposition", message, odd.at);
}

class QueryBuilder implements BoundClauses {
  readonly steps: Step[] = [];
  columns: readonly Column[] = [];
  scope: Scope;
  readonly #b: Binder;
  readonly #clauses: readonly Clause[];
  readonly #position: QueryPosition;
  #commitsBatches = false;
  #writesOutsideBatches = false;

  constructor(b: Binder, scope: Scope, clauses: readonly Clause[], position: QueryPosition) {
    this.#b = b;
    this.scope = scope;
    this.#clauses = clauses;
    this.#position = position;
  }

  add(clause: Clause, isLast: boolean): void {
    this.#checkPosition(clause, isLast);
    this.#warnOfWriteBeforeBatches(clause);
    const [b, { scope, steps }] = [this.#b, this];
    if (isWriteClause(clause)) steps.push(bindWrite(b, clause, scope));
    else if (clause.kind === "match") steps.push(bindMatch(b, clause, scope));
    else if (clause.kind === "unwind") steps.push(bindUnwind(b, clause, scope));
    else if (clause.kind === "load-csv") steps.push(bindLoadCsv(b, clause, scope));
    else if (clause.kind === "subquery-call") this.#call(clause);
    else if (clause.kind === "show") this.#append(bindShow(b, clause.show, scope), true);
    else if (clause.kind === "procedure") {
      const isAlone =
        this.#clauses.length === 1 && !this.#position.isExpression && !this.#position.isCall;
      if (callsBatches(b, clause)) {
        steps.push(...replaceKeysByValues(scope));
        this.#commitsBatches = true;
      }
      this.#append(bindProcedure(b, clause, scope, isAlone), isAlone);
    } else if (clause.kind !== "finish") {
      const isReturn = clause.kind === "return";
      this.#append(
        bindProjection(b, clause.projection, scope, isReturn, this.#commitsBatches),
        isReturn,
      );
    }
  }

  #append({ steps, scope, columns }: BoundClauses, isResult: boolean): void {
    this.steps.push(...steps);
    this.scope = scope;
    if (isResult) this.columns = columns;
  }

  #call(clause: ClauseOf<"subquery-call">): void {
    const b = this.#b;
    const at = this.#clauses.indexOf(clause);
    const commits = hasTransactions([clause]) || callsBatches(b, clause);
    const context = {
      writes: commits || isWriting(b, clause.query),
      commits,
      before: this.#position.isCall ? undefined : this.#clauses.slice(0, at),
      after: this.#clauses.slice(at + 1),
    };
    const bindBody = (
      query: Query,
      scope: Scope,
      scopeOf: (part: SingleQuery) => Scope,
    ): BoundClauses => bindQuery(b, query, scope, { isCall: true, scopeOf });
    this.steps.push(...bindSubqueryCall(b, clause, this.scope, bindBody, context));
    this.#commitsBatches ||= commits;
  }

  #warnOfWriteBeforeBatches(clause: Clause): void {
    if (!hasTransactions([clause]) && !callsBatches(this.#b, clause))
      this.#writesOutsideBatches ||= isWritingClause(this.#b, clause);
    else if (this.#writesOutsideBatches)
      this.scope.frame.warnings.push({ kind: "WriteBeforeBatches", subject: "", at: clause.at });
  }

  #checkPosition(clause: Clause, isLast: boolean): void {
    const { at, kind } = clause;
    if (
      this.#position.isExpression &&
      (isWritingClause(this.#b, clause) || hasTransactions([clause]))
    ) {
      const message = "A query inside an expression can only read: write in a clause of its own";
      throw syntaxError("InvalidClauseComposition", message, at);
    }
    if ((kind === "return" || kind === "finish") && !isLast) {
      const message = "RETURN ends a query: use WITH to go on";
      throw syntaxError("InvalidClauseComposition", message, at);
    }
    const needsMore =
      kind === "match" || kind === "unwind" || kind === "with" || kind === "load-csv";
    if (isLast && needsMore && !this.#position.isExpression) {
      const message = `Query cannot conclude with ${NAMES[kind]}: end it with RETURN or a clause that writes`;
      throw syntaxError("InvalidClauseComposition", message, at);
    }
  }
}

const NAMES = { match: "MATCH", unwind: "UNWIND", with: "WITH", "load-csv": "LOAD CSV" } as const;

function bindMatch(b: Binder, clause: ClauseOf<"match">, scope: Scope): Step {
  const { pattern } = bindPatterns(b, clause.patterns, clause.where, scope, clause.repeatable);
  const match: Step = { op: "match", pattern };
  return clause.optional ? { op: "optional", body: pipeline([match], pattern.binds) } : match;
}

function bindUnwind(b: Binder, clause: ClauseOf<"unwind">, scope: Scope): Step {
  const list = b.expression(clause.list, scope);
  const item = list.type.kind === "list" ? (list.type.item ?? ANY) : ANY;
  if (scope.isDeclared(clause.variable)) throw alreadyBound(clause.variable, clause.at);
  return { op: "unwind", variable: scope.declare(clause.variable, item), list };
}

function bindLoadCsv(b: Binder, clause: ClauseOf<"load-csv">, scope: Scope): Step {
  const { headers: hasHeaders, separator, at } = clause;
  const { frame } = scope;
  const from = b.expression(clause.from, scope);
  expectKinds(from, ["string"], clause.from.at);
  const variable = scope.declare(clause.variable, hasHeaders ? MAP : LIST);
  const [file, linenumber] = [
    frame.variable("file()", STRING),
    frame.variable("linenumber()", INTEGER),
  ];
  frame.csvPosition = { file, linenumber };
  return { op: "load-csv", from, hasHeaders, separator, variable, file, linenumber, at };
}

export function createBinder(procedures: Binder["procedures"], functions: FunctionSet): Binder {
  const b: Binder = {
    procedures,
    functions,
    expression: (expression, scope) => bindExpression(b, expression, scope),
    predicate: (expression, scope) => bindPredicate(b, expression, scope),
    pattern: (pattern, where, scope) => ({
      op: "match",
      pattern: bindPatterns(b, [pattern], where, scope).pattern,
    }),
    subquery: (query, scope) => {
      const { steps, columns } = bindQuery(b, query, scope.importingAll(), { isExpression: true });
      return pipeline(
        steps,
        columns.map(({ variable }) => variable),
      );
    },
  };
  return b;
}
