import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import {
  allRows,
  openQueryFixture,
  type QueryFixture,
} from "../../../../test/support/query-fixture.ts";

let fixture: QueryFixture;
beforeAll(async () => {
  fixture = await openQueryFixture();
  await rows("CREATE CONSTRAINT FOR (u:U) REQUIRE u.k IS UNIQUE");
});
beforeEach(() => rows("MATCH (n) DETACH DELETE n"));
afterAll(() => fixture.close());

const rows = (text: string, parameters = {}) => fixture.rows(text, parameters);
const value = async (text: string, parameters = {}) => (await rows(text, parameters))[0]?.[0];
const keys = () => value("MATCH (n) WITH n ORDER BY n.k RETURN collect(n.k)");

const SEED = "CREATE (:A:B {k: 1, x: 0})-[:R {w: 1, x: 0}]->(:B {k: 2})";
const MATCH = "MATCH (a {k: 1})-[r]->(b)";
const dump = () =>
  rows(`MATCH (n) OPTIONAL MATCH (n)-[r]->(m)
    RETURN n.k AS k, labels(n), properties(n), type(r) AS t, properties(r), m.k ORDER BY k, t`);

describe.each([
  ["create.node(['C', 'C'], {k: 3, x: null})", "CREATE (:C {k: 3})"],
  ["create.nodes([], [{k: 3}, {k: 4}])", "CREATE ({k: 3}), ({k: 4})"],
  ["create.relationship(b, 'S', {w: [1]}, a)", "CREATE (b)-[:S {w: [1]}]->(a)"],
  ["create.addLabels([a, id(b)], ['C'])", "SET a:C, b:C"],
  ["create.removeLabels([elementId(a), b], ['B'])", "REMOVE a:B, b:B"],
  ["create.setLabels(a, ['B', 'C'])", "REMOVE a:A SET a:C"],
  ["create.setProperty([a, b], 'x', 5)", "SET a.x = 5, b.x = 5"],
  ["create.setProperties(a, ['x', 'y'], [null, 1])", "SET a += {x: null, y: 1}"],
  ["create.removeProperties(a, ['x'])", "REMOVE a.x"],
  ["create.setRelProperty(id(r), 'x', 5)", "SET r.x = 5"],
  ["create.setRelProperties(r, ['y'], [1])", "SET r.y = 1"],
  ["create.removeRelProperties([r], ['x'])", "REMOVE r.x"],
  ["convert.setJsonProperty(a, 'x', {y: [1]})", `SET a.x = '{"y":[1]}'`],
  ["do.when(a.k = 1, 'SET a.x = $x', 'DELETE a', {a: a, x: 7})", "SET a.x = 7"],
  ["do.case([null, 'SET r.x = 1', true, 'DELETE r'], '', {r: r})", "DELETE r"],
  ["cypher.doIt('CALL apoc.create.node([], {k: k})', {k: 3})", "CREATE ({k: 3})"],
  [
    "periodic.iterate('MATCH (n) RETURN n', 'SET n.x = n.k', {batchSize: 1})",
    "SET a.x = 1, b.x = 2",
  ],
  ["periodic.commit('MATCH (n:B) WITH n LIMIT 1 REMOVE n:B RETURN count(*)')", "REMOVE a:B, b:B"],
])("apoc.%s", (call, clause) => {
  const text = `${MATCH} CALL apoc.${call}`;

  it(`equals ${clause}, in autocommit mode and in a transaction`, async () => {
    const reseed = () => rows(`MATCH (n) DETACH DELETE n WITH count(*) AS deleted ${SEED}`);
    await reseed();
    const before = await dump();
    await rows(`${MATCH} ${clause}`);
    const expected = await dump();
    await reseed();
    await rows(text);
    expect(await dump()).toEqual(expected);
    await reseed();
    const transaction = await fixture.queries.begin({});
    await allRows(await transaction.run(text, {}, { kind: "json", jsonFormat: "readable" }));
    expect(await dump()).toEqual(before);
    await transaction.commit();
    expect(await dump()).toEqual(expected);
  });

  it("is refused for the role read", async () => {
    await expect(fixture.rows(text, {}, { readOnly: "role" })).rejects.toThrow(
      "does not permit writes",
    );
  });
});

