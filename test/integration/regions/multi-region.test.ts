import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { type Json, RegionsCluster, type RegionsOptions } from "../../harness/regions-cluster.ts";
import { repeatUntil, until } from "../../harness/until.ts";
import { ALL_PROTOCOLS, boltDriver, sqlClient } from "../../harness/users.ts";

const TWO = { eu: 1, us: 1 };
const SILENT_LOOKS = 10;

let folder: string;
let regions: RegionsCluster;

async function running(options: Partial<RegionsOptions> = {}): Promise<void> {
  folder = mkdtempSync(path.join(tmpdir(), "multi-region-"));
  regions = await RegionsCluster.make(folder, { nodes: TWO, ...options });
  await regions.startAll();
}

async function ended(): Promise<void> {
  await regions.close();
  rmSync(folder, { recursive: true });
}

async function put(at: string, id: string, properties: object = {}): Promise<void> {
  const { status, text } = await regions.put(at, id, properties);
  expect([200, 201], text).toContain(status);
}

async function ok(at: string, route: string, method: string, body?: object): Promise<Json> {
  const answer = await regions.request(at, route, method, body);
  expect([200, 201], `${method} ${route}: ${answer.text}`).toContain(answer.status);
  return answer.body;
}

/**
 * Writes the node in both regions during a partition, `us` last, and waits until both list the
 * conflict.
 */
async function createConflict(id: string): Promise<Json> {
  await put("eu1", id, { v: 0 });
  await regions.waitForProperties("us1", id, { v: 0 });
  regions.cut();
  await put("eu1", id, { v: 1 });
  await put("us1", id, { v: 2 });
  expect(await regions.properties("eu1", id)).toEqual({ v: 1 });
  regions.heal();
  const conflict = await regions.conflict("eu1", id);
  expect(await regions.conflict("us1", id)).toEqual(conflict);
  await regions.converged();
  return conflict;
}

/** Waits until the other region has acknowledged every change that `at` sent. */
async function caughtUp(at: string, other: string): Promise<void> {
  await until(`${other} has acknowledged everything`, async () => {
    const { lag_entries, lag_ms, lag_bytes } = await regions.regionOf(at, other);
    return lag_entries === 0 && lag_ms === 0 && lag_bytes === 0;
  });
}

/** Checks that no region commits further entries. */
async function expectIdle(): Promise<void> {
  let [seen, looks] = ["", 0];
  await until("there is silence", async () => {
    const all = await Promise.all(regions.running().map((id) => regions.health(id)));
    const now = JSON.stringify(all.map(({ commit_index }) => commit_index));
    looks = now === seen ? looks + 1 : 0;
    seen = now;
    return looks === SILENT_LOOKS;
  });
}

