import { SqlError, unsupported } from "../errors.js";
import { resolveCall } from "../functions/signatures.js";
import type { Expression, FunctionCall, Name, Ordering, Select, Window } from "../parser/ast.js";
import {
  elementOf,
  isArray,
  isInteger,
  isNumber,
  isText,
  type SqlType,
  typeInfo,
} from "../types/types.js";
import { type KeyedSelect, withKeyEquality, withKeyInList, withKeyInQuery } from "./adjacency.js";
import { assign, type CastContext, cast, decide, shorten, typeOf } from "./casts.js";
import {
  meteredArray,
  meteredDistinct,
  meteredGroup,
  meteredInput,
  meteredWindow,
} from "./metering.js";
import { checkSortable, commonType, comparable, compare, operate, sortable } from "./operators.js";
import { quantifiedSql } from "./quantified.js";
import type { Scope } from "./scope.js";
import { type Column, quoteText, type Typed } from "./typed.js";
import { checkFitsSubquery, evaluatedOnce, isVolatile, perRow } from "./volatile.js";

/** A select in the words of SQLite; its columns are called `c1`, `c2`, … */
export interface Query {
  readonly sql: string;
  readonly columns: readonly Column[];
  /** The same select for use in FROM, if it returns ends of relationships: it adds their keys. */
  readonly keyed?: KeyedSelect | undefined;
}

type Of<K extends Expression["kind"]> = Extract<Expression, { readonly kind: K }>;

/** Says expressions in SQLite. What does so for selects is below it. */
export abstract class ExpressionCompiler {
  protected readonly context: CastContext;

  constructor(context: CastContext) {
    this.context = context;
  }

  get castContext(): CastContext {
    return this.context;
  }

  protected abstract subquery(select: Select, outer: Scope): Query;
  protected abstract windowNamed(name: Name, scope: Scope): Window;

  /** What is grouped by may be named again in the same words. */
  compile(expression: Expression, scope: Scope): Typed {
    const uses = scope.uses.length;
    const value = this.#compile(expression, scope);
    if (scope.groups.has(value.sql)) scope.uses.length = uses;
    return value;
  }

  /** With a type, whatever stands there. */
  value(expression: Expression, scope: Scope): Typed {
    return decide(this.compile(expression, scope), "text", this.context);
  }

  condition(expression: Expression, scope: Scope, place: string): string {
    const value = decide(this.compile(expression, scope), "bool", this.context);
    if (value.type === "bool") return value.sql;
    const message = `argument of ${place} must be type boolean, not type ${typeInfo(value.type).displayName}`;
    throw new SqlError("42804", message, { position: expression.position });
  }

