import { describe, expect, it } from "vitest";
import { Session } from "../../../../test/support/cypher/session.ts";
import {
  measure,
  type Parameters,
  sampleGraph,
  withoutRules,
} from "../../../../test/support/cypher/work.ts";
import { scaled } from "../../../../test/support/lane-sampling.ts";
import { numericId } from "../../../storage/values/index.ts";
import { CypherEngine, type RuleName } from "../index.ts";

const SIZE = scaled(2_000, 20_000);
const session = sampleGraph(SIZE);
// A label of two nodes, whose mean degree suggests that an ordered scan ends early.
session.run("MATCH (h:H) WHERE h.id < 2 SET h:Feed");

const PARAMETERS: Parameters = {
  label: "P",
  labels: ["P", "H"],
  status: "on",
  last: 100,
  hops: 3,
  ids: [5, 6, null, 5],
};
const PAGE = "RETURN p.id ORDER BY p.ts LIMIT 10";
const FIRST_PAGE = `MATCH (p:P) WHERE p.ts > 100 ${PAGE}`;
const feed = (start: string, key: string): string =>
  `MATCH ${start}-[:HAS]->(p:P) WHERE p.${key} < 99999 RETURN p.id ORDER BY p.${key} DESC LIMIT 10`;
const FROM_P = `UNWIND range(1, 100) AS i MATCH (p:P {id: i})-[:KNOWS]->(f)
  WITH f LIMIT 9999 MATCH (f)<-[:HAS]-(:H {id: 0}) RETURN count(f)`;
const JOIN = "UNWIND range(1, 300) AS i MATCH (p:P {u: i}) RETURN count(p)";
const walks = (pattern: string, where = "", result = "count(*)"): string =>
  `MATCH p = (:G {id: 0})${pattern}(b) ${where} RETURN ${result}`;
const corners = (length: string, where = ""): string => `MATCH (a:G {id: 0}), (b:G {id: 35})
  MATCH p = shortestPath((a)-[${length}]-(b)) ${where} RETURN length(p)`;
const ofHub = (degree: string): string => `MATCH (h:H {id: 0}) RETURN ${degree}`;

