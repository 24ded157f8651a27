import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { openStateMachine } from "../../../pkg/api/index.ts";
import { silentLogger } from "../../../pkg/runtime/index.ts";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";

const LEASE_MS = 3_000;

const load = (name: string) =>
  import(new URL(`../../../examples/job-queue/${name}.mjs`, import.meta.url).href);

it("the job queue's leases start again after an outage that outlasts them, and then expire", async () => {
  const [{ queue }, { expireLeases }] = await Promise.all([
    load("version-2"),
    load("expire-leases"),
  ]);
  const [env] = await clusterEnvironments("standalone", { NORNICDB_CLUSTER_THREADS: "single" });
  const open = async () => {
    const node = await openStateMachine(queue, { env }, { logger: silentLogger });
    onTestFinished(() => node.close());
    node.whileLeader((leader) => expireLeases(node, leader));
    return node;
  };
  const before = await open();
  for (const id of ["completed", "abandoned"]) await before.apply({ op: "add", id });
  const { result: job } = await before.apply({ op: "take", leaseMs: LEASE_MS });
  const { index } = await before.apply({ op: "take", leaseMs: LEASE_MS });
  await before.close();
  await sleep(LEASE_MS);

  const after = await open();
  const isChecked = async () => (await after.health()).appliedIndex >= index + 3;
  await expect.poll(isChecked, { timeout: 10_000 }).toBe(true);
  await after.apply({ op: "complete", id: job.id, lease: job.lease });
  await expect
    .poll(() => after.read(({ waiting }) => [...waiting.keys()]), { timeout: 30_000 })
    .toEqual(["abandoned"]);
});
