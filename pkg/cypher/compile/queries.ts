import { groupingKey, isList, type Value } from "../../values/index.js";
import { runtimeError, syntaxError } from "../errors.js";
import { single } from "../match/run-steps.js";
import type { Clause, ClauseOf, Query, SingleQuery } from "../parser/ast.js";
import { operator } from "../run/row-operators.js";
import type { Row, Rows, Running } from "../run/running.js";
import type { Compiler, Nested, Operator } from "./compiler.js";
import { countFromStore } from "./count-store.js";
import { csvPositionSlots } from "./csv-position.js";
import { describeExpression } from "./describe.js";
import { expectKinds, wrongType } from "./failures.js";
import { compileMatch, type MatchOperator } from "./match-clause.js";
import { firstOrder } from "./ordering.js";
import { compileProcedure, WRITING_MODES } from "./procedure-clause.js";
import { type Column, compileProjection } from "./projection.js";
import { Scope } from "./scope.js";
import { compileShow } from "./show-clause.js";
import { compileSubqueryCall } from "./subquery-clause.js";
import { ANY, LIST, MAP } from "./types.js";
import {
  compileCreate,
  compileDelete,
  compileForeach,
  compileMerge,
  compileRemove,
  compileSet,
} from "./write-clauses.js";

/** A query or one branch of a UNION. */
export interface CompiledQuery {
  readonly operators: readonly Operator[];
  readonly columns: readonly Column[];
  readonly scope: Scope;
}

interface QueryPlace {
  /** Inside EXISTS, COUNT, COLLECT: nothing may write, and RETURN may be missing. */
  readonly isExpression?: boolean;
  /** Inside CALL { … }: RETURN may be missing. */
  readonly isCall?: boolean;
  /** The scope that a branch of the UNION starts with, if the branches differ. */
  readonly scopeOf?: (part: SingleQuery) => Scope;
}

const WRITING: ReadonlySet<Clause["kind"]> = new Set([
  "create",
  "merge",
  "set",
  "remove",
  "delete",
  "foreach",
]);

/** Whether running it can change the graph. */
export function isWriting(c: Compiler, query: Query): boolean {
  return query.parts.some(({ clauses }) => clauses.some((clause) => isWritingClause(c, clause)));
}

