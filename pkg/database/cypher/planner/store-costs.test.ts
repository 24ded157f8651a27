/** Compares equivalent statements by their work and by what they read from SQLite, with a warm cache. */

import { expect, it, vi } from "vitest";
import { Session } from "../../../../test/support/cypher/session.ts";
import { TestGraph } from "../../../../test/support/cypher/test-graph.ts";
import { type Measured, measure, SERVER_CACHE } from "../../../../test/support/cypher/work.ts";
import { APOC_PROCEDURES } from "../apoc/procedures.ts";
import { CypherEngine } from "../index.ts";

const URL = "/a/path/that/all/of/these/pages/share/with/each/other/";
const PARAMETERS = { c: 100, day: 0, id: 1_500, url: URL, last: `${URL}100100` };
/** An index entry or a record from SQLite takes about as long as this much work on cached values. */
const STORE_READ = 20;

const session = new Session(
  new CypherEngine({ procedures: APOC_PROCEDURES }),
  new TestGraph(SERVER_CACHE),
);
for (const properties of [["ts"], ["url"], ["day"], ["day", "id"], ["tenant", "day", "id"]])
  session.graph.apply([
    { op: "create_schema", name: properties.join("_"), type: "index", label: "P", properties },
  ]);
session.graph.apply([
  {
    op: "create_schema",
    name: "r",
    type: "index",
    entity: "relationship",
    label: "R",
    properties: ["ts"],
  },
]);
// The properties `u` and `d` equal `ts` and `day`, and have no index.
session.run(
  `UNWIND range(0, 1999) AS i CREATE (p:P {id: i, ts: i, u: i, tenant: 1, day: i % 2, d: i % 2,
     url: $url + (100000 + i)})-[:R {ts: i, u: i}]->(p)`,
  new Map([["url", URL]]),
);
for (const [label, length] of [
  ["Short", 3_000],
  ["Long", 5_000],
] as const)
  session.run(
    `UNWIND range(1, 300) AS i CREATE (n:${label} {k: i, text: $text})-[:${label} {k: i, text: $text}]->(n)`,
    new Map([["text", "x".repeat(length)]]),
  );

function cost(text: string): Measured {
  for (let run = 0; run < 3; run += 1) measure(session, text, PARAMETERS);
  const { keyed } = session.graph.source;
  const loads = () => keyed.nodes.loads() + keyed.edges.loads();
  const before = loads();
  const spies = [vi.spyOn(keyed, "range"), vi.spyOn(keyed, "seek")];
  const { rows, work } = measure(session, text, PARAMETERS);
  const entries = spies.flatMap(({ mock }) => mock.results.flatMap(({ value }) => value.keys));
  for (const spy of spies) spy.mockRestore();
  return { rows, work: work + STORE_READ * (entries.length + loads() - before) };
}

const unindexed = (text: string): string => text.replaceAll(".ts", ".u").replaceAll(".day", ".d");

function expectSimilarCost(text: string, equivalent: string): void {
  const own = cost(text);
  const other = cost(equivalent);
  expect(own.rows).toEqual(other.rows);
  expect(own.work).toBeLessThanOrEqual(3 * other.work);
}

it.each([
  "MATCH (p:P) WHERE p.ts > 100 RETURN sum(p.id)",
  "MATCH (p:P) WHERE $c IS NULL OR p.ts > $c RETURN sum(p.id)",
  "UNWIND [5, 1900, 1990, null] AS c MATCH (p:P) WHERE c < p.ts <= c + 1900 RETURN c, sum(p.id)",
  "MATCH (p:P) WHERE p.day IN [0, 1] RETURN sum(p.id)",
  "MATCH (p:P) WHERE p.ts > $c RETURN p.id ORDER BY p.id DESC LIMIT 3",
  "MATCH ()-[r:R]->() WHERE r.ts > $c RETURN sum(r.u)",
  "MATCH (q:P {id: 500}) SET q.ts = 0, q.u = 0 WITH q MATCH (p:P) WHERE p.ts > 100 RETURN sum(p.id)",
])("an index does not make a wide range 3 times as expensive: %s", (text) =>
  expectSimilarCost(text, unindexed(text)),
);

it("a narrow range still reads only its index entries", () => {
  const text = "MATCH (p:P) WHERE p.ts < $c RETURN sum(p.id)";
  expect(2 * cost(text).work).toBeLessThan(cost(unindexed(text)).work);
});

it("a scan that replaces a range does not fail on a node outside it", () =>
  expectSimilarCost(
    "MATCH (p:P) WHERE 9999 / p.id > 1 AND p.ts > $c + 1 RETURN count(*)",
    "MATCH (p:P) WHERE p.u > $c + 1 AND 9999 / p.id > 1 RETURN count(*)",
  ));

const AFTER = "p.day > $day OR (p.day = $day AND p.id > $id)";

it.each([
  ["p.day > 0 OR (p.day = 0 AND p.id > 100)", "p.day, p.id"],
  ["p.day > 0 OR (p.day = 0 AND p.id > 1990)", "p.day, p.id"],
  [AFTER, "p.day, p.id"],
  [`$day IS NULL OR ${AFTER}`, "p.day, p.id"],
  [`p.tenant = 1 AND (${AFTER})`, "p.day, p.id"],
  [`p.tenant > 1 OR (p.tenant = 1 AND (${AFTER}))`, "p.tenant, p.day, p.id"],
  ["p.day >= $day AND (p.day > $day OR p.id > $id)", "p.day, p.id"],
  ["p.day < 1 OR (p.day = 1 AND p.id < 100)", "p.day DESC, p.id DESC"],
  ["p.day IS NOT NULL", "p.day, p.id"],
  ["p.day > 0", "p.day, p.id"],
  ["p.day = 1 AND p.id > $c", "p.day, p.id"],
  ["p.url > $last", "p.url"],
])("a page costs at most 3 times one of a unique number: %s ORDER BY %s", (where, order) => {
  const page = (where: string, order: string) =>
    `MATCH (p:P) WHERE ${where} RETURN p.id ORDER BY ${order} LIMIT 10`;
  const { rows, work } = cost(page(where, order));
  expect(rows).toEqual(measure(session, page(`coalesce(${where})`, order), PARAMETERS).rows);
  expect(work).toBeLessThanOrEqual(3 * cost(page("p.ts > 100", "p.ts")).work);
});

it.each(["(n:Long)", "()-[n:Long]->()"])(
  "a small property is cached beside a large one: %s",
  (pattern) => {
    const text = `MATCH ${pattern} WHERE n.k % 7 = 0 RETURN count(*)`;
    expectSimilarCost(text, text.replace("Long", "Short"));
    session.run(`MATCH ${pattern} WHERE n.k = 1 SET n.k = 7`);
    expect(cost(text).rows).toEqual(["43"]);
  },
);

it.each([
  "apoc.when(i > 0, 'RETURN nodes[0].id AS id', '', {nodes: nodes})",
  "apoc.do.case([true, 'RETURN nodes[0].id AS id'], '', {nodes: nodes})",
])("a nested statement loads only the nodes that it reads: %s", (call) => {
  const text = (count: number) => `MATCH (p:P) WITH p LIMIT 500 WITH collect(p)[..${count}] AS nodes
    UNWIND range(1, 20) AS i CALL ${call} YIELD value RETURN count(value.id)`;
  expectSimilarCost(text(500), text(1));
});