describe("nested statements", () => {
  it("see the caller's writes, and return maps", async () => {
    const text = `CREATE (n {k: 1}) WITH n UNWIND [true, false, null] AS c
      CALL apoc.when(c, 'MATCH (m) RETURN m.k + $d AS k, m = n AS same', '', {n: n, d: 1}) YIELD value
      RETURN value`;
    expect(await rows(text)).toEqual([[{ k: 2, same: true }], [{}], [{}]]);
    expect(await value("CALL apoc.case([false, 'x'], 'RETURN 1 AS k')")).toEqual({ k: 1 });
  });

  it.each([
    "CALL apoc.when(true, $text)",
    "CALL apoc.case([], $text)",
    "CALL apoc.cypher.run($text, {})",
    "CALL apoc.cypher.run('CALL apoc.cypher.doIt($text, {}) YIELD value RETURN value', {text: $text})",
    "CALL apoc.meta.graph.of($text)",
    "RETURN apoc.cypher.runFirstColumnMany($text, {})",
  ])("cannot write in %s", async (text) => {
    for (const readOnly of ["role", false] as const)
      await expect(
        fixture.rows(text, { text: "CREATE (n {k: 1}) RETURN n" }, { readOnly }),
      ).rejects.toThrow("may only read");
    expect(await keys()).toEqual([]);
  });

  it.each([
    ["SHOW USERS", "administration command"],
    ["CREATE USER u SET PASSWORD 'long enough'", "administration command"],
    ["TERMINATE TRANSACTIONS 'x'", "administration command"],
    ["CREATE INDEX FOR (n:A) ON n.k", "indexes or constraints"],
    ["CALL apoc.schema.assert({}, {})", "indexes or constraints"],
    ["CALL { CREATE () } IN TRANSACTIONS", "IN TRANSACTIONS"],
    ["EXPLAIN RETURN 1", "EXPLAIN"],
  ])("cannot be %s", async (text, message) => {
    await expect(rows("CALL apoc.cypher.doIt($text, null)", { text })).rejects.toThrow(message);
  });

  it("fail the whole statement", async () => {
    const text =
      "CREATE ({k: 1}) WITH 1 AS x CALL apoc.do.when(true, 'CREATE ({k: 2}) RETURN 1 / 0', '') YIELD value RETURN x";
    await expect(rows(text)).rejects.toThrow("division by zero");
    expect(await keys()).toEqual([]);
  });
});

