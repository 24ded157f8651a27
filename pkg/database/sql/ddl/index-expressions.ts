import { oneNamed } from "../compile/scope.ts";
import { prepareIndexKeys } from "../dml/row-expressions.ts";
import { SqlError, unsupported } from "../errors.ts";
import type { Expression, Name } from "../parser/ast.ts";
import { parseExpression } from "../parser/commands.ts";
import { columnsIn, nodesOf } from "../parser/walk.ts";
import {
  indexExpressionsOf,
  type TableColumn,
  type TableDefinition,
  type TableIndex,
} from "../tables/definition.ts";
import { checkKeyColumn } from "../tables/row-codec.ts";
import type { DdlContext } from "./context.ts";

const IMMUTABLE_FUNCTIONS: ReadonlySet<string> = new Set(
  `lower upper initcap length char_length character_length octet_length substr substring left right
   replace btrim ltrim rtrim strpos starts_with reverse repeat lpad rpad split_part translate ascii
   chr md5 sha256 encode decode regexp_replace like ilike similar_to abs ceil ceiling floor round
   trunc sign mod div coalesce nullif greatest least cardinality array_length jsonb_typeof
   jsonb_array_length num_nulls num_nonnulls extract date_part date_trunc date timezone`.split(
    /\s+/,
  ),
);

const MUTABLE_FUNCTIONS =
  /^(now|random|nextval|setval|currval|gen_random_uuid|uuid_generate_v4|current_.*|local.*|.*_timestamp|age|to_char|to_date|concat(_ws)?|format)$/;

/** Date literals whose value depends on the time or on `DateStyle`. */
const RELATIVE_DATE = /^\s*((now|today|tomorrow|yesterday)\s*$|\d{1,2}[-./]\d{1,2}[-./])/i;

/** Types whose text form depends on settings. */
const FORMATTED_TYPES = /^(date|time|interval|float|bytea|reg)/;

/**
 * Compiles the predicate and key expressions of an index. The entries of a unique index are found
 * again by evaluating them, so their values must not depend on the time or on session settings.
 * @throws SqlError `42P17` or `0A000` for an expression that could
 */
export function checkIndexExpressions(
  table: TableDefinition,
  index: TableIndex,
  { context }: DdlContext,
): void {
  const texts = indexExpressionsOf(index);
  if (texts.length === 0) return;
  const isUnique = "keyspace" in index;
  for (const expression of texts.map(parseExpression)) {
    for (const node of nodesOf(expression)) checkNode(node, isUnique);
    if (isUnique) checkSettingFree(expression, table);
  }
  const { columns } = prepareIndexKeys(table, index, context.text);
  if (isUnique) for (const column of columns) checkKeyColumn(column as TableColumn);
}

function checkNode(node: Expression, isUnique: boolean): void {
  if ("select" in node || (node.kind as string) === "core")
    throw unsupported("Subqueries in an index");
  if (node.kind === "parameter")
    throw new SqlError("42P02", `there is no parameter $${node.index}`);
  if (node.kind !== "call" || IMMUTABLE_FUNCTIONS.has(node.name)) return;
  if (MUTABLE_FUNCTIONS.test(node.name))
    throw new SqlError("42P17", "functions in an index must be marked IMMUTABLE");
  if (isUnique) throw unsupported(`The function ${node.name} in a unique index`);
}

function checkSettingFree(expression: Expression, table: TableDefinition): void {
  const typeOf = (node: Expression | undefined) =>
    node?.kind === "column" ? (oneNamed(table.columns, node.path.at(-1) as Name)?.type ?? "") : "";
  const nodes = nodesOf(expression);
  const zoneFree = new Set(
    nodes.flatMap((node) => {
      if (node.kind === "is") return [node.of];
      const isZoned = node.kind === "call" && node.name === "timezone";
      return isZoned && typeOf(node.arguments[1]) === "timestamptz"
        ? [node, ...node.arguments]
        : [];
    }),
  );
  const isFormatted = (node: Expression) =>
    columnsIn(node).some((column) => FORMATTED_TYPES.test(typeOf(column)));
  const dependsOnSettings = (node: Expression): boolean => {
    if (zoneFree.has(node)) return false;
    if (node.kind === "text") return RELATIVE_DATE.test(node.value) && isFormatted(expression);
    if (node.kind === "call")
      return node.name === "timezone" || (node.name === "date" && !isFormatted(node));
    if (node.kind === "operator") return node.operator === "||" && isFormatted(node);
    if (node.kind !== "cast") return typeOf(node).startsWith("timestamptz");
    const { name } = node.type;
    if (name === "timestamptz" || name.startsWith("reg")) return true;
    if (/^(date|time)/.test(name)) return node.of.kind !== "text" && !isFormatted(node);
    return /^(text|varchar|bpchar|char)/.test(name) && isFormatted(node);
  };
  if (nodes.some(dependsOnSettings))
    throw unsupported(
      "A unique index expression that depends on the time zone or on a text format",
      undefined,
      "test a timestamptz column with IS NULL, or convert it with AT TIME ZONE",
    );
}
