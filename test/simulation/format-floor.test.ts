import { expect, it, onTestFinished, vi } from "vitest";
import { LEVEL_FLOOR } from "../../pkg/replication/ports/format-level.ts";
import { DefinedStateMachine } from "../../pkg/state-machine/defined-state-machine.ts";
import type { EmbeddedMode } from "../harness/embedded-cluster.ts";
import { ReleaseCluster, type Store, set, store } from "../support/release-cluster.ts";

const keys = ({ values }: Readonly<Store>) => [...values.keys()].sort();

/** Makes every node support at most this level, until the returned function is called. */
function limitLevel(newest: number): () => void {
  const { format } = DefinedStateMachine.prototype;
  const spy = vi.spyOn(DefinedStateMachine.prototype, "format").mockImplementation(function (
    this: unknown,
  ) {
    return { ...format.call(this), newest };
  });
  onTestFinished(() => spy.mockRestore());
  return () => spy.mockRestore();
}

/** A stopped deployment with one write at level 7. */
async function oldData(mode: EmbeddedMode): Promise<ReleaseCluster> {
  const restore = limitLevel(7);
  const cluster = await ReleaseCluster.of(mode, store);
  await cluster.apply(set("old"));
  expect(await levels(cluster)).toEqual(cluster.each(7));
  for (const name of cluster.names) await cluster.stop(name);
  restore();
  return cluster;
}

async function levels(cluster: ReleaseCluster): Promise<unknown[]> {
  await cluster.time.advance(500);
  const statuses = cluster.names.map((name) =>
    cluster.node(name).replicator.order("upgrade status", { brief: true }),
  );
  return (await cluster.run(Promise.all(statuses))).map((status) => Object(status).level);
}

async function startAll(cluster: ReleaseCluster): Promise<void> {
  await cluster.run(Promise.all(cluster.names.map((name) => cluster.open(name, store))));
}

it.each(["standalone", "raft", "ha_standby"] as const)(
  "UP-7 %s: a power loss at any step of the raise loses nothing",
  async (mode) => {
    const wasRaised = new Set<boolean>();
    for (let steps = 0; !wasRaised.has(true); steps += 2) {
      const cluster = await oldData(mode);
      for (const name of cluster.names) cluster.host(name).disk.syncDelayMs = 2;
      const hasLogged = () => cluster.events("warn").includes("format_raised");
      for (const name of cluster.names) void cluster.open(name, store).catch(() => {});
      const patience = { ticksMax: 60_000 };
      if (mode !== "standalone") await cluster.time.runUntil(() => !!cluster.leader(), patience);
      await cluster.time.advance(steps);
      wasRaised.add(hasLogged());
      for (const name of cluster.names) await cluster.stop(name, "power");

      await startAll(cluster);
      await cluster.settle();
      await cluster.apply(set("new"));
      expect(await cluster.read(keys)).toEqual(cluster.each(["new", "old"]));
      expect(await levels(cluster)).toEqual(cluster.each(LEVEL_FLOOR));
    }
    expect(wasRaised.has(false)).toBe(true);
  },
);

it("UP-7 a write that reaches a new leader follows the raise, which is logged once", async () => {
  const cluster = await oldData("raft");
  await startAll(cluster);
  const { index } = await cluster.run(cluster.node("a").apply(set("new"), { timeoutMs: 30_000 }));
  const raised = cluster.lines.filter(({ event }) => event === "format_raised");
  expect(raised).toMatchObject([{ from: 7, to: LEVEL_FLOOR, hint: /backup/ }]);
  expect((await cluster.health(cluster.leader())).lastIndex).toBe(index);
});

it("UP-7 the floor of a state machine is at most its newest level", async () => {
  const cluster = await oldData("raft");
  limitLevel(8);
  await startAll(cluster);
  await cluster.settle();
  await cluster.apply(set("new"));
  expect(await levels(cluster)).toEqual(cluster.each(8));
  expect((await cluster.health("a")).history?.inactive).toEqual([]);
});
