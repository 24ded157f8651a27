import { afterEach, beforeEach, describe, expect, it } from "vitest";
import {
  allRows,
  openQueryFixture,
  type QueryFixture,
} from "../../../../test/support/query-fixture.ts";
import type { JsonObject } from "../../../base/index.ts";
import type { RowFormat } from "../index.ts";

let room: QueryFixture;
beforeEach(async () => {
  room = await openQueryFixture();
  await room.rows("UNWIND range(1, 9) AS n CREATE (:Job {n: n, state: 'open'})");
});
afterEach(() => room.close());

const TAKE = `MATCH (j:Job {state: 'open'}) WITH j ORDER BY j.n LIMIT 1
              SET j.state = 'taken', j.by = $by RETURN j.n AS n`;
const taken = () => room.rows("MATCH (j:Job {state: 'taken'}) RETURN j.n ORDER BY j.n");

/** Fetches the records before the commit, as a driver does. */
async function take(requestId: string, parameters: JsonObject = { by: "a" }) {
  const format: RowFormat = { kind: "json", jsonFormat: "readable" };
  const transaction = await room.queries.begin({ requestId });
  const rows = await allRows(await transaction.run(TAKE, parameters, format));
  await transaction.commit();
  return rows;
}

it("QU-20 a repeated statement returns its cached result instead of running again", async () => {
  const first = await room.rows(TAKE, { by: "a" }, { requestId: "r" });
  expect(await room.rows(TAKE, { by: "a" }, { requestId: "r" })).toEqual(first);
  expect(await room.rows(TAKE, { by: "a" }, { requestId: "other" })).toEqual([[2]]);
  expect(await taken()).toEqual([[1], [2]]);
});

it("QU-20 a repeated transaction returns its cached result", async () => {
  expect(await take("r")).toEqual([[1]]);
  expect(await take("r")).toEqual([[1]]);
  expect(await taken()).toEqual([[1]]);
});

it("QU-20 returns the cached result even if the repeated statement would write nothing", async () => {
  await room.rows("MATCH (j:Job) WHERE j.n > 1 DELETE j");
  expect(await room.rows(TAKE, { by: "a" }, { requestId: "r" })).toEqual([[1]]);
  expect(await room.rows(TAKE, { by: "a" }, { requestId: "r" })).toEqual([[1]]);
});

it("QU-20 a request id is bound to its statements and parameters", async () => {
  await take("r");
  await expect(take("r", { by: "b" })).rejects.toMatchObject({ code: "KEY_REUSED" });
  const other = room.rows("MATCH (j:Job) RETURN count(j)", {}, { requestId: "r" });
  expect(await other).toEqual([[9]]);
  const parts = "MATCH (j:Job) CALL (j) { DELETE j } IN TRANSACTIONS";
  await expect(room.rows(parts, {}, { requestId: "r" })).rejects.toMatchObject({
    code: "KEY_REUSED",
  });
  expect(await room.rows("MATCH (j:Job) RETURN count(j)")).toEqual([[9]]);
});

it("QU-20 never returns a different result in place of one too large to cache", async () => {
  const long = `MATCH (j:Job {n: 1}) SET j.seen = coalesce(j.seen, 0) + 1
                RETURN [n IN range(1, 9999) | n + j.seen] AS all`;
  const [[all]] = (await room.rows(long, {}, { requestId: "r" })) as [[number[]]];
  expect(all).toHaveLength(9999);
  await expect(room.rows(long, {}, { requestId: "r" })).rejects.toMatchObject({
    hasWritten: true,
    message: expect.stringContaining("is not kept"),
  });
});