describe("two regions of one node", () => {
  beforeAll(() => running({ environment: ALL_PROTOCOLS }));
  afterAll(ended);

  it("refuses a serializable transaction over Bolt, SQL and HTTP", async () => {
    const statement = "CREATE (:Refused)";
    const driver = await boltDriver(regions.node("eu1"), "ann", "");
    const { client } = await sqlClient(regions.node("eu1"), "ann", "");
    const options = { metadata: { serializable: true } };
    const refused = { retryable: false, message: expect.stringContaining("Active-active") };
    await expect(driver.session().run(statement, {}, options)).rejects.toMatchObject(refused);
    await expect(
      driver.session().executeWrite((transaction) => transaction.run(statement), options),
    ).rejects.toMatchObject(refused);
    for (const route of ["/query", "/db/neo4j/query/v2", "/db/neo4j/query/v2/tx"])
      for (const asked of [options.metadata, { txMetadata: options.metadata }]) {
        const { status, text } = await regions.request("eu1", route, "POST", {
          statement,
          ...asked,
        });
        expect([status, text]).toEqual([400, expect.stringContaining("serializable")]);
      }
    for (const before of [
      "BEGIN ISOLATION LEVEL SERIALIZABLE; SAVEPOINT s",
      "ROLLBACK TO s",
      "ROLLBACK; SET default_transaction_isolation = serializable",
    ]) {
      await client.query(before);
      await expect(client.query("SELECT id FROM nodes")).rejects.toMatchObject({ code: "0A000" });
    }
    await client.query("BEGIN ISOLATION LEVEL REPEATABLE READ");
    const { rows } = await client.query("SELECT id FROM nodes WHERE 'Refused' = ANY (labels)");
    expect(rows).toEqual([]);
  });

  it("SQ-23 * has a property that the other region has just added", async () => {
    const { client } = await sqlClient(regions.node("eu1"), "ann", "");
    const write = async (statement: string) => {
      await ok("us1", "/query", "POST", { statement });
      await regions.converged();
      return (await client.query('SELECT * FROM "Item" LIMIT 1')).fields.map(({ name }) => name);
    };
    expect(await write("UNWIND range(1, 20) AS n CREATE (:Item {n: n})")).toEqual(["_id", "n"]);
    expect(await write("MATCH (i:Item {n: 7}) SET i.rare = 1")).toEqual(["_id", "n", "rare"]);
  });

  it("MR-30, MR-36 replicates writes between regions, and then goes idle (FC-113, FC-117)", async () => {
    await put("eu1", "x", { v: 1 });
    await put("us1", "y", { v: 2 });
    await regions.waitForProperties("us1", "x", { v: 1 });
    await regions.waitForProperties("eu1", "y", { v: 2 });
    await ok("us1", "/edges/e", "PUT", { from: "x", to: "y", type: "KNOWS" });
    await until(
      "the edge is there",
      async () => (await regions.request("eu1", "/edges/e")).status === 200,
    );
    await ok("eu1", "/nodes/y?detach=true", "DELETE");
    await until(
      "it is gone",
      async () => (await regions.request("us1", "/nodes/y")).status === 404,
    );
    await regions.converged();
    expect(await regions.conflicts("eu1")).toEqual([]);
    await expectIdle();
  });

  it("MR-5, MR-16 last_write_wins: both list the loser, and either can resolve the conflict for both (FC-109, FC-119)", async () => {
    const conflict = await createConflict("c");
    expect(conflict).toMatchObject({ key: "n:c", field: "property:v", kind: "value" });
    expect(conflict.winner).toMatchObject({ origin: "us", value: 2 });
    expect(conflict.losers).toMatchObject([{ origin: "eu", value: 1 }]);
    await regions.waitForProperties("eu1", "c", { v: 2 });
    const route = `/admin/conflicts/${encodeURIComponent(conflict.id)}`;
    expect(await ok("us1", route, "GET")).toMatchObject(conflict);
    const [{ origin, seq }] = conflict.losers;
    await ok("us1", `${route}/resolve`, "POST", { keep: "loser", origin, seq });
    for (const at of ["eu1", "us1"]) {
      await regions.waitForProperties(at, "c", { v: 1 });
      await until("it is decided", async () => (await regions.conflicts(at)).length === 0);
    }
  });

  it("MR-6 increments from both regions are each counted once, without a conflict (FC-116)", async () => {
    await put("eu1", "i", { n: 100 });
    await regions.waitForProperties("us1", "i", { n: 100 });
    regions.cut();
    for (const by of [1, 2, 3])
      await ok("eu1", "/nodes/i/increment", "POST", { property: "n", by });
    for (const by of [10, -4]) await ok("us1", "/nodes/i/increment", "POST", { property: "n", by });
    regions.heal();
    for (const at of ["eu1", "us1"]) await regions.waitForProperties(at, "i", { n: 112 });
    await regions.converged();
    expect(await regions.conflicts("us1")).toEqual([]);
  });

  it("MR-39 reports the lag of a remote region in changes, bytes and time", async () => {
    await put("eu1", "l");
    // The lag is also 0 before the change is sent, and the acknowledgement may still be in flight
    // once the change is readable there.
    await regions.waitForProperties("us1", "l", {});
    await caughtUp("eu1", "us");
    regions.cut();
    for (let n = 0; n < 10; n += 1) await put("eu1", `l${n}`, { n });
    const behind = await until("the lag is told", async () => {
      const us = await regions.regionOf("eu1", "us");
      return us.lag_entries === 10 && us.lag_ms > 0 && us;
    });
    expect(behind.lag_bytes).toBeGreaterThan(100);
    await until("the metrics tell it", async () => {
      const { text } = await regions.request("eu1", "/metrics");
      return text.includes('nornicdb_region_lag_entries{region="us"} 10\n');
    });
    expect((await regions.request("eu1", "/readyz")).status).toBe(200);
    regions.heal();
    await caughtUp("eu1", "us");
    await regions.converged();
  });
});

