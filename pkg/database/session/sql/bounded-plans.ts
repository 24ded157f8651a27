import {
  type Command,
  indexExpressionsOf,
  type PreparedDml,
  type PreparedQuery,
  type VersionedTable,
} from "../../sql/index.ts";

type Select = Extract<Command, { readonly kind: "select" }>["select"];
type Expression = NonNullable<Select["limit"]>;
type Values = readonly { readonly value: Expression }[] | null | undefined;

/** Operators and functions whose cost is linear in the size of their arguments. */
const OPERATORS: ReadonlySet<string> = new Set("= <> != < <= > >= + - * / % ||".split(" "));
const FUNCTIONS: ReadonlySet<string> = new Set(
  "now current_timestamp gen_random_uuid coalesce count lower upper".split(" "),
);

/** Values of these types are resolved against the whole catalog, including the graph. */
const isCatalogType = (type: string): boolean => type.startsWith("reg");

function isSimple(node: Expression | null | undefined): boolean {
  if (node === null || node === undefined) return true;
  switch (node.kind) {
    case "text":
    case "number":
    case "boolean":
    case "null":
    case "default":
    case "parameter":
    case "column":
    case "all":
      return true;
    case "operator":
      return OPERATORS.has(node.operator) && isSimple(node.left) && isSimple(node.right);
    case "and":
    case "or":
      return node.parts.every(isSimple);
    case "not":
    case "is":
      return isSimple(node.of);
    case "in":
      return Array.isArray(node.items) && node.items.every(isSimple) && isSimple(node.of);
    case "cast":
      // A modifier can pad a value to any length.
      return (
        !isCatalogType(node.type.name) && node.type.modifiers.length === 0 && isSimple(node.of)
      );
    case "call": {
      const isPlain =
        node.over === null && node.filter === null && node.order.length + node.within.length === 0;
      return FUNCTIONS.has(node.name) && isPlain && node.arguments.every(isSimple);
    }
    default:
      return false;
  }
}

const areSimple = (values: Values): boolean => (values ?? []).every(({ value }) => isSimple(value));

function isSimpleSelect({ body, with: named, order, limit, offset, lock }: Select): boolean {
  if (named.length > 0 || lock !== undefined || body.kind === "combined") return false;
  if (![limit, offset, ...order.map(({ by }) => by)].every(isSimple)) return false;
  if (body.kind === "values") return body.rows.flat().every(isSimple);
  const { from, distinct, group, having, windows } = body;
  const isPlain = distinct === "all" && having === null && group.length + windows.length === 0;
  const readsOne = from.length <= 1 && from.every(({ kind }) => kind === "relation");
  return isPlain && readsOne && areSimple(body.targets) && isSimple(body.where);
}

/** Whether a statement names at most one relation, and does linear work for each of its rows. */
export function isSimpleCommand(command: Command): boolean {
  if (command.kind === "select") return isSimpleSelect(command.select);
  if (command.kind !== "insert" && command.kind !== "update" && command.kind !== "delete")
    return false;
  if (command.into.with.length > 0 || !areSimple(command.returning)) return false;
  if (command.kind === "insert") {
    const { rows, conflict } = command;
    const hasValues = rows === null || (rows.body.kind === "values" && isSimpleSelect(rows));
    return hasValues && areSimple(conflict?.set) && isSimple(conflict?.where);
  }
  const assignments = command.kind === "update" ? command.set : [];
  return command.from.length === 0 && isSimple(command.where) && areSimple(assignments);
}

/** Stored expressions are text. This accepts comparisons, arithmetic and the usual defaults. */
function isSimpleText(expression: string | null): boolean {
  const rest = expression?.replace(/\b(and|or|not|in|now|lower|gen_random_uuid)\s*\(/gi, " ") ?? "";
  return rest.length <= 200 && !/[\w"]\s*\(|[~^]|like|similar|\breg/i.test(rest);
}

/**
 * Whether the plan of a simple command reaches only one plain table. Its cost is then bounded by the
 * rows that it scans, which are counted as it runs.
 */
export function isBoundedPlan(command: Command, prepared: PreparedQuery | PreparedDml): boolean {
  const types = [...prepared.parameters, ...(prepared.columns ?? []).map(({ type }) => type)];
  if (types.some(isCatalogType)) return false;
  if ("write" in prepared) {
    const { table, kind } = prepared.write;
    const mayCascade =
      (table.referencedBy?.length ?? 0) > 0 &&
      (kind !== "insert" || prepared.write.conflict !== null);
    const expressions = [
      ...table.columns.map((column) => column.default),
      ...table.checks.map(({ expression }) => expression),
      ...table.unique.flatMap(indexExpressionsOf),
    ];
    return (
      !mayCascade &&
      expressions.every(isSimpleText) &&
      "into" in command &&
      isPlainTable(table, command.into.path)
    );
  }
  if (command.kind !== "select" || command.select.body.kind !== "core") return true;
  const [source] = command.select.body.from;
  if (source?.kind !== "relation") return true;
  const [access] = prepared.accesses;
  return (
    prepared.tablesRead.length === 1 &&
    access !== undefined &&
    isPlainTable(access.table, source.path)
  );
}

/** In a later schema of the search path, a table could be hidden by the view of a graph label. */
const isPlainTable = (
  { schema, columns }: Pick<VersionedTable, "schema" | "columns">,
  path: readonly unknown[],
): boolean =>
  (schema === undefined || path.length > 1) && !columns.some(({ type }) => isCatalogType(type));
