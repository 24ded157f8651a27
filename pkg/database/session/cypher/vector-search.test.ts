import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { seededRandom } from "../../../../test/support/index.ts";
import {
  allRows,
  openQueryFixture,
  type QueryFixture,
} from "../../../../test/support/query-fixture.ts";
import {
  randomProperty,
  randomVector,
  referenceSearch,
} from "../../../../test/support/vector-model.ts";
import type { JsonObject, JsonValue } from "../../../base/index.ts";
import { KeyedNodes } from "../../../storage/sqlite/graph/keyed-records.ts";

let db: QueryFixture;
beforeEach(async () => {
  db = await openQueryFixture();
});
afterEach(() => db.close());

const JSON_ROWS = { kind: "json", jsonFormat: "readable" } as const;
const options = (dimensions: number, similarity: string) =>
  `OPTIONS {indexConfig: {\`vector.dimensions\`: ${dimensions}, \`vector.similarity_function\`: '${similarity}'}}`;
const value = async (expression: string, parameters = {}) =>
  (await db.rows(`RETURN ${expression}`, parameters))[0]?.[0];

describe("the similarity functions", () => {
  it("score from 0 to 1, in 32 bits", async () => {
    expect(await value("vector.similarity.euclidean([4.0, 5.0, 6.0], [2, 8, 3])")).toBe(
      Math.fround(1 / 23),
    );
    const cosines =
      "[v IN [[2, 0], [0, 1], [-1, 0], [1, 1]] | vector.similarity.cosine([1, 0], v)]";
    expect(await value(cosines)).toEqual([1, 0.5, 0, Math.fround((1 + Math.SQRT1_2) / 2)]);
    expect(await value("vector.similarity.euclidean([0], [0]) IS :: FLOAT")).toBe(true);
    expect(
      await value("[vector.similarity.cosine(null, [1]), vector.similarity.cosine([1], null)]"),
    ).toEqual([null, null]);
  });

  it.each([
    [[1, 2, 3], "the same number of dimensions"],
    [[0, 0], "has only zeros"],
    [[], "is empty"],
    [[1, { $float: "NaN" }], "has NaN at index 1"],
    [[1e39, 1], "not a finite 32-bit float"],
    [["a", "b"], "type string at index 0"],
    ["text", "expected"],
  ])("reject %j, given or stored", async (v, message) => {
    await db.rows("CREATE (:A {bad: $v, good: [1, 2]})", { v });
    for (const given of [
      "$v, [1, 2]",
      "n.bad, [1, 2]",
      "[1, 2], n.bad",
      "n.good, $v",
      "n.good, n.bad",
    ]) {
      const text = `MATCH (n:A) RETURN vector.similarity.cosine(${given})`;
      await expect(db.rows(text, { v }), given).rejects.toThrow(message);
    }
  });
});

describe("the vector procedures", () => {
  beforeEach(async () => {
    await db.rows(
      "CALL db.index.vector.createNodeIndex($name, 'A', 'v', toInteger($d), 'cosine')",
      { name: "a", d: 2 },
    );
    await db.rows("CREATE VECTOR INDEX r FOR ()-[r:R]-() ON r.v");
    await db.rows("CREATE INDEX range FOR (n:A) ON (n.v)");
  });

  it("store 32-bit floats, pass rows through, and find them", async () => {
    const rows = await db.rows(`UNWIND [[0.1, 1], [1, 0]] AS v CREATE (n:A)-[r:R]->(n) WITH n, r, v
      CALL db.create.setNodeVectorProperty(n, 'v', v)
      CALL db.create.setRelationshipVectorProperty(r, 'v', v)
      CALL db.create.setVectorProperty(n, 'w', v) YIELD node
      RETURN n.v, r.v = n.v AND node.w = n.v, n.v IS :: LIST<FLOAT>`);
    expect(rows).toEqual([
      [[Math.fround(0.1), 1], true, true],
      [[1, 0], true, true],
    ]);
    const nodes = "CALL db.index.vector.queryNodes('a', $k, [2, 0]) YIELD node, score";
    expect(
      await db.rows(`${nodes} MATCH (node)-[r]->() RETURN r.v, score`, { k: { $float: 1 } }),
    ).toEqual([[[1, 0], 1]]);
    const edges = "CALL db.index.vector.queryRelationships('r', 9, [2, 0]) YIELD relationship";
    expect(await db.rows(`${edges} RETURN relationship.v[1], type(relationship)`)).toEqual([
      [0, "R"],
      [1, "R"],
    ]);
  });

  it.each([
    ["index.vector.queryNodes('a', 1, [1, 2, 3])", "has 3 dimensions, but indexed vectors have 2"],
    ["index.vector.queryNodes('a', 1, [0, 0])", "has only zeros"],
    ["index.vector.queryNodes('a', 1, [1, 1.0 / 0])", "has Infinity at index 1"],
    ["index.vector.queryNodes('a', 1, null)", "'query' must not be null"],
    ["index.vector.queryNodes('a', 1, 'text')", "not a list of numbers"],
    ["index.vector.queryNodes('a', 0, [1, 2])", "must be positive"],
    ["index.vector.queryNodes('range', 1, [1, 2])", "no such vector schema index: range"],
    ["index.vector.queryNodes('r', 1, [1, 2])", "call db.index.vector.queryRelationships"],
    ["index.vector.createNodeIndex('a', 'B', 'v', 2, 'cosine')", "already an index"],
    ["index.vector.createNodeIndex('b', 'B', 'v', 0, 'cosine')", "from 1 to 4096"],
  ])("reject db.%s", (call, message) =>
    expect(db.rows(`CALL db.${call}`)).rejects.toThrow(message),
  );

  it("a setter rejects what is no vector, and nothing is written", async () => {
    const set = "CREATE (n:A) WITH n CALL db.create.setNodeVectorProperty(n, 'v', $v)";
    for (const v of [null, [], [{ $float: "NaN" }], ["1"]])
      await expect(db.rows(set, { v })).rejects.toThrow("'vector'");
    expect(await db.rows("MATCH (n) RETURN count(n)")).toEqual([[0]]);
  });
});

