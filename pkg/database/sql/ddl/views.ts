import type { CastContext } from "../compile/casts.ts";
import type { Relation, Relations } from "../compile/relations.ts";
import { SelectCompiler } from "../compile/selects.ts";
import { SqlError, unsupported } from "../errors.ts";
import type { CreateView, Select } from "../parser/ast.ts";
import { parseStatements } from "../parser/commands.ts";
import { nodesOf } from "../parser/walk.ts";
import type { TableDefinition } from "../tables/definition.ts";
import { type Binding, withQualifiedRelations } from "./qualified-names.ts";

function selectOf(text: string): Select {
  const command = parseStatements(text, { isStored: true })[0]?.command;
  return (command as { readonly select: Select }).select;
}

const duplicateIn = (names: readonly string[]) =>
  names.find((one, at) => names.indexOf(one) !== at);

/** A view as a relation. Its query is compiled at each use. */
export function viewRelation(table: TableDefinition): Relation {
  const { text = "", outputs = [] } = table.view ?? {};
  const view = { select: selectOf(text), text, outputs };
  const { name, schema, columns } = table;
  const own = { name, schema, columns, view, definition: table };
  return { ...own, sql: "", keys: [], isWatched: false };
}

/**
 * Builds a view's definition.
 * @throws SqlError if the query is invalid or has duplicate column names
 */
export function newView(
  { select, text, columns: names, position }: CreateView,
  named: Pick<TableDefinition, "name" | "schema" | "keyspace">,
  { relations, context }: { readonly relations: Relations; readonly context: CastContext },
): TableDefinition {
  const dependencies = new Set<string>();
  const bindings: Binding[] = [];
  const stored = selectOf(text);
  const ownPaths = new Set<unknown>(nodesOf(stored).map((node) => "path" in node && node.path));
  const recording: Relations = {
    find: (path, at) => {
      const found = relations.find(path, at);
      // Expanding another view looks up its relations too.
      if (!ownPaths.has(path)) return found;
      if (found.table !== undefined || found.view !== undefined) dependencies.add(found.name);
      const [name] = path;
      const schema = found.catalogSchema ?? found.schema;
      if (path.length === 1 && name !== undefined && schema !== undefined)
        bindings.push({ position: at, name: name.text, schema });
      return found;
    },
  };
  // Compile twice: first as part of the statement, for correct error positions; then from the
  // view's own text, to record the offsets of the relation names in that text.
  const onUnstorableName = () => {
    const hint = "name its column, as in json_array_elements(…) AS e (value)";
    throw unsupported("* over the elements of a JSON array in a view", position, hint);
  };
  const compiler = new SelectCompiler({ ...context, onUnstorableName }, relations);
  const { columns } = compiler.select(select, undefined);
  new SelectCompiler(context, recording).select(stored, undefined);
  if (names.length > columns.length)
    throw new SqlError("42601", "CREATE VIEW specifies more column names than columns", {
      position,
    });
  const outputs = columns.map((column) => column.name);
  const own = columns.map(({ type, modifiers }, at) => ({
    name: names[at] ?? (outputs[at] as string),
    type: type === "unknown" ? ("text" as const) : type,
    modifiers: modifiers ?? [],
    isNotNull: false,
    default: null,
  }));
  const duplicate = duplicateIn(own.map((column) => column.name));
  if (duplicate !== undefined)
    throw new SqlError("42701", `column "${duplicate}" specified more than once`, { position });
  if (duplicateIn(outputs) !== undefined)
    throw unsupported(
      `A view whose query returns two columns named "${duplicateIn(outputs)}"`,
      position,
      "give them different names with AS",
    );
  const view = {
    text: withQualifiedRelations(text, bindings),
    outputs,
    dependencies: [...dependencies],
  };
  return { ...named, columns: own, primary: null, unique: [], indexes: [], checks: [], view };
}
