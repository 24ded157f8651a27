import { afterEach, beforeEach, expect, it } from "vitest";
import { allRows, openQueryFixture, type QueryFixture } from "../../test/support/query-fixture.js";
import type { JsonObject } from "../base/index.js";
import type { RowFormat } from "./index.js";

let room: QueryFixture;
beforeEach(async () => {
  room = await openQueryFixture();
  await room.rows("UNWIND range(1, 9) AS n CREATE (:Job {n: n, state: 'open'})");
});
afterEach(() => room.close());

const TAKE = `MATCH (j:Job {state: 'open'}) WITH j ORDER BY j.n LIMIT 1
              SET j.state = 'taken', j.by = $by RETURN j.n AS n`;
const taken = () => room.rows("MATCH (j:Job {state: 'taken'}) RETURN j.n ORDER BY j.n");

/** As a driver does it: the records come before the commit. */
async function take(requestId: string, parameters: JsonObject = { by: "a" }) {
  const format: RowFormat = { kind: "json", jsonFormat: "readable" };
  const transaction = await room.queries.begin({ requestId });
  const rows = await allRows(await transaction.run(TAKE, parameters, format));
  await transaction.commit();
  return rows;
}

it("QU-20 a statement that is repeated tells what it did, not what it would do now", async () => {
  const first = await room.rows(TAKE, { by: "a" }, { requestId: "r" });
  expect(await room.rows(TAKE, { by: "a" }, { requestId: "r" })).toEqual(first);
  expect(await room.rows(TAKE, { by: "a" }, { requestId: "other" })).toEqual([[2]]);
  expect(await taken()).toEqual([[1], [2]]);
});

it("QU-20 a transaction that is repeated is refused once, and then told again", async () => {
  expect(await take("r")).toEqual([[1]]);
  await expect(take("r")).rejects.toMatchObject({ isTransient: true });
  expect(await take("r")).toEqual([[1]]);
  expect(await taken()).toEqual([[1]]);
});

it("QU-20 also when there is nothing left to do", async () => {
  await room.rows("MATCH (j:Job) WHERE j.n > 1 DELETE j");
  expect(await room.rows(TAKE, { by: "a" }, { requestId: "r" })).toEqual([[1]]);
  expect(await room.rows(TAKE, { by: "a" }, { requestId: "r" })).toEqual([[1]]);
});

it("QU-20 a request id belongs to its statements and parameters", async () => {
  await take("r");
  await expect(take("r", { by: "b" })).rejects.toMatchObject({ code: "KEY_REUSED" });
  const other = room.rows("MATCH (j:Job) RETURN count(j)", {}, { requestId: "r" });
  expect(await other).toEqual([[9]]);
  const parts = "MATCH (j:Job) CALL (j) { DELETE j } IN TRANSACTIONS";
  await expect(room.rows(parts, {}, { requestId: "p" })).rejects.toThrow("commits in parts");
  expect(await room.rows("MATCH (j:Job) RETURN count(j)")).toEqual([[9]]);
});

it("QU-20 what is too long to be kept is not told as something else", async () => {
  const long = `MATCH (j:Job {n: 1}) SET j.seen = coalesce(j.seen, 0) + 1
                RETURN [n IN range(1, 9999) | n + j.seen] AS all`;
  const [[all]] = (await room.rows(long, {}, { requestId: "r" })) as [[number[]]];
  expect(all).toHaveLength(9999);
  await expect(room.rows(long, {}, { requestId: "r" })).rejects.toMatchObject({
    hasWritten: true,
    message: expect.stringContaining("is not kept"),
  });
});

it("QU-20 beside members of an older version transactions may have a name as well", async () => {
  const older = await openQueryFixture({ level: 1 });
  await older.rows("CREATE (:Job {n: 1})", {}, { requestId: "a" });
  await older.rows("MATCH (j:Job {n: 2}) SET j.n = 3", {}, { requestId: "b" });
  await older.rows("MATCH (j:Job) SET j.lock = 1 REMOVE j.lock", {}, { requestId: "c" });
  expect(await older.rows("MATCH (j:Job) RETURN j.n")).toEqual([[1]]);
  await older.close();
});
