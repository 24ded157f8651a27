import { describe, expect, it } from "vitest";
import { having, rows } from "../../../test/support/cypher/results.ts";

/** Two routes from a to d: one relationship, and three through b and c. */
const ROUTES = `CREATE (a:S {n: 'a'})-[:R {w: 9}]->(d:S {n: 'd'}),
  (a)-[:R {w: 1}]->(:S {n: 'b'})-[:R {w: 1}]->(:S {n: 'c'})-[:R {w: 1}]->(d)`;
const [A, D] = ["(a:S {n: 'a'})", "(d:S {n: 'd'})"];

const lengths = (match: string, graph = ROUTES) =>
  rows(having(graph), `MATCH ${match} RETURN length(p) AS n ORDER BY n`).map(Number);

describe("path selectors", () => {
  it.each([
    [`p = ANY SHORTEST ${A} (()-[:R]->())+ ${D}`, [1]],
    [`p = ANY SHORTEST ${A}-[:R]->{2,}${D}`, [3]],
    [`p = ANY SHORTEST ${A}-[:R]->{2}${D}`, []],
    [`p = ANY SHORTEST ${A}-[:R]-+(a)`, [4]],
    [`p = ALL SHORTEST ${A}-[:R]-+(a)`, [4, 4]],
    [`p = ANY SHORTEST ${A}-[:R]-*(a)`, [0]],
    [`p = SHORTEST 1 PATH ${A}-[:R]->+${D}`, [1]],
    [`p = SHORTEST 2 ${A}-[:R]->+${D}`, [1, 3]],
    [`p = SHORTEST 5 PATHS ${A}-[:R]->+${D}`, [1, 3]],
    [`p = SHORTEST 1 GROUP ${A}--+(:S {n: 'c'})`, [2, 2]],
    [`p = SHORTEST 2 PATH GROUPS ${A}--*(a)`, [0, 4, 4]],
    [`p = ANY 2 PATHS ${A}-->+${D}`, [1, 3]],
    [`p = ALL PATHS ${A}-->+${D}`, [1, 3]],
    [`p = ANY SHORTEST ${A}-[:R]->()-[:R]->+${D}`, [3]],
    [`p = ANY SHORTEST ${A}-->*(:S {n: 'c'})-->*${D}`, [3]],
    [`p = ANY SHORTEST ${A}-[r:R WHERE r.w < 5]->+${D}`, [3]],
    [`p = ANY SHORTEST ${A}-->+()`, [1, 1, 2]],
    [`p = ANY SHORTEST ()-->+${D}`, [1, 1, 2]],
    [`p = ANY SHORTEST ${A}`, [0]],
  ])("%s", (match, expected) => {
    expect(lengths(match)).toEqual(expected);
  });

  it("WHERE applies after a selector, but inside parentheses and to shortestPath before", () => {
    const path = `${A}-[:R]->+${D}`;
    expect(lengths(`p = ANY SHORTEST ${path} WHERE length(p) > 1`)).toEqual([]);
    expect(lengths(`ANY SHORTEST (p = ${path} WHERE length(p) > 1)`)).toEqual([3]);
    expect(lengths(`p = shortestPath(${A}-[:R*]->${D}) WHERE length(p) > 1`)).toEqual([3]);
  });

  it("shortestPath respects a lower bound", () => {
    expect(lengths(`p = shortestPath(${A}-[:R*2..]->${D})`)).toEqual([3]);
  });

  it.each([`${A} ((x)-[r]->(y)){2,} (d)`, `(a) ((x)-[r]->(y)){3,} ${D}`])(
    "binds group variables in the order of the pattern: %s",
    (path) => {
      const query = `MATCH ANY SHORTEST ${path} WHERE size(r) = 3 RETURN [n IN x | n.n], [n IN y | n.n]`;
      expect(rows(having(ROUTES), query)).toEqual(['["a", "b", "c"] | ["b", "c", "d"]']);
    },
  );

  it("takes its count from a parameter", () => {
    const query = `MATCH p = SHORTEST $k ${A}-->+${D} RETURN count(*)`;
    expect(rows(having(ROUTES), query, new Map([["k", 2]]))).toEqual(["2"]);
    expect(() => rows(having(ROUTES), query, new Map([["k", 0]]))).toThrow("at least 1");
  });

  it("does not enumerate the trails of a dense graph for a path that does not exist", () => {
    const graph = `UNWIND range(1, 14) AS i CREATE (:K {i: i}) WITH count(*) AS _
      MATCH (a:K), (b:K) WHERE a.i < b.i CREATE (a)-[:R]->(b) WITH count(*) AS _
      MATCH (k:K {i: 1}) CREATE (:Leaf)-[:R]->(k)`;
    expect(lengths("p = ANY SHORTEST (a:Leaf)--+(a)", graph)).toEqual([]);
    expect(lengths("p = SHORTEST 3 (:Leaf)--+(:K {i: 2})", graph)).toEqual([2, 3, 3]);
    expect(lengths("p = SHORTEST 2 (:K {i: 1})--{1,40}(:Missing)", graph)).toEqual([]);
  });

  it("finds paths along a long chain", () => {
    const graph = `UNWIND range(0, 5000) AS i CREATE (n:C {i: i}) WITH collect(n) AS ns
      UNWIND range(1, 5000) AS i WITH ns[i - 1] AS a, ns[i] AS b CREATE (a)-[:R]->(b)`;
    expect(lengths("p = ALL SHORTEST (:C {i: 0})-->+(:C {i: 5000})", graph)).toEqual([5000]);
  });
});

