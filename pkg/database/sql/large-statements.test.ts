import { afterAll, beforeAll, expect, it } from "vitest";
import { openSqlFixture, type SqlFixture } from "../../../test/support/sql/sql-fixture.ts";

const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);

let fixture: SqlFixture;
beforeAll(async () => {
  const wide = [0, 1, 2].map((node) => ({
    op: "put_node" as const,
    id: `wide${node}`,
    labels: ["Wide"],
    properties: Object.fromEntries(numbers(700).map((at) => [`p${node * 700 + at}`, at])),
  }));
  fixture = await openSqlFixture(wide);
});
afterAll(() => fixture.close());

it("answers 1,100 conditions joined by OR", () => {
  const where = numbers(1_100).map((n) => `g = ${2 * n}`);
  const query = `select count(*) from generate_series(2001, 3000) g where ${where.join(" or ")}`;
  expect(fixture.show(query)).toBe("100");
});

it("answers 900 terms of UNION ALL", () => {
  const terms = numbers(900).map((n) => `select ${n} as n`);
  expect(fixture.show(`select sum(n) from (${terms.join(" union all ")}) u`)).toBe("405450");
});

it("builds an array of 2,500 elements", () => {
  expect(fixture.show(`select array[${numbers(2_500)}]`)).toBe(`{${numbers(2_500)}}`);
});

it("inserts rows from 40,000 parameters", () => {
  fixture.run("create table pairs (a int, b int)");
  const rows = numbers(20_000).map((n) => `($${2 * n - 1}, $${2 * n})`);
  fixture.run(`insert into pairs values ${rows.join()}`, ...numbers(40_000).map(String));
  expect(fixture.show("select count(*), max(b) from pairs")).toBe("20000|40000");
});

it("reads a label with 2,100 property names", () => {
  expect(fixture.show('select count(*), sum(p1), sum(p2100) from "Wide"')).toBe("3|1|700");
});

it("rejects a join of 71 tables as too complex", () => {
  fixture.run("create table one (n int)");
  const query = `select 1 from ${numbers(71).map((n) => `one t${n}`)}`;
  expect(() => fixture.run(query)).toThrow(expect.objectContaining({ code: "54001" }));
});
