import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { NodeId } from "../../pkg/base/index.ts";
import type { ContentRecord } from "../../pkg/replication/ports/index.ts";
import { StateMachineError } from "../../pkg/replication/ports/index.ts";
import { listSetAside } from "../../pkg/replication/set-aside/index.ts";
import { decodeSnapshot } from "../../pkg/replication/snapshot/index.ts";
import { readChunks } from "../../pkg/runtime/files.ts";
import { toStream } from "../../pkg/state-machine/snapshot-codec.ts";
import { createMemoryStorage, openSqliteStorage } from "../../pkg/storage/index.ts";
import { scaled } from "../support/lane-sampling.ts";
import { VerificationSimulation } from "./verification-simulation.ts";

/** Records that the log never wrote, used to make a replica diverge. */
function bogusRecords(keys: readonly string[]): readonly ContentRecord[] {
  return keys.map((key) => ({
    key: `n:${key}`,
    value: { kind: "n", id: key, labels: "[]", properties: '{"strange":true}', version: 1 },
  }));
}

async function diverge(simulation: VerificationSimulation, id: string, keys: readonly string[]) {
  await simulation.node(id).storage.content?.repair(bogusRecords(keys));
}

async function expectEqual(simulation: VerificationSimulation): Promise<void> {
  const { right, found } = await simulation.digests();
  for (const { id, kept, stored } of found) {
    expect({ id, kept, stored }).toEqual({ id, kept: right, stored: right });
  }
}

const names = (count: number) => Array.from({ length: count }, (_, i) => `strange${i}`);