  #compile(expression: Expression, scope: Scope): Typed {
    switch (expression.kind) {
      case "text":
        return { sql: quoteText(expression.value), type: "unknown", text: expression.value };
      case "number":
        return numberOf(expression.value);
      case "boolean":
        return { sql: expression.value ? "1" : "0", type: "bool" };
      case "null":
        return { sql: "NULL", type: "unknown", text: null };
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
        return { sql: `(${parts.join(` ${word} `)})`, type: "bool" };
      }
      case "not":
        return { sql: `(NOT ${this.condition(expression.of, scope, "NOT")})`, type: "bool" };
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
        return this.#item(expression, scope);
      case "array":
        return this.#array(expression, scope);
      case "subquery":
      case "exists":
      case "array-of":
        return this.#subquery(expression, scope);
      case "row":
        throw unsupported("A row as a value", expression.position, "select its parts");
      default:
        throw new SqlError(
          "42601",
          `${expression.kind === "all" ? "*" : "DEFAULT"} is not allowed here`,
          {
            position: expression.position,
          },
        );
    }
  }

  #parameter(index: number): Typed {
    const type = this.context.parameter(index, "unknown");
    const sql = `@p${index}`;
    return type === "unknown" ? { sql, type, parameter: index } : { sql, type };
  }

  #operator({ operator, left, right, position }: Of<"operator">, scope: Scope): Typed {
    if (left?.kind === "row" && right.kind === "row" && ROW_OPERATORS.has(operator))
      return this.#rows(operator, left.items, right.items, scope, position);
    if (left !== null) {
      const [a, b] = [this.#operand(left, scope), this.#operand(right, scope)];
      const result = operate(operator, a, b, this.context, position);
      return operator === "=" ? { ...result, sql: withKeyEquality(result.sql, a, b) } : result;
    }
    const value = this.compile(right, scope);
    const of = decide(value, "float8", this.context);
    if (operator === "-" && of.type === "interval")
      return { sql: `_scale_interval(${of.sql}, -1)`, type: of.type };
    if (operator === "-")
      return operate("-", { sql: "0", type: of.type }, of, this.context, position);
    throw unsupported(`The operator ${operator} before a value`, position);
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
      const sql = `(${equalities.join(" AND ")})`;
      return { sql: operator === "=" ? sql : `(NOT ${sql})`, type: "bool" };
    }
    // The first parts that differ decide.
    const strict = operator.slice(0, 1);
    const sql = pairs.reduceRight((rest, pair, at) => {
      if (at === pairs.length - 1) return compared(operator, pair);
      return `(${compared(strict, pair)} OR (${compared("=", pair)} AND ${rest}))`;
    }, "");
    return { sql, type: "bool" };
  }

  #is({ of, what, isNot }: Of<"is">, scope: Scope): Typed {
    const not = isNot ? "NOT " : "";
    if (what === "null" || what === "unknown")
      return { sql: `(${this.value(of, scope).sql} IS ${not}NULL)`, type: "bool" };
    const value = this.condition(of, scope, `IS ${what.toUpperCase()}`);
    return { sql: `(${value} IS ${not}${what === "true" ? 1 : 0})`, type: "bool" };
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
      return { sql: `(${isNot ? "NOT " : ""}(${parts.join(" OR ")}))`, type: "bool" };
    }
    const value = this.#operand(of, scope);
    const all = items.map((item) => this.compile(item, scope));
    const type = all.reduce<SqlType>((known, item) => {
      const common = commonType(known, item.type);
      if (common !== undefined) return common;
      // Says which types they are.
      return compare("=", value, item, this.context, position).type;
    }, value.type);
    const decided = [value, ...all].map((one) => sortable(decide(one, type, this.context)));
    const [left, ...list] = decided;
    const sql = `(${left} ${word} (${list.join(", ")}))`;
    return { sql: isNot ? sql : withKeyInList(sql, value, list), type: "bool" };
  }

  #inQuery(word: string, of: Expression, select: Select, scope: Scope, position: number): Typed {
    const { sql, columns } = this.subquery(select, scope);
    const values = (of.kind === "row" ? of.items : [of]).map((item) => this.#operand(item, scope));
    if (values.length !== columns.length)
      throw new SqlError("42601", `subquery has ${columns.length} columns, not ${values.length}`, {
        position,
      });
    const pairs = values.map((value, at) =>
      comparable("=", value, outputOf(columns, at), this.context, position),
    );
    const [left, right] = [0, 1].map((side) => pairs.map((pair) => pair[side]).join(", "));
    const membership = `((${left}) ${word} (SELECT ${right} FROM (${sql})))`;
    if (word !== "IN" || values.length > 1) return { sql: membership, type: "bool" };
    return { sql: withKeyInQuery(membership, values[0] as Typed, sql), type: "bool" };
  }

  #each({ operator, left, right, isAll, position }: Of<"each">, scope: Scope): Typed {
    const quantified = (value: Typed, items: string, item: Typed) =>
      quantifiedSql({ operator, isAll, left: value, items, item, position }, this.context);
    if ("body" in right) {
      if (operator === (isAll ? "<>" : "="))
        return this.#inQuery(isAll ? "NOT IN" : "IN", left, right, scope, position);
      const value = this.compile(left, scope);
      const { sql, columns } = this.subquery(right, scope);
      if (columns.length !== 1)
        throw new SqlError("42601", `subquery has ${columns.length} columns, not 1`, { position });
      return { sql: quantified(value, `(${sql})`, outputOf(columns, 0)), type: "bool" };
    }
    const value = this.compile(left, scope);
    const element: SqlType = value.type === "unknown" ? "text" : value.type;
    const list = decide(this.compile(right, scope), `${elementOf(element)}[]`, this.context);
    const isVector = list.type === "int2vector" || list.type === "oidvector";
    if (!isArray(list.type) && !isVector)
      throw new SqlError("42809", "op ANY/ALL (array) requires array on right side", { position });
    const array = isVector ? `_vector_items(${list.sql})` : list.sql;
    const item: Typed = { sql: "value", type: isVector ? "int4" : elementOf(list.type) };
    // A NULL array gives the same result as one NULL element, and this form evaluates it once.
    if (isVolatile(array))
      return {
        sql: quantified(value, `json_each(coalesce(${array}, '[null]'))`, item),
        type: "bool",
      };
    const sql = quantified(value, `json_each(${array})`, item);
    return { sql: `iif(${array} IS NULL, NULL, ${sql})`, type: "bool" };
  }

  #case({ of, branches, otherwise, position }: Of<"case">, scope: Scope): Typed {
    const subject = of && this.compile(of, scope);
    const once = subject !== null && isVolatile(subject.sql) ? subject : undefined;
    const whens = branches.map(({ when }) => {
      if (subject === null) return this.condition(when, scope, "CASE/WHEN");
      const value = this.compile(when, scope);
      const { sql } = compare("=", subject, value, this.context, position);
      if (once === undefined) return sql;
      return sortable(isNumber(value.type) ? value : cast(value, once.type, this.context));
    });
    const results = branches.map(({ result }) => this.compile(result, scope));
    if (otherwise !== null) results.push(this.compile(otherwise, scope));
    const [type, values] = this.unified(results, "CASE", position);
    const parts = whens.map((when, at) => `WHEN ${when} THEN ${values[at]}`);
    const last = otherwise === null ? "" : ` ELSE ${values.at(-1)}`;
    const head = once === undefined ? "CASE" : `CASE ${sortable(once)}`;
    return { sql: `${head} ${parts.join(" ")}${last} END`, type };
  }

  /** Values that must be of one type, as that type. */
  unified(
    values: readonly Typed[],
    what: string,
    position: number,
  ): readonly [SqlType, readonly string[]] {
    const type = values.reduce<SqlType>((known, value) => {
      const common = commonType(known, value.type);
      if (common !== undefined) return common;
      const titles = [known, value.type].map((one) => typeInfo(one).displayName).join(" and ");
      throw new SqlError("42804", `${what} types ${titles} cannot be matched`, { position });
    }, "unknown");
    const wanted = type === "unknown" ? "text" : type;
    return [wanted, values.map((value) => cast(value, wanted, this.context).sql)];
  }

  #cast({ of, type, position }: Of<"cast">, scope: Scope): Typed {
    const wanted = typeOf(type);
    return placed(position, () => {
      if (of.kind === "array" && of.items.length === 0) return { sql: "'[]'", type: wanted };
      return shorten(cast(this.compile(of, scope), wanted, this.context), type);
    });
  }

  #assigned({ of, column, position }: Of<"assigned">, scope: Scope): Typed {
    return placed(position, () => assign(this.compile(of, scope), column, this.context));
  }

  #item({ of, index }: Of<"item">, scope: Scope): Typed {
    const list = this.value(of, scope);
    const at = cast(this.compile(index, scope), "int4", this.context).sql;
    if (list.type === "int2vector" || list.type === "oidvector") {
      const type = list.type === "oidvector" ? "oid" : "int2";
      return {
        sql: `(SELECT value FROM json_each(_vector_items(${list.sql})) WHERE key = ${at})`,
        type,
      };
    }
    if (!isArray(list.type))
      throw new SqlError("42804", `cannot subscript type ${typeInfo(list.type).displayName}`, {
        position: of.position,
      });
    // The subscript is evaluated once: it may be volatile.
    const sql = `(${list.sql} ->> nullif(max(${at} - 1, -1), -1))`;
    return { sql, type: elementOf(list.type) };
  }

  #array({ items, position }: Of<"array" | "row">, scope: Scope): Typed {
    if (items.length === 0)
      throw new SqlError("42P18", "cannot determine type of empty array", {
        position,
        hint: "cast it, for example ARRAY[]::integer[]",
      });
    const all = items.map((item) => this.compile(item, scope));
    const [type, values] = this.unified(all, "ARRAY", position);
    if (isArray(type)) throw unsupported("Arrays of arrays", position);
    return { sql: `json_array(${values.join(", ")})`, type: `${elementOf(type)}[]` };
  }

  #subquery(
    { kind, select, position }: Of<"subquery" | "exists" | "array-of">,
    scope: Scope,
  ): Typed {
    const { sql, columns } = this.subquery(select, scope);
    if (kind === "exists") return { sql: `EXISTS (${sql})`, type: "bool" };
    const [column] = columns;
    if (column === undefined || columns.length > 1)
      throw new SqlError("42601", "subquery must return only one column", { position });
    const type = column.type === "unknown" ? "text" : column.type;
    if (kind === "array-of")
      return { sql: `(SELECT ${meteredArray("c1")} FROM (${sql}))`, type: `${elementOf(type)}[]` };
    // SQLite would take the first of several.
    return { sql: `(SELECT _only_one(c1, count(*)) FROM (SELECT c1 FROM (${sql}) LIMIT 2))`, type };
  }

  /** Functions of any number of arguments, or with something beside them. */
  #call(call: FunctionCall, scope: Scope): Typed {
    const { name, position } = call;
    const isSpecial = Object.hasOwn(SPECIAL, name);
    if (isSpecial) {
      const given = this.#arguments(call, scope);
      return (SPECIAL[name] as Special)({ given, compiler: this, context: this.context, position });
    }
    if (call.over !== null) return this.#windowCall(call, call.over, scope);
    if (AGGREGATES.has(name) || call.isStar) return this.#aggregate(call, scope);
    const uses = scope.uses.length;
    const given = call.arguments.map((one) => this.compile(one, scope));
    const { kind, ...value } = resolveCall(name, given, this.context, position);
    if (kind === "window")
      throw new SqlError("42P20", `window function ${name} requires an OVER clause`, { position });
    if (kind === "scalar") {
      const more = call.isDistinct || call.order.length > 0 || call.filter !== null;
      if (more) throw new SqlError("42809", `${name} is not an aggregate function`, { position });
      return perRow(value, scope.rowTables);
    }
    scope.uses.length = uses;
    return this.#aggregate(call, scope);
  }

  #arguments({ name, arguments: given }: FunctionCall, scope: Scope): readonly Typed[] {
    return given.map((one) => {
      const isRow = OF_ROWS.has(name) && (one.kind === "column" || one.kind === "all");
      const path = one.kind === "all" ? one.of : one.kind === "column" ? one.path : [];
      const fields = isRow ? scope.row(path, one.position) : undefined;
      if (fields === undefined) return this.compile(one, scope);
      const parts = fields.map((field) => `${quoteText(field.name)}, ${jsonItem(field)}`);
      // Of an outer join there may be none.
      const isThere = fields.map(({ sql }) => `${sql} IS NOT NULL`).join(" OR ");
      return { sql: `iif(${isThere}, json_object(${parts.join(", ")}), NULL)`, type: "json" };
    });
  }

  /** An explicit frame can cost a pass over the partition for each row, so it is watched. */
  #windowCall(call: FunctionCall, over: Window | Name, scope: Scope): Typed {
    const value = this.#aggregate(call, scope);
    const { frame } = "text" in over ? this.windowNamed(over, scope) : over;
    return frame === "" ? value : { ...value, sql: `CASE WHEN _watch() THEN ${value.sql} END` };
  }

  #aggregate(call: FunctionCall, scope: Scope): Typed {
    const { name, over, position } = call;
    if (scope.place !== null)
      throw new SqlError("42803", `aggregate functions are not allowed in ${scope.place}`, {
        position,
      });
    const uses = scope.uses.length;
    const given = this.#arguments(call, scope);
    const order = call.order.length === 0 ? "" : ` ORDER BY ${this.orderSql(call.order, scope)}`;
    const filter =
      call.filter === null ? "" : ` FILTER (WHERE ${this.condition(call.filter, scope, "FILTER")})`;
    if (over === null) {
      scope.uses.length = uses;
      scope.aggregates += 1;
    }
    const end = filter + (over === null ? "" : ` OVER ${this.#over(over, scope)}`);
    if (call.within.length > 0) return this.#percentile(call, given, scope, end);
    if (call.isStar && name === "count") return { sql: `count(*)${end}`, type: "int8" };
    const distinct = call.isDistinct ? "DISTINCT " : "";
    const collected = this.#collected(call, given, { distinct, order, filter, end });
    if (collected !== undefined) return collected;
    const { sql, kind, ...value } = resolveCall(name, given, this.context, position);
    if (kind === "scalar")
      throw new SqlError("42809", `${name} is not an aggregate function`, { position });
    return { ...value, sql: sql.replace("#", distinct) + end };
  }

  /** `percentile_cont(0.5) WITHIN GROUP (ORDER BY x)` */
  #percentile(call: FunctionCall, [part]: readonly Typed[], scope: Scope, end: string): Typed {
    const { name, position, within } = call;
    const [order, ...others] = within;
    const isKnown = name === "percentile_cont" || name === "percentile_disc";
    if (!isKnown || part === undefined || order === undefined || others.length > 0)
      throw unsupported(`${name} with WITHIN GROUP`, position);
    const uses = scope.uses.length;
    const value = this.value(order.by, scope);
    scope.uses.length = uses;
    if (!isNumber(value.type)) throw unsupported(`${name} of anything but numbers`, position);
    const given = cast(part, "float8", this.context).sql;
    const share = order.isDescending ? `1 - ${given}` : given;
    const sql = `${name}(${value.sql}, ${share})${end}`;
    if (name === "percentile_cont") return { sql, type: "float8" };
    // SQLite gives a double of whatever it was given.
    return { sql: isInteger(value.type) ? `CAST(${sql} AS INTEGER)` : sql, type: value.type };
  }

  /** Aggregates that put values into a text or a list. */
  #collected(
    { name, position, over }: FunctionCall,
    given: readonly Typed[],
    parts: Readonly<Record<"distinct" | "order" | "filter" | "end", string>>,
  ): Typed | undefined {
    const { distinct, filter, end } = parts;
    const [first, second] = given;
    if (first === undefined || !COLLECTING.has(name)) return undefined;
    const value = decide(first, "text", this.context);
    const order = parts.order === "" && distinct !== "" ? ` ORDER BY ${value.sql}` : parts.order;
    const input = (one: Typed): Typed =>
      distinct === "" ? { ...one, sql: meteredInput(one.sql) } : one;
    const collect = (aggregate: string, inputs: string): string => {
      const call = `${aggregate}(${inputs}${order})${end}`;
      if (over !== null) return meteredWindow(call);
      return distinct === "" ? meteredGroup(call) : meteredDistinct(call, value.sql, filter);
    };
    if (name === "string_agg") {
      if (second === undefined || !isText(value.type)) return undefined;
      const separator = decide(second, "text", this.context).sql;
      if (distinct === "") {
        const between = SHORT_LITERAL.test(separator) ? separator : meteredInput(separator);
        return { sql: collect("group_concat", `${input(value).sql}, ${between}`), type: "text" };
      }
      const list = collect("json_group_array", distinct + value.sql);
      return { sql: `nullif(_items_text(${list}, 'text[]', ${separator}), '')`, type: "text" };
    }
    if (name === "array_agg") {
      if (isArray(value.type)) throw unsupported("Arrays of arrays", position);
      const list = collect("json_group_array", distinct + input(value).sql);
      return { sql: `nullif(${list}, '[]')`, type: `${elementOf(value.type)}[]` };
    }
    if (name.endsWith("_object_agg")) {
      if (second === undefined) return undefined;
      const item = jsonItem(input(decide(second, "text", this.context)));
      const key = input(cast(value, "text", this.context)).sql;
      const sql = `nullif(${collect("json_group_object", `${key}, ${item}`)}, '{}')`;
      return { sql, type: name === "json_object_agg" ? "json" : "jsonb" };
    }
    const list = collect("json_group_array", distinct + jsonItem(input(value)));
    return { sql: `nullif(${list}, '[]')`, type: name === "json_agg" ? "json" : "jsonb" };
  }

  #over(over: Window | Name, scope: Scope): string {
    const window = "text" in over ? this.windowNamed(over, scope) : over;
    const base = window.base && this.windowNamed(window.base, scope);
    const partition = (base ?? window).partition.map((one) => sortable(this.value(one, scope)));
    const order = window.order.length > 0 ? window.order : (base?.order ?? []);
    const parts = [
      partition.length === 0 ? "" : `PARTITION BY ${partition.join(", ")}`,
      order.length === 0 ? "" : `ORDER BY ${this.orderSql(order, scope)}`,
      window.frame,
    ];
    return `(${parts.filter((part) => part !== "").join(" ")})`;
  }

  orderSql(order: readonly Ordering[], scope: Scope): string {
    return order
      .map((one) => {
        const value = this.value(one.by, scope);
        checkSortable(value, one.by.position);
        return sortable(value) + direction(one);
      })
      .join(", ");
  }
}

