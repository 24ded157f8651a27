import { flattened } from "../compile/arrays.ts";
import { decide } from "../compile/casts.ts";
import { comparable, sortable } from "../compile/operators.ts";
import { printSql } from "../compile/print.ts";
import { type Compiler, type Filter, Scope, type Table } from "../compile/scope.ts";
import { isSameSql, list, type Sql, sql } from "../compile/tree.ts";
import type { Typed } from "../compile/typed.ts";
import { conjunctsOf } from "../compile/watch.ts";
import { SqlError } from "../errors.ts";
import type { Expression } from "../parser/ast.ts";
import { elementOf, isArray } from "../types/types.ts";

/**
 * For each column position, an SQLite query over constants and parameters. The column equals one
 * of the values that it returns.
 */
export type ColumnValues = ReadonlyMap<number, string>;

/** Limit on the disjunctive normal form; beyond it a conjunct is ignored. */
const ALTERNATIVES_MAX = 500;
const ORDERINGS: ReadonlySet<string> = new Set(["<", "<=", ">", ">="]);
const UNRESTRICTED: readonly ColumnValues[] = [new Map()];

/**
 * Finds the equalities that restrict a table. Every row that passes the filters satisfies at least
 * one of the returned alternatives. Ignoring a condition is always safe: it admits more rows.
 */
export function alternativesOf(table: Table, filters: readonly Filter[]): readonly ColumnValues[] {
  return allOf(filters.map((filter) => new FilterAnalyzer(table, filter).of(filter.condition)));
}

/** A limit on a column, by a constant or a parameter. The value itself may or may not pass. */
export interface Bound {
  readonly ordinal: number;
  readonly isLower: boolean;
  readonly value: Sql;
}

/** Finds the comparisons that every row which passes the filters satisfies. */
export function boundsOf(table: Table, filters: readonly Filter[]): readonly Bound[] {
  return filters.flatMap((filter) => {
    const analyzer = new FilterAnalyzer(table, filter);
    return conjunctsOf(filter.condition).flatMap((one) => analyzer.bound(one) ?? []);
  });
}

function allOf(conjuncts: readonly (readonly ColumnValues[])[]): readonly ColumnValues[] {
  return conjuncts.reduce((left, right) => {
    if (left.length * right.length > ALTERNATIVES_MAX) return left;
    return left.flatMap((a) => right.map((b) => new Map([...b, ...a])));
  }, UNRESTRICTED);
}

function anyOf(disjuncts: readonly (readonly ColumnValues[])[]): readonly ColumnValues[] {
  const all = disjuncts.flat();
  return all.some(({ size }) => size === 0) ? UNRESTRICTED : all;
}

function isConstant(value: Expression): boolean {
  if (value.kind === "cast") return isConstant(value.of);
  if (value.kind === "array") return value.items.every(isConstant);
  if (value.kind === "operator") return value.left === null && isConstant(value.right);
  return ["text", "number", "boolean", "null", "parameter"].includes(value.kind);
}

class FilterAnalyzer {
  readonly #table: Table;
  readonly #compiler: Compiler;
  readonly #scope = new Scope(undefined);

  constructor(table: Table, { tables, compiler }: Filter) {
    this.#table = table;
    this.#compiler = compiler;
    this.#scope.tables = tables;
  }

  of(condition: Expression): readonly ColumnValues[] {
    switch (condition.kind) {
      case "and":
        return allOf(conjunctsOf(condition).map((one) => this.of(one)));
      case "or":
        return anyOf(condition.parts.map((one) => this.of(one)));
      case "operator": {
        const { operator, left, right } = condition;
        return operator === "=" && left !== null ? this.#equality(left, right) : UNRESTRICTED;
      }
      case "in": {
        const { of, items, isNot } = condition;
        if (isNot || "body" in items) return UNRESTRICTED;
        if (of.kind === "row") return anyOf(items.map((item) => this.#equality(of, item)));
        return this.#list(of, items);
      }
      case "each": {
        const { operator, left, right, isAll } = condition;
        const isMembership = operator === "=" && !isAll && !("body" in right);
        return isMembership ? this.#array(left, right) : UNRESTRICTED;
      }
      default:
        return UNRESTRICTED;
    }
  }

  bound(condition: Expression): Bound | undefined {
    if (condition.kind !== "operator" || !ORDERINGS.has(condition.operator)) return undefined;
    const { operator, left, right } = condition;
    if (left === null) return undefined;
    const [operand, limit] = left.kind === "column" ? [left, right] : [right, left];
    const isLower = operator.startsWith(">") === (operand === left);
    const inclusive = isLower ? ">=" : "<=";
    const found = isConstant(limit)
      ? this.#valuesOf(operand, (column) =>
          this.#comparand(column, this.#compiler.compile(limit, this.#scope), inclusive),
        )
      : undefined;
    return found && { ordinal: found[0], isLower, value: found[1] };
  }

  #equality(left: Expression, right: Expression): readonly ColumnValues[] {
    if (left.kind === "row" && right.kind === "row")
      return allOf(left.items.map((one, at) => this.#equality(one, right.items[at] as Expression)));
    return left.kind === "column" ? this.#list(left, [right]) : this.#list(right, [left]);
  }

  #list(operand: Expression, items: readonly Expression[]): readonly ColumnValues[] {
    if (!items.every(isConstant)) return UNRESTRICTED;
    return this.#restrict(operand, (column) => {
      const values = items.map((item) =>
        this.#comparand(column, this.#compiler.compile(item, this.#scope)),
      );
      if (!values.every((value) => value !== undefined)) return undefined;
      return sql`VALUES ${list(values.map((value) => sql`(${value})`))}`;
    });
  }

  #array(operand: Expression, array: Expression): readonly ColumnValues[] {
    if (!isConstant(array)) return UNRESTRICTED;
    return this.#restrict(operand, (column) => {
      const given = this.#compiler.compile(array, this.#scope);
      const items = decide(given, `${elementOf(column.type)}[]`, this.#compiler.castContext);
      if (!isArray(items.type)) return undefined;
      const value = this.#comparand(column, { sql: sql`value`, type: elementOf(items.type) });
      return value && sql`SELECT ${value} FROM json_each(${flattened(items)})`;
    });
  }

  /** The value as the statement compares it; undefined if the comparison converts the column. */
  #comparand(column: Typed, value: Typed, operator = "="): Sql | undefined {
    const [left, right] = comparable(operator, column, value, this.#compiler.castContext, 1);
    return isSameSql(left, sortable(column)) ? right : undefined;
  }

  #restrict(
    operand: Expression,
    valuesOf: (column: Typed) => Sql | undefined,
  ): readonly ColumnValues[] {
    const found = this.#valuesOf(operand, valuesOf);
    return found === undefined ? UNRESTRICTED : [new Map([[found[0], printSql(found[1])]])];
  }

  /** @returns undefined unless the operand is a column of the table */
  #valuesOf(
    operand: Expression,
    valuesOf: (column: Typed) => Sql | undefined,
  ): readonly [ordinal: number, values: Sql] | undefined {
    if (operand.kind !== "column") return undefined;
    try {
      const column = this.#scope.find(operand.path, operand.position);
      const ordinal = this.#table.fields.findIndex((field) => field.sql === column.sql);
      const values = ordinal < 0 ? undefined : valuesOf(column);
      return values && [ordinal, values];
    } catch (error) {
      // A column of an outer query, or an item that is valid only in the common type of its list.
      if (error instanceof SqlError) return undefined;
      throw error;
    }
  }
}
