import { afterAll, afterEach, beforeAll, expect, it, vi } from "vitest";
import {
  type BudgetedNode,
  CLIENTS,
  type Crowd,
  download,
  runCrowds,
  stallHttp,
  startBudgeted,
  times,
} from "../../harness/overload.ts";
import { until } from "../../harness/until.ts";
import { scaled } from "../../support/lane-sampling.ts";
import { execute, pipeline, rawSocket } from "../../support/sqlite/hrana.ts";

vi.setConfig({ testTimeout: 150_000, hookTimeout: 120_000 });

const ROWS = scaled(50, 500);
const ALL = execute("SELECT v FROM t");
const BATCH = { batch: { steps: [{ stmt: ALL.stmt }] } };
const numbers = (last: number) =>
  `WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < ${last})`;

let node: BudgetedNode;
let url: string;

async function succeed(...statements: string[]) {
  const response = await pipeline(url, { requests: statements.map((sql) => execute(sql)) });
  expect(response.results).toMatchObject(statements.map(() => ({ type: "ok" })));
  return response;
}

beforeAll(async () => {
  node = await startBudgeted({
    args: ["sqlite"],
    environment: { NORNICDB_HRANA_ADDR: "127.0.0.1:0" },
  });
  url = node.server.url;
  await succeed(
    "CREATE TABLE t (v TEXT)",
    `${numbers(ROWS)} INSERT INTO t SELECT printf('%.*c', 20000, 'x') FROM r`,
  );
});
afterAll(() => node.stop());
afterEach(() => node.checkPeak());

async function probe(): Promise<void> {
  expect((await download(url, { method: "GET", path: "/health" })).status).toBe(200);
  await succeed("SELECT 1", "BEGIN", "DELETE FROM t WHERE rowid = 1", "ROLLBACK");
}

async function overload(crowd: Crowd): Promise<void> {
  await runCrowds([crowd], probe);
  await until("the stalled clients have released their memory", crowd.fast);
}

it.each([
  ["/v1/execute", ALL],
  ["/v1/batch", BATCH],
  ["/v2/pipeline", { requests: [ALL] }],
  ["/v3/pipeline", { requests: [ALL] }],
  ["/v3/cursor", BATCH],
])("fast and stalled clients of %s", (path, body) => {
  const call = { method: "POST", path, body };
  const fast = async (): Promise<boolean> => {
    const { bytes, tail } = await download(url, call);
    if (tail.includes("OVERLOADED")) return false;
    expect(bytes, tail).toBeGreaterThan(ROWS * 20_000);
    return true;
  };
  return overload({ fast, stalled: () => stallHttp(url, call) });
});

it("fast and stalled WebSocket clients", () =>
  overload({
    async fast() {
      const response = await (await rawSocket(url)).request(ALL);
      if (response.code === "OVERLOADED") return false;
      expect(response.result.rows).toHaveLength(ROWS);
      return true;
    },
    async stalled() {
      const { socket, request } = await rawSocket(url);
      socket.pause();
      void request(ALL);
      return () => socket.terminate();
    },
  }));

it("keeps no result for an idle stream", async () => {
  const wide = execute(`${numbers(500)} SELECT printf('%.*c', 20000, 'x') FROM r`);
  const call = { method: "POST", path: "/v3/pipeline", body: { requests: [wide] } };
  // Together these results exceed the node's heap.
  for (let count = 0; count < 30; count += 1)
    expect((await download(url, call)).bytes).toBeGreaterThan(1e7);
});

it("bounds the page caches of open read transactions", async () => {
  await times(2 * CLIENTS, () => succeed("BEGIN", "SELECT max(v) FROM t"));
  await probe();
});

it("stops reading a result of small rows that can never fit", async () => {
  const { results } = await pipeline(url, {
    requests: [execute(`${numbers(1e8)} SELECT n FROM r`)],
  });
  expect(results).toMatchObject([{ error: { code: "TOO_LARGE" } }]);
});
