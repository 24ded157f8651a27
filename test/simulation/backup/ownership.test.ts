import { beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { BACKUP_RULES, requestReplacement } from "../../../pkg/backup/index.ts";
import { GRAPH_KIND } from "../../../pkg/database/wiring/graph-kind.ts";
import { MODES, type ModeName } from "../../../pkg/simulation/topology.ts";
import { preloadModes } from "../../../pkg/wiring/create-replicator.ts";
import { LIMIT, SharedBucket } from "./shared-bucket.ts";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const COUNT = Number(process.env.SIM_COUNT ?? 1);
const RUNS = MODES.flatMap((mode, at) =>
  Array.from({ length: COUNT }, (_, run) => ({ mode, seed: FIRST + at + run })),
);
const DAY_MS = 86_400_000;
const SHORT = {
  NORNICDB_BACKUP_RETENTION: "0s",
  NORNICDB_BACKUP_SNAPSHOT_INTERVAL: "1s",
  NORNICDB_BACKUP_RETAIN_SNAPSHOTS: "1",
};
const ARCHIVING = { state: "archiving", error: null };
const REFUSED = { state: "failing", error: expect.stringContaining("nornicctl backup replace") };
const MANY = Array.from({ length: 20 }, (_, at) => `x${at}`);

beforeAll(async () => {
  await import("../../../pkg/database/session/cypher/local-host.ts");
  await preloadModes(GRAPH_KIND);
});

/** A running deployment whose backup has the writes a and b. */
async function open(mode: ModeName, seed: number, settings = {}) {
  const shared = new SharedBucket(mode, seed);
  onTestFinished(async () => {
    for (const one of shared.deployments) await one.close();
    expect(shared.deployments.flatMap(({ problems }) => problems)).toEqual([]);
  });
  const original = shared.add(settings);
  expect(await original.write("a", "b")).toMatchObject(ARCHIVING);
  return { shared, original };
}

describe.each(RUNS)("the owner of a backup in $mode, seed $seed", ({ mode, seed }) => {
  it.each(["with", "without"])(
    "BK-8 a backup %s identities refuses foreign, emptied and rolled-back writers",
    async (identities) => {
      const { shared, original } = await open(mode, seed);
      original.kill();
      const rolledBack = await shared.add(SHORT).copy(original);
      await original.write("c");
      original.kill();
      if (identities === "without") await shared.removeIdentities();
      const objects = shared.dataObjects();
      await shared.time.advance(300_000);
      const foreign = await shared.addForeign({
        ...SHORT,
        NORNICDB_CLUSTER_RAFT_CLUSTER_ID: "other",
      });
      const emptied = await shared.addForeign({
        ...SHORT,
        NORNICDB_BACKUP_ENCRYPTION_KEY: "k".repeat(32),
      });
      for (const writer of [foreign, emptied]) {
        expect(await writer.write(...MANY)).toMatchObject(REFUSED);
        writer.kill();
        expect(await writer.write("y")).toMatchObject(REFUSED);
        writer.kill();
      }
      expect(await rolledBack.writeDuringOutage(...MANY)).toMatchObject(REFUSED);
      rolledBack.kill();
      expect(shared.dataObjects()).toEqual(objects);
      expect(await original.write("d")).toMatchObject(ARCHIVING);
      expect([await shared.restored(), original.alarms]).toEqual([["a", "b", "c", "d"], []]);
    },
  );

  it("BK-10 BK-11 of two copies that start together one fails, and a restore asks which", async () => {
    const { shared, original } = await open(mode, seed);
    original.kill();
    const copy = await shared.add().copy(original);
    await original.boot();
    await copy.write();
    await copy.write("copy");
    await original.write("original");
    const states = [await original.write(), await copy.write()];
    expect(states.map(({ state }) => state).sort()).toEqual(["archiving", "failing"]);
    await expect(shared.restored()).rejects.toThrow("the history has forked");
    const winner = states.findIndex(({ state }) => state === "archiving");
    const expected = ["a", "b", winner === 0 ? "original" : "copy"];
    expect(await shared.restored({ timeline: states[winner]?.timeline ?? "" })).toEqual(expected);
    for (const one of [original, copy]) one.kill();
    await shared.time.advance(180_000);
    expect(await (winner === 0 ? original : copy).write()).toMatchObject(ARCHIVING);
    expect(await shared.restored()).toEqual(expected);
  });

  it("BK-11 a restore asks which copy to use if the later one started behind the running other", async () => {
    const { shared, original } = await open(mode, seed);
    original.kill();
    const copy = await shared.add().copy(original);
    await copy.write("x");
    expect(await original.writeDuringOutage("c")).toMatchObject(REFUSED);
    await copy.write("y");
    await expect(shared.restored()).rejects.toThrow("the history has forked");
  });

  it("BK-9 BK-10 a restored copy does not take the backup from the running original", async () => {
    const { shared, original } = await open(mode, seed);
    const source = await shared.source();
    await original.write("c");
    const objects = shared.dataObjects().filter((name) => !name.includes("/head-"));
    const copy = await shared.add(SHORT).restore(source);
    await copy.write("x");
    expect(await copy.write("y")).toMatchObject(REFUSED);
    expect(await shared.restored()).toEqual(["a", "b", "c"]);
    expect(await original.write("d")).toMatchObject(ARCHIVING);
    for (const one of [original, copy]) one.kill();
    expect(await copy.writeDuringOutage("z")).toMatchObject(REFUSED);
    expect(await shared.restored()).toEqual(["a", "b", "c", "d"]);
    expect(shared.dataObjects()).toEqual(expect.arrayContaining(objects));
  });

  const RESTORES = ["the backup", "a snapshot without a history", "a renamed cluster"];
  it.each(RESTORES.slice(0, mode === "multi_region" ? 2 : 3))(
    "BK-9 a restore of %s succeeds the stopped original, which is then refused",
    async (kind) => {
      const { shared, original } = await open(mode, seed);
      let source = await shared.source();
      if (kind === RESTORES[1]) {
        original.kill();
        await shared.removeIdentities();
        source = { ...source, history: undefined };
      }
      await original.write("lost");
      original.kill();
      const name = kind === RESTORES[2] ? "orders" : undefined;
      const settings = { NORNICDB_CLUSTER_RAFT_CLUSTER_ID: name ?? source.clusterId };
      const restored = await shared.add(settings).restore(source, name);
      for (const writes of [[], ["c"], ["d"]]) {
        expect(await restored.write(...writes)).toMatchObject(ARCHIVING);
        restored.kill();
      }
      expect(await original.writeDuringOutage("late")).toMatchObject(REFUSED);
      expect([await shared.restored(), restored.alarms]).toEqual([["a", "b", "c", "d"], []]);
    },
  );

  it("BK-8 a changed key and a forced recovery keep the owner", async () => {
    const { shared, original } = await open(mode, seed);
    original.kill();
    shared.key = "k".repeat(32);
    const moved = await shared.add({ NORNICDB_BACKUP_ENCRYPTION_KEY: shared.key }).copy(original);
    expect(await moved.write("c")).toMatchObject(ARCHIVING);
    if (mode === "raft") {
      moved.isolate(moved.machines[0]!, true);
      await shared.time.advance(5_000);
      await moved.write("lost");
      moved.kill();
      await moved.recover();
    }
    expect(await moved.write("d")).toMatchObject(ARCHIVING);
    expect([await shared.restored(), moved.alarms]).toEqual([["a", "b", "c", "d"], []]);
  });

  it("BK-5 BK-8 a command replaces the history, which keeps its own retention", () =>
    replaceByCommand(mode, seed));
});

async function replaceByCommand(mode: ModeName, seed: number): Promise<void> {
  const { shared, original } = await open(mode, seed);
  const timeline = (await original.write()).timeline ?? "";
  const other = await shared.addForeign(SHORT);
  const id = (await other.write()).error?.split(" ").at(-1) ?? "";
  await shared.time.run(requestReplacement(shared.repository(), id, shared.time), LIMIT);
  expect(await other.write("y")).toMatchObject(ARCHIVING);
  expect(await original.write()).toMatchObject(REFUSED);
  expect(await shared.restored()).toEqual(["x", "y"]);
  const writeAfter = async (ms: number) => {
    for (const one of [original, other]) one.kill();
    await shared.time.advance(ms);
    await other.write("z");
  };
  await writeAfter(600_000);
  expect(await shared.restored({ timeline })).toEqual(["a", "b"]);
  // The timers of a witness make a week too slow.
  if (mode === "ha_standby") return;
  await writeAfter(7 * DAY_MS);
  expect([...shared.bucket.objects.keys()].filter((name) => name.startsWith(timeline))).toEqual([]);
}

it.each(["ha_standby", "raft"] as const)(
  "BK-8 a change to mode %s keeps the owner",
  async (mode) => {
    const { shared, original } = await open("standalone", FIRST);
    original.kill();
    const converted = await shared.add({}, mode).copy(original);
    if (mode === "raft") await converted.recover();
    expect(await converted.write("c")).toMatchObject(ARCHIVING);
    expect([await shared.restored(), converted.alarms]).toEqual([["a", "b", "c"], []]);
  },
);

it("BK-31 an empty majority with bootstrap: true forms no cluster beside the backup", async () => {
  const { shared, original } = await open("raft", FIRST);
  original.kill();
  const emptied = shared.add();
  const [founder, ...others] = emptied.machines;
  const advance = () => shared.time.run(emptied.wait(10_000), LIMIT);
  for (const machine of others) machine.boot();
  await advance();
  expect(emptied.leader()).toBeUndefined();
  founder!.boot();
  await advance();
  expect(emptied.leader()).toBeUndefined();
  expect(emptied.problems.splice(0)).toEqual([expect.stringContaining("no new database")]);
});

it("BK-8 a forced promotion that loses archived writes keeps the owner", async () => {
  const manual = { NORNICDB_CLUSTER_HA_AUTO_FAILOVER: "false" };
  const { shared, original: pair } = await open("ha_standby", FIRST, manual);
  const [primary, standby] = pair.machines;
  pair.isolate(primary!, true);
  const timeline = (await pair.write("lost")).timeline ?? "";
  primary!.end("kill");
  await shared.time.advance(5_000);
  await shared.time.run(
    standby!.process!.replicator!.order("promote", { force: true }, { timeoutMs: 30_000 }),
    LIMIT,
  );
  pair.isolate(primary!, false);
  expect(await pair.write("c")).toMatchObject(ARCHIVING);
  expect([await shared.restored(), pair.alarms]).toEqual([["a", "b", "c"], []]);
  expect(await shared.restored({ timeline })).toEqual(["a", "b", "lost"]);
});

it("BK-2 BK-11 a restore detects the fork of two copies that died before they met", forkUnseen);

async function forkUnseen(): Promise<void> {
  const { shared, original } = await open("standalone", FIRST);
  original.kill();
  const copy = await shared.add().copy(original);
  const { objects } = shared.bucket;
  const common = new Set(objects.keys());
  await copy.write(...MANY);
  copy.kill();
  const unseen = [...objects].filter(([name]) => !common.has(name));
  for (const [name] of unseen) objects.delete(name);
  const timeline = (await original.write("c")).timeline ?? "";
  original.kill();
  for (const [name, bytes] of unseen) objects.set(name, bytes);
  await expect(shared.restored()).rejects.toThrow("the history has forked");
  expect(await shared.restored({ timeline })).toEqual(["a", "b", "c"]);
}

it.each([
  ["mayReclaim", true, replaceByCommand],
  ["retentionOfSuperseded", 0, replaceByCommand],
  ["isUnresolvedFork", false, forkUnseen],
] as const)("removing the rule %s is detected", async (rule, result, scenario) => {
  const spy = vi.spyOn(BACKUP_RULES, rule).mockReturnValue(result);
  onTestFinished(() => spy.mockRestore());
  await expect(scenario("standalone", FIRST)).rejects.toThrow(
    /^expected|instead of rejecting|has no timeline/,
  );
});
