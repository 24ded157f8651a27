import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { openStateMachine } from "../../../pkg/api/index.ts";
import { silentLogger } from "../../../pkg/runtime/index.ts";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { untilServing } from "../../harness/readiness.ts";

const LEASE_MS = 3_000;

const load = (name: string) =>
  import(new URL(`../../../examples/job-queue/${name}.mjs`, import.meta.url).href);

it.each([
  ["a restart", "standalone"],
  ["a loss of quorum", "raft"],
] as const)(
  "the job queue's leases start again after %s that outlasts them, and then expire",
  async (_, mode) => {
    const [{ queue }, { expireLeases }] = await Promise.all([
      load("version-2"),
      load("expire-leases"),
    ]);
    const envs = await clusterEnvironments(mode, { NORNICDB_CLUSTER_THREADS: "single" });
    const open = async (env) => {
      const node = await openStateMachine(queue, { env }, { logger: silentLogger });
      onTestFinished(() => node.close());
      node.whileLeader((leader) => expireLeases(node, leader));
      return node;
    };
    const nodes = await Promise.all(envs.map(open));
    await untilServing(nodes);
    const leader = nodes.findIndex(({ replicator }) => replicator.isLeader());
    const before = nodes[leader];
    for (const id of ["completed", "abandoned"]) await before.apply({ op: "add", id });
    const { result: job } = await before.apply({ op: "take", leaseMs: LEASE_MS });
    await before.apply({ op: "take", leaseMs: LEASE_MS });
    // In Raft the leader keeps running, with commands that it cannot commit.
    const stopped = [...nodes.keys()].filter((at) => mode === "standalone" || at !== leader);
    await Promise.all(stopped.map((at) => nodes[at].close()));
    await sleep(LEASE_MS);

    for (const at of stopped) nodes[at] = await open(envs[at]);
    const after = nodes[leader];
    await after.ready();
    const { appliedIndex: index } = await after.health();
    const isChecked = async () => (await after.health()).appliedIndex >= index + 2;
    await expect.poll(isChecked, { timeout: 10_000 }).toBe(true);
    await after.apply({ op: "complete", id: job.id, lease: job.lease });
    await expect
      .poll(() => after.read(({ waiting }) => [...waiting.keys()]), { timeout: 30_000 })
      .toEqual(["abandoned"]);
  },
);
