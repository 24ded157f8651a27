import type { Graph } from "../../pkg/api/index.ts";

const typed = (name: string) =>
  `COLLECT { UNWIND keys(${name}) AS key RETURN [key, valueType(${name}[key]), ${name}[key]] ORDER BY key }`;

const CONTENT = `MATCH (n) RETURN [labels(n), ${typed("n")}] AS entity
  UNION ALL MATCH (a)-[r]->(b) RETURN [type(r), ${typed("r")}, ${typed("a")}, ${typed("b")}] AS entity`;

/** Every entity with the types of its values, without element ids, in a canonical order. */
export async function graphContent(graph: Graph): Promise<string[]> {
  const { records } = await graph.query(CONTENT);
  const exact = (_: string, value: unknown) => (typeof value === "bigint" ? `${value}` : value);
  return records.map(({ entity }) => JSON.stringify(entity, exact)).sort();
}
