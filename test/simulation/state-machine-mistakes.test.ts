import { describe, expect, it, vi } from "vitest";
import { DefinedStateMachine } from "../../pkg/state-machine/defined-state-machine.ts";
import { defineStateMachine, reject, withChecks } from "../../pkg/state-machine/definition.ts";
import { preloadModes } from "../../pkg/wiring/create-replicator.ts";
import {
  type Release,
  ReleaseCluster,
  type Store,
  type StoreCommand,
  set,
  store,
} from "../support/release-cluster.ts";

const TAG = { op: "tag", key: "", value: "" };
const REJECTED = { code: "INVALID", outcome: "not_applied" };
const keys = ({ values }: Readonly<Store>) => [...values.keys()];

const withCommands = (added: object, members: object = {}): Release =>
  defineStateMachine({
    initial: store.initial,
    commands: {
      set: ({ values }, { key, value }: StoreCommand) => void values.set(key, value),
      ...added,
    },
    ...members,
  }) as Release;
const first = withCommands({});
/** `tag` throws on the state of version 1. */
const second = withCommands(
  { tag: (state: Required<Store>) => state.migrations.push(1) },
  { version: 2, migrate: (state: Store) => ({ ...state, migrations: [] }) },
);
const unversioned = withCommands({ tag: ({ values }: Store) => void values.set("tag", "") });

describe.each(["raft", "ha_standby"] as const)("an added command in %s", (mode) => {
  it.each([
    ["a replay", "kill", second],
    ["a snapshot", "close", second],
    ["a replay, without a version", "kill", unversioned],
  ] as const)("SM-14 is rejected until every member has it, after %s", async (_, how, release) => {
    const cluster = await ReleaseCluster.of(mode, first);
    await cluster.apply(set("k"));
    const last = cluster.leader();
    const others = cluster.followers();
    await cluster.deploy(others, release, how);
    for (const leader of [last, others[0]]) {
      await cluster.lead(leader);
      for (const name of cluster.names) {
        await expect(cluster.run(cluster.node(name).apply(TAG))).rejects.toMatchObject(REJECTED);
      }
    }
    await cluster.apply(set("l"));
    expect(await cluster.read(keys)).toEqual(cluster.each(["k", "l"]));
    await cluster.deploy([last], release, how);
    await cluster.apply(TAG);
    expect(await cluster.verify()).toMatchObject({ rounds: [{ result: "equal" }] });
    expect(cluster.events("error")).toEqual([]);
  });

  it("SM-14 is accepted at once after all members restart with it", async () => {
    const cluster = await ReleaseCluster.of(mode, first);
    await cluster.apply(set("k"));
    for (const name of cluster.names) await cluster.stop(name, "close");
    for (const name of cluster.names) await cluster.start(name, unversioned);
    await cluster.run(cluster.node("a").apply(TAG, { timeoutMs: 30_000, requestId: "r" }));
    expect(await cluster.read(keys)).toEqual(cluster.each(["k", "tag"]));
  });
});

it.each([
  ["a version", second],
  ["no version", unversioned],
  ["apply in place of commands", { initial: store.initial, apply: unversioned.apply }],
])("SM-14 a replay still rejects a command that a release with %s adds", async (_, release) => {
  const cluster = await ReleaseCluster.of("standalone", first);
  expect(await cluster.apply(set("k"))).toMatchObject({ index: 1 });
  await expect(cluster.apply(TAG)).rejects.toMatchObject(REJECTED);
  await cluster.deploy(["a"], release);
  expect(await cluster.read(keys)).toEqual([["k"]]);
  await cluster.apply(TAG);
});

it("SM-14 an unknown command is not logged before the cluster has a list", async () => {
  await preloadModes();
  const cluster = new ReleaseCluster("raft");
  await cluster.foundWithoutC(first);
  await expect(cluster.apply(TAG)).rejects.toMatchObject(REJECTED);
  await cluster.start("c", second);
  await cluster.settle();
  expect(await cluster.health("c")).toMatchObject({ state: "ready" });
});

describe("an added command in a cluster without a list", () => {
  /** Founds the cluster as a library without format levels would. */
  async function unlisted(release: Release): Promise<ReleaseCluster> {
    const { format } = DefinedStateMachine.prototype;
    const older = vi.spyOn(DefinedStateMachine.prototype, "format").mockImplementation(function (
      this: unknown,
    ) {
      return { ...format.call(this), newest: 1 };
    });
    const cluster = await ReleaseCluster.of("raft", release).finally(() => older.mockRestore());
    await cluster.apply(set("k"));
    const status = cluster.node("a").replicator.order("upgrade status", { brief: true });
    expect(await cluster.run(status)).toMatchObject({ level: 1 });
    return cluster;
  }

  it("SM-14 waits for the migration after all members restart with it", async () => {
    const cluster = await unlisted(first);
    for (const name of cluster.names) await cluster.stop(name, "close");
    for (const name of cluster.names) await cluster.start(name, second);
    const receipt = await cluster.run(cluster.node("a").apply(TAG, { timeoutMs: 30_000 }));
    expect(receipt.result).toBe(1);
  });

  it("warns once, and keeps writing, if no member reports the previous commands", async () => {
    const cluster = await unlisted(first);
    for (const name of cluster.names) await cluster.stop(name);
    for (const name of ["a", "b"]) await cluster.start(name, second);
    await cluster.settle();
    for (const key of ["l", "m"]) await cluster.apply(set(key));
    expect(cluster.events("warn").filter((one) => one === "commands_unchecked")).toHaveLength(1);
  });
});

