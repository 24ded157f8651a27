import { beforeAll, expect, it } from "vitest";
import { GRAPH_KIND } from "../../../pkg/database/wiring/graph-kind.ts";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import { preloadModes } from "../../../pkg/wiring/create-replicator.ts";
import type { Machine } from "./machine.ts";
import { QueriesSimulation } from "./simulation.ts";

/** A seed that selects `semi_sync`, in which a pair accepts writes without its standby. */
const SEED = 1;

/**
 * Preloads the modules that a node imports at startup, because virtual time does not wait for them.
 */
beforeAll(async () => {
  await import("../../../pkg/database/session/cypher/local-host.ts");
  await preloadModes(GRAPH_KIND);
});

it.each(["ha_standby", "multi_region"] as const)(
  "RB-15 %s: a restarted follower is unhealthy until it has the leader's commit",
  async (mode) => {
    const simulation = new QueriesSimulation(mode, SEED, undefined);
    const machines = simulation.clusters[0]?.machines as readonly Machine[];
    const replicatorOf = ({ process }: Machine) => process?.queries && process.replicator;
    const story = async () => {
      await simulation.start();
      await simulation.awaitLeaders();
      await simulation.wait(1_000, 1_000);
      const leader = machines.map(replicatorOf).find((one) => one?.isLeader());
      const follower = machines.find((one) => replicatorOf(one) !== leader) as Machine;
      follower.end("kill");
      const write = (at: number) =>
        leader?.apply(encodeOperations([{ op: "put_node", id: `n${at}` }]), { timeoutMs: 30_000 });
      const receipts = await Promise.all(Array.from({ length: 300 }, (_, at) => write(at)));
      const committed = receipts.at(-1)?.index as number;
      follower.boot();
      const behind = [];
      for (;;) {
        await simulation.wait(1, 1);
        const health = await replicatorOf(follower)?.health();
        if (health === undefined || health.leaderId === null) continue;
        if (health.appliedIndex < committed) behind.push(health);
        else if (health.healthy) return { behind, committed };
      }
    };
    try {
      const { behind, committed } = await simulation.time.run(story(), { ticksMax: 200_000 });
      expect(behind.length).toBeGreaterThan(0);
      for (const health of behind) {
        expect(health).toMatchObject({ healthy: false, catchingUp: expect.any(String) });
        expect(health.lagEntries).toBeGreaterThanOrEqual(committed - health.appliedIndex);
      }
    } finally {
      await simulation.close();
    }
  },
);
