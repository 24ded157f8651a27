import { expect, it } from "vitest";
import { CypherEngine } from "./index.ts";

const engine = new CypherEngine();

it.each([
  ["RETURN 1 AS a NEXT RETURN a", "NEXT"],
  ["WHEN true THEN RETURN 1 ELSE RETURN 2", "WHEN"],
  ["MATCH (n) CALL (n) { WHEN n.a THEN SET n.b = 1 } RETURN n", "WHEN"],
  ["RETURN EXISTS { WHEN true THEN RETURN 1 }", "WHEN"],
  ["MATCH (n) SEARCH n IN (VECTOR INDEX i FOR [1] LIMIT 1) RETURN n", "SEARCH"],
  ["{ RETURN 1 AS a } UNION { RETURN 2 AS a }", "A query in braces"],
  ["FOR x IN [1] RETURN x", "FOR"],
  ["MATCH (n) RETURN n.a, count(*) GROUP BY n.a", "GROUP BY"],
  ["MATCH p = ANY SHORTEST ACYCLIC (a)-->+(b) RETURN p", "ACYCLIC"],
  ["RETURN vector([1], 1, SIGNED INTEGER)", "vector()"],
  ["RETURN [x IN [1] | vector([x], 1, FLOAT32)]", "vector()"],
  ["RETURN 1 IS :: VECTOR<FLOAT>(3)", "The type VECTOR"],
  ["RETURN vector_distance($a, $b, COSINE)", "vector_distance()"],
  ["RETURN allReduce(s = 0, x IN [1] | s + x, s < 3)", "allReduce()"],
  ["RETURN coll.sort([1])", "coll.sort()"],
  ["RETURN format(date(), 'yyyy')", "format()"],
  ["RETURN date('1.2.2020', 'd.M.yyyy')", "A temporal pattern"],
  ["UNWIND [1] AS x RETURN collect_list(x)", "collect_list()"],
  ["ALTER CURRENT GRAPH TYPE SET {}", "GRAPH TYPE"],
  ["SHOW CURRENT GRAPH TYPE", "GRAPH TYPE"],
  ["CREATE VECTOR INDEX i FOR (n:A) ON n.v WITH [n.a]", "An index with filter properties"],
])("names the Cypher 25 form in %s", (text, form) => {
  for (const prefix of ["", "CYPHER 25 "])
    expect(() => engine.prepare(prefix + text)).toThrow(
      `${form} belongs to Cypher 25, which is not supported`,
    );
});

it.each([
  ["CALL gds.graph.list() YIELD graphName RETURN graphName", "no Graph Data Science"],
  ["RETURN gds.version()", "no Graph Data Science"],
  ["CREATE DATABASE other IF NOT EXISTS", "several databases are not supported"],
  ["CREATE OR REPLACE COMPOSITE DATABASE other", "several databases are not supported"],
  ["DROP DATABASE other", "several databases are not supported"],
  ["RETURN graph.names()", "several databases are not supported"],
  ["USE other RETURN 1", "several graph databases are not supported"],
  ["CALL apoc.periodic.submit('a', 'RETURN 1')", "there are no background jobs"],
  ["CALL apoc.load.jdbc('a', 'b')", "apoc.load.jdbc is not supported"],
  [
    "CALL apoc.load.json('file:///a.json') YIELD value RETURN value",
    "JSON in the client, and pass",
  ],
  ["CALL apoc.load.jsonArray('file:///a.json')", "pass it as a parameter"],
  ["CALL apoc.load.jsonParams('file:///a.json', {}, null)", "pass it as a parameter"],
  ["CALL apoc.load.xml('file:///a.xml')", "pass it as a parameter"],
  ["CALL apoc.load.csv('file:///a.csv')", "use LOAD CSV"],
  ["CALL apoc.export.json.all('a.json', {})", "use nornicctl export"],
  ["RETURN apoc.coll.sorrt([])", "did you mean apoc.coll.sort?"],
])("explains %s", (text, message) => {
  expect(() => engine.prepare(text)).toThrow(message);
});

it("reserves none of the words", () => {
  const text =
    "CYPHER 25 MATCH trail = (next:Vector)-->(search) RETURN next.format AS vector, trail";
  expect(engine.prepare(text).columns).toEqual(["vector", "trail"]);
});
