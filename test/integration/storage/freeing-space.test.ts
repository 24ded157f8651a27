import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import {
  LocalCluster,
  loopbackAddresses,
  type Topology,
} from "../../../cmd/testing/launcher/index.ts";
import { NEARLY_FULL } from "../../../pkg/replication/core/disk-conditions.ts";
import { freeBytes } from "../../../pkg/runtime/node/index.ts";
import { LEVEL_NEWEST } from "../../../pkg/storage/index.ts";
import { memoryVolume } from "../../harness/faults/volumes.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { NORNICD, spawnNode } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { connectSql, QUERY_LISTENERS, queryPortsOf } from "../../harness/query-clients.ts";
import { repeatUntil, until } from "../../harness/until.ts";

const MIB = 2 ** 20;
const RESERVE = 64 * MIB;
const TOPOLOGIES = {
  standalone: { mode: "standalone" },
  raft: { mode: "raft", voters: ["a"] },
  ha_standby: { mode: "ha_standby", members: ["a", "b"] },
  multi_region: { mode: "multi_region", regions: { eu: ["a"] } },
} as const satisfies Record<string, Topology>;

/** Starts a deployment on one volume. The client of a pair connects to the standby. */
async function start(mode: keyof typeof TOPOLOGIES, threads: string) {
  const ids = mode === "ha_standby" ? ["a", "b"] : ["a"];
  const volume = memoryVolume(256);
  const cluster = new LocalCluster({
    topology: TOPOLOGIES[mode],
    addresses: await loopbackAddresses(ids),
    directory: volume.directory,
    environment: () => ({
      ...QUERY_LISTENERS,
      NORNICDB_CLUSTER_THREADS: threads,
      NORNICDB_DISK_RESERVE_BYTES: String(RESERVE),
    }),
    process: { program: NORNICD },
    spawn: spawnNode,
  });
  onTestFinished(async () => {
    await cluster.close();
    volume.destroy();
  });
  await Promise.all(ids.map((id) => cluster.launch(id)));
  const node = cluster.node(ids.at(-1) as string);
  const put = async (id: string, text = "") =>
    (await httpRequest(`${node.url}/nodes/${id}`, "PUT", { labels: ["L"], properties: { text } }))
      .status;
  await until("the deployment is ready", async () => {
    const { body } = await httpRequest(`${node.url}/admin/upgrade`);
    return body.level === LEVEL_NEWEST && cluster.findLeader();
  });
  expect(await put("first")).toBe(201);
  /** Also takes the space that the node has freed since, by compacting its log. */
  const leaveFree = (bytes: number) => {
    const excess = Math.max(0, freeBytes(volume.directory) - bytes);
    appendFileSync(join(volume.directory, "ballast"), new Uint8Array(excess));
  };
  const getFromAll = (route: string) =>
    Promise.all(ids.map((id) => httpRequest(`${cluster.node(id).url}${route}`)));
  /**
   * Each node samples the free space once a second. A primary that notices the shortage first hands
   * over to its standby, which accepts writes until it has noticed too.
   */
  const untilAllAreReadOnly = () =>
    until("every node is read-only", async () =>
      (await getFromAll("/readyz")).every(({ text }) => text.includes(NEARLY_FULL)),
    );
  return { node, put, leaveFree, getFromAll, untilAllAreReadOnly };
}

