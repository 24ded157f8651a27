import { oneNamed } from "../compile/scope.ts";
import { SqlError, unsupported } from "../errors.ts";
import type { Expression, Name, OnConflict } from "../parser/ast.ts";
import { parseExpression } from "../parser/commands.ts";
import { columnsIn } from "../parser/walk.ts";
import { indexKeysOf, type TableDefinition, type TableIndex } from "./definition.ts";

/**
 * Infers the unique indexes that the target of ON CONFLICT names. A partial index qualifies if the
 * target's WHERE clause repeats each condition of its predicate.
 * @throws SqlError `42P10` or `42704` if there is none, `0A000` if the clause may imply a predicate
 */
export function arbitersOf(
  table: TableDefinition,
  on: NonNullable<OnConflict["on"]>,
  position: number,
): readonly TableIndex[] {
  const known: readonly TableIndex[] = [
    ...(table.primary === null ? [] : [table.primary]),
    ...table.unique,
  ];
  if ("constraint" in on) {
    const found = known.filter(({ name }) => name === on.constraint.text);
    if (found.length > 0) return found;
    const message = `constraint "${on.constraint.text}" for table "${table.name}" does not exist`;
    throw new SqlError("42704", message, { position });
  }
  const canonical = (expression: Expression) => JSON.stringify(normalized(expression, table));
  const asSet = (keys: readonly string[]) => [...new Set(keys)].sort().join();
  const keys = asSet(on.keys.map(canonical));
  const given = on.where === null ? [] : conjunctsOf(on.where).map(canonical);
  const candidates = known.filter((index) => {
    const own = indexKeysOf(index).map(({ value }) =>
      typeof value === "number" ? String(value) : canonical(parseExpression(value)),
    );
    return asSet(own) === keys;
  });
  const found = candidates.filter(({ where }) => {
    const required = where === undefined ? [] : conjunctsOf(parseExpression(where));
    return required.every((one) => given.includes(canonical(one)));
  });
  if (found.length > 0) return found;
  const hint = candidates[0] && `repeat the index's predicate: WHERE ${candidates[0].where}`;
  // PostgreSQL also accepts a clause that implies the predicate, as `a > 1` implies `a > 0`.
  const columnsOf = (condition: Expression) => columnsIn(condition).map(canonical);
  const named = on.where === null ? [] : columnsOf(on.where);
  const mayImply = ({ where = "" }: TableIndex) =>
    columnsOf(parseExpression(where)).some((column) => named.includes(column));
  if (candidates.some(mayImply))
    throw unsupported("An ON CONFLICT predicate that differs from the index's", position, hint);
  const message =
    "there is no unique or exclusion constraint matching the ON CONFLICT specification";
  throw new SqlError("42P10", message, { position, hint });
}

const conjunctsOf = (condition: Expression): readonly Expression[] =>
  condition.kind === "and" ? condition.parts.flatMap(conjunctsOf) : [condition];

const IMPLICIT_CASTS = /^(text|varchar)$/;

/**
 * Reduces a syntax tree to what determines its value: columns become positions, and the casts and
 * boolean comparisons that tools add or omit are removed.
 */
function normalized(part: unknown, table: TableDefinition): unknown {
  if (typeof part !== "object" || part === null) return part;
  const node = part as Expression;
  if (node.kind === "column") return ordinalOf(node.path.at(-1) as Name, node.position, table);
  if (node.kind === "cast" && node.type.modifiers.length === 0) {
    const operand = normalized(node.of, table);
    const isText =
      typeof operand === "number" && IMPLICIT_CASTS.test(table.columns[operand]?.type ?? "");
    const isLiteral = node.of.kind === "text" || node.of.kind === "number";
    if (isLiteral || (isText && IMPLICIT_CASTS.test(node.type.name))) return operand;
  }
  if (node.kind === "operator" && node.operator === "=" && node.right.kind === "boolean")
    return normalized(node.right.value ? node.left : { kind: "not", of: node.left }, table);
  return Object.entries(part)
    .filter(([key]) => key !== "position" && key !== "stored")
    .map(([key, value]) => [key, normalized(value, table)]);
}

function ordinalOf(name: Name, position: number, { columns }: TableDefinition): number {
  const column = oneNamed(columns, name);
  if (column !== undefined) return columns.indexOf(column);
  throw new SqlError("42703", `column "${name.text}" does not exist`, { position });
}
