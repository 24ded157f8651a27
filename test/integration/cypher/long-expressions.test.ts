import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect, it, onTestFinished } from "vitest";
import { startNornicd } from "../../harness/nornicd.ts";
import {
  connectBolt,
  QUERY_LISTENERS,
  queryPortsOf,
  runCypher,
} from "../../harness/query-clients.ts";
import { until } from "../../harness/until.ts";

const LONG = [
  "MATCH (a:K {i: 1}) RETURN COUNT { (a)-[*]-() }",
  "WITH range(1, 2000000) AS l RETURN size([x IN l WHERE x IN l])",
];

it("CY-30 other clients are answered while an expression runs, and can terminate it", async () => {
  const dataDir = mkdtempSync(`${tmpdir()}/long-expressions-`);
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const server = await startNornicd({ dataDir, environment: QUERY_LISTENERS });
  const driver = connectBolt(queryPortsOf(server));
  onTestFinished(() => driver.close());
  await runCypher(driver, "UNWIND range(1, 12) AS i CREATE (:K {i: i})");
  await runCypher(driver, "MATCH (a:K), (b:K) WHERE a <> b CREATE (a)-[:E]->(b)");
  const pattern = "MATCH (a:K {i: 1}) WHERE (a)-[*]-(:P) RETURN a";
  expect(await runCypher(driver, pattern)).toEqual([]);
  for (const text of LONG) {
    const ended = runCypher(driver, text).catch((error: unknown) => error);
    const id = await until("the statement is listed", async () => {
      const listing = "SHOW TRANSACTIONS YIELD transactionId, currentQuery";
      return (await runCypher(driver, listing)).find(([, query]) => query === text)?.[0];
    });
    expect(await runCypher(driver, "MATCH (k:K) RETURN count(k.i)")).toEqual([[12]]);
    await runCypher(driver, `TERMINATE TRANSACTIONS '${id}'`);
    expect(await ended).toMatchObject({ code: expect.stringMatching(/Terminated$/) });
  }
  await driver.close();
  expect((await server.kill("SIGTERM")).code).toBe(0);
});