describe("DR-12 on a nearly full disk", requires("namespaces"), () => {
  it.for([
    ["standalone", "worker"],
    ["raft", "worker"],
    ["raft", "storage"],
    ["raft", "single"],
    ["ha_standby", "worker"],
    ["multi_region", "worker"],
  ] as const)("writes reuse the pages of deleted data: %s, threads %s", async ([mode, threads]) => {
    const { node, put, leaveFree } = await start(mode, threads);
    for (let n = 0; n < 12; n += 1) expect(await put(`n${n}`, "x".repeat(1e6))).toBe(201);
    const putBelowReserve = () => {
      leaveFree(RESERVE - 4 * MIB);
      return put("probe");
    };
    await repeatUntil("writes are refused", async () => (await putBelowReserve()) === 429);
    const statement = "MATCH (n:L) DETACH DELETE n";
    const headers = { "Idempotency-Key": "delete" };
    const deleted = await httpRequest(`${node.url}/query`, "POST", { statement }, headers);
    expect(deleted.status, deleted.text).toBe(200);
    // Several in a row, because a checkpoint frees space on the volume for a moment.
    let accepted = 0;
    await repeatUntil("writes are accepted", async () => {
      leaveFree(RESERVE - 4 * MIB);
      accepted = (await put("probe", "y".repeat(3e5 + accepted))) < 300 ? accepted + 1 : 0;
      return accepted === 5;
    });
  });

  it.for(["standalone", "raft", "ha_standby"] as const)(
    "statements that only delete run, and others are refused: %s",
    async (mode) => {
      const { node, put, leaveFree, untilAllAreReadOnly } = await start(mode, "worker");
      const sql = await connectSql(queryPortsOf(node));
      onTestFinished(() => sql.end());
      const cypher = async (statement: string) => {
        const { status, text } = await httpRequest(`${node.url}/query`, "POST", { statement });
        expect(status, `${statement}: ${text}`).toBe(200);
      };
      await sql.query(`
        CREATE TABLE parent (id serial PRIMARY KEY, name text UNIQUE, n int);
        CREATE TABLE child (id int REFERENCES parent ON DELETE CASCADE);
        CREATE INDEX by_n ON parent (n);
        CREATE VIEW names AS SELECT name FROM parent;
        CREATE SCHEMA old;
        CREATE TABLE old.log (line text)`);
      await sql.query(
        "INSERT INTO parent (name) VALUES ('a'), ('b'), ('c'); INSERT INTO child VALUES (1), (2), (3)",
      );
      await cypher("CREATE (:A)-[:R]->(:B)-[:S]->(:C)");
      await cypher("CREATE INDEX by_x FOR (a:A) ON (a.x)");
      await cypher("CREATE USER ann SET PASSWORD 'password1'");
      leaveFree(RESERVE / 4);
      await untilAllAreReadOnly();
      await repeatUntil("writes are refused", async () => (await put("probe")) === 429);

      for (const write of [
        "INSERT INTO child VALUES (1)",
        "UPDATE parent SET n = 1",
        "CREATE TABLE more (n int)",
        "DELETE FROM child; INSERT INTO child VALUES (1)",
        "DELETE FROM child; CREATE INDEX ON parent (n, name)",
      ])
        await expect(sql.query(write), write).rejects.toMatchObject({ code: "53000" });
      for (const removal of [
        "DELETE FROM child WHERE id = 1",
        "DELETE FROM parent WHERE id = 2 RETURNING name",
        "TRUNCATE child",
        "TRUNCATE parent RESTART IDENTITY CASCADE",
        "DROP INDEX by_n",
        "DROP VIEW names",
        "DROP TABLE child",
        "DROP TABLE parent",
        "DROP SCHEMA old CASCADE",
      ])
        await expect(sql.query(removal), removal).resolves.toBeDefined();
      await cypher("MATCH ()-[r:R]->() DELETE r");
      await cypher("MATCH (n) CALL (n) { DETACH DELETE n } IN TRANSACTIONS OF 2 ROWS");
      await cypher("DROP INDEX by_x");
      await cypher("DROP USER ann");
      expect(await put("probe")).toBe(429);
    },
  );
});

describe("DR-12 a node with a nearly full disk", requires("namespaces"), () => {
  it.for(["standalone", "raft", "ha_standby", "multi_region"] as const)(
    "leaves the write pool and compacts its log: %s",
    async (mode) => {
      const { put, leaveFree, getFromAll, untilAllAreReadOnly } = await start(mode, "worker");
      const logSizes = async () =>
        (await getFromAll("/admin/raft/state")).map(({ body }) => body.log_bytes);
      for (let n = 0; n < 3; n += 1) expect(await put(`n${n}`, "x".repeat(1e6))).toBe(201);
      await until("every log holds the writes", async () =>
        (await logSizes()).every((bytes) => bytes > 2 * MIB),
      );
      leaveFree(RESERVE / 8);
      await untilAllAreReadOnly();
      for (const { status } of await getFromAll("/primary")) expect(status).toBe(503);
      for (const { status } of await getFromAll("/read-only")) expect(status).toBe(200);
      await until("every log is compacted", async () =>
        (await logSizes()).every((bytes) => bytes < MIB),
      );
    },
  );
});
