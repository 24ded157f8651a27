import neo4j from "neo4j-driver";
import pg from "pg";
import type { Nornicd } from "../nornicd.ts";
import { until } from "../until.ts";

/** The value of `$bytes` in the recorded statements. */
const PARAMETERS = { bytes: Int8Array.of(0, -1, 127, -128) };

const DRIVER_TYPES = [
  "Date",
  "Time",
  "LocalTime",
  "DateTime",
  "LocalDateTime",
  "Duration",
  "Point",
] as const;

/** Tags each value with its type: JSON alone would not distinguish 2 from 2.0, or a date from a string. */
function tagged(value: unknown): unknown {
  if (neo4j.isInt(value)) return { integer: value.toString() };
  if (typeof value === "number") return { float: Object.is(value, -0) ? "-0" : String(value) };
  if (value instanceof Int8Array) return { bytes: [...value] };
  if (Array.isArray(value)) return value.map(tagged);
  if (value === null || typeof value !== "object") return value;
  const type = DRIVER_TYPES.find((name) => neo4j[`is${name}`](value));
  if (type !== undefined) return { [type]: String(value) };
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, tagged(item)]));
}

/** The fixtures record JSON, `numeric` and `char` by value, and every other SQL type in text format. */
const SQL_PARSERS: Readonly<Record<number, (text: string) => unknown>> = {
  [pg.types.builtins.BPCHAR]: (text) => text.trimEnd(),
  [pg.types.builtins.JSON]: JSON.parse,
  [pg.types.builtins.JSONB]: JSON.parse,
  [pg.types.builtins.NUMERIC]: (text) => (text.includes(".") ? text.replace(/\.?0*$/, "") : text),
};

/**
 * Runs Cypher through the Neo4j driver and `SELECT` statements through node-postgres.
 * @returns the results by statement, in the format of the `*-queries.json` fixtures
 */
export async function runRecordedQueries(
  { boltUrl, sqlUrl }: { readonly boltUrl: string; readonly sqlUrl: string },
  statements: readonly string[],
): Promise<Record<string, unknown>> {
  const driver = neo4j.driver(boltUrl);
  const session = driver.session({ defaultAccessMode: "READ" });
  const types = { getTypeParser: (oid: number) => SQL_PARSERS[oid] ?? String };
  const { hostname: host, port } = new URL(sqlUrl);
  const client = new pg.Client({
    host,
    port: Number(port),
    user: "test",
    database: "nornicdb",
    types,
  });
  const results: Record<string, unknown> = {};
  try {
    await client.connect();
    for (const text of statements) {
      if (text.startsWith("SELECT")) {
        const { fields, rows } = await client.query({ text, rowMode: "array" });
        const columns = fields.map(({ name, dataTypeID }) => `${name} ${dataTypeID}`);
        results[text] = { columns, rows };
      } else {
        const { records } = await session.run(text, PARAMETERS);
        results[text] = records.map((record) => [...record.values()].map(tagged));
      }
    }
    return results;
  } finally {
    await Promise.all([client.end(), driver.close()]);
  }
}

/** Settings that make a server listen for both protocols on free ports. */
export const BOLT_AND_SQL = {
  NORNICDB_BOLT_ENABLED: "true",
  NORNICDB_BOLT_ADDR: "127.0.0.1:0",
  NORNICDB_SQL_ENABLED: "true",
  NORNICDB_SQL_ADDR: "127.0.0.1:0",
} as const;

/** The addresses that the server logged once it was ready. */
export async function listenersOf(node: Nornicd): Promise<{ boltUrl: string; sqlUrl: string }> {
  const line = /Bolt at (\S+), SQL at (\S+);/;
  const found = await until("the addresses are logged", async () => line.exec(node.log()) ?? false);
  return { boltUrl: found[1] as string, sqlUrl: found[2] as string };
}
