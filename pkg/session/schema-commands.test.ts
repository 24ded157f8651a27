import { afterEach, beforeEach, expect, it } from "vitest";
import { openQueryFixture, type QueryFixture } from "../../test/support/query-fixture.js";

let fixture: QueryFixture;
beforeEach(async () => {
  fixture = await openQueryFixture();
});
afterEach(() => fixture.close());

const names = async (what: string) => (await fixture.rows(`SHOW ${what} YIELD name`)).flat();

it("indexes and constraints take their names and options from parameters", async () => {
  const index = "CREATE INDEX $name FOR (n:A) ON (n.x) OPTIONS $options";
  await fixture.rows(index, { name: "a b", options: {} });
  await fixture.rows("CREATE CONSTRAINT $name FOR (n:A) REQUIRE n.y IS NOT NULL", { name: "c" });
  expect([await names("INDEXES"), await names("CONSTRAINTS")]).toEqual([["a b"], ["c"]]);
  await fixture.rows("DROP INDEX $name", { name: "a b" });
  await fixture.rows("DROP CONSTRAINT $name IF EXISTS", { name: "c" });
  expect([await names("INDEXES"), await names("CONSTRAINTS")]).toEqual([[], []]);

  await expect(fixture.rows("DROP INDEX $name")).rejects.toThrow("Expected parameter(s): name");
  await expect(fixture.rows("DROP INDEX $name", { name: 1 })).rejects.toThrow("String for $name");
});

it("index options may hold negative numbers", async () => {
  const options = "{indexConfig: {`spatial.cartesian.min`: [-1.0, -100]}}";
  await fixture.rows(`CREATE POINT INDEX place FOR (n:A) ON (n.at) OPTIONS ${options}`);
  expect(await names("INDEXES")).toEqual(["place"]);
});

it("the modifiers of SHOW select rows", async () => {
  await fixture.rows("CREATE CONSTRAINT u FOR (n:A) REQUIRE n.x IS UNIQUE");
  await fixture.rows("CREATE CONSTRAINT e FOR (n:A) REQUIRE n.y IS NOT NULL");
  expect(await names("UNIQUENESS CONSTRAINTS")).toEqual(["u"]);
  expect(await names("NODE PROPERTY EXISTENCE CONSTRAINTS")).toEqual(["e"]);
  expect(await names("RELATIONSHIP CONSTRAINTS")).toEqual([]);
  expect(await names("RANGE INDEXES")).toEqual(["u"]);
  expect(await names("VECTOR INDEXES")).toEqual([]);
});