describe("VF-6 up to ten records are repaired individually, more by a snapshot", () => {
  test.each([
    [1, "repair"],
    [10, "repair"],
    [11, "sync"],
  ] as const)(
    "VF-6 VF-7 %i records: %s, under concurrent writes (FC-123, FC-125)",
    async (count, how) => {
      const simulation = await VerificationSimulation.make({
        seed: count,
        nodes: 3,
        intervalMs: 3_600_000,
      });
      simulation.load(500);
      await simulation.settled();
      await diverge(simulation, "n3", names(count));
      simulation.load(3_000);
      const report = await simulation.verify();
      expect(report).toMatchObject({ result: "equal", equal: true });
      const [first] = report.rounds as never as { nodes: { id: string; action: string }[] }[];
      expect(first?.nodes.map(({ id, action }) => [id, action])).toEqual([
        ["n1", "none"],
        ["n2", "none"],
        ["n3", how],
      ]);
      expect(simulation.events("replica_repaired")).toMatchObject([
        { node: "n3", fields: { how } },
      ]);
      await expectEqual(simulation);
    },
  );

  test("VF-6 VF-10 a difference is logged, counted and reported with its keys and commands", async () => {
    const simulation = await VerificationSimulation.make({
      seed: 5,
      nodes: 3,
      intervalMs: 3_600_000,
    });
    simulation.write([{ op: "put_node", id: "a", properties: { v: 1 } }]);
    simulation.write([{ op: "put_node", id: "b", properties: { v: 1 } }]);
    await simulation.settled();
    await simulation
      .node("n2")
      .storage.content?.repair([...bogusRecords(["a", "extra"]), { key: "n:b", value: null }]);
    const report = await simulation.verify();
    const [first] = report.rounds as never as { dump: string; nodes: { mismatches: unknown }[] }[];
    expect(first?.nodes[1]?.mismatches).toMatchObject([
      { key: "n:a", type: "CHECKSUM_MISMATCH", version: 1, rightVersion: 1 },
      {
        key: "n:b",
        type: "KEY_NOT_FOUND",
        version: null,
        rightVersion: 2,
        rightCommand: "node_put",
      },
      { key: "n:extra", type: "EXTRA_KEY", version: 1, rightVersion: null },
    ]);
    expect(simulation.events("replica_differs")).toMatchObject([
      { node: "n1", fields: { peer: "n2", differences: 3, action: "repair" } },
    ]);
    expect(simulation.node("n1").disk.list("/found")).toEqual([
      first?.dump.slice("/found/".length),
    ]);
    await expectEqual(simulation);
  });

  test("a snapshot waits for its marker only while the node applies entries", async () => {
    const options = { seed: 1, nodes: 1, intervalMs: 3_600_000 };
    const simulation = await VerificationSimulation.make(options);
    const outcomes: boolean[] = [];
    simulation.node("n1").verification.acceptSnapshot({
      index: 1_000 as never,
      chunks: () => expect.unreachable(),
      done: async (used) => void outcomes.push(used),
    });
    for (const id of ["a", "b", "c", "d"]) {
      simulation.write([{ op: "put_node", id }]);
      await simulation.time.advance(10_000);
    }
    expect(outcomes).toEqual([]);
    await simulation.time.advance(30_000);
    expect(outcomes).toEqual([false]);
  });

  test("VF-5 periodic rounds find and repair a difference within ten intervals", async () => {
    const simulation = await VerificationSimulation.make({ seed: 6, nodes: 3, intervalMs: 1_000 });
    simulation.load(2_000);
    await simulation.settled();
    await diverge(simulation, "n2", names(3));
    simulation.load(15_000);
    await simulation.time.advance(16_000);
    expect(simulation.events("replica_repaired")).toHaveLength(1);
    await expectEqual(simulation);
    expect(simulation.refusal("n2")).toBeUndefined();
  });

  test("VF-8 a divergent leader transfers leadership, and its successor repairs it", async () => {
    const simulation = await VerificationSimulation.make({
      seed: 7,
      nodes: 3,
      intervalMs: 3_600_000,
    });
    simulation.load(300);
    await simulation.time.advance(400);
    await simulation.settled();
    await diverge(simulation, "n1", names(2));
    simulation.load(3_000);
    const report = await simulation.verify("n1" as NodeId);
    expect(simulation.leader).not.toBe("n1");
    expect(report.then).toMatchObject({ result: "equal" });
    await expectEqual(simulation);
    expect(simulation.refusal("n1")).toBeUndefined();
  });

  test("VF-4 two differing replicas are reported but not repaired, as there is no majority", async () => {
    const simulation = await VerificationSimulation.make({
      seed: 8,
      nodes: 2,
      intervalMs: 3_600_000,
    });
    simulation.load(300);
    await simulation.time.advance(400);
    await simulation.settled();
    await diverge(simulation, "n2", names(1));
    const before = await simulation.node("n2").storage.digest();
    const report = await simulation.verify();
    expect(report).toMatchObject({ result: "different", equal: false });
    expect(simulation.events("replica_differs")).toHaveLength(2);
    await simulation.settled();
    expect((await simulation.node("n2").storage.digest()).shards).toEqual(before.shards);
    expect(simulation.events("replica_repaired")).toHaveLength(0);
  });

  test("VF-4 nothing is repaired without a responding majority, and unknown is not equal (FC-124)", async () => {
    const simulation = await VerificationSimulation.make({
      seed: 9,
      nodes: 3,
      intervalMs: 3_600_000,
    });
    simulation.load(300);
    await simulation.time.advance(400);
    await simulation.settled();
    simulation.setDown("n3", true);
    expect(await simulation.verify()).toMatchObject({ result: "unknown", equal: false });
    await diverge(simulation, "n2", names(1));
    expect(await simulation.verify()).toMatchObject({ result: "different" });
    expect(simulation.events("replica_repaired")).toHaveLength(0);
    simulation.setDown("n3", false);
    expect(await simulation.verify()).toMatchObject({ result: "equal" });
    await expectEqual(simulation);
  });
});

test("VF-9 a replica under repair refuses strong reads until it is verified (FC-130)", async () => {
  const simulation = await VerificationSimulation.make({
    seed: 10,
    nodes: 3,
    intervalMs: 3_600_000,
  });
  simulation.load(300);
  await simulation.time.advance(400);
  await simulation.settled();
  await diverge(simulation, "n3", names(1));
  const pending = simulation.node("n1").verification.verify();
  await simulation.time.runUntil(() => simulation.refusal("n3") !== undefined, {
    ticksMax: 50_000,
  });
  expect(simulation.refusal("n3")?.code).toBe("LAGGING");
  await simulation.time.run(pending, { ticksMax: 200_000 });
  expect(simulation.refusal("n3")).toBeUndefined();
});