describe("apoc.periodic.iterate", () => {
  const iterate = (action: string, config: string): string =>
    `CALL apoc.periodic.iterate('UNWIND range(1, 5) AS i RETURN i', '${action}', {batchSize: 2, ${config}})`;
  const TOTALS =
    "YIELD batches, committedOperations, failedOperations RETURN batches, committedOperations, failedOperations";

  it.each([
    ["CREATE ({k: i * $f})", "parallel: true, concurrency: 4"],
    ["WITH $i AS i CREATE ({k: i * $f})", "retries: 1"],
    ["CREATE ({k: ($_count + 1) * $f})", "iterateList: false"],
    ["UNWIND $_batch AS row CREATE ({k: row.i * $f})", "batchMode: 'BATCH'"],
    ["FOREACH (row IN $_batch | CREATE ({k: row.i * $f}))", "batchMode: 'batch_single'"],
  ])("commits each batch of %s with %s", async (action, config) => {
    const before = fixture.entries.length;
    expect(await rows(`${iterate(action, `params: {f: 10}, ${config}`)} ${TOTALS}`)).toEqual([
      [3, 5, 0],
    ]);
    expect(fixture.entries.slice(before).map(({ length }) => length)).toEqual([2, 2, 1]);
    expect(await keys()).toEqual([10, 20, 30, 40, 50]);
  });

  it("rolls back and reports a batch that fails or violates a constraint", async () => {
    await rows("CREATE (:U {k: 5})");
    const [row] =
      await rows(`${iterate("CREATE (:U {k: i + 0 / (i - 4)})", "retries: 2, failedParams: 0")}
      YIELD batch, retries, failedParams, updateStatistics AS updates
      RETURN batch{.total, .failed, errors: size(keys(batch.errors))}, retries, failedParams, updates.nodesCreated`);
    expect(row).toEqual([
      { total: 3, failed: 2, errors: 2 },
      4,
      { 1: [{ i: 3 }], 2: [{ i: 5 }] },
      2,
    ]);
    expect(await keys()).toEqual([1, 2, 5]);
  });

  it("in a transaction, undoes a failed batch, and a rollback undoes all", async () => {
    const transaction = await fixture.queries.begin({});
    const run = async (text: string) =>
      allRows(await transaction.run(text, {}, { kind: "json", jsonFormat: "readable" }));
    expect(
      await run(`${iterate("CREATE ({k: i + 0 / (i - 4)})", "retries: 0")} ${TOTALS}`),
    ).toEqual([[3, 3, 2]]);
    expect(await run("MATCH (n) RETURN n.k ORDER BY n.k")).toEqual([[1], [2], [5]]);
    await transaction.rollback();
    expect(await keys()).toEqual([]);
  });

  it("leaves the caller's variables valid, also from a subquery", async () => {
    const call = `${iterate("MATCH (n:N) SET n.k = n.k + i", "retries: 0")} YIELD total`;
    expect(await value(`CREATE (n:N {k: 0}) WITH n ${call} SET n.k = n.k + total RETURN n.k`)).toBe(
      20,
    );
    expect(
      await value(
        `CREATE (m {k: 1}) WITH m CALL () { ${call} RETURN total } SET m.k = total RETURN m.k`,
      ),
    ).toBe(5);
    expect(await keys()).toEqual([5, 35]);
  });

  it("deletes what its query has matched, and each batch reads the earlier ones", async () => {
    await rows("CREATE (h {k: 0}) FOREACH (k IN range(1, 5) | CREATE (h)-[:R]->({k: k}))");
    await rows(`CALL apoc.periodic.iterate('MATCH (h)-->(n) RETURN h, n',
      'SET h.k = h.k + n.k DETACH DELETE n', {batchSize: 1})`);
    expect(await keys()).toEqual([15]);
  });
});

it("apoc.periodic.commit stops at the first failure, and keeps the earlier batches", async () => {
  const text = `CALL apoc.periodic.commit('CREATE ({k: 6 / (2 - $_total)}) RETURN 1 LIMIT 1')
    YIELD updates, executions, failedBatches RETURN updates, executions, failedBatches`;
  expect(await rows(text)).toEqual([[2, 2, 1]]);
  expect(await keys()).toEqual([3, 6]);
});

it.each([
  [
    "CALL apoc.periodic.iterate('RETURN 1 AS i', 'CREATE ()', {planner: 'DP'})",
    "config key planner",
  ],
  [
    "CALL apoc.periodic.iterate('RETURN 1 AS i', 'CREATE ()', {batchSize: 0})",
    "batchSize must be 1 or more",
  ],
  ["CALL apoc.periodic.iterate('RETURN 1 AS i', 'SET j.k = 1', {})", "`j` not defined"],
  ["CALL apoc.periodic.commit('RETURN 1')", "must contain a LIMIT"],
  ["CALL apoc.do.case([true], '')", "an even number of items"],
  [
    "WITH 'CALL apoc.cypher.run(q, {q: q}) YIELD value RETURN value' AS q CALL apoc.cypher.run(q, {q: q}) YIELD value RETURN value",
    "nested more than 32 deep",
  ],
  ["CALL apoc.create.node([''], {})", "STRING that is not empty"],
  ["CALL apoc.create.node([], {k: {}})", "primitive types"],
  ["CALL apoc.create.nodes(['U'], [{k: 1}, {k: 1}])", "U"],
  [
    "CALL apoc.create.relationship(null, 'R', {}, null)",
    "from of apoc.create.relationship must not be null",
  ],
  ["CALL apoc.create.setRelProperty('absent', 'k', 1)", "Relationship absent does not exist"],
  ["CALL apoc.create.setProperty(apoc.create.vNode([]), 'k', 1)", "cannot be changed"],
  ["WITH apoc.create.vNode([]) AS n SET n.k = 1", "cannot be changed"],
])("rejects %s", async (text, message) => {
  await expect(rows(text)).rejects.toThrow(message);
  expect(await value("RETURN COUNT { () }")).toBe(0);
});
