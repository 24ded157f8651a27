/** The guarantees of an application's transactions through the SQLite drivers. */

import { setTimeout as sleep } from "node:timers/promises";
import { type Guarantee, REPLICATED_MODES, THREADED } from "../harness/guarantee.ts";

const PUT = "REPLACE INTO items VALUES (?, ?)";

export const transactions: readonly Guarantee[] = [
  {
    title: "transactions that read and then write on every member all succeed, in a serial order",
    setup: THREADED,
    async run(cluster) {
      const { members, model } = cluster;
      await cluster.put(cluster.leader, "counter", "0");
      const increment = async ({ handle }) => {
        for (let round = 0; round < 5; round += 1) {
          await handle.all("BEGIN");
          const [{ value }] = await handle.all("SELECT value FROM items WHERE key = 'counter'");
          await handle.all(PUT, "counter", String(Number(value) + 1));
          await handle.all("COMMIT");
        }
      };
      await Promise.all(members.map(increment));
      model.counter = String(5 * members.length);
    },
  },
  {
    title: "a planned change of leader lets a transaction commit",
    setup: THREADED,
    modes: REPLICATED_MODES,
    async run({ leader, follower, model }) {
      await follower.handle.all("BEGIN");
      await follower.handle.all(PUT, "planned", "1");
      const transferred = leader.replicator.transferLeadership();
      await sleep(500);
      await follower.handle.all(PUT, "planned", "2");
      await follower.handle.all("COMMIT");
      model.planned = "2";
      await transferred;
    },
  },
  {
    title: "a crash of all nodes keeps the committed transactions, and nothing of an open one",
    setup: THREADED,
    async run(cluster) {
      const run = cluster.follower.handle.blocking();
      await run("BEGIN");
      await run(PUT, "first", "1");
      await run(PUT, "second", "1");
      await run("COMMIT");
      Object.assign(cluster.model, { first: "1", second: "1" });
      await cluster.converge();
      await run("BEGIN");
      await run(PUT, "first", "2");
      await cluster.crash();
    },
  },
];