test("VF-9 a divergent replica that is elected transfers leadership again and is repaired (FC-130)", async () => {
  const simulation = await VerificationSimulation.make({
    seed: 11,
    nodes: 3,
    intervalMs: 3_600_000,
  });
  simulation.load(300);
  await simulation.time.advance(400);
  await simulation.settled();
  await diverge(simulation, "n1", names(1));
  const pending = simulation
    .node("n1")
    .verification.verify()
    .catch(() => {});
  await simulation.time.runUntil(() => simulation.leader !== "n1", { ticksMax: 50_000 });
  simulation.leader = "n1" as NodeId;
  expect(simulation.refusal("n1")?.code).toBe("LAGGING");
  await simulation.time.advance(30_000);
  await simulation.time.run(pending, { ticksMax: 100_000 });
  expect(simulation.leader).not.toBe("n1");
  expect(simulation.refusal("n1")).toBeUndefined();
  await expectEqual(simulation);
});

test("VF-2 concurrent writes, delays and lost messages cause no false alarm (FC-123)", async () => {
  for (const seed of [20]) {
    const simulation = await VerificationSimulation.make({
      seed,
      nodes: 3,
      intervalMs: 1_000,
      lossPercent: 2,
    });
    simulation.load(30_000, 400);
    await simulation.time.advance(31_000);
    expect(simulation.events("replicas_compared").length).toBeGreaterThan(20);
    expect(simulation.events("replica_differs")).toEqual([]);
    await expectEqual(simulation);
  }
});

test("rounds that exceed the interval do not run back to back (FC-128)", async () => {
  const [intervalMs, answerMs, ms] = [1_000, 3_000, 40_000];
  const simulation = await VerificationSimulation.make({ seed: 21, nodes: 3, intervalMs });
  let under = 0;
  let most = 0;
  for (const { id, storage } of simulation.nodes.values()) {
    const { content } = storage;
    if (content === undefined) throw new Error("it can be compared");
    const inspect = content.inspect.bind(content);
    content.inspect = async (query) => {
      if (id === "n3") under += 1;
      most = Math.max(most, under);
      await new Promise<void>((resolve) => void simulation.time.after(answerMs, resolve));
      if (id === "n3") under -= 1;
      return inspect(query);
    };
  }
  simulation.load(ms);
  await simulation.time.advance(ms);
  const rounds = simulation.events("replicas_compared").length;
  expect(rounds).toBeGreaterThan(3);
  expect(rounds).toBeLessThanOrEqual(ms / (answerMs + intervalMs));
  expect(most).toBe(1);
  const { length } = simulation.log.filter(({ kind }) => kind === "marker");
  expect(length).toBeLessThanOrEqual(rounds + 1);
});

test("VF-11 every replica converges to the log's state after divergence, message loss and outages", async () => {
  for (let seed = 100; seed < 100 + scaled(3, 12); seed += 1) {
    const simulation = await VerificationSimulation.make({
      seed,
      nodes: seed % 3 === 0 ? 5 : 3,
      intervalMs: 500,
      lossPercent: 10,
    });
    const { random } = simulation;
    simulation.load(4_000);
    await simulation.time.advance(500);
    const victim = `n${random.between(1, simulation.nodes.size)}`;
    await diverge(simulation, victim, [
      ...names(random.between(0, 14)),
      ...(random.chance(1, 2) ? ["k1", "k2"] : []),
    ]);
    const stopped = `n${random.between(1, simulation.nodes.size)}`;
    if (random.chance(1, 2)) simulation.setDown(stopped, true);
    await simulation.time.advance(random.between(500, 3_000));
    simulation.setDown(stopped, false);
    simulation.loseNothing();
    await simulation.time.advance(25_000);
    for (let tries = 0; tries < 3; tries += 1) await simulation.verify();
    await expectEqual(simulation);
    for (const id of simulation.nodes.keys())
      expect({ seed, id, refusal: simulation.refusal(id) }).toEqual({
        seed,
        id,
        refusal: undefined,
      });
  }
});

