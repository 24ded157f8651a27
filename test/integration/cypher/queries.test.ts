import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { afterAll, expect, it } from "vitest";
import { httpRequest } from "../../harness/http-request.js";
import { startNornicd } from "../../harness/nornicd.js";

const dataDir = mkdtempSync(`${tmpdir()}/queries-`);
afterAll(() => rmSync(dataDir, { recursive: true }));

it("a query that exceeds the memory limit fails, and the node keeps running", async () => {
  const environment = { NODE_OPTIONS: "--max-old-space-size=100" };
  const node = await startNornicd({ dataDir, environment });
  const query = (statement: string) => httpRequest(`${node.url}/query`, "POST", { statement });
  await query("CREATE (:Thing {n: 1})");
  const large =
    "UNWIND range(1, 9000) AS a WITH collect([x IN range(1, 100000) | x + a]) AS all RETURN size(all)";
  expect(await query(large)).toMatchObject({
    status: 429,
    body: { code: "OVERLOADED", outcome: "not_applied" },
  });
  expect((await query("MATCH (t:Thing) RETURN t.n")).body.rows).toEqual([[1]]);
  expect((await node.kill("SIGTERM")).code).toBe(0);
});
