import { afterEach, beforeEach, expect, it } from "vitest";
import { seededRandom } from "../../../../test/support/index.ts";
import { corruptRows } from "../../../../test/support/sql/corrupt-rows.ts";
import { openSqlFixture, type SqlFixture } from "../../../../test/support/sql/sql-fixture.ts";
import type { Operation } from "../../../storage/index.ts";

const LONG = "x".repeat(200);
const VALUES = {
  i: [null, -2, 0, 1, 5, { $int: "9007199254740993" }],
  f: [null, -1.5, 0, 1, { $float: 1 }, 2.5, 5],
  t: [null, "", "5", "a", "ab", "é", `${LONG}a`, `${LONG}b`, 5, true, { $date: "2024-01-02" }],
};
const LITERALS = {
  i: ["null", "-2", "1", "1.5", "'5'", "9007199254740992", "9007199254740993"],
  f: ["null", "-1.5", "0", "1", "2.5::float8", "'Infinity'"],
  t: ["null", "''", "'5'", "'a'", "'true'", "'2024-01-02'", `'${LONG}a'`, "'z'"],
};
const COLUMNS = ["i", "f", "t"] as const;

let room: SqlFixture;

/** The labels `A` and `B` have the same nodes, and only `A` has indexes. */
beforeEach(async () => {
  const random = seededRandom("label views");
  const nodes = Array.from({ length: 80 }, (_, at) => {
    const given = COLUMNS.map((name) => [name, random.pick<unknown>(VALUES[name])]);
    const properties = Object.fromEntries(given.filter(([, value]) => value !== null));
    return { op: "put_node", id: `n${at}`, labels: at < 70 ? ["A", "B"] : ["C"], properties };
  });
  room = await openSqlFixture(nodes as Operation[]);
  for (const property of COLUMNS) await room.write({ op: "create_index", label: "A", property });
});
afterEach(() => room.close());

it("a label's view gives the same rows with an index as without", () => {
  const random = seededRandom("conditions");
  const condition = (depth: number): string => {
    const name = random.pick(COLUMNS);
    const value = () => random.pick(LITERALS[name]);
    const operator = random.pick(["=", "=", "<", "<=", ">", ">=", "<>"]);
    if (depth > 0 && random.chance(1, 2))
      return `${random.pick(["", "", "not"])} (${condition(depth - 1)} ${random.pick(["and", "or"])} ${condition(depth - 1)})`;
    return random.pick([
      `v.${name} ${operator} ${value()}`,
      `${value()} ${operator} v.${name}`,
      `v.${name} in (${value()}, ${value()})`,
      `v.${name} between ${value()} and ${value()}`,
    ]);
  };
  let found = 0;
  for (let run = 0; run < 400; run += 1) {
    const text = random.pick([
      `select v._id from VIEW v where ${condition(2)} order by 1`,
      `select c._id, v._id from c ${random.pick(["", "left", "right", "full"])} join VIEW v on v.i = c.i and ${condition(1)} order by 1, 2`,
      `select c._id, v._id from c left join VIEW v on v.i = c.i where ${condition(1)} order by 1, 2`,
    ]);
    const rows = room.show(text.replace("VIEW", "b"));
    expect(room.show(text.replace("VIEW", "a")), text).toBe(rows);
    if (rows !== "") found += 1;
  }
  expect(found).toBeGreaterThan(200);
});

it("a comparison with constants reads only the nodes that the index finds", async () => {
  const properties = { i: 99, f: 99.5, t: "intact" };
  await room.write({ op: "put_node", id: "far", labels: ["A", "B"], properties });
  const texts = [
    "i = 5",
    "t in ('a', 'ab')",
    "i = any('{1,5}')",
    "f between 0 and 3",
    "'b' > t and f <> 1",
    "i = 1 or t = 'a'",
  ].map((condition) => `select count(*) from VIEW where ${condition}`);
  const expected = texts.map((text) => room.show(text.replace("VIEW", "b")));
  corruptRows(room.path, "nodes", "properties", "intact", "broken");
  expect(texts.map((text) => room.show(text.replace("VIEW", "a")))).toEqual(expected);
  await room.write({ op: "drop_index", label: "A", property: "i" });
  expect(() => room.show("select count(*) from a where i = 5")).toThrow(/is corrupt/);
});