/** A column of a subquery, as a select over that subquery names it. */
function outputOf(columns: readonly Column[], at: number): Typed {
  const { type } = columns[at] as Column;
  return { sql: `c${at + 1}`, type };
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

/** Nulls are the largest values, unless it is said where they go. */
export function direction({ isDescending, nulls }: Ordering): string {
  const place = nulls ?? (isDescending ? "first" : "last");
  return `${isDescending ? " DESC" : ""} NULLS ${place.toUpperCase()}`;
}

const ROW_OPERATORS = new Set(["=", "<>", "<", "<=", ">", ">="]);
/** A separator that is covered by the estimate for its value. */
const SHORT_LITERAL = /^'[^']{0,8}'$/;
/** They take a whole row, by the name of its table. */
const OF_ROWS = new Set(["row_to_json", "to_json", "to_jsonb", "json_agg", "jsonb_agg", "count"]);
const COLLECTING = new Set([
  "string_agg",
  "array_agg",
  "json_agg",
  "jsonb_agg",
  "json_object_agg",
  "jsonb_object_agg",
]);
const AGGREGATES = new Set([...COLLECTING, "count", "percentile_cont", "percentile_disc", "mode"]);

function numberOf(text: string): Typed {
  const isWhole = /^-?\d+$/.test(text);
  if (!isWhole) return { sql: text.replace(/^(-?)\./, "$10."), type: "numeric" };
  const value = BigInt(text);
  if (BigInt.asIntN(32, value) === value) return { sql: text, type: "int4" };
  if (BigInt.asIntN(64, value) === value) return { sql: text, type: "int8" };
  return { sql: `${text}.0`, type: "numeric" };
}

