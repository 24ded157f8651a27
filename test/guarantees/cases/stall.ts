import { expect, onTestFinished } from "vitest";
import { type Guarantee, REPLICATED_MODES, type Setup } from "../harness/guarantee.ts";

const SHORT_TIMEOUT: Setup = { settings: { NORNICDB_CLUSTER_APPLY_TIMEOUT: "1s" } };

export const stall: readonly Guarantee[] = [
  {
    title: "DR-15 a leader whose apply stalls says so, hands over, and recovers when it resumes",
    setup: SHORT_TIMEOUT,
    async run(cluster) {
      const { driver, leader, members, model } = cluster;
      await cluster.put(leader);
      await cluster.converge();
      const resume = await driver.stall(leader.handle, leader.dataDir);
      onTestFinished(resume);
      const options = { requestId: "stalled" };
      const write = leader.put("stalled", "1", { ...options, timeoutMs: 500 });
      await expect(write).rejects.toMatchObject({ code: "COMMIT_UNKNOWN", outcome: "unknown" });
      model.stalled = "1";
      await expect
        .poll(() => leader.handle.health())
        .toMatchObject({
          healthy: false,
          state: "unavailable",
          reason: expect.stringContaining("stalled"),
        });
      expect(leader.logged("apply_stalled")).not.toEqual([]);
      expect(await leader.httpStatus("/readyz")).toBe(503);
      // A write that is not logged yet may keep running until it delays another one.
      const other = members.find((member) => member !== leader);
      if (other !== undefined && driver.executesBeforeLogging) await cluster.put(other);
      if (members.length > 1) await cluster.put(await cluster.successorOf(leader), "stalled", "2");
      resume();
      // On a single node the write is still on its way to the log, and only its retry waits for it.
      if (members.length > 1) await cluster.converge();
      const wasLogged = members.length === 1 || driver.executesBeforeLogging !== true;
      expect((await leader.put("stalled", "1", options)).receipt.replayed).toBe(wasLogged);
      if (!wasLogged) model.stalled = "1";
    },
  },
  {
    title: "DR-52 the leader reports a follower that replicates but is not ready, until it is",
    setup: SHORT_TIMEOUT,
    modes: REPLICATED_MODES,
    async run(cluster) {
      const { driver, leader, follower } = cluster;
      await cluster.put(leader);
      await cluster.converge();
      const resume = await driver.stall(follower.handle, follower.dataDir);
      onTestFinished(resume);
      await cluster.put(leader);
      await expect.poll(() => follower.httpStatus("/readyz")).toBe(503);
      const peer = async () =>
        (await leader.handle.health()).peers.find(({ id }) => id === follower.id);
      await expect
        .poll(peer)
        .toMatchObject({ healthy: false, unready: expect.stringContaining("stalled") });
      expect(await leader.handle.health()).toMatchObject({
        healthy: true,
        faultTolerance: { now: "no loss of a node" },
      });
      for (const node of cluster.except(follower))
        await expect(node.admin("status")).rejects.toThrow(
          new RegExp(`exit 2.*survives +no loss.*${follower.id} is not ready`, "s"),
        );
      const metrics = await (await fetch(`${leader.replicator.adminUrl()}/metrics`)).text();
      expect(metrics).toContain(`nornicdb_peer_healthy{peer="${follower.id}"} 0`);
      resume();
      await cluster.converge();
      await leader.admin("status");
    },
  },
];