/** The rules without which it costs more, a statement, and an equivalent one that is written for speed. */
const CASES: Readonly<Record<string, readonly [RuleName | RuleName[], string, string]>> = {
  "a dynamic label in MERGE": [
    "dynamic-seek",
    "UNWIND range(1, 50) AS i MERGE (p:$($label) {id: i}) RETURN count(p)",
    "UNWIND range(1, 50) AS i MERGE (p:P {id: i}) RETURN count(p)",
  ],
  "a dynamic label with a range of a composite index": [
    "dynamic-seek",
    "MATCH (p:$($label) {tenant: 1}) WHERE p.no < 9 RETURN count(p)",
    "MATCH (p:P {tenant: 1}) WHERE p.no < 9 RETURN count(p)",
  ],
  "any of several dynamic labels": [
    "dynamic-seek",
    "MATCH (n:$any($labels) {id: 3}) RETURN count(n)",
    "MATCH (n:P|H {id: 3}) RETURN count(n)",
  ],
  "a dynamic label without an index": [
    "dynamic-seek",
    "UNWIND ['G', 'H'] AS l MATCH (n:$(l)) RETURN count(n)",
    "MATCH (n:G|H) RETURN count(n)",
  ],
  "a pair of nodes in either order": [
    "seek-union",
    `UNWIND range(1, 20) AS i MATCH (a:P)-[:KNOWS]->(b:P)
     WHERE (a.id = i AND b.id = 56) OR (a.id = 56 AND b.id = i) RETURN count(*)`,
    `UNWIND range(1, 20) AS i CALL (i) { MATCH (:P {id: i})-[r:KNOWS]->(:P {id: 56}) RETURN r
     UNION MATCH (:P {id: 56})-[r:KNOWS]->(:P {id: i}) RETURN r } RETURN count(*)`,
  ],
  "an OR of both ends": [
    "seek-union",
    "MATCH (a:P)-[:KNOWS]->(b:P) WHERE a.id = 5 OR b.id = 5 RETURN count(*)",
    "MATCH (:P {id: 5})-[:KNOWS]-(:P) RETURN count(*)",
  ],
  "an OR of labels with their keys": [
    "seek-union",
    "MATCH (n) WHERE (n:P AND n.name = 'name7') OR (n:H AND n.id = 7) RETURN count(*)",
    "CALL () { MATCH (n:P {name: 'name7'}) RETURN n UNION MATCH (n:H {id: 7}) RETURN n } RETURN count(*)",
  ],
  "an optional filter": [
    "seek-union",
    "MATCH (p:P) WHERE $last IS NULL OR p.id = $last RETURN p.name",
    "MATCH (p:P) WHERE p.id = $last RETURN p.name",
  ],
  "IN on a composite index": [
    "composite-in",
    "MATCH (p:P) WHERE p.tenant = 1 AND p.no IN [5, 6] RETURN count(p)",
    "UNWIND [5, 6] AS no MATCH (p:P {tenant: 1, no: no}) RETURN count(p)",
  ],
  "IN on the first property of a composite index": [
    "composite-in",
    "MATCH (p:P) WHERE p.tenant IN [1, 2] AND p.no < 9 RETURN count(p)",
    "UNWIND [1, 2] AS t MATCH (p:P {tenant: t}) WHERE p.no < 9 RETURN count(p)",
  ],
  "a short feed with an index on its order": [
    [],
    feed("(:H {id: 1})", "ts"),
    feed("(:H {id: 1})", "u"),
  ],
  "a short feed among long ones": [[], feed("(:Feed {id: 1})", "ts"), feed("(:Feed {id: 1})", "u")],
  "a hub of an earlier clause": [
    "join-order",
    `MATCH (h:H {id: 0}) UNWIND range(1, 100) AS i MATCH (p:P {id: i})
     OPTIONAL MATCH (h)-[:HAS]->(f)<-[:KNOWS]-(p) RETURN count(f)`,
    FROM_P,
  ],
  "a hub that was collected": [
    [],
    `MATCH (h:H {id: 0}) WITH collect(h) AS hubs UNWIND hubs AS h UNWIND range(1, 100) AS i
     MATCH (p:P {id: i}) RETURN sum(COUNT { (h)-[:HAS]->(f)<-[:KNOWS]-(p) })`,
    FROM_P,
  ],
  "a hub in a pattern without types": [
    "carry-labels",
    `MATCH (h:H {id: 0}) UNWIND range(1, 100) AS i MATCH (p:P {id: i})
     OPTIONAL MATCH (h)-->(f)<--(p) RETURN count(f)`,
    FROM_P,
  ],
  "a hub without a label": [
    "degree-statistics",
    `MATCH (:P {id: 9})<-[:HAS]-(h) UNWIND range(1, 100) AS i MATCH (p:P {id: i})
     OPTIONAL MATCH (h)-[:HAS]->(f)<-[:KNOWS]-(p) RETURN count(f)`,
    FROM_P,
  ],
  "an UNWIND between two patterns": [
    "hoist-unwind",
    "MATCH (a:P)-[:KNOWS]->(b:P) UNWIND [5, 6] AS i MATCH (b)-[:KNOWS]->(:P {id: i}) RETURN count(a)",
    "MATCH (a:P)-[:KNOWS]->(b:P) MATCH (b)-[:KNOWS]->(c:P) WHERE c.id IN [5, 6] RETURN count(a)",
  ],
  "a hub among nodes without relationships": [
    [],
    "MATCH (h:H)-[:HAS]->(p:P) WHERE h.id IN [0, 2] AND p.id IN [4, 278, 2, 9, 11] RETURN count(*)",
    "UNWIND [4, 278, 2, 9, 11] AS i MATCH (h:H)-[:HAS]->(:P {id: i}) WHERE h.id IN [0, 2] RETURN count(*)",
  ],
  "a join with more rows than were estimated": [
    "automatic-index",
    "UNWIND range(1, 300) AS i WITH i WHERE i + 0 = i AND i * 1 = i MATCH (p:P {u: i}) RETURN count(p)",
    JOIN,
  ],
  "a count of the last hop after a join": [
    [],
    `UNWIND [0, 1] AS i MATCH (:P {tenant: 1, no: 4})-[:KNOWS]->()<-[:HAS]-(:H {id: i})-[:HAS]->()
     RETURN count(*)`,
    `MATCH (:P {tenant: 1, no: 4})-[:KNOWS]->()<-[:HAS]-(h:H)-[:HAS]->() WHERE h.id IN [0, 1]
     RETURN count(*)`,
  ],
  "a type in WHERE": [
    "relationship-types",
    "MATCH (a)-[r]->(b) WHERE type(r) IN ['ROAD', 'RAIL'] AND a <> b RETURN count(*)",
    "MATCH (a)-[:ROAD]->(b) WHERE a <> b RETURN count(*)",
  ],
  "a frequent value at one end and a rare one at the other": [
    "value-statistics",
    "MATCH (a:P {status: $status})-[:KNOWS]->()-[:KNOWS]->(b:P {u: $last}) RETURN count(*)",
    "MATCH (b:P {u: $last})<-[:KNOWS]-()<-[:KNOWS]-(a:P) RETURN count(*)",
  ],
  "an outer join": [
    ["outer-hash-join", "automatic-index"],
    "UNWIND range(1, 300) AS i OPTIONAL MATCH (p:P {u: i}) RETURN count(p)",
    JOIN,
  ],
  "a semi-join": [
    ["outer-hash-join", "automatic-index"],
    "UNWIND range(1, 300) AS i WITH i WHERE EXISTS { (:P {u: i}) } RETURN count(i)",
    JOIN,
  ],
  "a join in a subquery": [
    ["outer-hash-join", "automatic-index"],
    "UNWIND range(1, 300) AS i CALL (i) { MATCH (p:P {u: i}) RETURN p } RETURN count(p)",
    JOIN,
  ],
  "a join whose first key is not selective": [
    "multi-key-join",
    "UNWIND range(1, 300) AS i WITH {s: 'on', u: i} AS r MATCH (p {status: r.s, u: r.u}) RETURN count(p)",
    "UNWIND range(1, 300) AS i WITH {s: 'on', u: i} AS r MATCH (p {u: r.u, status: r.s}) RETURN count(p)",
  ],
  "a projection before a top-k sort": [
    "defer-projection",
    "MATCH (p:P) RETURN p {.*, known: [(p)-->(f) | f.id]} ORDER BY p.u LIMIT 10",
    "MATCH (p:P) WITH p ORDER BY p.u LIMIT 10 RETURN p {.*, known: [(p)-->(f) | f.id]}",
  ],
  "an order by a field of the projected map": [
    "map-sort-keys",
    "MATCH (p:P) WHERE p.ts > 100 RETURN p {.name, time: p.ts} ORDER BY p.time LIMIT 10",
    "MATCH (p:P) WHERE p.ts > 100 WITH p ORDER BY p.ts LIMIT 10 RETURN p {.name, time: p.ts}",
  ],
  "a page after a variable": [
    "index-order",
    `WITH 100 AS c MATCH (p:P) WHERE p.ts > c ${PAGE}`,
    FIRST_PAGE,
  ],
  "a page after a node": [
    "index-order",
    `MATCH (c:P {id: $last}) MATCH (p:P) WHERE p.ts > c.ts ${PAGE}`,
    FIRST_PAGE,
  ],
  "a page after a pair of keys": [
    [],
    "MATCH (p:P) WHERE p.ts > 100 OR (p.ts = 100 AND p.id > 100) RETURN p.id ORDER BY p.ts, p.id LIMIT 10",
    FIRST_PAGE,
  ],
  "a page after a pair of keys, of which only the first has an index": [
    ["common-bounds", "seek-union"],
    "MATCH (p:P) WHERE (p.u > 100 AND p.ts = $last) OR p.ts > $last RETURN p.id ORDER BY p.ts, p.u LIMIT 10",
    FIRST_PAGE,
  ],
  "a page after an optional cursor": [
    "seek-union",
    `MATCH (p:P) WHERE $last IS NULL OR p.ts > $last ${PAGE}`,
    FIRST_PAGE,
  ],
  "a page of one tenant": [
    "index-order",
    "MATCH (p:P) WHERE p.tenant IN [1, 2] AND p.no > 100 RETURN p.id ORDER BY p.no LIMIT 10",
    FIRST_PAGE,
  ],
  "a bound on the length": [
    "length-bounds",
    walks("-[*..9]-", "WHERE length(p) <= 3"),
    walks("-[*..3]-"),
  ],
  "a parameter as the bound, for distinct ends": [
    "length-bounds",
    walks("-[r*..9]-", "WHERE $hops >= size(r)", "count(DISTINCT b)"),
    walks("-[*..3]-", "", "count(DISTINCT b)"),
  ],
  "a computed bound after WITH": [
    "length-bounds",
    walks("-[*..9]-", "WITH size(nodes(p)) AS n WHERE 2 < n < $hops + 2"),
    walks("-[*2..3]-"),
  ],
  "a fixed length of a quantified path pattern": [
    "length-bounds",
    walks("--()(()--()--()){1,4}", "WHERE length(p) = $hops"),
    walks("--()(()--()--()){1}"),
  ],
  "a bound that no shortest path satisfies": [
    "length-bounds",
    corners("*..12", "WHERE length(p) < 5"),
    corners("*..4"),
  ],
  "any() for IN": [
    "normalize-expressions",
    "MATCH (p:P) WHERE any(i IN $ids WHERE p.id = i) RETURN count(*)",
    "MATCH (p:P) WHERE p.id IN $ids RETURN count(*)",
  ],
  "none() of computed values": [
    "normalize-expressions",
    "WITH range(1, 30) AS ids MATCH (p:P) WHERE none(i IN ids WHERE 2 * i = p.u + 1) RETURN count(*)",
    "MATCH (p:P) WHERE NOT p.u + 1 IN range(2, 60, 2) RETURN count(*)",
  ],
  "an undirected degree": ["count-degree", ofHub("COUNT { (h)--() }"), ofHub("COUNT { (h)-->() }")],
  "a degree as the size of a list": [
    "normalize-expressions",
    ofHub("size([(h)-[:HAS]->() | 1])"),
    ofHub("COUNT { (h)-[:HAS]->() }"),
  ],
  "a page with an optional match": [
    "index-order",
    `MATCH (p:P) WHERE p.ts > 100 OPTIONAL MATCH (p)-[:ROAD]->(g) ${PAGE}`,
    FIRST_PAGE,
  ],
};

