import type { Relation } from "../compile/relations.ts";
import { type Sql, sql, verbatim } from "../compile/tree.ts";
import { type Column, quoteText } from "../compile/typed.ts";
import { INDEXED_TYPES } from "./index-keys.ts";
import type { LabelSchema } from "./label-schema.ts";

/** A complete index of the graph. Its ordered entries, if it has them, have the negated id. */
interface PropertyIndex {
  readonly id: number;
  readonly entity: string;
  readonly label: string;
  readonly properties: readonly string[];
  readonly isOrdered: boolean;
}

const columns = (text: string): readonly Column[] =>
  text.split(", ").map((one) => {
    const [name, type] = one.split(" ");
    return { name, type } as Column;
  });

/** The JSON of a row's properties. The storage keeps those with long float lists as blobs. */
const json = (row: string): string =>
  `iif(typeof(${row}.properties) = 'blob', properties_text(${row}.properties), ${row}.properties)`;

const VALID_NODE = `_sound_node(n.id, n.labels, ${json("n")}, n.version, n.hash)`;

const VALID_EDGE = `_sound_edge(e.id, e.from_id, e.to_id, e.type, ${json("e")}, e.version, e.hash)`;

/** Each entity as a line of an export, with its properties as they are stored. */
export const STORED_NODES = `SELECT '{"type":"node","id":' || json_quote(n.id) || ',"labels":' || n.labels
    || ',"properties":' || ${json("n")} || '}' AS c1
  FROM nodes n WHERE ${VALID_NODE}`;
export const STORED_EDGES = `SELECT '{"type":"relationship","id":' || json_quote(e.id)
    || ',"label":' || json_quote(e.type) || ',"start":{"id":' || json_quote(e.from_id)
    || '},"end":{"id":' || json_quote(e.to_id) || '},"properties":' || ${json("e")} || '}' AS c1
  FROM edges e WHERE ${VALID_EDGE}`;

const NODES: Relation = {
  name: "nodes",
  columns: columns("id text, labels text[], properties jsonb, version int8"),
  sql: `SELECT n.id AS c1, n.labels AS c2, _properties(${json("n")}) AS c3, n.version AS c4
    FROM nodes n WHERE ${VALID_NODE}`,
  keys: [1],
  isWatched: true,
  isGraph: true,
};

const EDGES: Relation = {
  name: "edges",
  columns: columns("id text, from_id text, to_id text, type text, properties jsonb, version int8"),
  sql: `SELECT e.id AS c1, e.from_id AS c2, e.to_id AS c3, e.type AS c4,
      _properties(${json("e")}) AS c5, e.version AS c6, e.source AS k2, e.target AS k3
    FROM edges e WHERE ${VALID_EDGE}`,
  keys: [1, 2, 3],
  nodeIds: [2, 3],
  isWatched: true,
  isGraph: true,
};

/** The name of the node id column in the SQL view of a node label. */
export const ID_COLUMN = "_id";

/**
 * Returns the SQL views of the graph: `nodes`, `edges` and one per label. A label's view gets a
 * numeric suffix if another view or table has its name.
 */
export function graphViews(
  shapes: readonly LabelSchema[],
  tables: readonly { readonly name: string }[] = [],
  indexes: readonly PropertyIndex[] = [],
): readonly Relation[] {
  const taken = new Set([NODES.name, EDGES.name, ...tables.map(({ name }) => name)]);
  return [
    NODES,
    EDGES,
    ...shapes.map((shape) => labelView(shape, uniqueName(shape.label, taken), indexes)),
  ];
}

/** Appends a number to the name until it is unique, and reserves the result. */
function uniqueName(name: string, taken: Set<string>): string {
  let unique = name;
  for (let number = 1; taken.has(unique); number += 1) unique = `${name}_${number}`;
  taken.add(unique);
  return unique;
}

function labelView(
  { label, properties }: LabelSchema,
  name: string,
  all: readonly PropertyIndex[],
): Relation {
  const taken = new Set([ID_COLUMN]);
  const named = properties.map((property) => ({
    ...property,
    column: uniqueName(property.name, taken),
  }));
  const quoted = quoteText(label);
  const token = `(SELECT key FROM tokens WHERE kind = 'label' AND name = ${quoted})`;
  const reads = named.map(
    ({ name: key, type }, at) =>
      `_property(${json("n")}, ${quoteText(key)}, ${quoteText(type)}, ${quoted}) AS c${at + 2}`,
  );
  const select = `SELECT ${["n.id AS c1", ...reads].join(", ")} FROM nodes n`;
  const usable = all.filter((one) => one.entity === "node" && one.label === label && one.isOrdered);
  const indexes = new Map(
    named.flatMap(({ name: key, type }, at) => {
      const index = usable.find((one) => one.properties[0] === key);
      return index !== undefined && INDEXED_TYPES.has(type) ? [[at + 1, -index.id] as const] : [];
    }),
  );
  const rowsOf = (ids: Sql): Sql =>
    sql`${verbatim(select)} WHERE n.id IN (${ids}) AND ${verbatim(VALID_NODE)}`;
  return {
    name,
    label,
    indexed: indexes.size === 0 ? undefined : { indexes, rowsOf },
    columns: [
      { name: ID_COLUMN, type: "text" },
      ...named.map(({ column, type }) => ({ name: column, type })),
    ],
    sql: `${select}
      WHERE n.id IN (SELECT node_id FROM node_labels WHERE label = ${token}) AND ${VALID_NODE}`,
    keys: [1],
    isWatched: true,
    isGraph: true,
  };
}
