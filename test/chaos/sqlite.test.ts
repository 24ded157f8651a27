import { readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { eq, sql } from "drizzle-orm";
import { integer, real, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import { expect, it, onTestFinished } from "vitest";
import { loopbackAddresses } from "../../cmd/testing/launcher/index.ts";
import type { ExecuteResult, SqliteOptions } from "../../pkg/api/sqlite.ts";
import { Entries } from "../contract/entries.ts";
import { clusterEnvironments, type Environment } from "../harness/embedded-cluster.ts";
import { cutPower, loopVolume, memoryVolume } from "../harness/faults/volumes.ts";
import { requires } from "../harness/prerequisites.ts";
import { repeatUntil, until } from "../harness/until.ts";
import { scratchDirectory, sqlite } from "../support/sqlite/cluster.ts";
import { callAny, leaderOf, SqliteProcess } from "../support/sqlite/node-process.ts";
import { outcomeOf, Replica, sqlCommand } from "../support/sqlite/replica.ts";
import { contentOf, generateBatch, Oracle, SCHEMA, seeded } from "../support/sqlite/workload.ts";

const WRITES = Number(process.env.CHAOS_WRITES ?? 50_000);
const MIB = Number(process.env.CHAOS_MIB ?? 1_024);
const KILLS = 10;
const IN_FLIGHT = 50;
const SHORT_LOG = {
  NORNICDB_CLUSTER_RAFT_TRAILING_LOGS: "100",
  NORNICDB_CLUSTER_RAFT_SNAPSHOT_THRESHOLD: "100",
};

async function startCluster(definition: SqliteOptions, settings: Environment = {}) {
  const nodes = (await clusterEnvironments("raft", settings)).map(
    (env) => new SqliteProcess(env, definition),
  );
  await Promise.all(nodes.map((node) => node.call("ready")));
  return nodes;
}

const caughtUp = (node: SqliteProcess) =>
  callAny([node], 0, "query", "SELECT 1", [], { level: "QUORUM" });
const countEvents = (nodes: readonly SqliteProcess[], pattern: RegExp) =>
  nodes.flatMap(({ lines }) => lines).filter(({ event }) => pattern.test(event)).length;

it(`${WRITES} generated writes equal plain better-sqlite3 across kills, snapshots and restarts`, async () => {
  const nodes = await startCluster(
    { migrations: [SCHEMA] },
    { ...SHORT_LOG, NORNICDB_CLUSTER_VERIFY_INTERVAL: "5s" },
  );
  const random = seeded(Number(process.env.SQL_SEED ?? 2));
  const oracle = new Oracle();
  let written = 0;
  let errors = 0;
  const write = async (through: number) => {
    const batch = generateBatch(random);
    const expected = oracle.run(batch);
    const options = { requestId: `r${written++}`, rowMode: "array", timeoutMs: 30_000 };
    const outcome = await callAny<ExecuteResult[]>(nodes, through, "batch", batch, options).then(
      (results) =>
        results.map(({ changes, lastInsertRowid, rows }) => [changes, lastInsertRowid, rows]),
      ({ code, message }) => `${code}: ${message}`,
    );
    if (typeof outcome === "string") errors += 1;
    expect(outcome, batch.map((one) => one.sql).join("; ")).toEqual(expected);
  };
  for (let round = 1; round <= KILLS; round += 1) {
    const leader = await leaderOf(nodes);
    const victim =
      round % 2 === 0 ? leader : (nodes.find((node) => node !== leader) as SqliteProcess);
    // Retries could reorder concurrent writes, so there is one at a time during the fault.
    const fault = (round % 5 === 0 ? victim.call("close") : sleep(random(50))).then(() =>
      victim.kill(),
    );
    for (let n = 0; n < 2 * IN_FLIGHT; n += 1) await write(n);
    await fault;
    const successor = await leaderOf(nodes);
    while (written < (WRITES * round) / KILLS) {
      await Promise.all(Array.from({ length: IN_FLIGHT }, () => write(nodes.indexOf(successor))));
    }
    victim.start();
    await caughtUp(victim);
    for (const node of nodes) {
      await caughtUp(node);
      expect(contentOf(node.file)).toEqual(contentOf(oracle.database));
    }
    if (round % 3 === 0) await successor.call("reseed", victim.env.NORNICDB_CLUSTER_NODE_ID);
  }
  console.log(`${written} writes, of which ${errors} failed as in SQLite`);
  expect(countEvents(nodes, /^replica_repaired/)).toBe(3);
  expect(countEvents(nodes, /_differ$|result_changed|outcome_changed|modified/)).toBe(0);
});

it(
  "Chinook takes orders through Drizzle across ten leader kills",
  requires("chinook"),
  async () => {
    const tracks = sqliteTable("Track", { TrackId: integer(), UnitPrice: real() });
    const invoices = sqliteTable("Invoice", {
      CustomerId: integer(),
      InvoiceDate: text(),
      Total: real(),
      Reference: text(),
    });
    const lines = sqliteTable("InvoiceLine", {
      InvoiceId: integer(),
      TrackId: integer(),
      UnitPrice: real(),
      Quantity: integer(),
    });
    const from = process.env.CHINOOK_FILE as string;
    const original = readFileSync(from);
    const nodes = await startCluster({
      from,
      baseline: 0,
      migrations: ["ALTER TABLE Invoice ADD Reference TEXT"],
    });
    const acknowledged: string[] = [];
    let kills = 0;
    const customer = async (CustomerId: number) => {
      const remote = new Proxy(
        {},
        {
          get:
            (_, method: string) =>
            (...args: unknown[]) =>
              callAny(nodes, CustomerId, method, ...args),
        },
      );
      for (let n = 0; kills < KILLS; n += 1) {
        const Reference = `${CustomerId}-${n}`;
        const orm = drizzle(
          ...sqlite.drizzleCallbacks(remote as never, { write: { requestId: Reference } }),
        );
        const track = await orm
          .select()
          .from(tracks)
          .where(eq(tracks.TrackId, 1 + (n % 3_000)))
          .get();
        await orm.batch([
          orm.insert(invoices).values({
            CustomerId,
            InvoiceDate: sql`datetime('now')`,
            Total: track?.UnitPrice,
            Reference,
          }),
          orm.insert(lines).values({ ...track, InvoiceId: sql`last_insert_rowid()`, Quantity: 1 }),
        ]);
        acknowledged.push(Reference);
      }
    };
    const customers = Promise.all([1, 2, 3, 4, 5, 6].map(customer));
    for (; kills < KILLS; kills += 1) {
      const before = acknowledged.length;
      await until("orders are taken", async () => acknowledged.length > before + 100);
      const leader = await leaderOf(nodes);
      await leader.kill();
      leader.start();
      await caughtUp(leader);
    }
    await customers;
    for (const node of nodes) {
      const query = async (text: string) =>
        (
          await node.call<unknown[][]>("query", text, [], { level: "QUORUM", rowMode: "array" })
        ).flat();
      expect(
        await query(
          "SELECT iif(Total = UnitPrice, Reference) FROM Invoice LEFT JOIN InvoiceLine USING (InvoiceId) WHERE Reference NOT NULL ORDER BY 1",
        ),
      ).toEqual(acknowledged.sort());
      expect([
        await query("PRAGMA integrity_check"),
        await query("PRAGMA foreign_key_check"),
      ]).toEqual([["ok"], []]);
      expect(contentOf(node.file)).toEqual(contentOf(nodes[0]?.file as string));
    }
    expect(readFileSync(from).equals(original)).toBe(true);
    console.log(`${acknowledged.length} orders, ${kills} kills`);
  },
);

it(`a new member catches up on ${MIB} MiB under writes`, async () => {
  const nodes = await startCluster(
    { migrations: ["CREATE TABLE t (v)"], limits: { segmentEntries: 20 } },
    SHORT_LOG,
  );
  const fourMebibytes = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n LIMIT 4096)
    INSERT INTO t SELECT randomblob(1000) FROM n`;
  for (let filled = 0; filled < MIB; filled += 4) {
    await callAny(nodes, filled, "execute", fourMebibytes, [], { requestId: `r${filled}` });
  }
  const startMs = performance.now();
  let isWriting = true;
  let writes = 0;
  const writing = (async () => {
    for (; isWriting; writes += 1) {
      await callAny(nodes, writes, "execute", "UPDATE t SET v = randomblob(1000) WHERE rowid = ?", [
        1 + ((writes * 7_919) % (MIB * 1_024)),
      ]);
      await sleep(5);
    }
  })();
  for (const node of nodes) {
    await repeatUntil("the log is compacted", async () => {
      await node.call("compact");
      return (await node.call<{ firstIndex: number }>("health")).firstIndex > 1;
    });
  }
  const address = (await loopbackAddresses(["d"])).get("d") as string;
  const member = new SqliteProcess(
    {
      NORNICDB_CLUSTER_MODE: "raft",
      NORNICDB_CLUSTER_NODE_ID: "d",
      NORNICDB_CLUSTER_BIND_ADDR: address,
      NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "false",
      NORNICDB_DATA_DIR: scratchDirectory(),
    },
    {},
  );
  await (await leaderOf(nodes)).call("addLearner", "d", address);
  await member.call("ready");
  await caughtUp(member);
  const endMs = performance.now();
  const usage = await Promise.all(
    [...nodes, member].map((node) => node.call<{ peakMiB: number; stallMs: number }>("usage")),
  );
  console.log({ catchUpMs: endMs - startMs, writes, usage });
  isWriting = false;
  await writing;
  expect(await (await leaderOf(nodes)).call("verify")).toMatchObject({ result: "equal" });
  expect(statSync(member.file).size).toBeGreaterThan(MIB * 2 ** 20);
  expect(countEvents([member], /snapshot_receiving/)).toBeGreaterThan(0);
  expect(usage.at(-1)?.peakMiB).toBeLessThan(400);
  for (const { stallMs } of usage) expect(stallMs).toBeLessThan(200);
});

it("a full disk is never a result, and each entry applies once", requires("namespaces"), () => {
  const volume = memoryVolume(80);
  onTestFinished(() => volume.destroy());
  for (const bytes of [4e6, 30e6]) {
    const replica = new Replica(volume.directory);
    const filler = path.join(volume.directory, "filler");
    writeFileSync(filler, Buffer.alloc(78 * 2 ** 20));
    const log = new Entries();
    const entries = [
      "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, v)",
      "INSERT INTO t (v) VALUES (1)",
      `INSERT INTO t (v) VALUES (zeroblob(${bytes}))`,
    ].map((one, at) => log.plain(sqlCommand(one), { RequestID: `r${at}` }));
    for (const batch of [entries, [log.other("noop")], entries]) {
      expect(() => replica.apply(batch)).toThrow(expect.objectContaining({ code: "STORAGE_FULL" }));
    }
    rmSync(filler);
    expect(replica.apply(entries).map(outcomeOf)).toEqual([
      [[0, 0, []]],
      [[1, 1, []]],
      [[1, 2, []]],
    ]);
    replica.destroy();
  }
});

it(
  "acknowledged writes survive power failures",
  requires("namespaces", "ext4", "python"),
  async () => {
    const volume = loopVolume("ext4", 512);
    onTestFinished(() => volume.destroy());
    const node = new SqliteProcess(
      { ...SHORT_LOG, NORNICDB_DATA_DIR: volume.directory },
      { migrations: ["CREATE TABLE t (n, v)"] },
    );
    let acknowledged = 0;
    const write = async () => {
      await node.call(
        "execute",
        "INSERT INTO t VALUES (?, ?)",
        [acknowledged, "v".repeat(50_000)],
        { requestId: `r${acknowledged}` },
      );
      acknowledged += 1;
    };
    for (let round = 1; round <= 3; round += 1) {
      while (acknowledged < 500 * round) await write();
      await node.call("compact");
      for (let n = 0; n < 20; n += 1) await write();
      cutPower(volume);
      await expect(write()).rejects.toMatchObject({ code: expect.not.stringMatching(/^SQLITE/) });
      await node.kill();
      volume.unmount();
      volume.remount();
      node.start();
      await write();
      expect(
        await node.call("query", "SELECT count(*) AS a, count(DISTINCT n) AS b FROM t"),
      ).toEqual([{ a: acknowledged, b: acknowledged }]);
      expect(await node.call("query", "PRAGMA integrity_check")).toEqual([
        { integrity_check: "ok" },
      ]);
    }
  },
);
