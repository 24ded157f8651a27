import { afterEach, beforeEach, expect, it, onTestFinished } from "vitest";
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

it.each([
  ["INDEX FOR (n:A) ON (n.x) OPTIONS {unique: true}", "Unknown option unique"],
  ["INDEX FOR (n:A) ON (n.x) OPTIONS {indexProvider: 'text-2.0'}", "one of range-1.0"],
  ["INDEX FOR (n:A) ON (n.x) OPTIONS {indexConfig: 1}", "must be a map"],
  [
    "TEXT INDEX FOR (n:A) ON (n.x) OPTIONS {indexConfig: {`fulltext.analyzer`: 'x'}}",
    "fulltext.analyzer",
  ],
  [
    "POINT INDEX FOR (n:A) ON (n.x) OPTIONS {indexConfig: {`spatial.wgs-84.min`: 1}}",
    "list of numbers",
  ],
  [
    "CONSTRAINT FOR (n:A) REQUIRE n.x IS UNIQUE OPTIONS {deferred: true}",
    "Unknown option deferred",
  ],
  [
    "CONSTRAINT FOR (n:A) REQUIRE n.x IS NOT NULL OPTIONS {indexProvider: 'range-1.0'}",
    "has no index",
  ],
  ["LOOKUP INDEX FOR (n:A) ON EACH labels(n)", "covers all labels"],
  ["LOOKUP INDEX FOR (n) ON EACH type(n)", "expected LABELS"],
])("CREATE %s is rejected", (text, message) =>
  expect(fixture.rows(`CREATE ${text}`)).rejects.toThrow(message),
);

it("an index without a name can be created again, as in earlier versions", async () => {
  const indexes = [
    "BTREE INDEX FOR (n:A) ON (n.x) OPTIONS {indexProvider: 'native-btree-1.0'}",
    "TEXT INDEX FOR (n:A) ON (n.x)",
    "LOOKUP INDEX FOR (n) ON EACH labels(n)",
  ];
  for (const text of [...indexes, ...indexes]) await fixture.rows(`CREATE ${text}`);
  expect((await names("INDEXES")).sort()).toEqual(["index_A_x", "lookup_index", "text_index_A_x"]);
});

it("below format level 5, statements of earlier versions run and the others name the upgrade", async () => {
  const older = await openQueryFixture({ level: 4 });
  onTestFinished(() => older.close());
  await older.rows("CREATE (:A)");
  await older.rows("CREATE INDEX range FOR (n:A) ON (n.x)");
  await older.rows("CREATE TEXT INDEX text IF NOT EXISTS FOR (n:A) ON (n.x)");
  await older.rows("CREATE LOOKUP INDEX FOR (n) ON EACH labels(n)");
  const newer = [
    "TEXT INDEX FOR ()-[r:R]-() ON (r.x)",
    "CONSTRAINT FOR ()-[r:R]-() REQUIRE r.x IS UNIQUE",
    "CONSTRAINT FOR (n:A) REQUIRE n.x IS :: STRING",
  ];
  await Promise.all(
    newer.map((text) =>
      expect(older.rows(`CREATE ${text}`)).rejects.toThrow(
        /need format level 5.*nornicctl upgrade finish/,
      ),
    ),
  );
  expect(await older.rows("SHOW INDEXES YIELD name, type")).toEqual([
    ["range", "RANGE"],
    ["text", "RANGE"],
  ]);
}, 60_000);