describe("two regions of one node, with other settings", () => {
  afterEach(ended);

  it("MR-5 first_write_wins: the earlier write wins", async () => {
    await running({ environment: { NORNICDB_CLUSTER_CONFLICT_STRATEGY: "first_write_wins" } });
    expect((await createConflict("x")).winner).toMatchObject({ origin: "eu", value: 1 });
    for (const at of ["eu1", "us1"]) await regions.waitForProperties(at, "x", { v: 1 });
  });

  it("MR-5, MR-16 manual: both regions show the same value until an operator resolves the conflict", async () => {
    await running({ environment: { NORNICDB_CLUSTER_CONFLICT_STRATEGY: "manual" } });
    const { id, winner } = await createConflict("x");
    for (const at of ["eu1", "us1"]) await regions.waitForProperties(at, "x", { v: winner.value });
    const decided = await regions.ctl("eu1", "conflicts", "resolve", id, "--value", "12");
    expect(decided).toMatchObject({ code: 0, err: "" });
    for (const at of ["eu1", "us1"]) {
      await regions.waitForProperties(at, "x", { v: 12 });
      await until("it is decided", async () => (await regions.conflicts(at)).length === 0);
    }
  });

  it("MR-38, MR-47 semi_sync: an acknowledged write is in the other region; otherwise the error states the outcome", async () => {
    await running({
      environment: {
        NORNICDB_CLUSTER_CROSS_REGION_MODE: "semi_sync",
        NORNICDB_CLUSTER_RAFT_COMMIT_TIMEOUT: "2s",
      },
    });
    for (let n = 0; n < 5; n += 1) {
      await put("eu1", `x${n}`, { n });
      expect(await regions.properties("us1", `x${n}`)).toEqual({ n });
    }
    await regions.kill("us1");
    const { status, body, text } = await regions.put("eu1", "alone");
    expect([status, body.code, body.outcome], text).toEqual([504, "COMMIT_UNKNOWN", "unknown"]);
    expect(body.detail).toMatch(/committed in region "eu" and stays there/);
    expect(await regions.properties("eu1", "alone")).toEqual({});
    await regions.start("us1");
    await regions.waitForProperties("us1", "alone", {});
    await put("eu1", "again", { v: 1 });
    expect(await regions.properties("us1", "again")).toEqual({ v: 1 });
  });

  it("MR-3, MR-46 a clock one hour ahead is reported, blocks no write, and conflicts are still listed once it is corrected (FC-110)", async () => {
    await running({ skewed: ["us1"] });
    regions.skew("us1", 3_600_000);
    let v = 0;
    await repeatUntil("the clock is ahead", async () => {
      await put("us1", "x", { v: ++v });
      const { text } = await regions.request("eu1", "/metrics");
      const ahead = /^nornicdb_region_clock_ahead_seconds\{region="us"\} (\S+)$/m.exec(text);
      return Number(ahead?.[1]) > 3_000;
    });
    await until("the log tells it", async () =>
      regions.node("eu1").log().includes("region_clock_ahead"),
    );
    await regions.waitForProperties("eu1", "x", { v });
    // This write causally follows the skewed one, so it replaces it regardless of the clocks.
    await put("eu1", "x", { v: "seen" });
    await regions.waitForProperties("us1", "x", { v: "seen" });
    for (const at of ["eu1", "us1"])
      expect((await regions.request(at, "/readyz")).status).toBe(200);
    regions.skew("us1", 0);
    await put("us1", "y", { v: 1 });
    await regions.waitForProperties("eu1", "y", { v: 1 });
    regions.cut();
    await put("us1", "y", { v: 2 });
    await put("eu1", "y", { v: 3 });
    regions.heal();
    const { winner, losers } = await regions.conflict("us1", "y");
    // The HLC never goes backwards, so the formerly skewed region may still win; the loser is
    // listed either way.
    expect([winner.value, losers[0].value].sort()).toEqual([2, 3]);
    await regions.converged();
  });
});

describe("indexes and constraints of two regions", () => {
  beforeAll(() => running());
  afterAll(ended);

  const query = (at: string, statement: string) => ok(at, "/query", "POST", { statement });
  const names = async (at: string, what: string) =>
    (await query(at, `SHOW ${what} YIELD name`)).rows.flat();

  it("MR-26 MR-27 MR-28 replicate to the other region, where violating nodes are listed and stay writable", async () => {
    await query("eu1", "CREATE INDEX by_age FOR (n:X) ON (n.age)");
    await query("eu1", "CREATE CONSTRAINT email FOR (n:X) REQUIRE n.email IS UNIQUE");
    await until(
      "us has the constraint",
      async () => (await names("us1", "CONSTRAINTS")).length > 0,
    );
    expect(await names("us1", "INDEXES")).toContain("by_age");
    regions.cut();
    await query("eu1", "CREATE CONSTRAINT named FOR (n:X) REQUIRE n.name IS NOT NULL");
    await put("eu1", "a", { email: "x", name: "Ada" });
    await put("us1", "b", { email: "x" });
    regions.heal();
    await regions.conflict("us1", "b");
    await regions.converged();
    expect(await regions.conflicts("eu1")).toMatchObject([
      { id: "n:b/constraint:email", kind: "unique_violation" },
      { id: "n:b/constraint:named", kind: "not_null_violation" },
    ]);
    await query("us1", "MATCH (n:X) SET n.age = 36");
    await regions.waitForProperties("eu1", "b", { age: 36, email: "x" });
    expect((await regions.put("eu1", "c", { email: "x", name: "Cy" })).status).toBe(409);
    await ok("eu1", "/nodes/b", "PATCH", { properties: { email: "y" } });
    await query("us1", "DROP CONSTRAINT named");
    await query("us1", "DROP INDEX by_age");
    await until(
      "eu has dropped both",
      async () => !(await names("eu1", "INDEXES")).includes("by_age"),
    );
    await regions.converged();
    expect(await regions.conflicts("eu1")).toEqual([]);
  });
});