describe("a batched statement", () => {
  const BATCHES = `UNWIND range(1, 6) AS n
                   CALL (n) { CREATE (:T {n: n}) } IN TRANSACTIONS OF 2 ROWS`;
  const run = (text = `${BATCHES} RETURN sum(n)`) => room.rows(text, {}, { requestId: "b" });
  const created = async () => (await room.rows("MATCH (t:T) RETURN t.n ORDER BY t.n")).flat();
  const ALL = [1, 2, 3, 4, 5, 6];
  const UNFINISHED = { code: "CONFLICT", outcome: "partial" };

  /** Drops the response of the statement's commit with this number, counted from 0. */
  function loseResponse(commit: number): void {
    const target = room.entries.length + commit;
    room.refuseIf(() => {
      if (room.entries.length === target) room.dropNextResponse();
      return false;
    });
  }

  it("QU-31 returns its cached result, and binds the id", async () => {
    expect(await run()).toEqual([[21]]);
    expect(await run()).toEqual([[21]]);
    for (const other of [BATCHES, "CREATE (:T {n: 7})"])
      await expect(run(other)).rejects.toMatchObject({ code: "KEY_REUSED" });
    expect(await created()).toEqual(ALL);
  });

  it.each([1, 2, 3])("QU-31 is rejected after an interruption at batch %i", async (batch) => {
    loseResponse(batch);
    await expect(run()).rejects.toMatchObject({ code: "COMMIT_UNKNOWN" });
    await expect(run()).rejects.toMatchObject(UNFINISHED);
    expect(await created()).toEqual(ALL.slice(0, 2 * batch));
  });

  it.each([
    ["claim", 0],
    ["last commit", 4],
  ])("QU-31 succeeds after the response of its %s was lost", async (_, commit) => {
    loseResponse(commit);
    await expect(run()).rejects.toMatchObject({ code: "COMMIT_UNKNOWN" });
    expect(await run()).toEqual([[21]]);
    expect(await created()).toEqual(ALL);
  });

  it("QU-31 runs again after a failure that committed nothing", async () => {
    await room.rows("CREATE CONSTRAINT FOR (t:T) REQUIRE t.n IS UNIQUE");
    await room.rows("CREATE (:T {n: 1})");
    for (const _ of [1, 2]) await expect(run()).rejects.toMatchObject({ outcome: "not_applied" });
    await room.rows("MATCH (t:T) DELETE t");
    expect(await run()).toEqual([[21]]);
    expect(await run()).toEqual([[21]]);
    expect(await created()).toEqual(ALL);
  });

  it("QU-31 commits once if several attempts run concurrently", async () => {
    const attempts = await Promise.allSettled([run(), run(), run()]);
    expect(attempts).toContainEqual({ status: "fulfilled", value: [[21]] });
    for (const one of attempts)
      expect(one).toMatchObject("value" in one ? { value: [[21]] } : { reason: UNFINISHED });
    expect(await created()).toEqual(ALL);
  });

  it("QU-31 does not run again to recompute a result that is too large to cache", async () => {
    const large = `${BATCHES} RETURN range(1, 9999)`;
    expect(await run(large)).toHaveLength(6);
    await expect(run(large)).rejects.toMatchObject({ outcome: "applied" });
    expect(await created()).toEqual(ALL);
  });
});

describe("a user command", () => {
  const CREATE = "CREATE USER ann SET PASSWORD 'long-password'";
  const run = (text: string, requestId: string) => room.rows(text, {}, { requestId });
  const users = () => room.rows("SHOW USERS YIELD user, roles");

  it("QU-33 takes effect once, whatever has happened since", async () => {
    const steps = [
      "DROP USER ann IF EXISTS",
      CREATE,
      "GRANT ROLE admin TO ann",
      "REVOKE ROLE admin FROM ann",
      "RENAME USER ann TO bob",
      "DROP USER bob",
      "CREATE USER ann SET PASSWORD 'another-password'",
    ];
    for (const [at, step] of steps.entries()) {
      await run(step, `step-${at}`);
      const expected = await users();
      for (let again = 0; again <= at; again += 1) {
        await run(steps[again] as string, `step-${again}`);
        expect(await users()).toEqual(expected);
      }
    }
    expect(await users()).toMatchObject([["ann", expect.anything()]]);
  });

  it("QU-33 takes effect once if several attempts run concurrently", async () => {
    await Promise.all([1, 2, 3].map(() => run(CREATE, "u")));
    expect(await users()).toHaveLength(1);
  });

  it("QU-33 binds the id, also to the password, which it does not store", async () => {
    await run(CREATE, "u");
    await run("CREATE (:A)", "graph");
    const reuses = [
      ["CREATE USER ann SET PASSWORD 'other-password'", "u"],
      ["DROP USER ann", "u"],
      ["CREATE (:A)", "u"],
      ["DROP USER ann", "graph"],
    ] as const;
    for (const [text, id] of reuses)
      await expect(run(text, id)).rejects.toMatchObject({ code: "KEY_REUSED" });
    expect(await users()).toHaveLength(1);
    expect(JSON.stringify(await room.storage.findRequest("u"))).not.toContain("long-password");
  });

  it("QU-33 repeats the counters of an explicit transaction", async () => {
    const attempt = async () => {
      const format: RowFormat = { kind: "json", jsonFormat: "readable" };
      const transaction = await room.queries.begin({ requestId: "u" });
      const updates = [];
      for (const text of [CREATE, "DROP USER bob IF EXISTS", "GRANT ROLE read TO ann"]) {
        const { counters } = await (await transaction.run(text, {}, format)).discard();
        updates.push(counters.systemUpdates);
      }
      await transaction.commit();
      return updates;
    };
    expect([await attempt(), await attempt()]).toEqual([
      [1, 0, 1],
      [1, 0, 1],
    ]);
  });
});