describe("a migration", () => {
  const clearing: Release = { ...store, version: 2, migrate: ({ values }) => values.clear() };

  it("SM-15 does not replace the state by an accidental return value, in a replay either", async () => {
    const initial = () => ({ ...store.initial(), settings: {} });
    const cluster = await ReleaseCluster.of("standalone", { ...store, initial });
    await cluster.apply(set("k"));
    const deploy = (migrate: (state: Store) => unknown) =>
      cluster.deploy(["a"], { ...store, initial, version: 2, migrate });
    const addTags = (state: Store) => (Object(state).settings.tags = []);
    for (const _start of [1, 2]) await expect(deploy(addTags)).rejects.toThrow("part of the state");
    await deploy((state) => void addTags(state));
    expect(await cluster.read((state) => state)).toEqual([
      { values: new Map([["k", "v"]]), settings: { tags: [] } },
    ]);
  });

  it("SM-16 keeps the previous state on every replica, outside snapshot retention", async () => {
    const settings = { NORNICDB_CLUSTER_RAFT_SNAPSHOT_RETAIN: "1" };
    const cluster = await ReleaseCluster.of("raft", store, settings);
    await cluster.apply(set("k"));
    for (const _round of [1, 2]) await cluster.deploy(cluster.names, clearing, "close");
    for (const name of cluster.names) {
      expect(cluster.host(name).disk.list("/data/snapshots")).toEqual([
        expect.stringMatching(/^\d+-\d+\.snapshot$/),
        "before-version-2.snapshot",
      ]);
    }
  });

  it("SM-16 keeps it after a power failure during the save", async () => {
    const cluster = await ReleaseCluster.of("standalone", store);
    const { disk } = cluster.host("a");
    await cluster.apply(set("k"));
    await cluster.stop("a");
    disk.syncDelayMs = 30;
    await cluster.start("a", clearing);
    await cluster.stop("a", "power");
    expect(disk.list("/data/snapshots")).not.toContain("before-version-2.snapshot");
    await cluster.start("a", clearing);
    await cluster.stop("a", "close");
    expect(disk.list("/data/snapshots")).toContain("before-version-2.snapshot");
  });
});

it("SM-6 periodic verification finds a change through an object that a read returned", async () => {
  const settings = { NORNICDB_CLUSTER_VERIFY_INTERVAL: "1s" };
  const cluster = await ReleaseCluster.of("raft", store, settings);
  await cluster.apply(set("k"));
  const values = await cluster.run(cluster.node(cluster.followers()[0]).read((one) => one.values));
  await cluster.time.advance(3_000);
  values.clear();
  await cluster.time.advance(5_000);
  expect(await cluster.read(keys)).toEqual(cluster.each(["k"]));
});

it("reject keeps an unknown code in the message", async () => {
  const apply = () => reject("SOLD_OUT" as never, "no seats");
  const cluster = await ReleaseCluster.of("standalone", { ...store, apply });
  await expect(cluster.apply(set("k"))).rejects.toMatchObject({
    ...REJECTED,
    message: "SOLD_OUT: no seats",
  });
});

describe("SM-17 the checking mode", () => {
  const start = (release: Release, enabled?: boolean) =>
    ReleaseCluster.of("standalone", withChecks(release, enabled) as Release);
  const late: Release = {
    ...store,
    version: 2,
    apply: ({ values }, { key }) => values.set(key, "") && reject("CONFLICT", "too late"),
  };

  it("does not report a change as not applied, and never saves it", async () => {
    const cluster = await start(late);
    await expect(cluster.apply(set("k"))).rejects.toMatchObject({ outcome: "unknown" });
    expect((await cluster.health("a")).reason).toContain("changed the state and then rejected");
    await cluster.deploy(["a"], { ...late, apply: () => reject("CONFLICT", "in time") });
    expect(await cluster.read(keys)).toEqual([[]]);
  });

  it("can be switched off", async () => {
    await expect((await start(late, false)).apply(set("k"))).rejects.toThrow("too late");
  });

  it("gives reads a current state that can be copied but not changed", async () => {
    const cluster = await start({
      ...first,
      initial: () => ({ ...store.initial(), migrations: [3, 1, 2] }),
    });
    const state = await cluster.run(cluster.node("a").read((whole) => whole));
    expect(() => state.migrations?.sort()).toThrow(TypeError);
    expect(() => state.values.set("l", "")).toThrow("a read cannot change the state");
    structuredClone(state).values.set("l", "");
    await cluster.apply(set("k"));
    expect(await cluster.read(structuredClone)).toEqual([
      { values: new Map([["k", "v"]]), migrations: [3, 1, 2] },
    ]);
  });

  it.each(["a command", "a snapshot"])(
    "finds a change to a state with caches before %s",
    async (next) => {
      const cluster = await start({ ...store, digest: ({ values }) => values });
      await cluster.read((state) => Object.assign(state, { cache: 1 }));
      for (const key of ["k", "l"]) await cluster.apply(set(key));
      await cluster.read(({ values }) => values.delete("k") && values.set("k", "v"));
      const node = cluster.node("a");
      await cluster.run(
        Promise.allSettled([next === "a command" ? node.apply(set("l")) : node.close()]),
      );
      expect(JSON.stringify(cluster.lines)).toContain("changed outside apply()");
      await cluster.deploy(["a"], store);
      expect(await cluster.read(keys)).toEqual([["k", "l"]]);
    },
  );
});
