import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import type { Leadership } from "../../../pkg/state-machine/leader-tasks.ts";
import { directoryHashes } from "../../harness/directory-hashes.ts";
import { otherKinds } from "../drivers/index.ts";
import { type Guarantee, REPLICATED_MODES, SINGLE_THREAD, THREADED } from "../harness/guarantee.ts";
import { TestNode } from "../harness/node.ts";
import { expectRefusal } from "../harness/steps.ts";

export const lifecycle: readonly Guarantee[] = [
  {
    title: "a ready node says so in health(), on its admin listener and in nornicctl",
    setup: THREADED,
    async run({ members, mode, leader }) {
      for (const node of members) {
        expect(await node.handle.health()).toMatchObject({
          mode,
          nodeId: node.id,
          leaderId: leader.id,
          isLeader: node === leader,
          state: "ready",
          reason: null,
        });
        for (const route of ["/readyz", "/health", "/metrics"])
          expect(await node.httpStatus(route), route).toBe(200);
        expect(await node.admin("status")).toContain(mode);
      }
    },
  },
  {
    title: "ready() waits until a restarted member has caught up",
    setup: SINGLE_THREAD,
    modes: REPLICATED_MODES,
    async run(cluster) {
      const { leader, follower } = cluster;
      await follower.stop();
      // A primary waits for its standby until the arbiter has recorded it as out of sync.
      await cluster.put(leader, "missed", "1", { timeoutMs: 60_000 });
      await follower.start();
      await follower.handle.ready();
      expect(await follower.read({ level: "ONE" })).toEqual(cluster.model);
      await cluster.put(follower);
    },
  },
  {
    title: "a leader task runs only on the leader, and cannot write after its term",
    setup: THREADED,
    modes: REPLICATED_MODES,
    async run(cluster) {
      const { driver, leader, members, model } = cluster;
      const follower = cluster.except(leader)[0] as TestNode;
      const runs: { readonly id: string; readonly task: Leadership }[] = [];
      const removers = members.map(({ id, handle }) =>
        handle.whileLeader((task) => runs.push({ id, task })),
      );
      await expect.poll(() => runs.map(({ id }) => id)).toEqual([leader.id]);
      await leader.replicator.transferLeadership({ target: follower.id });
      await expect.poll(() => runs.map(({ id }) => id)).toEqual([leader.id, follower.id]);
      await cluster.converge();
      const [former, current] = runs.map(({ task }) => task) as [Leadership, Leadership];
      expect([former.signal.aborted, current.signal.aborted]).toEqual([true, false]);
      expect(current.term).toBeGreaterThan(former.term);
      await driver.put(current, "task", "current");
      model.task = "current";
      await expectRefusal(driver.put(former, "task", "former"), "NOT_LEADER");
      for (const remove of removers) remove();
      expect(current.signal.aborted).toBe(true);
    },
  },
  {
    title: "close() aborts the leader tasks and waits for them",
    setup: SINGLE_THREAD,
    async run({ leader }) {
      let stage = "added";
      leader.handle.whileLeader(async ({ signal }) => {
        stage = "running";
        await once(signal, "abort");
        await sleep(300);
        stage = "ended";
      });
      await expect.poll(() => stage).toBe("running");
      await leader.stop();
      expect(stage).toBe("ended");
    },
  },
  ...(["leader", "follower"] as const).map(
    (role): Guarantee => ({
      title: `close() of a ${role} completes the writes in flight, and refuses later calls`,
      setup: role === "leader" ? THREADED : SINGLE_THREAD,
      async run(cluster) {
        const node = cluster[role];
        const { handle } = node;
        const writes = Array.from({ length: 20 }, () => cluster.put(node));
        await Promise.all([...writes, handle[Symbol.asyncDispose](), handle.close()]);
        await expectRefusal(node.put("closed", "1"), "CLOSED");
        await expectRefusal(node.read(), "CLOSED");
        await expectRefusal(handle.ready(), "CLOSED");
        const closed = expect.objectContaining({ code: "CLOSED" });
        expect(() => handle.whileLeader(() => {})).toThrow(closed);
        await node.stop();
      },
    }),
  ),
  {
    title: "a directory that is in use does not open again",
    setup: SINGLE_THREAD,
    async run(cluster) {
      const { follower } = cluster;
      await expect(follower.start()).rejects.toMatchObject({ code: "ELOCKED" });
      await cluster.put(follower);
    },
  },
  {
    title: "no other kind of state opens or changes the directory",
    setup: SINGLE_THREAD,
    async run(cluster) {
      const { driver, follower } = cluster;
      await cluster.put(follower);
      await follower.stop();
      const before = directoryHashes(follower.dataDir);
      const env = { NORNICDB_DATA_DIR: follower.dataDir, NORNICDB_CLUSTER_THREADS: "single" };
      for (const other of otherKinds(driver)) {
        const text = `not ${other.kind.description}`;
        await expectRefusal(new TestNode(other, env).start(), "INVALID", text);
        expect(directoryHashes(follower.dataDir)).toEqual(before);
      }
    },
  },
];
