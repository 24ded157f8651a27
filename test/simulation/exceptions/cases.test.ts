import { describe, expect, it, onTestFinished, vi } from "vitest";
import { delay } from "../../../pkg/runtime/index.ts";
import { SnapshotStore } from "../../../pkg/state-machine/snapshot-store.ts";
import { repetition } from "../../support/lane-sampling.ts";
import {
  type Release,
  ReleaseCluster,
  type Store,
  set,
  store,
} from "../../support/release-cluster.ts";
import { enableLags, lagging } from "./apply-lag.ts";
import { SHORT_LOG } from "./run.ts";

const POISON = set(5 as never);
const FAILED = {
  code: "INVALID",
  outcome: "not_applied",
  message: expect.stringMatching(/not applied.*toLowerCase is not a function/),
};
const fixed: Release = {
  ...store,
  apply: (state, command, context) => store.apply(state, set(String(command.key)), context),
};
const keysOf = ({ values }: Store) => [...values.keys()];
const stopped = (cluster: ReleaseCluster) =>
  cluster.lines.filter(({ event }) => event === "node_failed").map(({ name }) => name);

describe.each(["standalone", "raft", "ha_standby"] as const)("in %s", (mode) => {
  it("SM-25 an exception fails only its call, and corrected code does not apply the entry", async () => {
    const cluster = await ReleaseCluster.of(mode, store);
    const watch = cluster.node("a").watch();
    await expect(cluster.apply(POISON, "r")).rejects.toMatchObject(FAILED);
    await cluster.apply(set("after"));
    expect((await cluster.run(watch.next())).value).toMatchObject({ command: set("after") });
    expect(await cluster.health("a")).toMatchObject({
      healthy: true,
      reason: expect.stringMatching(/^the command of entry \d+ threw(?!.*toLowerCase)/),
    });
    expect(cluster.events("error")).toContain("command_failed");
    for (const how of ["kill", "close"] as const) {
      await cluster.deploy(cluster.names, fixed, how);
      expect(await cluster.read(keysOf)).toEqual(cluster.each(["after"]));
    }
    expect(stopped(cluster)).toEqual([]);
  });

  it("SM-27 a burst of exceptions costs the leader one rebuild and two confirmations, and no other call", async () => {
    const cluster = await ReleaseCluster.of(mode, store);
    const node = cluster.node(cluster.names.at(-1) as string);
    const keys = Array.from({ length: 40 }, (_, at) => `k${at}`);
    const loads = vi.spyOn(SnapshotStore.prototype, "load");
    await cluster.run(
      Promise.all(
        keys.flatMap((key) => [
          node.apply(set(key)),
          expect(node.apply(POISON)).rejects.toMatchObject(FAILED),
        ]),
      ),
    );
    expect(await cluster.read(keysOf)).toEqual(cluster.each(keys));
    expect(loads).toHaveBeenCalledTimes(3);
  });

  it("SM-29 a stream of exceptions that no trial predicts fails no other command", async () => {
    const apply: Release["apply"] = (state, ...call) => {
      structuredClone(state);
      return store.apply(state, ...call);
    };
    const cluster = await ReleaseCluster.of(mode, { ...store, apply });
    const { load } = SnapshotStore.prototype;
    const slowLoad = vi.spyOn(SnapshotStore.prototype, "load");
    slowLoad.mockImplementation(function (this: SnapshotStore) {
      return delay(cluster.time, 500).then(() => load.call(this));
    });
    onTestFinished(() => slowLoad.mockRestore());
    const writes: Promise<unknown>[] = [];
    const codes = new Set<string>();
    const fields = new Set<string>();
    for (let at = 0; at < 60; at += 1) {
      const node = cluster.node(cluster.names[at % cluster.names.length] as string);
      node.apply(POISON).catch(({ code, exception = {} }) => {
        codes.add(code);
        for (const name of Object.keys(exception)) fields.add(name);
      });
      writes.push(node.apply(set(`k${at}`)).then(() => "applied", String));
      await cluster.time.advance(100);
    }
    expect(new Set(await cluster.run(Promise.all(writes)))).toEqual(new Set(["applied"]));
    expect([...codes].sort()).toEqual(["INVALID", "OVERLOADED"]);
    expect([...fields]).toEqual(["name", "message"]);
    expect(slowLoad.mock.calls.length / cluster.names.length).toBeLessThan(15);
    expect(cluster.lines.find(({ event }) => event === "rebuilds_repeated")?.message).toContain(
      "declare its class in errors",
    );
    await cluster.time.advance(4_000);
    await expect(cluster.apply(POISON)).rejects.toMatchObject(FAILED);
  });

  it("SM-24 a leader that closes with such a command in flight stops no node", async () => {
    const cluster = await ReleaseCluster.of(mode, store);
    const leader = cluster.leader();
    await cluster.apply(set("before"));
    const call = expect(cluster.node(leader).apply(POISON)).rejects.toThrow();
    await cluster.time.advance(0);
    await cluster.deploy([leader], store, "close");
    await call;
    await cluster.apply(set("after"));
    expect(await cluster.read(keysOf)).toEqual(cluster.each(["before", "after"]));
    expect(stopped(cluster)).toEqual([]);
  });

  it(
    "SM-28 a field that only initial() has stops commands until a migration supplies it",
    repetition(mode !== "standalone"),
    async () => {
      const cluster = await ReleaseCluster.of(mode, store);
      await cluster.apply(set("before"));
      const edited: Release = {
        initial: () => ({ values: new Map(), migrations: [] }),
        apply: (state) => state.migrations!.push(1),
      };
      for (const _ of [1, 2]) {
        await cluster.deploy(cluster.names, edited, "close");
        expect((await cluster.health("a")).reason).toMatch(
          /lacks.*migrations.*version: 2.*migrate/,
        );
        await expect(cluster.apply(set("k"))).rejects.toThrow(/not sent.*lacks.*migrations/);
        expect(await cluster.read(keysOf)).toEqual(cluster.each(["before"]));
      }
      expect(cluster.events("error")).toContain("state_field_missing");
      cluster.lines.length = 0;
      const migrate = (state: Store): Store => ({ ...state, migrations: [] });
      await cluster.deploy(cluster.names, { ...edited, version: 2, migrate }, "close");
      expect(await cluster.apply(set("k"))).toMatchObject({ result: 1 });
      expect(cluster.events("error")).not.toContain("state_field_missing");
    },
  );
});