describe("the SQLite file was changed while its node was stopped", () => {
  let folder: string;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "verification-"));
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  test.each([
    [1, "repair"],
    [10, "repair"],
    [11, "sync"],
  ] as const)(
    "VF-3 VF-6 %i changed rows are found by recomputed checksums: %s",
    async (count, how) => {
      const path = (id: string) => join(folder, id, "graph.db");
      const open = (id: string) => openSqliteStorage({ path: path(id), threads: "single" });
      const simulation = await VerificationSimulation.make({
        seed: 3,
        nodes: 3,
        intervalMs: 3_600_000,
        open,
      });
      const put = (i: number) => ({ op: "put_node", id: `r${i}`, properties: { i } }) as const;
      for (let i = 0; i < 60; i += 1) simulation.write([put(i)]);
      await simulation.settled();
      const file = new Database(path("n2"));
      const sql = `UPDATE nodes SET properties = '{"i":-1}' WHERE rowid <= ?`;
      expect(file.prepare(sql).run(count).changes).toBe(count);
      file.close();
      simulation.load(1_000);
      const report = await simulation.verify();
      expect(report).toMatchObject({ result: "equal" });
      expect(simulation.events("replica_repaired")).toMatchObject([
        { node: "n2", fields: { how } },
      ]);
      await expectEqual(simulation);
      await simulation.close();
    },
  );

  test("VF-5 periodic sampling finds the change within ten rounds", async () => {
    const path = (id: string) => join(folder, id, "graph.db");
    const open = (id: string) => openSqliteStorage({ path: path(id), threads: "single" });
    const simulation = await VerificationSimulation.make({
      seed: 4,
      nodes: 3,
      intervalMs: 1_000,
      open,
    });
    for (let i = 0; i < 40; i += 1) simulation.write([{ op: "put_node", id: `r${i}` }]);
    await simulation.settled();
    const file = new Database(path("n3"));
    file.exec("DELETE FROM nodes WHERE id = 'r7'");
    file.close();
    const repaired = () => simulation.events("replica_repaired").length > 0;
    await simulation.time.runUntil(repaired, { ticksMax: 100_000 });
    const found = simulation.lines.findIndex(({ event }) => event === "replica_differs");
    const rounds = simulation.lines
      .slice(0, found)
      .filter(({ event }) => event === "replicas_compared");
    expect(rounds.length).toBeLessThan(10);
    expect(simulation.events("replica_repaired")).toMatchObject([
      { node: "n3", fields: { how: "repair" } },
    ]);
    await expectEqual(simulation);
    await simulation.close();
  });
});

describe("VF-16 reseeding a replica", () => {
  test("VF-16 works under concurrent writes and reports no difference", async () => {
    const simulation = await VerificationSimulation.make({
      seed: 16,
      nodes: 3,
      intervalMs: 3_600_000,
    });
    simulation.load(500);
    await simulation.settled();
    simulation.load(2_000);
    expect(await simulation.reseed("n3")).toBe("done");
    expect(simulation.events("replica_repaired")).toMatchObject([
      { node: "n3", fields: { how: "sync" } },
    ]);
    expect(simulation.events("replica_differs")).toEqual([]);
    await simulation.settled();
    await expectEqual(simulation);
  });

  test.each([
    ["n1", "CONFLICT"],
    ["n9", "NOT_FOUND"],
  ])("VF-16 %s is refused with %s: it is the leader, or not a member", async (id, code) => {
    const simulation = await VerificationSimulation.make({
      seed: 17,
      nodes: 3,
      intervalMs: 3_600_000,
    });
    simulation.load(10);
    expect(await simulation.reseed(id)).toBe(code);
  });
});