/** A value inside of JSON that SQLite makes. */
function jsonItem({ sql, type }: Typed): string {
  if (type === "jsonb" || type === "json" || isArray(type)) return `json(${sql})`;
  if (type === "bool") return `json(CASE ${sql} WHEN 1 THEN 'true' WHEN 0 THEN 'false' END)`;
  if (/^(int|float|numeric)/.test(type) && type !== "interval") return sql;
  if (isText(type)) return sql;
  const text = `_cast_text(${sql}, ${quoteText(type)})`;
  // `2024-01-02T03:04:05+00:00`
  return type.startsWith("timestamp")
    ? `replace(replace(${text}, ' ', 'T'), '+00', '+00:00')`
    : text;
}

interface SpecialCall {
  readonly given: readonly Typed[];
  readonly compiler: ExpressionCompiler;
  readonly context: CastContext;
  readonly position: number;
}

type Special = (call: SpecialCall) => Typed;

/** Nulls do not count. */
const extreme =
  (pick: "min" | "max"): Special =>
  ({ given, compiler, position }) => {
    const [type, values] = compiler.unified(given, pick === "max" ? "GREATEST" : "LEAST", position);
    if (type === "interval") throw unsupported("GREATEST and LEAST of intervals", position);
    // SQLite calls what `VALUES` gives by its first row, if that is a column.
    const rows = values.map((value) => `SELECT ${value} AS c1`).join(" UNION ALL ");
    return { sql: `(SELECT ${pick}(c1) FROM (${rows}))`, type };
  };

