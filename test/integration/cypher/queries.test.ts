import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect, it, onTestFinished } from "vitest";
import { httpRequest } from "../../harness/http-request.ts";
import { startNornicd } from "../../harness/nornicd.ts";

it("a query that exhausts a worker's heap is not retryable, but its bystanders are", async () => {
  const dataDir = mkdtempSync(`${tmpdir()}/queries-`);
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const environment = {
    NODE_OPTIONS: "--max-old-space-size=100",
    NORNICDB_QUERY_MEMORY_BYTES: "1000000000000",
    NORNICDB_QUERY_MEMORY_TOTAL_BYTES: "1000000000000",
  };
  const node = await startNornicd({ dataDir, environment });
  const query = (statement: string) => httpRequest(`${node.url}/query`, "POST", { statement });
  await query("CREATE (:Thing {n: 1})");
  const api = `${node.url}/db/neo4j/query/v2/tx`;
  const opened = await httpRequest(api, "POST", { statement: "CREATE (:Thing {n: 2})" });
  const large =
    "UNWIND range(1, 9000) AS a WITH collect([x IN range(1, 100000) | x + a]) AS all RETURN size(all)";
  expect(await query(large)).toMatchObject({
    status: 413,
    body: { code: "TOO_LARGE", outcome: "not_applied" },
  });
  const bystander = await httpRequest(`${api}/${opened.body.transaction.id}/commit`, "POST", {});
  expect(bystander).toMatchObject({ status: 429, body: { code: "OVERLOADED" } });
  expect((await query("MATCH (t:Thing) RETURN t.n")).body.rows).toEqual([[1]]);
  expect((await node.kill("SIGTERM")).code).toBe(0);
});
