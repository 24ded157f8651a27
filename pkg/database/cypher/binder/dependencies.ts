import type { Dependencies } from "../context.ts";
import type {
  Clause,
  Expression,
  NodePattern,
  PathPattern,
  ProjectionItem,
  Query,
  RemoveItem,
  SetItem,
} from "../parser/ast.ts";
import { isIncrement } from "./increments.ts";
import { namesIn } from "./names.ts";

type Item = SetItem | RemoveItem;
/** A variable, and `property:NAME` or `label:NAME`. Without the name, it stands for all of them. */
type Read = readonly [variable: string, field: string];

const READS_OF_FUNCTIONS: ReadonlyMap<string, string> = new Map([
  ["properties", "property:"],
  ["labels", "label:"],
]);

/** Finds, from the text alone, the writes of a statement to something on which it also depends. */
export function dependenciesOf(query: Query): Dependencies {
  // What a statement only returns has no effect on the graph.
  const parts = partsOf(
    query.parts.map(({ clauses }) => clauses.filter(({ kind }) => kind !== "return")),
  );
  const items = parts.flatMap((part) => itemsOf(part as Clause));
  const operands = new Set<object>([...items, ...items.flatMap(oldValuesOf)]);
  const reads = parts.filter((part) => !operands.has(part)).flatMap(readsOf);
  const aliases = parts.map(aliasesOf).filter((names) => names.length > 1);
  const tested = new Map<number, readonly string[]>();
  for (const item of items) {
    const names = withAliases("target" in item ? nameOf(item.target) : item.variable, aliases);
    const own = reads.filter(([variable]) => names.has(variable)).map(([, field]) => field);
    const fields = fieldsOf(item).filter(
      (field) => own.includes(field) || own.includes(field.slice(0, field.indexOf(":") + 1)),
    );
    if (fields.length > 0) tested.set(item.at, fields);
  }
  return { tested, deletesJointly: deletesJointly(parts) };
}

function partsOf(tree: unknown, found: object[] = []): object[] {
  if (typeof tree !== "object" || tree === null) return found;
  if ("kind" in tree && tree.kind === "literal") return found;
  if (!Array.isArray(tree)) found.push(tree);
  for (const inner of Object.values(tree)) partsOf(inner, found);
  return found;
}

function itemsOf(clause: Clause): readonly Item[] {
  if (clause.kind === "merge") return [...clause.onCreate, ...clause.onMatch].flat();
  return clause.kind === "set" || clause.kind === "remove" ? clause.items : [];
}

function fieldsOf(item: Item): readonly string[] {
  if (item.kind === "property") return [`property:${item.key}`];
  if (item.kind !== "labels") return [];
  return item.labels.flatMap((label) => (typeof label === "string" ? `label:${label}` : []));
}

/** The old value in an increment is no dependency, because increments commute. */
function oldValuesOf(item: Item): readonly object[] {
  if (item.kind !== "property" || !("value" in item) || !isIncrement(item)) return [];
  return partsOf(item.value).filter(
    (part) => "target" in part && nameOf(part.target as Expression) === nameOf(item.target),
  );
}

function readsOf(part: object): readonly Read[] {
  if (!("kind" in part)) {
    const { variable, labels, properties } = part as NodePattern;
    if (variable === undefined) return [];
    const keys = properties?.kind === "map" ? properties.entries.map(({ key }) => key) : [];
    const fields = [...labelsIn(labels), ...keys.map((key) => `property:${key}`)];
    return fields.map((field) => [variable, field]);
  }
  const one = part as Expression;
  switch (one.kind) {
    case "property":
      return [[nameOf(one.target), `property:${one.key}`]];
    case "index":
    case "map-projection":
      return [[nameOf(one.target), "property:"]];
    case "has-labels":
      return labelsIn(one.labels).map((field) => [nameOf(one.target), field]);
    case "call": {
      const field = READS_OF_FUNCTIONS.get(one.name.toLowerCase());
      return field === undefined ? [] : one.arguments.map((target) => [nameOf(target), field]);
    }
    default:
      return [];
  }
}

function labelsIn(labels: NodePattern["labels"]): readonly string[] {
  return partsOf(labels).flatMap((part) => ("name" in part ? `label:${part.name}` : []));
}

function nameOf(expression: Expression): string {
  return expression.kind === "variable" ? expression.name : "";
}

/** The names that may hold the same entity through a projection, UNWIND or FOREACH. */
function aliasesOf(part: object): readonly string[] {
  const { alias, expression } = part as ProjectionItem;
  const { variable, list } = part as { readonly variable?: string; readonly list?: Expression };
  const source = expression ?? list;
  const name = alias ?? variable;
  if (name === undefined || source === undefined) return [];
  return source.kind === "binary" || source.kind === "property" ? [] : [name, ...namesIn(source)];
}

function withAliases(name: string, aliases: readonly (readonly string[])[]): ReadonlySet<string> {
  const names = new Set([name]);
  for (const known of names)
    for (const other of aliases.filter((group) => group.includes(known)).flat()) names.add(other);
  return names;
}

/** Relationships that are deleted with one of their nodes do not count. */
function deletesJointly(parts: readonly object[]): boolean {
  const items = (parts as readonly Clause[]).flatMap((one) =>
    one.kind === "delete" ? one.items : [],
  );
  const deleted = new Set<string | undefined>(items.map((item) => nameOf(item) || `${item.at}`));
  const paths = parts.filter((part): part is PathPattern => "nodes" in part && "edges" in part);
  for (const { variable, nodes, edges } of paths) {
    if (deleted.has(variable)) return true;
    for (const [at, edge] of edges.entries()) {
      const isDetached = nodes.slice(at, at + 2).some((node) => deleted.has(node.variable));
      if (isDetached && "variable" in edge) deleted.delete(edge.variable);
    }
  }
  return deleted.size > 1;
}
