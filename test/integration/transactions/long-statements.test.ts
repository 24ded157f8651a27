import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { httpRequest } from "../../harness/http-request.ts";
import { startNornicd } from "../../harness/nornicd.ts";
import {
  connectBolt,
  connectSql,
  QUERY_LISTENERS,
  queryPortsOf,
  runCypher,
} from "../../harness/query-clients.ts";
import { until } from "../../harness/until.ts";

const ENDLESS_SQL = "SELECT count(*) FROM t a, t b, t c, t d";
const ENDLESS_CYPHER =
  "WITH range(1, 10000) AS r RETURN reduce(s = 0, a IN r | s + reduce(t = 0, b IN r | t + reduce(u = 0, c IN r | u + 1)))";
/** Needs many time slices. */
const SLICED_CYPHER = "UNWIND range(1, 200000) AS i RETURN count(i) AS n";

// The long statement never ends by itself, so anything that waited for it would hang.
it.each([
  { language: "SQL", text: ENDLESS_SQL },
  { language: "Cypher", text: ENDLESS_CYPHER },
])("statements and commits pass an endless statement in $language", async ({ language, text }) => {
  const dataDir = mkdtempSync(path.join(tmpdir(), "long-statements-"));
  const server = await startNornicd({ dataDir, environment: QUERY_LISTENERS });
  const ports = queryPortsOf(server);
  const driver = connectBolt(ports);
  const [writer, reader] = [await connectSql(ports), await connectSql(ports)];
  onTestFinished(async () => {
    await server.kill("SIGKILL");
    await Promise.allSettled([driver.close(), writer.end(), reader.end()]);
    rmSync(dataDir, { recursive: true });
  });
  await writer.query("CREATE TABLE t (id integer PRIMARY KEY, v text)");
  await writer.query("INSERT INTO t SELECT g, 'old' FROM generate_series(1, 2000) g");
  await writer.query("BEGIN; UPDATE t SET v = 'new' WHERE id = 1");
  const transaction = await driver.session().beginTransaction();
  await transaction.run("CREATE (:Committed)");

  const running = language === "SQL" ? reader.query(text) : runCypher(driver, text);
  const ended = running.catch((error: unknown) => error);
  const id = await until("the statement is listed", async () => {
    const rows = await runCypher(driver, "SHOW TRANSACTIONS YIELD transactionId, currentQuery");
    return rows.find(([, query]) => query === text)?.[0];
  });
  expect(await runCypher(driver, "RETURN 1")).toEqual([[1]]);
  expect((await transaction.run(SLICED_CYPHER)).records[0]?.get("n")).toBe(200_000);
  await writer.query("UPDATE t SET v = 'new' WHERE id = 2");
  await Promise.all([writer.query("COMMIT"), transaction.commit()]);
  expect((await writer.query("SELECT id FROM t WHERE v = 'new'")).rowCount).toBe(2);
  expect(await runCypher(driver, "MATCH (c:Committed) RETURN count(c)")).toEqual([[1]]);
  expect((await httpRequest(`${server.url}/readyz/queries`)).status).toBe(200);

  await runCypher(driver, `TERMINATE TRANSACTIONS '${id}'`);
  expect(await ended).toMatchObject({ code: expect.stringMatching(/^57P01$|Terminated$/) });
});
