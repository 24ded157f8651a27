import { SqlError, unsupported } from "../errors.ts";
import { isFunction, resolveCall } from "../functions/signatures.ts";
import type { Expression, FunctionCall, Ordering, Select } from "../parser/ast.ts";
import { elementOf, isArray, type SqlType, typeInfo, typeNamed } from "../types/types.ts";
import { type KeyedSelect, withKeyEquality, withKeyInList, withKeyInQuery } from "./adjacency.ts";
import { aggregateSql, isAggregateOnly } from "./aggregates.ts";
import { arrayConstructor, arrayOfQuery, flattened, subscript } from "./arrays.ts";
import {
  assign,
  type CastContext,
  cast,
  decide,
  numberLiteral,
  rejectRowType,
  shorten,
  typeOf,
} from "./casts.ts";
import type { SortKey } from "./clauses.ts";
import { rowAsJson } from "./json-constructors.ts";
import { missingFunction } from "./missing.ts";
import {
  checkSortable,
  commonType,
  comparable,
  comparand,
  compare,
  comparisonType,
  operate,
  operatePrefix,
  sortable,
  withoutCollation,
} from "./operators.ts";
import { quantifiedSql } from "./quantified.ts";
import type { Scope } from "./scope.ts";
import { setValue } from "./set-functions.ts";
import { specialForm } from "./special-forms.ts";
import { givesRows, rowsOf } from "./table-functions.ts";
import {
  chain,
  EMPTY,
  hasTrait,
  infix,
  list,
  literal,
  NULL,
  outputName,
  type Sql,
  sql,
  TRAIT,
  verbatim,
} from "./tree.ts";
import type { Column, Typed } from "./typed.ts";
import { unified } from "./unify.ts";
import { perRow, withOperandsOnce } from "./volatile.ts";
import { rowArgument } from "./whole-rows.ts";

/** A compiled query. Its outputs are named `c1`, `c2`, … */
export interface Query {
  readonly sql: Sql;
  readonly columns: readonly Column[];
  /** The same select for use in FROM, if it returns ends of relationships: it adds their keys. */
  readonly keyed?: KeyedSelect | undefined;
}

type Of<K extends Expression["kind"]> = Extract<Expression, { readonly kind: K }>;

/** Compiles expressions. The subclass compiles subqueries. */
export abstract class ExpressionCompiler {
  protected readonly context: CastContext;

  constructor(context: CastContext) {
    this.context = context;
  }

  get castContext(): CastContext {
    return this.context;
  }

  protected abstract subquery(select: Select, outer: Scope): Query;