const joinedTexts = (given: readonly Typed[], context: CastContext) =>
  given.map((value) => {
    const { sql, type } = decide(value, "text", context);
    if (type === "bool") return `CASE ${sql} WHEN 1 THEN 't' WHEN 0 THEN 'f' END`;
    return cast({ sql, type }, "text", context).sql;
  });

const builtObject =
  (type: SqlType): Special =>
  ({ given, context, position }) => {
    if (given.length % 2 !== 0)
      throw new SqlError("22023", "argument list must have even number of elements", { position });
    const parts = given.map((one, at) =>
      at % 2 === 0 ? cast(one, "text", context).sql : jsonItem(decide(one, "text", context)),
    );
    return { sql: `json_object(${parts.join(", ")})`, type };
  };

const builtArray =
  (type: SqlType): Special =>
  ({ given, context }) => {
    const items = given.map((one) => jsonItem(decide(one, "text", context)));
    return { sql: `json_array(${items.join(", ")})`, type };
  };

const jsonPath =
  (name: string, type: SqlType): Special =>
  ({ given: [json, ...path], context, position }) => {
    if (json === undefined) throw new SqlError("42883", "JSON is missing", { position });
    const keys = path.map((key) => cast(key, "text", context).sql).join(", ");
    return { sql: `${name}(${cast(json, "jsonb", context).sql}, json_array(${keys}))`, type };
  };