function isWritingClause(c: Compiler, clause: Clause): boolean {
  if (clause.kind === "subquery-call") return isWriting(c, clause.query);
  if (clause.kind !== "procedure") return WRITING.has(clause.kind);
  return WRITING_MODES.includes(c.procedures.get(clause.name.toLowerCase())?.mode);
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

export function compileQuery(
  c: Compiler,
  query: Query,
  scope: Scope,
  place: QueryPlace = {},
): CompiledQuery {
  checkUnions(query);
  const parts = query.parts.map((part) =>
    compileSingle(c, part, place.scopeOf?.(part) ?? scope.inner(), place),
  );
  const first = parts[0] as CompiledQuery;
  if (parts.length === 1) return first;
  const names = first.columns.map(({ name }) => name);
  const slots = names.map(() => scope.frame.slot());
  for (const [at, { columns }] of parts.entries()) {
    const isSame =
      columns.length === names.length && columns.every(({ name }) => names.includes(name));
    if (isSame) continue;
    const message = `All sub queries in an UNION must have the same return column names: ${names.join(", ")}`;
    throw syntaxError("DifferentColumnsInUnion", message, query.unions[at - 1]?.at);
  }
  const union = unionOf(
    parts,
    names,
    slots,
    query.unions.some(({ all }) => !all),
  );
  const after = new Scope(scope.frame);
  const columns = names.map((name, at) => {
    after.alias(name, { name, slot: slots[at] as number, type: ANY, used: true });
    return { name, slot: slots[at] as number };
  });
  return { operators: [union], columns, scope: after };
}

function checkUnions({ unions }: Query): void {
  const odd = unions.find(({ all }) => all !== unions[0]?.all);
  if (odd === undefined) return;
  const message = "Invalid combination of UNION and UNION ALL: use one of them throughout";
  throw syntaxError("InvalidClauseComposition", message, odd.at);
}

function unionOf(
  parts: readonly CompiledQuery[],
  names: readonly string[],
  slots: readonly number[],
  isDistinct: boolean,
): Operator {
  const execute = function* (input: Rows, run: Running): Rows {
    const starts: Row[] = [];
    for (const row of input) if (row !== null) starts.push(row);
    const seen = new Set<unknown>();
    for (const start of starts) {
      for (const { operators, columns } of parts) {
        const from = names.map((name) => columns.find((column) => column.name === name)?.slot ?? 0);
        for (const row of runOperators(operators, single(start.slice()), run)) {
          if (row === null) {
            yield null;
            continue;
          }
          const values = from.map((slot) => row[slot] as Value);
          if (isDistinct) {
            const key = groupingKey(values);
            if (seen.has(key)) continue;
            seen.add(key);
          }
          const next = start.slice();
          for (let at = 0; at < slots.length; at += 1)
            next[slots[at] as number] = values[at] as Value;
          yield next;
        }
      }
    }
  };
  return operator("Union", isDistinct ? "" : "ALL", execute, (run) =>
    parts.map(({ operators }, at) => ({
      operator: `Part ${at + 1}`,
      details: "",
      children: operators.flatMap((one) => one.describe(run)),
    })),
  );
}

export function runOperators(operators: readonly Operator[], input: Rows, run: Running): Rows {
  let rows = input;
  for (const one of operators) rows = run.counted(one, one.execute(rows, run));
  return rows;
}

function compileSingle(
  c: Compiler,
  { clauses }: SingleQuery,
  scope: Scope,
  place: QueryPlace,
): CompiledQuery {
  const outer = scope.names;
  const builder = new QueryBuilder(c, scope, clauses, place);
  clauses.forEach((clause, index) => {
    builder.add(clause, index === clauses.length - 1);
  });
  const { operators, columns } = builder;
  const count = countFromStore(clauses, operators, columns, outer);
  return count === undefined ? builder : { operators: [count], columns, scope: builder.scope };
}

class QueryBuilder implements CompiledQuery {
  readonly operators: Operator[] = [];
  columns: readonly Column[] = [];
  scope: Scope;
  readonly #c: Compiler;
  readonly #clauses: readonly Clause[];
  readonly #place: QueryPlace;
  #commitsBatches = false;

  constructor(c: Compiler, scope: Scope, clauses: readonly Clause[], place: QueryPlace) {
    this.#c = c;
    this.scope = scope;
    this.#clauses = clauses;
    this.#place = place;
  }

  add(clause: Clause, isLast: boolean): void {
    this.#checkPlace(clause, isLast);
    const c = this.#c;
    switch (clause.kind) {
      case "match":
        this.operators.push(compileMatch(c, clause, this.scope));
        break;
      case "unwind":
        this.operators.push(compileUnwind(c, clause, this.scope));
        break;
      case "with":
      case "return":
        this.#project(clause);
        break;
      case "procedure": {
        const isAlone =
          this.#clauses.length === 1 && !this.#place.isExpression && !this.#place.isCall;
        const { operators, columns } = compileProcedure(c, clause, this.scope, isAlone);
        this.operators.push(...operators);
        if (isAlone) this.columns = columns;
        break;
      }
      case "subquery-call":
        this.#call(clause);
        break;
      case "load-csv":
        this.operators.push(compileLoadCsv(c, clause, this.scope));
        break;
      case "show":
        this.#show(clause);
        break;
      case "finish":
        break;
      default:
        this.operators.push(compileWrite(c, clause, this.scope));
    }
  }

  #call(clause: ClauseOf<"subquery-call">): void {
    const at = this.#clauses.indexOf(clause);
    const traits = {
      writes: isWriting(this.#c, clause.query) || hasTransactions([clause]),
      before: this.#place.isCall ? undefined : this.#clauses.slice(0, at),
      after: this.#clauses.slice(at + 1),
    };
    this.operators.push(compileSubqueryCall(this.#c, clause, this.scope, compileQuery, traits));
    this.#commitsBatches ||= hasTransactions([clause]);
  }

  #project(clause: ClauseOf<"with" | "return">): void {
    const isReturn = clause.kind === "return";
    const input = { isInOrder: this.#firstRows(clause), commitsBatches: this.#commitsBatches };
    const projected = compileProjection(this.#c, clause.projection, this.scope, isReturn, input);
    this.operators.push(...projected.operators);
    this.scope = projected.scope;
    if (isReturn) this.columns = projected.columns;
  }

  /** Of `MATCH … RETURN … ORDER BY n.key LIMIT …`: lets the match begin with the rows that count. */
  #firstRows(clause: ClauseOf<"with" | "return">): ((run: Running) => boolean) | undefined {
    const isSecond = this.#clauses[1] === clause && this.#clauses[0]?.kind === "match";
    if (!isSecond || this.#place.isCall || this.#place.isExpression) return undefined;
    const order = firstOrder(this.#c, clause.projection, this.scope);
    const match = this.operators[0] as MatchOperator;
    return order && match.wantFirst?.(order);
  }

  #show(clause: ClauseOf<"show">): void {
    const shown = compileShow(this.#c, clause.show, this.scope);
    this.operators.push(...shown.operators);
    this.scope = shown.scope;
    this.columns = shown.columns;
  }

  #checkPlace(clause: Clause, isLast: boolean): void {
    const { at, kind } = clause;
    if (
      this.#place.isExpression &&
      (isWritingClause(this.#c, clause) || hasTransactions([clause]))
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
    if (isLast && needsMore && !this.#place.isExpression) {
      const message = `Query cannot conclude with ${NAMES[kind]}: end it with RETURN or a clause that writes`;
      throw syntaxError("InvalidClauseComposition", message, at);
    }
  }
}

const NAMES = { match: "MATCH", unwind: "UNWIND", with: "WITH", "load-csv": "LOAD CSV" } as const;

type WritingClause = ClauseOf<"create" | "merge" | "set" | "remove" | "delete" | "foreach">;

function compileWrite(c: Compiler, clause: WritingClause, scope: Scope): Operator {
  switch (clause.kind) {
    case "create":
      return compileCreate(c, clause, scope);
    case "merge":
      return compileMerge(c, clause, scope);
    case "set":
      return compileSet(c, clause, scope);
    case "remove":
      return compileRemove(c, clause, scope);
    case "delete":
      return compileDelete(c, clause, scope);
    case "foreach":
      return compileForeach(c, clause, scope, (body, inner) =>
        body.map((one) => {
          if (WRITING.has(one.kind)) return compileWrite(c, one as WritingClause, inner);
          const message = "FOREACH can only write: use UNWIND to read for each item";
          throw syntaxError("InvalidClauseComposition", message, one.at);
        }),
      );
  }
}

function compileUnwind(c: Compiler, clause: ClauseOf<"unwind">, scope: Scope): Operator {
  const list = c.expression(clause.list, scope);
  const item = list.type.kind === "list" ? (list.type.item ?? ANY) : ANY;
  if (scope.isDeclared(clause.variable)) {
    const message = `Variable \`${clause.variable}\` already declared`;
    throw syntaxError("VariableAlreadyBound", message, clause.at);
  }
  const { slot } = scope.declare(clause.variable, item);
  const details = `${describeExpression(clause.list)} AS ${clause.variable}`;
  return operator("Unwind", details, function* (input, run) {
    for (const row of input) {
      if (row === null) {
        yield null;
        continue;
      }
      const value = list.evaluate(row, run);
      if (value === null) continue;
      for (const one of isList(value) ? value : [value]) {
        if (run.isDue()) yield null;
        const next = row.slice();
        next[slot] = one;
        yield next;
      }
    }
  });
}

function compileLoadCsv(c: Compiler, clause: ClauseOf<"load-csv">, scope: Scope): Operator {
  const { headers, separator, at } = clause;
  const from = c.expression(clause.from, scope);
  expectKinds(from, ["string"], clause.from.at);
  const { slot } = scope.declare(clause.variable, headers ? MAP : LIST);
  const position = csvPositionSlots(scope);
  return operator("LoadCSV", clause.variable, function* (input, run) {
    for (const row of input) {
      if (row === null) {
        yield null;
        continue;
      }
      const { readCsv } = run.context;
      if (readCsv === undefined) {
        const message =
          "LOAD CSV is not available here: pass the rows as a parameter and UNWIND them";
        throw runtimeError("ArgumentError", "ExternalResourceFailed", message, at);
      }
      const url = from.evaluate(row, run);
      if (typeof url !== "string") throw wrongType("String", url, clause.from.at);
      const current = row.slice();
      const onRecord = (file: string, line: number): void => {
        current[position.file] = file;
        current[position.linenumber] = line;
      };
      for (const record of readCsv(url, { headers, separator, onRecord })) {
        if (run.isDue()) yield null;
        const next = current.slice();
        next[slot] = record;
        yield next;
      }
    }
  });
}

/** A query inside an expression: it sees the outer variables and only reads. */
export function compileExpressionQuery(c: Compiler, query: Query, scope: Scope): Nested {
  const inner = scope.importingAll();
  const compiled = compileQuery(c, query, inner, { isExpression: true });
  const { operators } = compiled;
  return {
    execute: (row, run) => {
      run.argumentRows.set(inner.imports, row);
      return runOperators(operators, single(row.slice()), run);
    },
    columns: compiled.columns.map((column) => ({ ...column, type: ANY })),
    describe: (run) => operators.flatMap((one) => one.describe(run)),
  };
}