const ENTITIES = {
  node: { pattern: "(x:A)", call: "queryNodes('i', $k, $q) YIELD node AS x" },
  relationship: {
    pattern: "()-[x:A]->()",
    call: "queryRelationships('i', $k, $q) YIELD relationship AS x",
  },
};

it.each([
  ["node", "cosine", 20],
  ["relationship", "euclidean", 3],
] as const)(
  "CY-60 a search of %ss by %s equals a brute-force reference, with the transaction's own writes",
  async (entity, similarity, dimensions) => {
    const { pattern, call } = ENTITIES[entity];
    const random = seededRandom(entity);
    await db.rows(`CREATE VECTOR INDEX i FOR ${pattern} ON x.v ${options(dimensions, similarity)}`);
    let model = new Map<string, JsonValue>();
    for (let round = 0; round < 12; round += 1) {
      const transaction = await db.queries.begin({});
      const run = async (text: string, parameters: JsonObject) =>
        allRows(await transaction.run(text, parameters, JSON_ROWS));
      const own = new Map(model);
      for (let step = 0; step < 3; step += 1) {
        const vs = Array.from({ length: 12 }, () => randomProperty(random, dimensions));
        const created = await run(
          `UNWIND $vs AS v CREATE ${pattern} SET x.v = v RETURN elementId(x)`,
          { vs },
        );
        for (const [at, [id]] of created.entries()) own.set(id as string, vs[at]!);
        const [changed, deleted] = [random.pick([...own.keys()]), random.pick([...own.keys()])];
        const v = randomProperty(random, dimensions);
        await run(`MATCH ${pattern} WHERE elementId(x) = $changed SET x.v = $v`, { changed, v });
        await run(`MATCH ${pattern} WHERE elementId(x) = $deleted DELETE x`, { deleted });
        own.set(changed, v).delete(deleted);

        const q = random.chance(1, 3)
          ? new Array(dimensions).fill(0.5)
          : randomVector(random, dimensions);
        const k = random.pick([1, 5, 1_000]);
        const expected = referenceSearch(own, similarity, q, k);
        const indexed = `CALL db.index.vector.${call}, score RETURN elementId(x), score`;
        expect(await run(indexed, { q, k })).toEqual(expected);
        expect(await db.rows(indexed, { q, k })).toEqual(referenceSearch(model, similarity, q, k));
        const ids = referenceSearch(own, similarity, q, Infinity).map(([id]) => id);
        const filtered = `MATCH ${pattern} WHERE x.v IS NOT NULL AND size(x.v) = ${dimensions}
          WITH x WHERE elementId(x) IN $ids WITH x, vector.similarity.${similarity}(x.v, $q) AS score
          RETURN elementId(x) AS id, score ORDER BY score DESC, id LIMIT $k`;
        expect(await run(filtered, { q, k, ids })).toEqual(expected);
      }
      if (random.chance(1, 4)) await transaction.rollback();
      else {
        await transaction.commit();
        model = own;
      }
    }
  },
);

it("a batch of 1,000 embeddings of 1,536 numbers is stored", async () => {
  const random = seededRandom("batch");
  const shared = randomVector(random, 1_535).map((element) => element / 3);
  const rows = Array.from({ length: 1_000 }, (_, at) => ({ at, v: [(at + 0.5) / 100, ...shared] }));
  await db.rows(`CREATE VECTOR INDEX i FOR (n:A) ON n.v ${options(1_536, "euclidean")}`);
  await db.rows("UNWIND $rows AS row CREATE (:A {at: row.at, v: row.v})", { rows });
  const search =
    "CALL db.index.vector.queryNodes('i', 1, $v) YIELD node, score RETURN node.at, node.v, score";
  expect(await db.rows(search, { v: rows[617]!.v })).toEqual([[617, rows[617]!.v, 1]]);
}, 60_000);

it("a guarded search without an index builds no list of a cached vector", async () => {
  const random = seededRandom("guarded");
  const vectors = Array.from({ length: 300 }, () => randomVector(random, 200));
  await db.rows("UNWIND $vectors AS v CREATE (:A {v: v})", { vectors });
  await db.rows("CREATE (:A), (:A {v: [1.0]})");
  const search = (guard: string) =>
    db.rows(
      `MATCH (n:A) WHERE ${guard} WITH vector.similarity.cosine(n.v, $query) AS score
       ORDER BY score DESC LIMIT 5 RETURN score`,
      { query: vectors[0] },
    );
  const expected = await search("size([x IN n.v | x]) = 200");
  await search("size(n.v) = 200");
  const reads = vi.spyOn(KeyedNodes.prototype, "record");
  onTestFinished(() => reads.mockRestore());
  expect(await search("n.v IS NOT NULL AND size(n.v) = 200")).toEqual(expected);
  // The node without the property is left to the ordinary evaluation.
  expect(reads.mock.calls.filter(([key]) => key <= vectors.length)).toEqual([]);
});
