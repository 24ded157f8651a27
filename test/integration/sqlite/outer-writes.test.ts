/** Writes that the callback of a transaction makes through the database, and not through `tx`. */

import { setTimeout as sleep } from "node:timers/promises";
import { expect, it } from "vitest";
import { open, scratchDirectory } from "../../support/sqlite/cluster.ts";

const insert = (v: string) => `INSERT INTO t VALUES ('${v}')`;
const DEADLOCK = { code: "INVALID", outcome: "not_applied", message: /write through tx/ };

async function start(threads: string) {
  const db = await open({
    env: { NORNICDB_CLUSTER_THREADS: threads },
    dataDir: scratchDirectory(),
    migrations: ["CREATE TABLE t (v)"],
    transactions: { add: (tx) => tx.execute(insert("function")) },
  });
  return { db, values: async () => (await db.query("SELECT v FROM t")).map(({ v }) => v) };
}

it.for(["single", "worker"])(
  "%s: one that is awaited fails, and nothing is written",
  async (threads) => {
    const { db, values } = await start(threads);
    const audit = async () => {
      await sleep(1);
      await db.execute(insert("B"));
    };
    const outer = [
      () => db.execute(insert("B")),
      () => db.batch([insert("B")]),
      () => db.transaction("add"),
      () => db.transaction((inner) => inner.execute(insert("B"))),
      () => Promise.all([sleep(1), audit()]),
      (tx) => tx.transaction(audit),
      async (tx) => {
        const later = db.execute(insert("B"));
        await tx.execute(insert("C"));
        await sleep(50);
        await later;
      },
    ];
    for (const mode of ["immediate", "deferred"])
      for (const write of outer) {
        const body = async (tx) => {
          await tx.execute(insert("A"));
          await write(tx);
        };
        const error = await db.transaction(body, { mode }).catch((thrown) => thrown);
        expect(error, String(write)).toMatchObject({
          ...DEADLOCK,
          message: expect.stringMatching(DEADLOCK.message),
        });
      }
    expect(await values()).toEqual([]);
  },
);

it.for(["single", "worker"])(
  "%s: one that is not awaited follows the transaction",
  async (threads) => {
    const { db, values } = await start(threads);
    const pending = [];
    const body = (name: string) => async (tx) => {
      await tx.execute(insert(name));
      pending.push(db.execute(insert("B")), db.batch([insert("C")]).catch(expect.unreachable));
      await expect(db.query("SELECT 1")).resolves.toHaveLength(1);
      await sleep(100);
      if (name === "undone") throw new Error(name);
    };
    await db.transaction(body("A"));
    await expect(db.transaction(body("undone"))).rejects.toThrow("undone");
    await Promise.all(pending);
    // These transactions do not hold the lock.
    for (const mode of ["read", "deferred"])
      await db.transaction(() => db.execute(insert(mode)), { mode });
    expect(await values()).toEqual(["A", "B", "C", "B", "C", "read", "deferred"]);
  },
);

it("one whose caller cannot be traced ends with its timeout, and keeps the transaction", async () => {
  const { db, values } = await start("single");
  await db.transaction(async (tx) => {
    const error = await new Promise((resolve) => {
      db.execute(insert("B"), [], { timeoutMs: 100 }).catch((thrown) => resolve(thrown));
    });
    expect(error.message).toMatch(DEADLOCK.message);
    await tx.execute(insert("A"));
  });
  expect(await values()).toEqual(["A"]);
});
