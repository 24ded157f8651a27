import { afterEach, beforeEach, expect, it } from "vitest";
import {
  allRows,
  openQueryFixture,
  type QueryFixture,
} from "../../../test/support/query-fixture.js";
import type { JsonObject } from "../../base/index.js";
import type { RowFormat } from "../index.js";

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
  await expect(room.rows(parts, {}, { requestId: "p" })).rejects.toThrow("commits in parts");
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

it("QU-20 accepts request ids in a cluster with members of an older version", async () => {
  const older = await openQueryFixture({ overrides: { allowsNewer: async () => false } });
  await older.rows("CREATE (:Job {n: 1})", {}, { requestId: "a" });
  await older.rows("MATCH (j:Job {n: 2}) SET j.n = 3", {}, { requestId: "b" });
  await older.rows("MATCH (j:Job) SET j.lock = 1 REMOVE j.lock", {}, { requestId: "c" });
  expect(await older.rows("MATCH (j:Job) RETURN j.n")).toEqual([[1]]);
  expect(older.entries.flat().map(({ op }) => op)).toEqual(["put_node", "patch_node"]);
  await older.close();
});