describe.each(Object.entries(CASES))("%s", (_, [rules, text, equivalent]) => {
  it("costs at most 3 times its equivalent", () => {
    const [own, other] = [text, equivalent].map((one) => measure(session, one, PARAMETERS));
    expect(own?.rows).toEqual(other?.rows);
    expect(own?.work).toBeLessThanOrEqual(3 * other!.work);
  });

  if (rules.length > 0)
    it(`costs more without ${rules}`, () => {
      const slow = measure(withoutRules(session, ...[rules].flat()), text, PARAMETERS);
      const fast = measure(session, text, PARAMETERS);
      expect(slow.rows).toEqual(fast.rows);
      expect(slow.work).toBeGreaterThan(2 * fast.work);
    });
});

it("a long feed ends with the first entries of an index on its order", () => {
  const ordered = measure(session, feed("(:Feed {id: 0})", "ts"));
  const sorted = measure(session, feed("(:Feed {id: 0})", "u"));
  expect(ordered.rows).toEqual(sorted.rows);
  expect(3 * ordered.work).toBeLessThan(sorted.work);
});

it.each([
  "UNWIND [0, 5] AS x MATCH (p:P) WHERE (x = 0 AND p.id = 1) OR (x <> 0 AND p.id = 10 / x) RETURN p.id",
  "UNWIND [[], [0]] AS l MATCH (p:P) WHERE (size(l) > 0 AND p.id = 2 / size(l)) OR (l = [] AND p.ts = 1) RETURN p.id",
  "UNWIND [[], [0]] AS l MATCH (p:P) WHERE size(l) = 0 OR p.id = 2 / size(l) WITH p WHERE l <> [] OR p.u = 1 RETURN p.id",
])("a union of seeks does not compute a value that its OR guards: %s", (text) => {
  expect(measure(session, text).rows).toEqual(["1", "2"]);
});

