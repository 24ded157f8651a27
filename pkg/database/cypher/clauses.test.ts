import { expect, it } from "vitest";
import { having, rows } from "../../../test/support/cypher/results.ts";
import { float } from "../../storage/values/index.ts";
import { CypherEngine, WriteSet } from "./index.ts";

it.each([
  ["WITH 1 AS a, 2 AS b WITH *, a + b AS a RETURN a, b", ["3 | 2"]],
  ["WITH 1 AS a, 2 AS b RETURN *, a + b AS a", ["2 | 3"]],
  ["UNWIND [2, 1] AS x ORDER BY x RETURN collect(x)", ["[1, 2]"]],
  ["UNWIND [3, 1, 2] AS x ORDER BY x DESC OFFSET 1 LIMIT 1 RETURN x", ["2"]],
  ["UNWIND [1, 2, 3] AS x LIMIT 2 SKIP 1 RETURN x", ["2"]],
  ["UNWIND [1, 2] AS x WITH x WHERE x > 0 ORDER BY -x LIMIT 1 RETURN x", ["2"]],
  ["UNWIND [2, 1] AS x RETURN x ORDER BY x LIMIT 9223372036854775807", ["1", "2"]],
  ["UNWIND [1, 2] AS x RETURN x SKIP 9223372036854775807", []],
  ["UNWIND [1, 2] AS x RETURN x LIMIT reduce(s = 0, x IN [1] | s + x)", ["1"]],
  ["UNWIND [1, 2] AS x RETURN x SKIP size([y IN [1, 2] WHERE y > 1])", ["2"]],
  ["RETURN '\\u212B' IS NORMALIZED, '\\u00C5' IS NORMALIZED", ["false | true"]],
  ["RETURN '\\u00C5' IS NFD NORMALIZED, '\\uFE64' IS NOT NFKC NORMALIZED", ["false | true"]],
  ["RETURN 1 IS NORMALIZED, null IS NOT NORMALIZED", ["null | null"]],
  ["RETURN normalize('\\uFE64', NFKC)", ['"<"']],
  ["SHOW USER DEFINED FUNCTIONS YIELD name", []],
  ["SHOW BUILT IN FUNCTIONS YIELD name WHERE name = 'abs'", ['"abs"']],
])("%s", (query, expected) => {
  expect(rows(having(), query)).toEqual(expected);
});

it.each([
  ["UNWIND [1] AS x RETURN x LIMIT size([y IN [x] | y])", "cannot use variables such as `x`"],
  ["UNWIND [1] AS x RETURN x LIMIT -9223372036854775807", "not negative"],
  ["UNWIND [1, 2] AS x CALL (x) { CREATE () } IN TRANSACTIONS OF 'a' ROWS", "number of rows"],
  ["MERGE (a:M {k: 1})-[:R]->(b:M {k: a.missing})", "the property k is null"],
  ["MERGE (a:M {k: b.k})-[:R]->(b:M {k: 1})", "`b` does not exist yet"],
  ["SHOW VECTOR CONSTRAINTS", "VECTOR does not apply"],
  ["CREATE INDEX FOR (n:A|B) ON (n.x)", "exactly one label"],
])("rejects %s", (query, reason) => {
  expect(() => having(query)).toThrow(reason);
});

it("IN TRANSACTIONS takes a whole float as its batch size", () => {
  const session = having("CREATE (), (), ()");
  const update = "MATCH (n) CALL (n) { SET n.done = true } IN TRANSACTIONS OF $size ROWS";
  session.run(update, new Map([["size", float(2)]]));
  expect(rows(session, "MATCH (n {done: true}) RETURN count(n)")).toEqual(["3"]);
});

it("MERGE takes a value from an earlier node of its pattern", () => {
  const merge = "MERGE (a:M {k: 1})-[:R {k: b.k}]->(b:M {k: a.k + 1})";
  const found = rows(having(merge, merge), "MATCH (a)-[r]->(b) RETURN a.k, r.k, b.k");
  expect(found).toEqual(["1 | 2 | 2"]);
});

it.each([
  ["WITH 1 AS x RETURN COUNT { WITH 2 AS x RETURN x }", ["ShadowedVariable"]],
  ["WITH 1 AS x CALL (x) { WITH 2 AS x RETURN x AS y } RETURN y", ["ShadowedVariable"]],
  ["WITH 1 AS x RETURN COUNT { WITH x RETURN x }", []],
  ["UNWIND [1] AS x CALL (x) { CREATE () } IN TRANSACTIONS OF 0 ROWS", ["EmptyBatch"]],
  ["CREATE (n) WITH n CALL (n) { SET n:Seen } IN TRANSACTIONS", ["WriteBeforeBatches"]],
])("runs what Neo4j rejects, with a notification: %s", (query, kinds) => {
  const { graph } = having(query);
  const notices = new CypherEngine().prepare(query).notices(new WriteSet(graph.source));
  expect(notices.map(({ kind }) => kind)).toEqual(kinds);
});

it.each([
  ["SET n.x = n.y, n.y = n.x", "2 | 1"],
  ["SET n['x'] = n.y, n.y = n['x']", "2 | 1"],
  ["SET n.x = null, n.y = n.x", "null | 1"],
  ["SET n.x = n.x + 1, n.x = n.x + 2", "3 | 2"],
  ["SET (head([n])).x = n.y, (head([n])).y = n.x", "2 | 1"],
  ["FOREACH (i IN [1, 2, 3] | SET n.x = n.y, n.y = n.x + n.y)", "5 | 8"],
  ["MERGE (m:N) ON MATCH SET m.x = 50, m.y = m.x", "50 | 1"],
  ["WITH 1 AS i MERGE (n:New {x: 1}) ON CREATE SET n.x = 50, n.y = n.x", "50 | 1"],
  ["WITH r AS n SET n.x = n.y, n.y = n.x", "4 | 3"],
  ["SET n.x = n.y SET n.y = n.x", "2 | 2"],
  ["MERGE (m:N) ON MATCH SET m.x = 50 ON MATCH SET m.y = m.x", "50 | 50"],
  ["SET n.x = n.x + 1, r.x = r.x, n.x = n.x + 2", "4 | 2"],
  ["SET n.x = n.y, n:L, n.y = n.x", "2 | 2"],
  ["SET n.x = n.y, n += {y: n.x}", "2 | 2"],
  ["WITH n, n AS m SET n.x = n.y, m.y = m.x", "2 | 2"],
  ["WITH n, 'x' AS key SET n[key] = n.y, n.y = n.x", "2 | 2"],
])("only consecutive assignments to one target read the old values: %s", (update, expected) => {
  const session = having("CREATE (:N {x: 1, y: 2})-[:R {x: 3, y: 4}]->()");
  expect(rows(session, `MATCH (n:N)-[r]->() ${update} RETURN n.x, n.y`)).toEqual([expected]);
});

it.each([
  ["RETURN n.i LIMIT $n", [[1], [2]]],
  ["RETURN n.i SKIP $n * $n", [[5]]],
  ["WITH n ORDER BY n.i DESC SKIP $n LIMIT $n - 1 RETURN n.i", [[3]]],
])("%s takes a float parameter only without a fraction", (clauses, expected) => {
  const session = having("UNWIND range(1, 5) AS i CREATE ({i: i})");
  const run = (n: number) => session.run(`MATCH (n) ${clauses}`, new Map([["n", float(n)]]));
  expect(run(2).rows).toEqual(expected);
  expect(() => run(1.5)).toThrow("takes an integer");
});
