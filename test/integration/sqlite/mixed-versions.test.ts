import { fileURLToPath } from "node:url";
import { createClient } from "@libsql/client";
import { expect, it, onTestFinished } from "vitest";
import type { RaftReplicator } from "../../../pkg/api/index.js";
import { silentLogger } from "../../../pkg/runtime/logger.js";
import type { ListenerConnection } from "../../../pkg/sqlite/api/connection.js";
import { clusterEnvironments } from "../../harness/embedded-cluster.js";
import { requires } from "../../harness/prerequisites.js";
import { importReleased } from "../../harness/released.js";
import { until } from "../../harness/until.js";
import { repetition } from "../../support/lane-sampling.js";
import { open, type sqlite } from "../../support/sqlite/cluster.js";
import { leaderOf, SqliteProcess } from "../../support/sqlite/node-process.js";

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

it("applies a batch once with 0.5.0 as primary, and as standby", requires("history"), async () => {
  const released: typeof sqlite = await importReleased("689cf09", "sqlite");
  const [first, second] = await clusterEnvironments("ha_standby");
  const [old, db] = await Promise.all([
    released.openSqlite({ env: first, logger: silentLogger, migrations }),
    open({ env: second, migrations }),
  ]);
  onTestFinished(() => old.close());
  await old.ready();
  const connection = db.connect({ write: PATIENT }) as ListenerConnection;
  const insert = (v: number, requestId: string) =>
    connection.batch(
      [{ sql: "SELECT count(*) FROM t" }, { sql: `INSERT INTO t VALUES (${v})` }],
      requestId,
    );
  expect(old.replicator.isLeader()).toBe(true);
  const before = await insert(1, "a");
  expect(before.results).toMatchObject([{ rows: [[0n]] }, { changes: 1 }]);
  expect(await insert(1, "a")).toEqual(before);
  await (old.replicator as RaftReplicator).transferLeadership();
  await until("the roles change", async () => db.replicator.isLeader());
  expect(await insert(1, "a")).toEqual(before);
  expect((await insert(1, "b")).error).toMatchObject({ code: "SQLITE_CONSTRAINT_UNIQUE" });
  expect(await insert(2, "c")).toEqual(await insert(2, "c"));
  const rows = await old.query("SELECT v FROM t", [], { ...PATIENT, level: "LEADER" });
  expect(rows).toEqual([{ v: 1 }, { v: 2 }]);
});

it("serves libSQL clients beside 0.5.0, in both roles", {
  ...requires("history"),
  ...repetition(),
}, async () => {
  const released: typeof sqlite = await importReleased("689cf09", "sqlite");
  const [first, second] = await clusterEnvironments("ha_standby");
  const common = { migrations, settings: { "hrana.addr": "127.0.0.1:0" } };
  const [old, db] = await Promise.all([
    released.openSqlite({ ...common, env: first, logger: silentLogger }),
    open({ ...common, env: second }),
  ]);
  onTestFinished(() => old.close());
  await Promise.all([old.ready(), db.ready()]);
  await db.execute("CREATE TABLE c (v REFERENCES t (v) ON DELETE CASCADE)");
  let count = 0;
  for (const primary of [old, db]) {
    if (primary === db) await (old.replicator as RaftReplicator).transferLeadership();
    await until("it is the primary", async () => primary.replicator.isLeader());
    for (const { hranaUrl } of [old, db]) {
      const client = createClient({ url: String(hranaUrl) });
      count += 1;
      await client.batch([`INSERT INTO t VALUES (${count})`], "write");
      const tx = await client.transaction("write");
      await tx.execute(`INSERT INTO c VALUES (${count})`);
      await tx.commit();
      const rebuild = `PRAGMA foreign_keys = OFF; CREATE TABLE n (v UNIQUE); INSERT INTO n SELECT v FROM t;
        DROP TABLE t; ALTER TABLE n RENAME TO t; PRAGMA foreign_keys = ON`;
      for (const sql of rebuild.split(";")) await client.execute(sql);
      expect((await client.execute("SELECT v FROM c JOIN t USING (v)")).rows).toHaveLength(count);
    }
  }
});