describe("patterns", () => {
  it("a parenthesized path needs no quantifier", () => {
    expect(lengths("p = ((a)-->(b))")).toEqual([1, 1, 1, 1]);
    expect(lengths("p = ((a)-[r]->(b) WHERE r.w = 9)")).toEqual([1]);
    const count = "MATCH (()-[r]->() WHERE r.w = 9) RETURN count(*)";
    expect(rows(having(ROUTES), count)).toEqual(["1"]);
  });

  it("WHERE applies to a path that consists of one bound node", () => {
    expect(lengths(`${A} MATCH p = (a) WHERE length(p) = 1`)).toEqual([]);
    expect(lengths(`${A} MATCH p = (a) WHERE length(p) = 0`)).toEqual([0]);
  });

  it("REPEATABLE ELEMENTS lets a match reuse a relationship", () => {
    const pair = "CREATE (:X)-[:R]->(:Y)";
    expect(lengths("p = (:X)--()--()", pair)).toEqual([]);
    expect(lengths("REPEATABLE ELEMENTS p = (:X)--()--()", pair)).toEqual([2]);
    expect(lengths("REPEATABLE ELEMENTS p = (:X)--{1,3}()", pair)).toEqual([1, 2, 3]);
    expect(lengths("REPEATABLE ELEMENTS p = (:X) (()--()--()){2} ()", pair)).toEqual([4]);
    expect(lengths("REPEATABLE ELEMENTS p = SHORTEST 2 (:X)--{1,9}(:Y)", pair)).toEqual([1, 3]);
  });

  it("a predicate on a quantified part sees the other variables of its MATCH", () => {
    expect(lengths(`p = ${A}-[r* {w: size(d.n)}]->(d)`)).toEqual([1, 2, 3]);
    expect(lengths(`p = (a) ((x)-->(y) WHERE y.n > a.n)+ ${D}`)).toEqual([1, 1, 2, 3]);
  });

  it.each([
    ["MATCH SHORTEST 0 (a)-->+(b) RETURN a", "at least 1"],
    ["MATCH REPEATABLE ELEMENTS (a)-->+(b) RETURN a", "upper bound"],
    ["MATCH (a)-[*1..2]->{3}(b) RETURN a", "but not both"],
    ["MATCH (a) ((b)-->(c)) RETURN a", "needs a quantifier"],
    ["MATCH ANY (a) ((b)-->+(c))+ (d) RETURN a", "a quantifier inside"],
    ["MATCH p = (a)-[r* WHERE length(p) > 1]->(b) RETURN a", "own result"],
    ["CREATE (n WHERE false)", "can only be matched"],
    ["MERGE ANY SHORTEST (a)-[:R]->(b)", "can only be matched"],
  ])("rejects %s", (query, reason) => {
    expect(() => having(ROUTES, query)).toThrow(reason);
  });
});