const toJson =
  (type: SqlType): Special =>
  ({ given, context, position }) => {
    const [value] = given;
    if (value === undefined || given.length > 1)
      throw new SqlError("42883", "to_json takes one argument", { position });
    return { sql: `json_quote(${jsonItem(decide(value, "text", context))})`, type };
  };

const SPECIAL: Readonly<Record<string, Special>> = {
  row_to_json: ({ given: [row], position }) => {
    if (row?.type === "json") return row;
    throw new SqlError("42883", "row_to_json takes a row", { position });
  },
  coalesce: ({ given, compiler, position }) => {
    const [type, values] = compiler.unified(given, "COALESCE", position);
    return { sql: values.length === 1 ? `${values[0]}` : `coalesce(${values.join(", ")})`, type };
  },
  nullif: ({ given, context, position }) => {
    const [first, second] = given;
    if (first === undefined || second === undefined || given.length > 2)
      throw new SqlError("42601", "NULLIF takes two arguments", { position });
    const value = decide(first, second.type, context);
    const type = value.type === "varchar" ? "text" : value.type;
    const [a, b] = comparable("=", value, second, context, position);
    if (a === value.sql) return { sql: `nullif(${a}, ${b})`, type };
    // The comparison converts the value, so the SQL names it twice.
    const unlessEqual = (one: Typed) =>
      `iif(${compare("=", one, second, context, position).sql}, NULL, ${one.sql})`;
    if (!isVolatile(value.sql)) return { sql: unlessEqual(value), type };
    for (const one of given) checkFitsSubquery(one, "in NULLIF of a volatile value", position);
    const { from, column } = evaluatedOnce(value);
    return { sql: `(SELECT ${unlessEqual(column)} FROM ${from})`, type };
  },
  greatest: extreme("max"),
  least: extreme("min"),
  concat: ({ given, context }) => ({
    sql: `(${joinedTexts(given, context)
      .map((text) => `coalesce(${text}, '')`)
      .join(" || ")})`,
    type: "text",
  }),
  concat_ws: ({ given, context }) => ({
    sql: `concat_ws(${joinedTexts(given, context).join(", ")})`,
    type: "text",
  }),
  array_to_string: ({ given, context, position }) => {
    const [list, separator] = given;
    if (list === undefined || separator === undefined || given.length > 2 || !isArray(list.type))
      throw unsupported("array_to_string of such arguments", position);
    const text = cast(separator, "text", context).sql;
    return { sql: `_items_text(${list.sql}, ${quoteText(list.type)}, ${text})`, type: "text" };
  },
  format: ({ given: [pattern, ...given], context, position }) => {
    if (pattern === undefined) throw new SqlError("42883", "format takes a text", { position });
    const list = `json_array(${joinedTexts(given, context).join(", ")})`;
    return { sql: `_format(${cast(pattern, "text", context).sql}, ${list})`, type: "text" };
  },
  jsonb_extract_path: jsonPath("_json_path", "jsonb"),
  jsonb_extract_path_text: jsonPath("_json_path_text", "text"),
  json_extract_path_text: jsonPath("_json_path_text", "text"),
  json_build_array: builtArray("json"),
  jsonb_build_array: builtArray("jsonb"),
  json_build_object: builtObject("json"),
  jsonb_build_object: builtObject("jsonb"),
  to_json: toJson("json"),
  to_jsonb: toJson("jsonb"),
};
