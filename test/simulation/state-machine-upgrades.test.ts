import { describe, expect, it } from "vitest";
import { z } from "zod";
import { OutcomeFiles, SEGMENT_ENTRIES } from "../../pkg/replication/outcomes/outcome-files.ts";
import { reject } from "../../pkg/state-machine/definition.ts";
import { preloadModes } from "../../pkg/wiring/create-replicator.ts";
import {
  type Release,
  ReleaseCluster,
  type Store,
  set,
  store,
} from "../support/release-cluster.ts";

const APPEND = { op: "append", key: "k", value: "+" };
const valueOfK = ({ values }: Readonly<Store>) => values.get("k");

const appending: Release = {
  ...store,
  apply(state, command, context) {
    if (command.op !== "append") return store.apply(state, command, context);
    return store.apply(
      state,
      set(command.key, state.values.get(command.key) + command.value),
      context,
    );
  },
};
const strict: Release = {
  ...store,
  apply: (state, command, context) =>
    command.value.length > 5
      ? reject("TOO_LARGE", "too long")
      : store.apply(state, command, context),
};
const upperCase: Release = {
  ...store,
  apply: (state, { key, value }, context) =>
    store.apply(state, set(key, value.toUpperCase()), context),
};
const otherResult: Release = {
  ...store,
  apply: (state, command, context) => [store.apply(state, command, context), context.index],
};

/** The rules of `release` from version 2 on. */
const versioned = (release: Release, version = 2): Release => ({
  ...store,
  version,
  migrate: (state, to) => ({ ...state, migrations: [...(state.migrations ?? []), to] }),
  apply: (state, command, context) =>
    (context.version === 1 ? store : release).apply(state, command, context),
});

