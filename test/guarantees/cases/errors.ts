import { expect } from "vitest";
import { type Guarantee, REPLICATED_MODES, SINGLE_THREAD, THREADED } from "../harness/guarantee.ts";
import { expectRefusal } from "../harness/steps.ts";

export const errors: readonly Guarantee[] = [
  {
    title:
      "concurrent writes of one caller are applied in order, and a refusal affects only itself",
    setup: THREADED,
    async run({ driver, members, model }) {
      for (const node of members) {
        const key = `ordered-${node.id}`;
        await Promise.all([
          driver.insert(node.handle, key, "1"),
          node.put(key, "2"),
          node.put(key, "3"),
          expectRefusal(driver.insert(node.handle, key, "4"), driver.duplicateCode),
          node.put("removed", "1"),
          driver.remove(node.handle, "removed"),
        ]);
        model[key] = "3";
      }
    },
  },
  {
    title: "the stack of a refusal names the caller",
    setup: THREADED,
    async run(cluster) {
      const { driver, follower } = cluster;
      await cluster.put(follower, "traced", "1");
      async function signUp(): Promise<void> {
        await driver.insert(follower.handle, "traced", "2");
      }
      expect(await signUp().catch(({ stack }) => stack)).toContain("signUp");
    },
  },
  {
    title: "DR-44 without a leader, a call waits until its timeout, and is not applied after it",
    setup: SINGLE_THREAD,
    modes: REPLICATED_MODES,
    async run(cluster) {
      const { follower } = cluster;
      await follower.stop();
      follower.network.cut();
      await follower.start();
      const patient = Promise.all([
        cluster.put(follower, "patient", "1", { timeoutMs: 60_000 }),
        follower.read({ level: "LEADER", timeoutMs: 60_000 }),
      ]);
      for (const options of [{}, { timeoutMs: 50 }]) {
        const write = follower.put("expired", "1", options);
        await expect(write).rejects.toMatchObject({ outcome: "not_applied" });
      }
      follower.network.heal();
      await patient;
    },
  },
  {
    title: "an oversized write is not applied",
    setup: THREADED,
    run: ({ follower }) => expectRefusal(follower.put("large", "x".repeat(25 << 20)), "TOO_LARGE"),
  },
  {
    title: "a write with a term is applied only by the leader of that term",
    setup: THREADED,
    async run(cluster) {
      const { leader } = cluster;
      const { term } = await leader.handle.health();
      await cluster.put(leader, "fenced", "1", { term });
      await expectRefusal(leader.put("fenced", "2", { term: term + 1 }), "NOT_LEADER");
      for (const node of cluster.except(leader))
        await expectRefusal(node.put("fenced", "3", { term }), "NOT_LEADER");
    },
  },
  {
    title: "an aborted write reports a true outcome, and its retry settles it",
    setup: THREADED,
    async run({ follower, model }) {
      for (const requestId of ["aborted-before", "aborted-during"]) {
        const controller = new AbortController();
        if (requestId === "aborted-before") controller.abort();
        const write = follower.put(requestId, "1", { requestId, signal: controller.signal });
        controller.abort();
        const { outcome } = await write.catch((error) => error);
        const { receipt } = await follower.put(requestId, "1", { requestId });
        model[requestId] = "1";
        expect(receipt.replayed ? ["unknown"] : ["unknown", "not_applied"]).toContain(outcome);
      }
    },
  },
  {
    title: "a node that has never reached a leader is not ready, and applies no write",
    setup: SINGLE_THREAD,
    modes: REPLICATED_MODES,
    async run(cluster) {
      const { follower } = cluster;
      await follower.stop();
      follower.network.cut();
      await follower.start();
      await expect(follower.put("leaderless", "1")).rejects.toMatchObject({
        code: expect.stringMatching(/^NO_(LEADER|QUORUM)$/),
        outcome: "not_applied",
      });
      await expectRefusal(follower.handle.ready({ timeoutMs: 50 }), "NO_LEADER");
      const abort = new AbortController();
      const waiting = follower.handle.ready({ signal: abort.signal });
      abort.abort();
      await expectRefusal(waiting, "NO_LEADER");
      const health = await follower.handle.health();
      expect(health).toMatchObject({ healthy: false, reason: expect.any(String) });
      expect(await follower.httpStatus("/readyz")).toBe(503);
      const closed = { code: expect.stringMatching(/^(CLOSED|SHUTTING_DOWN)$/) };
      await Promise.all([
        expect(follower.handle.ready()).rejects.toMatchObject(closed),
        follower.stop(),
      ]);
    },
  },
];