it.each([
  "p {.*} AS m ORDER BY m.u DESC",
  "p {.id} AS m ORDER BY m.u DESC, i",
  "p {.*, u: p.tenant} AS m ORDER BY m.u DESC, i",
  "p {u: p.tenant, .*} AS m ORDER BY m.u DESC, i",
  "p {u: i} AS m ORDER BY m.u DESC",
  "{u: i} AS m ORDER BY m.u DESC",
  "DISTINCT p {.tenant} AS m ORDER BY m.tenant",
])("a field of a map sorts as if the map were built first: %s", (result) => {
  const text = `UNWIND [1, -1, 3, 2] AS i OPTIONAL MATCH (p:P {id: i}) RETURN ${result} LIMIT 3`;
  const plain = withoutRules(session, "map-sort-keys", "defer-projection");
  expect(measure(session, text).rows).toEqual(measure(plain, text).rows);
});

it("a rewritten loop fails exactly if the loop would", () => {
  const text = "WITH 0 AS zero RETURN any(i IN $ids WHERE i = 1 / zero)";
  expect([[], null].flatMap((ids) => measure(session, text, { ids }).rows)).toEqual([
    "false",
    "null",
  ]);
  expect(() => measure(session, text, { ids: [1] })).toThrow("division by zero");
  expect(() => measure(session, ofHub("size([(h)-->(p) | 1 / p.id])"))).toThrow("division by zero");
});