describe("a repair keeps what it replaces", () => {
  async function started(options: { nodes?: number; setAsideBytesMax?: number } = {}) {
    const simulation = await VerificationSimulation.make({ seed: 3, nodes: 3, ...options });
    simulation.write([{ op: "put_node", id: "a", properties: { v: 1 } }]);
    await simulation.settled();
    const { disk, storage, verification } = simulation.node("n3");
    const kept = () =>
      listSetAside(disk, { dataDir: "/", replicationDir: "/" }).flatMap(({ paths }) => paths);
    return { simulation, disk, storage, verification, kept };
  }

  test("VF-19 repaired records survive a power failure as JSON", async () => {
    const { simulation, disk, kept } = await started();
    await diverge(simulation, "n3", ["a", "extra"]);
    await simulation.verify();
    await expectEqual(simulation);
    disk.crash({ keepPercent: 0 });
    const files = kept().map((path) =>
      JSON.parse(Buffer.concat([...readChunks(disk, path)]).toString()),
    );
    expect(files).toMatchObject([{ records: bogusRecords(["a", "extra"]) }]);
  });

  test("VF-19 a replaced state survives a power failure as a snapshot", async () => {
    const { simulation, disk, storage, kept } = await started();
    await diverge(simulation, "n3", names(11));
    const { shards } = await storage.digest();
    await simulation.verify();
    await expectEqual(simulation);
    disk.crash({ keepPercent: 0 });
    expect(kept()).toHaveLength(1);
    const restored = createMemoryStorage();
    await restored.restore((await decodeSnapshot(toStream(readChunks(disk, kept()[0]!)))).chunks());
    expect((await restored.digest()).shards).toEqual(shards);
  });

  test("VF-19 rejected snapshots leave no copies", async () => {
    const { simulation, storage, kept } = await started();
    storage.restore = () => Promise.reject(new StateMachineError("SNAPSHOT_INVALID", "torn"));
    await diverge(simulation, "n3", names(11));
    await simulation.verify();
    expect(simulation.events("data_set_aside").length).toBeGreaterThan(1);
    expect(kept()).toEqual([]);
  });

  test.each([1, 11])("VF-19 %i records stay if their copy cannot be synced", async (count) => {
    const { simulation, disk, kept } = await started();
    await diverge(simulation, "n3", names(count));
    disk.failNextSync("EIO");
    await simulation.verify();
    const events = simulation.lines.filter(({ node }) => node === "n3").map(({ event }) => event);
    expect(events.slice(0, 2)).toEqual(["replica_not_repaired", "data_set_aside"]);
    expect(kept()).toHaveLength(1);
  });

  test.each([1, 11])(
    "VF-20 at the bound, %i records wait for a discard, and other replicas do not",
    async (count) => {
      const { simulation, disk, storage, verification, kept } = await started({
        nodes: 5,
        setAsideBytesMax: 1,
      });
      await diverge(simulation, "n3", ["first"]);
      await simulation.verify();
      const before = kept();
      await diverge(simulation, "n3", names(count));
      await diverge(simulation, "n4", ["other"]);
      const { shards } = await storage.digest();
      await simulation.time.advance(20_000);
      expect((await storage.digest()).shards).toEqual(shards);
      expect(kept()).toEqual(before);
      expect(verification.defect).toContain("NORNICDB_SET_ASIDE_MAX_BYTES");
      expect(simulation.refusal("n3")).toBeDefined();
      expect(simulation.events("repair_blocked")).toHaveLength(1);
      expect(simulation.events("replica_repaired").map(({ node }) => node)).toEqual(["n3", "n4"]);
      disk.remove(before[0]!);
      await simulation.time.advance(10_000);
      await expectEqual(simulation);
      expect(simulation.refusal("n3")).toBeUndefined();
    },
  );

  test("VF-20 a repair waits for disk space", async () => {
    const { simulation, disk, verification } = await started();
    disk.capacityBytes = 100;
    await diverge(simulation, "n3", names(11));
    await simulation.time.advance(10_000);
    expect(verification.defect).toContain("free disk space");
    expect(simulation.events("replica_repaired")).toEqual([]);
    disk.capacityBytes = 1_000_000;
    await simulation.time.advance(10_000);
    await expectEqual(simulation);
  });
});
