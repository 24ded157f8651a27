import { afterEach, beforeEach, expect, it } from "vitest";
import { openQueryFixture, type QueryFixture } from "../../../../test/support/query-fixture.ts";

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

const SEARCH_INDEXES = [
  "CREATE VECTOR INDEX $name IF NOT EXISTS FOR (n:A) ON n.v OPTIONS {indexConfig: {`vector.dimensions`: toInteger($d), `vector.similarity_function`: $f}}",
  "CREATE VECTOR INDEX FOR ()-[r:R]-() ON (r.`$v`)",
  "CREATE FULLTEXT INDEX words FOR (n:A|`B b`) ON EACH [n.title, n.body] OPTIONS {indexConfig: {`fulltext.analyzer`: 'english', `fulltext.eventually_consistent`: true}}",
  "CREATE FULLTEXT INDEX facts FOR ()-[r:R|S]-() ON EACH [r.fact]",
];

async function createSearchIndexes(): Promise<void> {
  for (const text of SEARCH_INDEXES)
    await fixture.rows(text, { name: "near", d: "3", f: "euclidean" });
}

it("vector and full-text indexes are listed as they were created", async () => {
  await createSearchIndexes();
  const columns = `YIELD name, state, entityType, labelsOrTypes, properties, options
    RETURN name, state, entityType, labelsOrTypes, properties,`;
  const vector = `SHOW VECTOR INDEXES ${columns} options.indexConfig.\`vector.dimensions\`,
    options.indexConfig.\`vector.similarity_function\` ORDER BY name`;
  expect(await fixture.rows(vector)).toEqual([
    ["near", "ONLINE", "NODE", ["A"], ["v"], 3, "EUCLIDEAN"],
    ["rel_vector_index_R_$v", "ONLINE", "RELATIONSHIP", ["R"], ["$v"], null, "COSINE"],
  ]);
  const fulltext = `SHOW FULLTEXT INDEXES ${columns} options.indexConfig.\`fulltext.analyzer\` ORDER BY name`;
  expect(await fixture.rows(fulltext)).toEqual([
    ["facts", "ONLINE", "RELATIONSHIP", ["R", "S"], ["fact"], "standard-no-stop-words"],
    ["words", "ONLINE", "NODE", ["A", "B b"], ["title", "body"], "english"],
  ]);
  expect(await names("RANGE INDEXES")).toEqual([]);
});

it("the createStatement of a vector or full-text index creates it again", async () => {
  await createSearchIndexes();
  const show = "SHOW INDEXES YIELD name, createStatement, type, labelsOrTypes, properties, options";
  const before = await fixture.rows(show);
  for (const [name] of before) await fixture.rows("DROP INDEX $name", { name: name as string });
  expect(await names("INDEXES")).toEqual([]);
  for (const [, statement] of before) await fixture.rows(statement as string);
  expect(await fixture.rows(show)).toEqual(before);
});

const config = (settings: string) => `OPTIONS {indexConfig: {${settings}}}`;

it.each([
  [`VECTOR INDEX FOR (n:A) ON n.v ${config("`vector.dimensions`: 4097")}`, "from 1 to 4096"],
  [`VECTOR INDEX FOR (n:A) ON n.v ${config("`vector.dimensions`: 2.5")}`, "from 1 to 4096"],
  [`VECTOR INDEX FOR (n:A) ON n.v ${config("`vector.similarity_function`: 'dot'")}`, "COSINE"],
  [`VECTOR INDEX FOR (n:A) ON n.v ${config("`fulltext.analyzer`: 'cjk'")}`, "unknown setting"],
  [`VECTOR INDEX FOR (n:A) ON n.v ${config("`vector.dimensions`: n.d")}`, "`n`"],
  ["VECTOR INDEX FOR (n:A) ON (n.v, n.w)", "exactly one property"],
  ["VECTOR INDEX FOR (n:A|B) ON n.v", "exactly one label"],
  [`FULLTEXT INDEX FOR (n:A) ON EACH [n.t] ${config("`fulltext.analyzer`: 'x'")}`, "english, cjk"],
  ["FULLTEXT INDEX FOR (n) ON EACH [n.t]", "at least one label"],
  ["FULLTEXT INDEX FOR (n:A|A) ON EACH [n.t]", "label `A` twice"],
  ["FULLTEXT INDEX FOR (n:A) ON EACH [n.t, n.t]", "property `t` twice"],
])("CREATE %s is rejected", (text, message) =>
  expect(fixture.rows(`CREATE ${text}`)).rejects.toThrow(message),
);

it("a rejected schema command has the code that Neo4j reports", async () => {
  await fixture.rows("CREATE CONSTRAINT u FOR (n:P) REQUIRE n.k IS UNIQUE");
  await fixture.rows("CREATE FULLTEXT INDEX f FOR (n:A|B) ON EACH [n.a, n.b]");
  const codes = {
    "CREATE CONSTRAINT u FOR (n:P) REQUIRE n.other IS UNIQUE": "ConstraintWithNameAlreadyExists",
    "CREATE VECTOR INDEX u FOR (n:P) ON n.v": "ConstraintWithNameAlreadyExists",
    "CREATE FULLTEXT INDEX f FOR (n:A) ON EACH [n.a, n.b]": "IndexWithNameAlreadyExists",
    "CREATE FULLTEXT INDEX g FOR (n:B|A) ON EACH [n.b, n.a]": "IndexAlreadyExists",
    "CREATE FULLTEXT INDEX f FOR (n:A|B) ON EACH [n.a, n.b]": "EquivalentSchemaRuleAlreadyExists",
    [`CREATE FULLTEXT INDEX f FOR (n:A|B) ON EACH [n.a, n.b] ${config("`fulltext.analyzer`: 'cjk'")}`]:
      "IndexAlreadyExists",
    "DROP INDEX u": "IndexDropFailed",
    "DROP INDEX absent": "IndexDropFailed",
    "DROP CONSTRAINT absent": "ConstraintDropFailed",
  };
  for (const [text, code] of Object.entries(codes)) {
    const kind = code.endsWith("DropFailed") ? "DatabaseError" : "ClientError";
    await expect(fixture.rows(text), text).rejects.toMatchObject({
      code: `Neo.${kind}.Schema.${code}`,
    });
  }
  await fixture.rows("CREATE FULLTEXT INDEX g IF NOT EXISTS FOR (n:A|B) ON EACH [n.a, n.b]");
  await fixture.rows("EXPLAIN DROP INDEX f");
  expect((await names("INDEXES")).sort()).toEqual(["f", "u"]);
});