  compile(expression: Expression, scope: Scope): Typed {
    const { operands: siblings } = scope;
    const uses = scope.uses.length;
    scope.operands = [];
    const value = withoutCollation(this.#compile(expression, scope));
    const isDeferred = ["aggregate", "window", "set"].includes(value.sql.kind);
    const once = isDeferred ? value.sql : withOperandsOnce(value.sql, scope.operands);
    scope.operands = siblings;
    siblings.push(once);
    // The columns inside a grouping expression need not be grouped themselves.
    if (scope.isGrouped(once)) scope.uses.length = uses;
    return once === value.sql ? value : { ...value, sql: once };
  }

  /** With a type, whatever stands there. */
  value(expression: Expression, scope: Scope): Typed {
    return decide(this.compile(expression, scope), "text", this.context);
  }

  condition(expression: Expression, scope: Scope, place: string): Sql {
    const value = decide(this.compile(expression, scope), "bool", this.context);
    if (value.type === "bool") return value.sql;
    const message = `argument of ${place} must be type boolean, not type ${typeInfo(value.type).displayName}`;
    throw new SqlError("42804", message, { position: expression.position });
  }

  #compile(expression: Expression, scope: Scope): Typed {
    switch (expression.kind) {
      case "text": {
        const { value: text, stored } = expression;
        return { sql: literal(text), type: "unknown", text, stored };
      }
      case "number":
        return numberLiteral(expression.value);
      case "boolean":
        return { sql: literal(expression.value ? 1n : 0n), type: "bool" };
      case "null":
        return { sql: NULL, type: "unknown", text: null };
      case "parameter":
        return this.#parameter(expression.index);
      case "column":
        return scope.find(expression.path, expression.position);
      case "operator":
        return this.#operator(expression, scope);
      case "and":
      case "or": {
        const word = expression.kind.toUpperCase();
        const parts = expression.parts.map((part) => this.condition(part, scope, word));
        return { sql: chain(word, parts), type: "bool" };
      }
      case "not":
        return { sql: sql`(NOT ${this.condition(expression.of, scope, "NOT")})`, type: "bool" };
      case "is":
        return this.#is(expression, scope);
      case "distinct":
        return this.#distinct(expression, scope);
      case "in":
        return this.#in(expression, scope);
      case "each":
        return this.#each(expression, scope);
      case "case":
        return this.#case(expression, scope);
      case "cast":
        return this.#cast(expression, scope);
      case "assigned":
        return this.#assigned(expression, scope);
      case "call":
        return this.#call(expression, scope);
      case "item":
        return this.#item(expression, [], scope);
      case "array": {
        const items = expression.items.map((item) => this.compile(item, scope));
        return arrayConstructor(items, this.context, expression.position);
      }
      case "subquery":
      case "exists":
      case "array-of":
        return this.#subquery(expression, scope);
      case "row":
        throw unsupported("A row as a value", expression.position, "select its parts");
      default:
        if (expression.kind === "all" && expression.of.length > 0)
          throw unsupported("A row as a value", expression.position, "select its parts");
        throw new SqlError(
          "42601",
          `${expression.kind === "all" ? "*" : "DEFAULT"} is not allowed here`,
          {
            position: expression.position,
          },
        );
    }
  }

