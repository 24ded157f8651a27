import { expect } from "vitest";
import { clusterEnvironments, type EmbeddedMode } from "../../harness/embedded-cluster.js";
import { until } from "../../harness/until.js";
import { run } from "../nornicctl.js";
import { createAtLevel8 } from "./level-8.js";
import { callAny, leaderOf, SqliteProcess } from "./node-process.js";

const ENDLESS = `WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n)
  INSERT INTO t SELECT i FROM n WHERE i % 100 = 0`;

/** Stalls every node at format level 8 with one statement, and recovers as the guide describes. */
export async function skipEndlessInsert(mode: EmbeddedMode): Promise<void> {
  const environments = await clusterEnvironments(mode, { NORNICDB_CLUSTER_APPLY_TIMEOUT: "1s" });
  await createAtLevel8(...environments.map((env) => ({ env })));
  const nodes = environments.map(
    (env) => new SqliteProcess(env, { migrations: ["CREATE TABLE t (v)"] }),
  );
  await Promise.all(nodes.map((node) => node.call("ready")));
  const leader = await leaderOf(nodes);
  const before = await leader.call<{ index: number }>("execute", "INSERT INTO t VALUES ('before')");
  await expect(leader.call("execute", ENDLESS, [], { timeoutMs: 500 })).rejects.toMatchObject({
    code: "COMMIT_UNKNOWN",
  });
  const stall = await until("the stall is reported", async () =>
    leader.lines.find(
      ({ event, index }) => event === "apply_stalled" && Number(index) > before.index,
    ),
  );
  expect(await leader.call("health")).toMatchObject({
    healthy: false,
    reason: expect.stringContaining("stalled"),
  });
  const { exit, err } = await run(["skip-entry", `${stall.index}`], { ...leader.env });
  expect(exit, err).toBe(0);
  await Promise.all(nodes.map((node) => node.kill()));
  for (const node of nodes) node.start();
  const after = await callAny(nodes, 0, "execute", "INSERT INTO t VALUES ('after')", [], {
    requestId: "a",
  });
  for (const node of nodes) {
    expect(await callAny([node], 0, "query", "SELECT v FROM t", [], { after })).toEqual([
      { v: "before" },
      { v: "after" },
    ]);
  }
}