describe.each(["raft", "ha_standby"] as const)("a rollout in %s", (mode) => {
  it("SM-7 refuses a new command until every member has its version, and migrates once", async () => {
    const cluster = await ReleaseCluster.of(mode, store);
    await cluster.apply(set("k"));
    const last = cluster.leader();
    const others = cluster.followers();
    // A field that is also added to initial() makes a replaying node differ until the migration.
    const initial = () => ({ ...store.initial(), migrations: [] });
    await cluster.deploy(others, { ...versioned(appending, 4), initial });
    await cluster.lead(others[0]);
    await expect(cluster.apply(APPEND)).rejects.toMatchObject({ code: "INVALID" });
    expect(await cluster.verify()).toMatchObject({ result: "unknown" });
    await cluster.stop(last, "close");
    await cluster.time.advance(3_000);
    expect(cluster.node(others[0]).version).toBe(1);
    await cluster.start(last, versioned(appending, 3));
    await cluster.time.advance(3_000);
    await cluster.apply(APPEND);
    await cluster.deploy([last], versioned(appending, 3));
    const expected = { values: new Map([["k", "v+"]]), migrations: [2, 3] };
    expect(await cluster.read((state) => state)).toEqual(cluster.each(expected));
    expect(await cluster.verify()).toMatchObject({ rounds: [{ result: "equal" }] });
    expect(cluster.events("error")).toEqual([]);
  });

  it.each(["close", "kill"] as const)(
    "SM-11 keeps a write that the old release rejects, and stops that release (%s)",
    async (how) => {
      const cluster = await ReleaseCluster.of(mode, store);
      await cluster.apply(set("k"));
      const [upgraded] = cluster.followers();
      await cluster.deploy([upgraded], appending, how);
      await cluster.lead(upgraded);
      const { index } = await cluster.apply(APPEND);
      const old = cluster.followers();
      if (how === "kill") await cluster.lead(old[0]);
      await cluster.apply(set("other"));
      await cluster.verify();
      expect(await cluster.read(valueOfK)).toEqual(cluster.each("v+"));
      const reason = expect.stringContaining(`rejected entry ${index}`);
      for (const name of old)
        expect(await cluster.health(name)).toMatchObject({ state: "unavailable", reason });
      await cluster.deploy(old, appending, how);
      expect(await cluster.verify()).toMatchObject({ rounds: [{ result: "equal" }] });
      expect(await cluster.read(valueOfK)).toEqual(cluster.each("v+"));
      for (const name of cluster.names) expect((await cluster.health(name)).state).toBe("ready");
    },
  );

  it("SM-11 repairs the old replicas if the rollout ends before they are compared", async () => {
    const cluster = await ReleaseCluster.of(mode, store);
    await cluster.apply(set("k"));
    const [upgraded] = cluster.followers();
    await cluster.deploy([upgraded], appending);
    await cluster.lead(upgraded);
    await cluster.apply(APPEND);
    await cluster.settle();
    await cluster.deploy(cluster.names, appending, "close");
    await cluster.verify();
    expect(await cluster.read(valueOfK)).toEqual(cluster.each("v+"));
    for (const name of cluster.names) expect((await cluster.health(name)).state).toBe("ready");
  });

  it("SM-11 reseeds a follower that accepted what the leader rejected", async () => {
    const cluster = await ReleaseCluster.of(mode, store);
    await cluster.apply(set("k"));
    await cluster.deploy([cluster.followers()[0]], appending);
    await expect(cluster.apply(APPEND)).rejects.toMatchObject({ code: "INVALID" });
    await cluster.verify();
    expect(await cluster.read(valueOfK)).toEqual(cluster.each("v"));
  });

  it("SM-11 does not replace a replica that acknowledged another effect", async () => {
    const cluster = await ReleaseCluster.of(mode, store);
    const [upgraded] = cluster.followers();
    await cluster.deploy([upgraded], upperCase);
    await cluster.lead(upgraded);
    await cluster.apply(set("k"));
    await cluster.lead(cluster.followers()[0]);
    await cluster.deploy([upgraded], upperCase, "close");
    expect(await cluster.verify()).toMatchObject({ result: "different" });
    expect(await cluster.read(valueOfK)).toEqual(
      cluster.names.map((name) => (name === upgraded ? "V" : "v")),
    );
    expect(cluster.events("error")).toContain("repair_withheld");
  });

  it("SM-11 replaces a former leader whose writes were verified", async () => {
    const cluster = await ReleaseCluster.of(mode, store);
    const former = cluster.leader();
    await cluster.apply(set("k"));
    await cluster.verify();
    await cluster.lead(cluster.followers()[0]);
    await cluster.deploy([former], upperCase);
    expect(await cluster.read(valueOfK)).toContain("V");
    await cluster.verify();
    expect(await cluster.read(valueOfK)).toEqual(cluster.each("v"));
  });

  it("SM-6 only warns of a changed result", async () => {
    const cluster = await ReleaseCluster.of(mode, store);
    for (const name of cluster.names) {
      await cluster.deploy([name], otherResult, "close");
      for (const key of ["k", "l"]) {
        await cluster.apply(set(key));
        expect(await cluster.verify()).toMatchObject({ rounds: [{ result: "equal" }] });
      }
    }
    expect(cluster.events("warn")).toContain("result_changed");
    expect(cluster.events("error")).toEqual([]);
  });
});

it("SM-11 a majority that replayed the log does not overrule a replica that did not", async () => {
  const cluster = await ReleaseCluster.of("raft", store);
  await cluster.apply(set("k"));
  await cluster.verify();
  await cluster.deploy(cluster.followers(), upperCase);
  expect(await cluster.verify()).toMatchObject({ result: "different" });
  expect(await cluster.read(valueOfK)).toContain("v");
});

it("SM-7 a majority starts a new cluster at the newest version; SM-8 older code cannot join", async () => {
  await preloadModes();
  const cluster = new ReleaseCluster("raft");
  await cluster.foundWithoutC(versioned(upperCase));
  await cluster.run(
    Promise.all(["x", "y"].map((value) => cluster.node("a").apply(set("k", value)))),
  );
  expect(await cluster.run(cluster.node("a").read(valueOfK))).toBe("Y");
  await cluster.start("c", store);
  await cluster.settle();
  expect(await cluster.health("c")).toMatchObject({
    state: "failed",
    reason: expect.stringContaining("needs version 2"),
  });
});

