/** Seeded call sequences give the same values and errors on the real drivers and on a follower. */

import { createRequire } from "node:module";
import path from "node:path";
import RealDatabase from "better-sqlite3";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { ROOT } from "../../harness/nornicd.ts";
import { NODE_SQLITE3, requires } from "../../harness/prerequisites.ts";
import { repetition, scaled } from "../../support/lane-sampling.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";
import { expectSameTrace, SEED, stepsOf } from "../../support/sqlite/driver-steps.ts";
import { driversOn, driversOnFollower, FILE, promised } from "../../support/sqlite/drivers.ts";

const load = createRequire(import.meta.url);
const { TRACES } = load(path.join(ROOT, "test/harness/workloads/driver-traces.cjs"));
const oneOf = fc.constantFrom;

async function compare(driver, ours, real) {
  const steps = await stepsOf(driver);
  const expected = await TRACES[driver](real, path.join(scratchDirectory(), "real.db"), steps);
  expectSameTrace(await TRACES[driver](ours, FILE, steps), expected, steps);
}

it("better-sqlite3", async () => {
  const { Database } = await driversOnFollower("ha_standby");
  await compare("better-sqlite3", Database, RealDatabase);
});

describe("sqlite3", requires("node-sqlite3"), () => {
  it("also calls back in the same order", repetition(), async () => {
    const { sqlite3 } = await driversOnFollower("ha_standby");
    await compare("sqlite3", sqlite3, load(NODE_SQLITE3));
  });

  it("keeps every order that the real package guarantees by default and in parallelize()", async () => {
    const { tree } = fc.letrec((tie) => ({
      call: fc.oneof(
        { maxDepth: 2 },
        ...["run", "get", "prepare", "exec", "wait"].map((kind) => fc.constant({ kind })),
        fc.record({ kind: oneOf("serialize", "parallelize", "callback"), calls: tie("tree") }),
        fc.record({ kind: oneOf("serialize", "parallelize") }),
      ),
      tree: fc.array(tie("call"), { minLength: 2, maxLength: 5 }),
    }));
    /** @returns the order of the callbacks, and the pairs that an exclusive call orders */
    const trace = async (db, program) => {
      const order = [];
      const issued = [];
      const pending = [];
      let isSerialized = false;
      const expectCall = (name: string, then?: () => void) => {
        let done: () => void;
        pending.push(new Promise((resolve) => (done = resolve)));
        return (error) => {
          order.push(error ? `${name}: ${error.message}` : name);
          then?.();
          done();
        };
      };
      const issue = (calls, prefix: string, isTopLevel: boolean) => {
        for (const [at, { kind, calls: inner }] of calls.entries()) {
          const name = `${prefix}${at}`;
          const insert = `INSERT INTO o VALUES ('${name}')`;
          if (kind.endsWith("ize")) {
            if (!isTopLevel) continue;
            const before = isSerialized;
            isSerialized = kind === "serialize";
            db[kind](inner && (() => issue(inner, `${name}.`, true)));
            if (inner) isSerialized = before;
            continue;
          }
          const isExclusive = isSerialized || kind === "exec" || kind === "wait";
          if (isTopLevel) issued.push({ name, isExclusive });
          const callback = expectCall(name, inner && (() => issue(inner, `${name}>`, false)));
          if (kind === "wait") db.wait(callback);
          else if (kind === "prepare") db.prepare(insert).run().run(callback).finalize();
          else if (kind === "get") db.get("SELECT 1", callback);
          else db[kind === "exec" ? "exec" : "run"](insert, callback);
        }
      };
      await promised(db, "exec", "DROP TABLE IF EXISTS o; CREATE TABLE o (name)");
      issue(program, "", true);
      while (pending.length > 0) await pending.shift();
      db.parallelize();
      const rows = await promised(db, "all", "SELECT name FROM o ORDER BY 1");
      // An exclusive call follows all that were issued before it, unless a parallel one overtook it.
      const exclusive = issued.filter(({ isExclusive }) => isExclusive).map(({ name }) => name);
      const waited = exclusive.map((name) => {
        const earlier = issued.slice(
          0,
          issued.findIndex((one) => one.name === name),
        );
        return earlier.every((one) => order.indexOf(one.name) < order.indexOf(name));
      });
      return { rows, waited, callbacks: order.toSorted() };
    };
    const real = load(NODE_SQLITE3);
    const { sqlite3 } = driversOn((await clusterEnvironments("standalone"))[0]);
    const [ours, theirs] = [new sqlite3.Database(FILE), new real.Database(":memory:")];
    for (const program of await fc.sample(tree, { seed: SEED, numRuns: scaled(40, 1_000) }))
      expect(await trace(ours, program), fc.stringify(program)).toEqual(
        await trace(theirs, program),
      );

    // In the default order, a call overtakes an exclusive one that waits.
    const overtaken = async (db) => {
      const order = [];
      await promised(db, "wait");
      await new Promise((resolve) => setImmediate(resolve));
      await promised(db, "get", "SELECT 1");
      await new Promise((resolve) => setImmediate(resolve));
      db.get("SELECT 1");
      const last = promised(db, "exec", "SELECT 1").then(() => order.push("exec"));
      await Promise.all([last, promised(db, "get", "SELECT 1").then(() => order.push("get"))]);
      return order;
    };
    expect(await overtaken(ours)).toEqual(await overtaken(theirs));
    await promised(theirs, "close");
  });
});
