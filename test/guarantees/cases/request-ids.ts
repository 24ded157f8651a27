import { expect } from "vitest";
import { type Guarantee, REPLICATED_MODES, SINGLE_THREAD, THREADED } from "../harness/guarantee.ts";
import { compactLogs, expectRefusal, writeOnce } from "../harness/steps.ts";

export const requestIds: readonly Guarantee[] = [
  {
    title: "a retry through any member returns the first result and changes nothing",
    setup: THREADED,
    async run(cluster) {
      for (const first of cluster.members) {
        const retry = await writeOnce(cluster, first);
        for (const node of cluster.members) await retry(node);
      }
    },
  },
  {
    title: "concurrent calls with one id are applied once",
    setup: THREADED,
    async run({ members, model }) {
      const send = [...members, ...members].map((node) =>
        node.put("concurrent", "1", { requestId: "concurrent" }),
      );
      const receipts = (await Promise.all(send)).map(({ receipt }) => receipt);
      model.concurrent = "1";
      expect(receipts.filter(({ replayed }) => !replayed)).toHaveLength(1);
      for (const { result } of receipts) expect(result).toEqual(receipts[0]?.result);
    },
  },
  {
    title: "another write under a used id is refused",
    setup: THREADED,
    async run(cluster) {
      const options = { requestId: "reused" };
      await cluster.put(cluster.leader, "reused", "1", options);
      for (const node of cluster.members)
        await expectRefusal(node.put("reused", "2", options), "KEY_REUSED");
    },
  },
  {
    title: "a refused write can be corrected under its id, and is then applied once",
    setup: THREADED,
    async run(cluster) {
      const { driver, leader, follower } = cluster;
      const options = { requestId: "corrected" };
      await cluster.put(leader, "taken");
      const duplicate = driver.insert(follower.handle, "taken", "", options);
      await expectRefusal(duplicate, driver.duplicateCode);
      const retry = await writeOnce(cluster, follower, options);
      await retry(leader);
    },
  },
  {
    title: "writes and their ids survive compaction, a crash and a restart",
    setup: SINGLE_THREAD,
    async run(cluster) {
      const compacted = await writeOnce(cluster, cluster.follower);
      await compactLogs(cluster);
      for (const end of ["crash", "stop"] as const) {
        const logged = await writeOnce(cluster, cluster.follower);
        await cluster.converge();
        await cluster[end]();
        await cluster.start();
        await compacted(cluster.follower);
        await logged(cluster.follower);
      }
    },
  },
  {
    title: "after a failover, an acknowledged write and one in doubt are each applied once",
    setup: SINGLE_THREAD,
    modes: REPLICATED_MODES,
    async run(cluster) {
      const { leader } = cluster;
      const retry = await writeOnce(cluster, leader);
      const options = { requestId: "in-doubt" };
      const inDoubt = leader.put("in-doubt", "1", { ...options, timeoutMs: 500 });
      leader.network.cut();
      await expect(inDoubt).rejects.toMatchObject({ code: "COMMIT_UNKNOWN", outcome: "unknown" });
      const successor = await cluster.successorOf(leader);
      await retry(successor);
      await cluster.put(successor, "in-doubt", "1", options);
      await cluster.put(successor, "in-doubt", "2");
      await cluster.converge();
      await retry(leader);
      expect((await leader.put("in-doubt", "1", options)).receipt.replayed).toBe(true);
    },
  },
];
