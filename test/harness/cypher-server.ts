import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import neo4j, { type Driver } from "neo4j-driver";
import { afterAll, beforeAll, beforeEach } from "vitest";
import { type Nornicd, startNornicd } from "./nornicd.ts";
import { until } from "./until.ts";

type Parameters = Record<string, unknown>;
// biome-ignore lint/suspicious/noExplicitAny: records are inspected value by value
type Row = any[];

/** Runs an autocommit statement. @returns its records as lists */
export async function rowsOf(
  driver: Driver,
  text: string,
  parameters: Parameters = {},
): Promise<Row[]> {
  const session = driver.session();
  try {
    return (await session.run(text, parameters)).records.map((record) => [...record.values()]);
  } finally {
    await session.close();
  }
}

/** One server for a test file, with Neo4j's driver. Each test starts with no data and no schema. */
export function useCypherServer(environment: Record<string, string> = {}) {
  const dataDir = mkdtempSync(path.join(tmpdir(), "cypher-"));
  let node: Nornicd;
  let driver: Driver;
  const rows = (text: string, parameters?: Parameters) => rowsOf(driver, text, parameters);
  const clear = () => rows("MATCH (n) DETACH DELETE n");
  beforeAll(async () => {
    const bolt = { NORNICDB_BOLT_ENABLED: "true", NORNICDB_BOLT_ADDR: "127.0.0.1:0" };
    node = await startNornicd({ dataDir, environment: { ...bolt, ...environment } });
    const url = await until("Bolt is listening", async () =>
      /Bolt at (bolt:\/\/127\.0\.0\.1:\d+)/.exec(node.log())?.at(1),
    );
    driver = neo4j.driver(url, undefined, { disableLosslessIntegers: true });
  });
  beforeEach(async () => {
    for (const [kind, list] of [
      ["CONSTRAINT", "CONSTRAINTS"],
      ["INDEX", "INDEXES"],
    ]) {
      for (const [name] of await rows(`SHOW ${list} YIELD name`))
        await rows(`DROP ${kind} \`${name}\``);
    }
    await clear();
  });
  afterAll(async () => {
    await driver.close();
    await node.kill("SIGKILL");
    rmSync(dataDir, { recursive: true });
  });
  return {
    rows,
    clear,
    /** The first value of the first record. */
    value: async (text: string, parameters?: Parameters) => (await rows(text, parameters))[0]?.[0],
    driver: () => driver,
    url: () => node.url,
    /** The graph without its ids, as sorted strings. */
    dump: async () => {
      const found = await rows(`
        MATCH (n) RETURN [labels(n), properties(n)] AS item UNION ALL
        MATCH (a)-[r]->(b)
        RETURN [labels(a), properties(a), type(r), properties(r), labels(b), properties(b)] AS item`);
      return found.map((item) => JSON.stringify(item)).sort();
    },
  };
}
