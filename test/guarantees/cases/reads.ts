import { expect } from "vitest";
import { repeated } from "../../support/lane-sampling.ts";
import type { Written } from "../drivers/driver.ts";
import {
  type Guarantee,
  REPLICATED_MODES,
  type Setup,
  SINGLE_THREAD,
  THREADED,
} from "../harness/guarantee.ts";
import { expectRefusal } from "../harness/steps.ts";

const BOOKMARK_FORMS: Readonly<Record<string, (write: Written, earlier: Written) => unknown>> = {
  response: ({ response }) => response,
  receipt: ({ receipt }) => receipt,
  json: ({ response }) => JSON.parse(JSON.stringify(response)),
  position: ({ receipt: { index, term } }) => ({ index, term }),
  index: ({ receipt }) => receipt.index,
  string: ({ receipt: { index, term } }) => `nb1:${index.toString(36)}:${term.toString(36)}`,
  list: ({ response }, earlier) => [earlier.response, response, earlier.receipt.index],
};

const DEFAULT_LEVEL: Setup = {};

export const reads: readonly Guarantee[] = [
  {
    title: "a read without a level sees the node's own writes",
    setup: SINGLE_THREAD,
    async run(cluster) {
      for (const node of cluster.members) {
        for (let round = 0; round < 10; round += 1) {
          await cluster.put(node, "own");
          expect(await node.read()).toEqual(cluster.model);
        }
      }
    },
  },
  {
    title: "a read at LEADER, QUORUM or ALL sees every acknowledged write",
    setup: THREADED,
    async run(cluster) {
      const levels = ["LEADER", "QUORUM", "ALL", "leader"].map((level) => ({ level }));
      for (const options of [...levels, { consistency: "LEADER" }]) {
        for (const node of cluster.members) {
          await cluster.put(cluster.leader, "level");
          expect(await node.read(options), JSON.stringify(options)).toEqual(cluster.model);
        }
      }
    },
  },
  {
    title: "a read with a bookmark in any form sees its write on any member",
    setup: THREADED,
    async run(cluster) {
      const earlier = await cluster.put(cluster.leader);
      for (const [name, form] of Object.entries(BOOKMARK_FORMS)) {
        for (const node of cluster.members) {
          const after = form(await cluster.put(cluster.leader, "bookmarked"), earlier);
          expect(await node.read({ level: "ONE", after }), name).toEqual(cluster.model);
        }
      }
    },
  },
  {
    title: "a partitioned member serves old data only at ONE without a newer bookmark",
    setup: SINGLE_THREAD,
    modes: REPLICATED_MODES,
    async run(cluster) {
      const { leader, follower } = cluster;
      const earlier = await cluster.put(leader);
      await cluster.converge();
      const old = { ...cluster.model };
      follower.network.cut();
      // A primary waits for its standby until the arbiter has recorded it as out of sync.
      const write = await cluster.put(leader, "partitioned", "1", { timeoutMs: 60_000 });
      expect(await follower.read({ level: "ONE", after: earlier.response })).toEqual(old);
      for (const form of Object.values(BOOKMARK_FORMS)) {
        const options = { level: "ONE", after: form(write, earlier), timeoutMs: 20 };
        await expectRefusal(follower.read(options), "LAGGING");
      }
      await expect(follower.read({ level: "LEADER", timeoutMs: 20 })).rejects.toMatchObject({
        code: expect.stringMatching(/^(LAGGING|NO_LEADER)$/),
      });
      const waiting = follower.read({ level: "ONE", after: write.response, timeoutMs: 60_000 });
      follower.network.heal();
      expect(await waiting).toEqual(cluster.model);
    },
  },
  {
    title: "DR-25 a node without contact serves no data that may be older than max_staleness",
    setup: {
      settings: {
        ...THREADED.settings,
        NORNICDB_CLUSTER_MAX_STALENESS: "1s",
        NORNICDB_CLUSTER_READ_CONSISTENCY: "ONE",
      },
    },
    modes: repeated(["ha_standby"], REPLICATED_MODES),
    async run(cluster) {
      const { leader, follower, members, model } = cluster;
      const read = () => follower.read({ level: "ONE" });
      await cluster.put(leader);
      await expect.poll(read).toEqual(model);
      await cluster.stopWitness();
      for (const node of members) if (node !== follower && node !== leader) await node.stop();
      await leader.stop();
      await expect.poll(() => follower.httpStatus("/read-only")).toBe(503);
      await expectRefusal(read(), "LAGGING");
    },
  },
  {
    title: "by default, a leader that was cut off and replaced refuses reads, and fails /read-only",
    setup: DEFAULT_LEVEL,
    modes: repeated(["ha_standby"], REPLICATED_MODES),
    async run(cluster) {
      const { leader } = cluster;
      await cluster.put(leader, "replaced");
      leader.network.cut();
      await cluster.put(await cluster.successorOf(leader), "replaced");
      await expect(leader.read()).rejects.toMatchObject({
        code: expect.stringMatching(/^NO_(LEADER|QUORUM)$/),
      });
      expect(await leader.httpStatus("/read-only")).toBe(503);
      const save = ["snapshot", "save", cluster.newPath()];
      await expect(leader.admin(...save)).rejects.toThrow("--consistency ONE");
      await leader.admin(...save, "--consistency", "ONE");
    },
  },
  ...repeated(["ONE", "LEADER"], ["ONE", "LEADER", "ALL"]).map(
    (level): Guarantee => ({
      title: `at the default level ${level}, /read-only passes only while a read does`,
      setup:
        level === "ONE"
          ? SINGLE_THREAD
          : { settings: { ...SINGLE_THREAD.settings, NORNICDB_CLUSTER_READ_CONSISTENCY: level } },
      modes: repeated(level === "LEADER" ? ["raft"] : ["ha_standby"], REPLICATED_MODES),
      async run(cluster) {
        const { leader, follower, members, model } = cluster;
        const status = () => follower.httpStatus("/read-only");
        await cluster.put(leader);
        await expect.poll(status).toBe(200);
        await expect.poll(() => follower.read()).toEqual(model);
        // At ALL, the loss of any member is enough.
        const other = members.find((node) => node !== follower && node !== leader);
        if (level === "ALL" && other !== undefined) await other.stop();
        else {
          await cluster.stopWitness();
          follower.network.cut();
          await expect.poll(() => follower.httpStatus("/readyz/leader")).toBe(503);
        }
        if (level === "ONE") {
          expect(await status()).toBe(200);
          expect(await follower.read()).toEqual(model);
        } else {
          await expect.poll(status).toBe(503);
          await expect(follower.read({ timeoutMs: 200 })).rejects.toThrow();
        }
      },
    }),
  ),
];
