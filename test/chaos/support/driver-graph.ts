import neo4j, { type Driver, type Node, type Relationship } from "neo4j-driver";
import {
  EdgeValue,
  Float,
  float,
  integer,
  isList,
  isMap,
  NodeValue,
  PathValue,
  parseTemporal,
  type Value,
  type ValueMap,
} from "../../../pkg/storage/values/index.ts";
import type { ScenarioGraph } from "../../support/cypher/tck-scenarios.ts";
import { canonical } from "../../support/cypher/tck-values.ts";

/** Empties the server's graph and adapts the Neo4j driver to the TCK runner. */
export async function graphOf(driver: Driver): Promise<ScenarioGraph> {
  const run = async (text: string, parameters: ValueMap = new Map()) => {
    const session = driver.session();
    try {
      const result = session.run(text, plainMap(parameters));
      const columns = await result.keys();
      const { records } = await result;
      return {
        columns,
        rows: records.map((record) => columns.map((_, at) => read(record.get(at)))),
      };
    } finally {
      await session.close();
    }
  };
  await run("MATCH (n) DETACH DELETE n");
  return {
    run,
    inventory: async () => {
      const nodes = (await run("MATCH (n) RETURN n")).rows as [NodeValue][];
      const edges = (await run("MATCH ()-[r]->() RETURN r")).rows as [EdgeValue][];
      const properties = [...nodes, ...edges].flatMap(([entity]) =>
        [...entity.properties].map(
          ([key, value]) => `${entity.constructor.name} ${entity.id} ${key} ${canonical(value)}`,
        ),
      );
      return {
        nodes: new Set(nodes.map(([{ id }]) => id)),
        relationships: new Set(edges.map(([{ id }]) => id)),
        labels: new Set(nodes.flatMap(([{ labels }]) => labels)),
        properties: new Set(properties),
      };
    },
  };
}

const TEMPORAL = [
  ["date", neo4j.isDate],
  ["time", neo4j.isTime],
  ["localtime", neo4j.isLocalTime],
  ["datetime", neo4j.isDateTime],
  ["localdatetime", neo4j.isLocalDateTime],
  ["duration", neo4j.isDuration],
] as const;

function read(value: unknown): Value {
  if (value === null || typeof value === "string" || typeof value === "boolean") return value;
  if (typeof value === "number") return float(value);
  if (neo4j.isInt(value as object)) return integer((value as { toBigInt(): bigint }).toBigInt());
  if (Array.isArray(value)) return value.map(read);
  const entity = value as object;
  if (neo4j.isNode(entity)) return node(entity);
  if (neo4j.isRelationship(entity)) return edge(entity);
  if (neo4j.isPath(entity)) {
    const { start, segments } = entity;
    return new PathValue(
      [node(start), ...segments.map(({ end }) => node(end))],
      segments.map(({ relationship }) => edge(relationship)),
    );
  }
  const kind = TEMPORAL.find(([, is]) => is(entity))?.[0];
  // The driver formats a duration without a time part with a trailing T.
  return kind === undefined ? map(entity) : parseTemporal(kind, String(entity).replace(/T$/, ""));
}

const map = (object: object): ValueMap =>
  new Map(Object.entries(object).map(([key, value]) => [key, read(value)]));
const node = ({ elementId, labels, properties }: Node) =>
  new NodeValue(elementId, labels, map(properties));
const edge = (one: Relationship) =>
  new EdgeValue(
    one.elementId,
    one.type,
    one.startNodeElementId,
    one.endNodeElementId,
    map(one.properties),
  );

const plainMap = (values: ValueMap) =>
  Object.fromEntries([...values].map(([key, value]) => [key, plain(value)]));

function plain(value: Value): unknown {
  if (value instanceof Float) return value.value;
  if (typeof value === "bigint" || Number.isSafeInteger(value)) return neo4j.int(String(value));
  if (isList(value)) return value.map(plain);
  return isMap(value) ? plainMap(value) : value;
}
