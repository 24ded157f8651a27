import { describe, expect, it, onTestFinished } from "vitest";
import type { HaStandbyReplicator } from "../../pkg/api/index.ts";
import { silentLogger } from "../../pkg/runtime/index.ts";
import { clusterEnvironments } from "../harness/embedded-cluster.ts";
import * as current from "../harness/library.ts";
import { requires } from "../harness/prerequisites.ts";
import { importReleased } from "../harness/released.ts";
import { set, store } from "../support/release-cluster.ts";

const WAIT = { timeout: 60_000, interval: 50 };

/** A pair whose primary has lost the key `k` through a read. */
async function startCorrupt(primaryBuild: "previous" | "current") {
  const previous = await importReleased<typeof current>("index");
  const builds = primaryBuild === "previous" ? [previous, current] : [current, previous];
  const environments = await clusterEnvironments("ha_standby", {
    NORNICDB_CLUSTER_THREADS: "single",
    NORNICDB_CLUSTER_VERIFY_INTERVAL: "1h",
  });
  const nodes = await Promise.all(
    environments.map((env, at) =>
      builds[at]!.openStateMachine(store, { env }, { logger: silentLogger }),
    ),
  );
  onTestFinished(async () => void (await Promise.all(nodes.map((node) => node.close()))));
  await Promise.all(nodes.map((node) => node.ready()));
  const [primary, standby] = [nodes[0]!, nodes[1]!];
  const admin = primary.replicator as HaStandbyReplicator;
  expect(admin.isLeader()).toBe(true);
  await expect.poll(async () => (await standby.health()).inSync, WAIT).toBe(true);
  await primary.apply(set("k"));
  expect(await admin.verify()).toMatchObject({ result: "equal" });
  await primary.read(({ values }) => values.delete("k"));
  const holders = () =>
    Promise.all(nodes.map((node) => node.read(({ values }) => values.has("k"), { level: "ONE" })));
  return { standby, admin, holders };
}

describe("a pair with a node of the previous release", requires("history"), () => {
  it("VF-26 the standby refuses the state of a primary that does not check itself", async () => {
    const { standby, admin, holders } = await startCorrupt("previous");
    expect(await admin.verify()).toMatchObject({ result: "unknown" });
    expect(await holders()).toEqual([false, true]);
    expect(await standby.health()).toMatchObject({
      state: "ready",
      setAside: { items: 0 },
      reason: expect.stringContaining("verify --keep"),
    });
    expect(await admin.keepReplica(standby.replicator.nodeId())).toMatchObject({ result: "equal" });
    expect(await holders()).toEqual([true, true]);
  });

  it("VF-25 a corrupt primary hands over to a standby that cannot check itself", async () => {
    const { standby, admin } = await startCorrupt("current");
    await admin.verify();
    expect(standby.replicator.isLeader()).toBe(true);
    expect(await standby.read(({ values }) => values.has("k"))).toBe(true);
  });
});