  /** @param later - the subscripts that follow this one */
  #item({ of, index }: Of<"item">, later: readonly Expression[], scope: Scope): Typed {
    if (of.kind === "item") return this.#item(of, [index, ...later], scope);
    const container = this.value(of, scope);
    const indexes = [index, ...later].map((one) => this.compile(one, scope));
    return subscript(container, indexes, this.context, of.position);
  }

  #parameter(index: number): Typed {
    const type = this.context.parameter(index, "unknown");
    const value = { sql: verbatim(`@p${index}`), type };
    return type === "unknown" ? { ...value, parameter: index } : value;
  }

  #operator({ operator, left, right, position }: Of<"operator">, scope: Scope): Typed {
    if (left?.kind === "row" && right.kind === "row" && ROW_OPERATORS.has(operator))
      return this.#rows(operator, left.items, right.items, scope, position);
    if (left !== null) {
      const [a, b] = [this.#operand(left, scope), this.#operand(right, scope)];
      const result = operate(operator, a, b, this.context, position);
      return operator === "=" ? { ...result, sql: withKeyEquality(result.sql, a, b) } : result;
    }
    return operatePrefix(operator, this.compile(right, scope), this.context, position);
  }

  /**
   * Keeps `nodeKey` only for a bare column, and only where aggregates are not allowed, because the
   * other operand is repeated in a subquery.
   */
  #operand(expression: Expression, scope: Scope): Typed {
    const value = this.compile(expression, scope);
    const isIndexable = expression.kind === "column" && scope.place !== null;
    return isIndexable || value.nodeKey === undefined ? value : { ...value, nodeKey: undefined };
  }

  #rows(
    operator: string,
    left: readonly Expression[],
    right: readonly Expression[],
    scope: Scope,
    position: number,
  ): Typed {
    if (left.length !== right.length)
      throw new SqlError("42601", "unequal number of entries in row expressions", { position });
    const pairs = left.map(
      (item, at) =>
        [this.#operand(item, scope), this.#operand(right[at] as Expression, scope)] as const,
    );
    const compared = (by: string, [a, b]: (typeof pairs)[0]) =>
      compare(by, a, b, this.context, position).sql;
    if (operator === "=" || operator === "<>") {
      const equalities = pairs.map((pair) => withKeyEquality(compared("=", pair), ...pair));
      const isEqual = chain("AND", equalities);
      return { sql: operator === "=" ? isEqual : sql`(NOT ${isEqual})`, type: "bool" };
    }
    // The first fields that differ decide.
    const strict = operator.slice(0, 1);
    const result = pairs.reduceRight((rest, pair, at) => {
      if (at === pairs.length - 1) return compared(operator, pair);
      return sql`(${compared(strict, pair)} OR (${compared("=", pair)} AND ${rest}))`;
    }, EMPTY);
    return { sql: result, type: "bool" };
  }

  #is({ of, what, isNot }: Of<"is">, scope: Scope): Typed {
    const operator = isNot ? "IS NOT" : "IS";
    if (what === "null") {
      const fields = (of.kind === "row" ? of.items : [of]).map((one) => this.value(one, scope).sql);
      return {
        sql: chain(
          "AND",
          fields.map((field) => infix(field, operator, NULL)),
        ),
        type: "bool",
      };
    }
    const value = this.condition(of, scope, `IS ${what.toUpperCase()}`);
    const expected = what === "unknown" ? NULL : Number(what === "true");
    return { sql: infix(value, operator, expected), type: "bool" };
  }

  #distinct({ left, right, isNot, position }: Of<"distinct">, scope: Scope): Typed {
    const [a, b] = [this.compile(left, scope), this.compile(right, scope)];
    return compare(isNot ? "IS" : "IS NOT", a, b, this.context, position);
  }

  #in({ of, items, isNot, position }: Of<"in">, scope: Scope): Typed {
    const word = isNot ? "NOT IN" : "IN";
    if ("body" in items) return this.#inQuery(word, of, items, scope, position);
    if (of.kind === "row") {
      const parts = items.map((item) => {
        if (item.kind === "row") return this.#rows("=", of.items, item.items, scope, position).sql;
        throw unsupported("Rows with IN of other values", position, "compare their parts");
      });
      const isFound = chain("OR", parts);
      return { sql: isNot ? sql`(NOT ${isFound})` : isFound, type: "bool" };
    }
    const value = this.#operand(of, scope);
    const all = items.map((item) => this.compile(item, scope));
    // PostgreSQL compares a single item with `=`, and casts several to their common type.
    const unify = all.length === 1 ? comparisonType : commonType;
    const type = all.reduce<SqlType>((known, item) => {
      const common = unify(known, item.type);
      if (common !== undefined) return common;
      // Says which types they are.
      return compare("=", value, item, this.context, position).type;
    }, value.type);
    const decided = [value, ...all].map((one) => comparand(one, type, this.context));
    const [left, ...candidates] = decided as [Sql, ...Sql[]];
    const membership = infix(left, word, sql`(${list(candidates)})`);
    return { sql: isNot ? membership : withKeyInList(membership, value, candidates), type: "bool" };
  }

  #inQuery(word: string, of: Expression, select: Select, scope: Scope, position: number): Typed {
    const { sql: query, columns } = this.subquery(select, scope);
    const values = (of.kind === "row" ? of.items : [of]).map((item) => this.#operand(item, scope));
    if (values.length !== columns.length)
      throw new SqlError("42601", `subquery has ${columns.length} columns, not ${values.length}`, {
        position,
      });
    const pairs = values.map((value, at) =>
      comparable("=", value, outputOf(columns, at), this.context, position),
    );
    const [left, right] = [list(pairs.map(([a]) => a)), list(pairs.map(([, b]) => b))];
    const membership = infix(sql`(${left})`, word, sql`(SELECT ${right} FROM (${query}))`);
    if (word !== "IN" || values.length > 1) return { sql: membership, type: "bool" };
    return { sql: withKeyInQuery(membership, values[0] as Typed, query), type: "bool" };
  }

  #each({ operator, left, right, isAll, position }: Of<"each">, scope: Scope): Typed {
    const quantified = (value: Typed, items: Sql, item: Typed) =>
      quantifiedSql({ operator, isAll, left: value, items, item, position }, this.context);
    if ("body" in right) {
      if (operator === (isAll ? "<>" : "="))
        return this.#inQuery(isAll ? "NOT IN" : "IN", left, right, scope, position);
      const value = this.compile(left, scope);
      const { sql: query, columns } = this.subquery(right, scope);
      if (columns.length !== 1)
        throw new SqlError("42601", `subquery has ${columns.length} columns, not 1`, { position });
      return { sql: quantified(value, sql`(${query})`, outputOf(columns, 0)), type: "bool" };
    }
    const value = this.compile(left, scope);
    const element: SqlType = value.type === "unknown" ? "text" : value.type;
    const given = decide(this.compile(right, scope), `${elementOf(element)}[]`, this.context);
    const isVector = given.type === "int2vector" || given.type === "oidvector";
    if (!isArray(given.type) && !isVector)
      throw new SqlError("42809", "op ANY/ALL (array) requires array on right side", { position });
    const array = isVector ? sql`_vector_items(${given.sql})` : flattened(given);
    const item: Typed = { sql: sql`value`, type: isVector ? "int4" : elementOf(given.type) };
    const result = quantified(value, sql`json_each(${array})`, item);
    return { sql: sql`iif(${array} IS NULL, NULL, ${result})`, type: "bool" };
  }

  #case({ of, branches, otherwise, position }: Of<"case">, scope: Scope): Typed {
    const subject = of && this.value(of, scope);
    const whens = branches.map(({ when }) =>
      subject === null
        ? this.condition(when, scope, "CASE/WHEN")
        : compare("=", subject, this.compile(when, scope), this.context, position).sql,
    );
    const results = branches.map(({ result }) => this.compile(result, scope));
    // PostgreSQL considers the type of ELSE first.
    const last = this.compile(otherwise ?? { kind: "null", position }, scope);
    const [type, outcomes] = unified([last, ...results], "CASE", this.context, position);
    const parts = whens.map((when, at) => sql`WHEN ${when} THEN ${outcomes[at + 1] as Sql}`);
    const result = sql`CASE ${list(parts, " ")} ELSE ${outcomes[0] as Sql} END`;
    if (hasTrait(result, TRAIT.set))
      throw unsupported("A set-returning function in CASE", position);
    return { sql: result, type };
  }

  #cast({ of, type, position }: Of<"cast">, scope: Scope): Typed {
    rejectRowType(type, this.context);
    const wanted = typeOf(type);
    return placed(position, () => {
      if (of.kind === "array" && of.items.length === 0) return { sql: literal("[]"), type: wanted };
      const value =
        of.kind === "array" && isArray(wanted)
          ? this.#castItems(of, wanted, scope)
          : this.compile(of, scope);
      return shorten(cast(value, wanted, this.context), type);
    });
  }

  /** `ARRAY[…]::type[]` casts each item, so the items need no common type of their own. */
  #castItems(
    { items, position }: { readonly items: readonly Expression[]; readonly position: number },
    wanted: SqlType,
    scope: Scope,
  ): Typed {
    const values = items.map((item) =>
      item.kind === "array" ? this.#castItems(item, wanted, scope) : this.compile(item, scope),
    );
    const type = values.some((value) => isArray(value.type)) ? wanted : elementOf(wanted);
    const cells = values.map((value) => cast(value, type, this.context));
    return arrayConstructor(cells, this.context, position);
  }

  #assigned({ of, column, position }: Of<"assigned">, scope: Scope): Typed {
    const value = this.compile(of, scope);
    if (hasTrait(value.sql, TRAIT.set))
      throw unsupported("A set-returning function in an assignment", position);
    return placed(position, () => assign(value, column, this.context));
  }

  #subquery(
    { kind, select, position }: Of<"subquery" | "exists" | "array-of">,
    scope: Scope,
  ): Typed {
    const { sql: query, columns } = this.subquery(select, scope);
    if (kind === "exists") return { sql: sql`EXISTS (${query})`, type: "bool" };
    const [column] = columns;
    if (column === undefined || columns.length > 1)
      throw new SqlError("42601", "subquery must return only one column", { position });
    const type = column.type === "unknown" ? "text" : column.type;
    if (kind === "array-of") return arrayOfQuery(query, type);
    // SQLite would take the first of several rows.
    const only = sql`(SELECT _only_one(c1, count(*)) FROM (SELECT c1 FROM (${query}) LIMIT 2))`;
    return { sql: only, type };
  }

  #call(call: FunctionCall, scope: Scope): Typed {
    const { name, position } = call;
    const special = specialForm(name);
    if (call.over !== null || call.isStar || call.within.length > 0 || isAggregateOnly(name))
      return aggregateSql(call, scope, this);
    if (call.isDistinct || call.order.length > 0 || call.filter !== null)
      throw isFunction(name) || special !== undefined
        ? new SqlError("42809", `${name} is not an aggregate function`, { position })
        : missingFunction(
            name,
            this.argumentsOf(call, scope).map(({ type }) => type),
            position,
          );
    if (special !== undefined)
      return special({ given: this.argumentsOf(call, scope), context: this.context, position });
    const given = call.arguments.map((one) => this.compile(one, scope));
    if (givesRows(name)) {
      if (scope.place !== null) throw unsupported(`${name} in ${scope.place}`, position);
      return setValue(rowsOf(name, given, this.context, position), name, position);
    }
    // `date(x)` is a cast.
    const type = given.length === 1 && !isFunction(name) ? typeNamed(name) : undefined;
    if (type === name) return placed(position, () => cast(given[0] as Typed, type, this.context));
    const { kind, ...value } = resolveCall(name, given, this.context, position);
    if (kind === "window")
      throw new SqlError("42P20", `window function ${name} requires an OVER clause`, { position });
    return perRow(value, scope.rowTables);
  }

  argumentsOf({ name, arguments: given }: FunctionCall, scope: Scope): readonly Typed[] {
    return given.map((one) => {
      const table = rowArgument(name, one);
      const row = table && scope.row(table, one.position, one.kind === "all");
      // `row_to_json` accepts only a row.
      if (row?.isScalar && name !== "row_to_json") return row.fields[0] as Typed;
      if (row !== undefined) return rowAsJson(row);
      const value = this.compile(one, scope);
      // The cast rejects what `json` allows and `jsonb` does not, such as `\u0000`.
      const isConverted = value.type === "json" && JSONB_CONSTRUCTORS.test(name);
      return isConverted ? cast(value, "jsonb", this.context) : value;
    });
  }

  sortKeys(order: readonly Ordering[], scope: Scope): readonly SortKey[] {
    return order.map((one) => {
      const value = this.value(one.by, scope);
      checkSortable(value, one.by.position);
      return { ...one, sql: sortable(value) };
    });
  }
}

/** A column of a subquery, as a select over that subquery names it. */
function outputOf(columns: readonly Column[], at: number): Typed {
  const { type } = columns[at] as Column;
  return { sql: outputName(at), type };
}

/** Errors that do not say where they are get the place. */
function placed<T>(position: number, run: () => T): T {
  try {
    return run();
  } catch (error) {
    if (!(error instanceof SqlError) || error.details.position !== undefined) throw error;
    throw new SqlError(error.code, error.message, { ...error.details, position });
  }
}

const JSONB_CONSTRUCTORS = /^(?:to_jsonb|jsonb_(?:build_array|build_object|agg|object_agg))$/;
const ROW_OPERATORS = new Set(["=", "<>", "<", "<=", ">", ">="]);