it("a hash table is not reused across the writes of a statement", () => {
  const text = `UNWIND [-1, -1, -1] AS u
    CALL (u) { OPTIONAL MATCH (p:P {u: u}) WITH count(p) AS seen CREATE (:P {u: u}) RETURN seen } RETURN seen`;
  expect(measure(session, text).rows).toEqual(["0", "1", "2"]);
});

describe("a lookup by the id() of a text id", () => {
  const imported = new Session(new CypherEngine());
  const ids = Array.from({ length: SIZE }, (_, at) => `text${at}`);
  imported.graph.apply(ids.map((id) => ({ op: "put_node", id, labels: ["T"], properties: {} })));
  imported.graph.apply(ids.map((id) => ({ op: "put_edge", id, from: id, to: id, type: "T" })));
  const elementIds = ids.slice(-50);

  it.each(["(e)", "()-[e]->()"])("costs at most 3 times that by elementId(): %s", (pattern) => {
    const lookUp = (name: string, list: Parameters[string]) =>
      measure(
        imported,
        `UNWIND $list AS i MATCH ${pattern} WHERE ${name}(e) = i RETURN elementId(e)`,
        { list },
      );
    // The first lookup hashes all ids.
    lookUp("id", [numericId("text0")]);
    const own = lookUp("id", elementIds.map(numericId));
    const other = lookUp("elementId", elementIds);
    expect(own.rows).toEqual(other.rows);
    expect(own.work).toBeLessThanOrEqual(3 * other.work);
  });

  it("sees the transaction's own writes", () => {
    const text = `MATCH (old) WHERE id(old) IN $list SET old.seen = true
      WITH old WHERE elementId(old) = 'text1' DETACH DELETE old
      MERGE (new:New) WITH id(new) AS created
      MATCH (n) WHERE id(n) IN $list + created RETURN n.seen ORDER BY n.seen`;
    const list = ["text0", "text1"].map(numericId);
    expect(measure(imported, text, { list }).rows).toEqual(["true", "null"]);
  });
});
