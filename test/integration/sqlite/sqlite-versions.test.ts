import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { leaderOf, SqliteProcess } from "../../support/sqlite/node-process.ts";

const OTHER_SQLITE = new URL("../../harness/workloads/other-sqlite.cjs", import.meta.url);
const migrations = ["CREATE TABLE t (v UNIQUE)"];
const PATIENT = { timeoutMs: 60_000 };

it("VF-23 keeps the values of a leader whose SQLite version is in the minority", async () => {
  const NODE_OPTIONS = `--require ${JSON.stringify(fileURLToPath(OTHER_SQLITE))}`;
  const nodes = (await clusterEnvironments("raft")).map(
    (env, at) => new SqliteProcess(at === 0 ? { ...env, NODE_OPTIONS } : env, { migrations }),
  );
  const [newer] = nodes;
  await Promise.all(nodes.map((node) => node.call("ready")));
  const leader = await leaderOf(nodes);
  if (leader !== newer)
    await leader.call("transferLeadership", { target: await newer.call("nodeId") });
  await leaderOf([newer]);
  const after = await newer.call("execute", "INSERT INTO t VALUES (pi())", [], PATIENT);
  expect(await newer.call("verify")).toMatchObject({ result: "equal" });
  for (const node of nodes) {
    const rows = await node.call("query", "SELECT v FROM t", [], { ...PATIENT, after });
    expect(rows).toEqual([{ v: 3.14 }]);
  }
});
