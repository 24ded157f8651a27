import { afterAll, beforeAll, expect, it } from "vitest";
import { openQueryFixture, type QueryFixture } from "../../../../test/support/query-fixture.ts";

let fixture: QueryFixture;
beforeAll(async () => {
  fixture = await openQueryFixture();
});
afterAll(() => fixture.close());

const LONG = "x".repeat(257);
const DEEP = "reduce(a = [], i IN range(1, 100000) | [a])";
const LABELS = Array.from({ length: 1001 }, (_, at) => `:L${at}`).join("");

it.each<[string, string, RegExp]>([
  ["a long string", "RETURN reduce(s = 'ab', i IN range(1, 30) | s + s)", /string is too long/],
  ["a deep result", `RETURN ${DEEP}`, /nested too deeply/],
  ["a deep map", "RETURN reduce(a = {}, i IN range(1, 100000) | {a: a})", /nested too deeply/],
  ["a deep operand", `WITH ${DEEP} AS a RETURN a = a`, /nested too deeply/],
  ["a long label", `CREATE (:${LONG})`, /^The label "x+…" is 257 bytes long; the limit is 256/],
  ["a long type", `CREATE ()-[:${LONG}]->()`, /^The relationship type "x+…" is 257 bytes/],
  ["a long key", `CREATE ({${LONG}: 1})`, /^The property key "x+…" is 257 bytes/],
  ["a long index name", `CREATE INDEX ${LONG} FOR (n:A) ON (n.a)`, /^The index or constraint name/],
  ["a long indexed label", `CREATE INDEX FOR (n:${LONG}) ON (n.a)`, /^The label/],
  [
    "a long unique key",
    `CREATE CONSTRAINT c FOR (n:A) REQUIRE n.${LONG} IS UNIQUE`,
    /^The property key/,
  ],
  ["a control character", "CREATE (:`a\tb`)", /^The label "a\\tb" contains a control character/],
  ["too many labels", `CREATE (${LABELS})`, /1001 labels; the limit is 1000/],
])("names the cause: %s", async (_name, query, message) => {
  await expect(fixture.rows(query)).rejects.toThrow(message);
});

it("keeps the error code of each limit", async () => {
  await expect(fixture.rows(`CREATE (:${LONG})`)).rejects.toMatchObject({ code: "TOO_LARGE" });
  await expect(fixture.rows(`RETURN ${DEEP}`)).rejects.toMatchObject({
    code: "Neo.ClientError.Statement.ArgumentError",
  });
});

it("accepts a label of 256 bytes", async () => {
  await expect(fixture.rows(`CREATE (:${LONG.slice(1)})`)).resolves.toEqual([]);
});