describe("a restart with another release", () => {
  async function withWrite(): Promise<ReleaseCluster> {
    const cluster = await ReleaseCluster.of("standalone", store);
    await cluster.apply(set("k", "hello world"));
    return cluster;
  }

  it("SM-9 is refused if it rejects an acknowledged write", async () => {
    const cluster = await withWrite();
    for (const _attempt of [1, 2])
      await expect(cluster.deploy(["a"], strict)).rejects.toThrow(
        "entry 1 was accepted, but this release rejects it",
      );
    await cluster.deploy(["a"], versioned(strict));
    expect(await cluster.read(valueOfK)).toEqual(["hello world"]);
    await expect(cluster.apply(set("k", "hello again"))).rejects.toThrow("too long");
  });

  it("SM-9 warns of a changed result, and is refused if it accepts a rejected command", async () => {
    const cluster = await withWrite();
    await expect(cluster.apply(APPEND)).rejects.toThrow("unknown op");
    await cluster.deploy(["a"], otherResult);
    expect(cluster.events("warn")).toEqual(["result_changed"]);
    await expect(cluster.deploy(["a"], appending)).rejects.toThrow("entry 2 was rejected");
  });

  it("SM-9 checks entries in later files, removes earlier files, and ignores a torn record", async () => {
    const cluster = await withWrite();
    const { disk, config } = cluster.host("a");
    const files = new OutcomeFiles(disk, config.cluster.dataDir);
    files.openForWriting(1).write(Buffer.of(0), 16);
    await cluster.deploy(["a"], store);
    for (let count = 0; count < SEGMENT_ENTRIES; count += 2_048)
      await cluster.run(
        Promise.all(Array.from({ length: 2_048 }, () => cluster.node("a").apply(set("k")))),
      );
    await cluster.deploy(["a"], store, "close");
    expect(files.segments()).toEqual([SEGMENT_ENTRIES]);
    const { index } = await cluster.apply(set("k", "hello world"));
    await expect(cluster.deploy(["a"], strict)).rejects.toThrow(`entry ${index} was accepted`);
  });

  it.each(["kill", "close"] as const)("SM-8 is refused if it is too old (%s)", async (how) => {
    const cluster = await withWrite();
    await cluster.deploy(["a"], versioned(strict));
    await expect(cluster.deploy(["a"], store, how)).rejects.toThrow("needs version 2");
    await cluster.deploy(["a"], versioned(strict));
    expect(await cluster.read(({ migrations }) => migrations)).toEqual([[2]]);
  });

  it("SM-7 fails at a faulty migration, and recovers with a corrected one", async () => {
    const cluster = await withWrite();
    const deploy = (migrate: (state: Store) => unknown) =>
      cluster.deploy(["a"], { ...store, version: 2, migrate });
    await expect(deploy(() => JSON.parse("{"))).rejects.toThrow(
      "migrate() to version 2 threw at entry 2",
    );
    await expect(deploy((state) => state.values)).rejects.toThrow("returned a field of the state");
    await deploy((state) => void state.values.set("k", "migrated"));
    expect(await cluster.read(valueOfK)).toEqual(["migrated"]);
  });
});

describe("SM-10 validate keeps a command out of the log", () => {
  const schema = z.object({ op: z.string(), key: z.string(), value: z.string().trim() });
  const cases: [string, NonNullable<Release["validate"]>, string, string][] = [
    ["a schema", schema, "key: ", "v"],
    ["an asynchronous schema", schema.refine(async () => true), "key: ", "v"],
    ["an exception", ({ key }) => void key.trim(), "not a function", " v"],
    ["false", async ({ key }) => typeof key === "string", "returned false", " v"],
    ["a message", ({ key }, { version }) => key === "k" || `bad at ${version}`, "bad at 1", " v"],
    ["reject", ({ key }) => key === "k" || reject("INVALID", "bad key"), "bad key", " v"],
  ];

  it.each(cases)("by %s", async (_name, validate, message, stored) => {
    const cluster = await ReleaseCluster.of("standalone", { ...store, validate });
    await expect(cluster.apply(set(5 as never))).rejects.toMatchObject({
      code: "INVALID",
      outcome: "not_applied",
      message: expect.stringContaining(message),
    });
    expect(await cluster.apply(set("k", " v"))).toMatchObject({ index: 1 });
    expect(await cluster.read(valueOfK)).toEqual([stored]);
  });
});
