import { expect, onTestFinished } from "vitest";
import type { Guarantee } from "../harness/guarantee.js";

export const stall: readonly Guarantee[] = [
  {
    title: "DR-15 a leader whose apply stalls says so, hands over, and recovers when it resumes",
    setup: { settings: { NORNICDB_CLUSTER_APPLY_TIMEOUT: "1s" } },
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
];
