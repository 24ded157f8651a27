import { describe, expect, it, onTestFinished, vi } from "vitest";
import { begin, untilBlocked } from "../../../../test/support/query-clients.ts";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { IdBlocks } from "./id-blocks.ts";

const NODES = "UNWIND range(1, 600) AS k CREATE (:P {k: k, f: toFloat(k), d: date('2020-01-02')})";
const EDGES = "UNWIND range(1, 599) AS k MATCH (a:P {k: k}), (b:P {k: k + 1}) CREATE (a)-[:R]->(b)";
const COUNTS = "RETURN COUNT { (:P) }, COUNT { (a)-[:R]->(b) WHERE b.k = a.k + 1 }";

async function open() {
  const db = await openQueryFixture();
  onTestFinished(() => db.close());
  await db.rows("CREATE CONSTRAINT FOR (p:P) REQUIRE p.k IS UNIQUE");
  return db;
}

describe("a load", () => {
  it("ST-84 commits creation batches, and keeps the types", async () => {
    const db = await open();
    const batches = vi.spyOn(db.service, "writeCreations");
    await db.rows(NODES);
    const explicit = await begin(db);
    await explicit.rows(EDGES);
    await explicit.commit();
    await db.rows(`UNWIND range(601, 1300) AS k
      CALL (k) { MERGE (:P {k: k}) } IN TRANSACTIONS OF 300 ROWS`);
    expect(batches).toHaveBeenCalledTimes(4);
    expect(await db.rows(COUNTS)).toEqual([[1300, 599]]);
    expect(await db.rows("MATCH (p:P {k: 7}) RETURN p.f / 2, p.d.day")).toEqual([[3.5, 2]]);
  });

  it("takes effect once per request id", async () => {
    const db = await open();
    for (const _ of [1, 2])
      expect(await db.rows(`${NODES} RETURN count(*)`, {}, { requestId: "r" })).toEqual([[600]]);
    expect(await db.rows(COUNTS)).toEqual([[600, 0]]);
  });

  it("writes nothing if one entity is refused", async () => {
    const db = await open();
    await db.rows("CREATE (:P {k: 600})");
    await expect(db.rows(NODES)).rejects.toMatchObject({ code: "CONSTRAINT_VIOLATED" });
    const long = `UNWIND range(1, 300) AS k CREATE (:P:${"L".repeat(257)})`;
    await expect(db.rows(long)).rejects.toThrow(/The label .* is 257 bytes long/);
    expect(await db.rows(COUNTS)).toEqual([[1, 0]]);
  });

  it("waits for the deletion of an end, and runs again", async () => {
    const db = await open();
    await db.rows(NODES);
    const holder = await begin(db);
    await holder.rows("MATCH (p:P {k: 300}) DELETE p");
    const loading = db.rows(EDGES);
    await untilBlocked(db, loading);
    await holder.commit();
    await loading;
    expect(await db.rows(COUNTS)).toEqual([[599, 597]]);
  });
});

it("the claim of a load has its released form", async () => {
  const db = await open();
  await db.rows(NODES);
  const ids = (await db.rows("MATCH (p:P) RETURN elementId(p)")).flat().sort();
  const batches = vi.spyOn(db.service, "writeCreations");
  await db.rows(EDGES);
  expect(batches.mock.lastCall[1].claim.locks).toEqual({
    packed: { prefix: "x:", suffixes: ids.join("\n"), count: 600 },
  });
});

it("a load skips the stored ids within its range", async () => {
  const first = 2 * 10 ** 15;
  vi.spyOn(IdBlocks.prototype, "nextRange").mockReturnValue(first);
  const db = await open();
  const ids = [first + 100, first + 101, `${first + 200}x`, first + 400, first / 100 + 5, "z"];
  await db.write(ids.map((id) => ({ op: "put_node", id: String(id) })));
  await db.rows(NODES);
  const last = await db.rows("MATCH (p:P) RETURN count(*), max(elementId(p))");
  expect(last).toEqual([[600, String(first + 602)]]);
});
