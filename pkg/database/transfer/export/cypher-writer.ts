import type { JsonObject, JsonValue } from "../../../base/index.ts";
import { formatFloat } from "../../../storage/values/numbers.ts";
import type { EntityLine } from "../jsonl.ts";
import { cypherName } from "../quoting.ts";
import { type GraphData, type Output, propertiesOf, tagOf, unsupported } from "./graph-data.ts";

/** A script cannot choose ids, so relationships find their nodes by a temporary label and key. */
const LABEL = "`_Imported`";
const KEY = "`_importId`";
/** An import rejects a script that has the first of these and lacks the last. */
export const FIRST_STATEMENT = `CREATE INDEX imported_ids IF NOT EXISTS FOR (n:${LABEL}) ON (n.${KEY})`;
export const LAST_STATEMENT = "DROP INDEX imported_ids";
const BATCH_ROWS = 2_000;
const BUFFER_CHARS = 1024 * 1024;
const CLEANUP_NODES = 5_000;
const NON_FINITE: Readonly<Record<string, string>> = {
  NaN: "0.0/0.0",
  Infinity: "1.0/0.0",
  "-Infinity": "-1.0/0.0",
};

function literal(value: JsonValue, entity: EntityLine): string {
  if (typeof value === "number" && !Number.isSafeInteger(value)) return formatFloat(value);
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) {
    if (value.some((item) => item === null || Array.isArray(item)))
      throw unsupported(entity, "a list with a null or a list in it, which Cypher cannot store");
    return `[${value.map((item) => literal(item, entity)).join(", ")}]`;
  }
  const [tag, content] = tagOf(value as JsonObject) ?? [];
  if (tag === undefined || tag === "$bytes")
    throw unsupported(
      entity,
      `${tag ? "a byte array" : "a map"}, which a Cypher script cannot store`,
    );
  if (tag === "$int") return String(content);
  if (tag === "$float") return NON_FINITE[String(content)] ?? formatFloat(Number(content));
  if (tag !== "$point") return `${tag.slice(1)}(${JSON.stringify(content)})`;
  const [srid, ...coordinates] = content as readonly number[];
  return `point({srid: ${srid}, ${coordinates.map((one, at) => `${"xyz"[at]}: ${formatFloat(one)}`).join(", ")}})`;
}

/** @returns the clauses that follow UNWIND, and the entity's row for them */
function rowOf(entity: EntityLine): readonly [clauses: string, row: string] {
  const members = propertiesOf(entity.properties).map(
    ([name, value]) => `${cypherName(name)}: ${literal(value, entity)}`,
  );
  const properties = `properties: {${members.join(", ")}}`;
  if (entity.type === "node") {
    const labels = [LABEL, ...entity.labels.map(cypherName)].join(":");
    const clauses = `CREATE (n:${labels} {${KEY}: row.id}) SET n += row.properties`;
    return [clauses, `{id: ${JSON.stringify(entity.id)}, ${properties}}`];
  }
  const match = `MATCH (a:${LABEL} {${KEY}: row.source}) MATCH (b:${LABEL} {${KEY}: row.target})`;
  return [
    `${match} CREATE (a)-[r:${cypherName(entity.label)}]->(b) SET r = row.properties`,
    `{source: ${JSON.stringify(entity.start.id)}, target: ${JSON.stringify(entity.end.id)}, ${properties}}`,
  ];
}

export function* writeCypher(data: GraphData): Output {
  yield `${FIRST_STATEMENT};\nCALL db.awaitIndexes(300);\n`;
  const batches = new Map<string, string[]>();
  let [chars, rows, nodes] = [0, 0, 0];
  let previous = "node";
  function* flush(): Output {
    for (const [clauses, batch] of batches)
      yield `UNWIND [\n${batch.join(",\n")}\n] AS row\n${clauses};\n`;
    batches.clear();
    [chars, rows] = [0, 0];
  }
  for (const entity of data.entities()) {
    if (entity.type !== previous || rows === BATCH_ROWS || chars > BUFFER_CHARS) yield* flush();
    const [clauses, row] = rowOf(entity);
    if (batches.get(clauses)?.push(row) === undefined) batches.set(clauses, [row]);
    previous = entity.type;
    chars += row.length;
    rows += 1;
    nodes += Number(entity.type === "node");
    yield "";
  }
  yield* flush();
  for (let done = 0; done < nodes; done += CLEANUP_NODES)
    yield `MATCH (n:${LABEL}) WITH n LIMIT ${CLEANUP_NODES} REMOVE n:${LABEL}, n.${KEY};\n`;
  for (const statement of data.schema) yield `${statement};\n`;
  yield `${LAST_STATEMENT};\n`;
}
