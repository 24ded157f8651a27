import { describe, expect, it } from "vitest";
import { readProgress } from "../../pkg/replication/skip/apply-progress.ts";
import { skipEntry } from "../../pkg/wiring/skip/skip-entry.ts";
import {
  store as aborting,
  type Release,
  ReleaseCluster,
  set,
} from "../support/release-cluster.ts";

const store: Release = { ...aborting, onException: "stop" };
const POISON = set(5 as never);
const tolerant: Release = {
  ...store,
  apply: (state, command, context) => store.apply(state, set(String(command.key)), context),
};

function skip(cluster: ReleaseCluster, name: string, index: number, force = false) {
  return skipEntry(cluster.system(name), cluster.host(name).config, index, {
    force,
    waitMs: 1_000,
  });
}

/** Logs the poison twice under one id, and returns the first index. */
async function poison(cluster: ReleaseCluster): Promise<number> {
  const { index } = await cluster.apply(set("before"));
  const node = cluster.node(cluster.leader());
  await cluster.run(Promise.allSettled([1, 2].map(() => node.apply(POISON, { requestId: "r" }))));
  await cluster.time.advance(4_000);
  return index + 1;
}

async function stopAll(cluster: ReleaseCluster): Promise<void> {
  for (const name of cluster.names) await cluster.stop(name);
}

async function expectRecovery(
  cluster: ReleaseCluster,
  first = "a",
  release = store,
): Promise<void> {
  await stopAll(cluster);
  for (const name of new Set([first, ...cluster.names])) await cluster.start(name, release);
  await cluster.settle();
  await expect(cluster.apply(POISON, "r")).rejects.toThrow("an operator skipped");
  await cluster.apply(set("after"));
  expect(await cluster.read(({ values }) => [...values.keys()])).toEqual(
    cluster.each(["before", "after"]),
  );
}

describe.each(["standalone", "raft", "ha_standby"] as const)("in %s", (mode) => {
  it("SM-12 one command takes failed nodes past the entry, without its partial change", async () => {
    const cluster = await ReleaseCluster.of(mode, store);
    const index = await poison(cluster);
    const failure = cluster.lines.find(({ event }) => event === "node_failed");
    expect(failure?.message).toContain(`nornicctl skip-entry ${index}`);
    await expect(cluster.run(skip(cluster, "a", index - 1, true))).rejects.toThrow("a applied");
    await expect(cluster.run(skip(cluster, "a", index + 1))).rejects.toThrow(
      "no member has failed",
    );
    await expect(cluster.run(skip(cluster, "a", 999))).rejects.toThrow("has no command");
    expect(await cluster.run(skip(cluster, "a", index))).toMatchObject({ unconfirmed: [] });
    await expectRecovery(cluster);
    const { disk, config } = cluster.host("a");
    expect(readProgress(disk, config.cluster.dataDir)).toMatchObject({ failed: undefined });
  });
});

describe.each(["raft", "ha_standby"] as const)("stopped nodes in %s", (mode) => {
  it("SM-13 need force, and learn the decision even with code that could apply the entry", async () => {
    const cluster = await ReleaseCluster.of(mode, store);
    const index = await poison(cluster);
    await stopAll(cluster);
    await expect(cluster.run(skip(cluster, "a", index))).rejects.toThrow("b did not answer");
    expect((await cluster.run(skip(cluster, "a", index, true))).unconfirmed).toContain("b");
    await expectRecovery(cluster, "a", tolerant);
  });

  it("SM-13 respond through the same command on their hosts", async () => {
    const cluster = await ReleaseCluster.of(mode, store);
    const index = await poison(cluster);
    await stopAll(cluster);
    await cluster.run(Promise.all(cluster.names.map((name) => skip(cluster, name, index))));
    await expectRecovery(cluster, "b");
  });

  it("SM-13 cannot skip what another member applied, even with force", async () => {
    const cluster = await ReleaseCluster.of(mode, store);
    await cluster.deploy(["b"], tolerant);
    await cluster.lead("b");
    const index = await poison(cluster);
    await cluster.stop("a");
    await expect(cluster.run(skip(cluster, "a", index, true))).rejects.toThrow("b applied entry");
  });
});

it("SM-12 a member that never had the entry learns the decision before it", async () => {
  const cluster = await ReleaseCluster.of("raft", store);
  const leader = cluster.leader();
  await cluster.stop(cluster.followers()[0]);
  await cluster.run(skip(cluster, leader, await poison(cluster), true));
  await expectRecovery(cluster);
});

it("SM-13 an acknowledged entry that fails in a replay cannot be skipped, but a rejected one can", async () => {
  const cluster = await ReleaseCluster.of("standalone", store);
  await expect(cluster.apply({ ...set("k"), op: "other" })).rejects.toThrow("unknown op");
  await expect(cluster.deploy(["a"], tolerant)).rejects.toThrow("entry 1 was rejected");
  await cluster.run(skip(cluster, "a", 1));
  await cluster.deploy(["a"], tolerant);
  await cluster.apply(POISON);
  expect(await cluster.read(({ values }) => [...values.keys()])).toEqual([["5"]]);
  await expect(cluster.deploy(["a"], store)).rejects.toThrow("threw at entry 2");
  await expect(cluster.run(skip(cluster, "a", 2, true))).rejects.toThrow("a applied entry 2");
});

it("SM-12 the previous release starts after a failed migration is skipped", async () => {
  const cluster = await ReleaseCluster.of("standalone", store);
  await cluster.apply(set("k"));
  await expect(
    cluster.deploy(["a"], { ...store, version: 2, migrate: () => JSON.parse("{") }),
  ).rejects.toThrow("at entry 2");
  await cluster.run(skip(cluster, "a", 2));
  await cluster.deploy(["a"], store);
  expect(await cluster.read(({ values }) => values.size)).toEqual([1]);
});