it("SM-28 reports a nested field that a migration forgets, and none that a command removed", async () => {
  const release = (stats: object): Release => ({
    initial: () => ({ values: new Map(), migrations: [], stats }),
    apply: (state) => delete state.migrations,
  });
  const cluster = await ReleaseCluster.of("standalone", release({}));
  await cluster.apply(set("k"));
  await cluster.deploy(["a"], { ...release({ count: 0 }), version: 2, migrate() {} }, "close");
  expect((await cluster.health("a")).reason).toMatch(/initial\(\): stats.count\. .*version: 3/);
});

it.each([
  ["applied the command", fixed, "command_undone"],
  ["waits for an abort that is compacted", store, "state_overruled"],
])("SM-26 a follower that %s while it was cut off recovers", async (_, release, event) => {
  let onPoison = () => {};
  const apply: Release["apply"] = (state, command, context) => {
    if (command.key === POISON.key) onPoison();
    return release.apply(state, command, context);
  };
  const cluster = new ReleaseCluster("raft", release === store ? SHORT_LOG : {});
  onTestFinished(enableLags());
  await cluster.boot((name) =>
    name === "c" ? { ...store, apply } : lagging(store, cluster, name, 150),
  );
  await cluster.settle();
  const cut = (isCut: boolean) => ["a", "b"].map((name) => cluster.partition("c", name, isCut));
  await cluster.lead("a");
  onPoison = () => cut(true);
  await expect(cluster.apply(POISON)).rejects.toMatchObject(FAILED);
  for (let count = 0; count < 20; count += 1) {
    await cluster.apply(set("after"));
    await cluster.time.advance(500);
  }
  cut(false);
  await cluster.time.advance(10_000);
  await cluster.verify();
  expect(cluster.lines.map((line) => line.event)).toContain(event);
  expect(await cluster.read(keysOf)).toEqual(cluster.each(["after"]));
  expect(stopped(cluster)).toEqual([]);
});
