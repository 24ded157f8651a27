import { describe, expect, it } from "vitest";
import { renderPlan } from "../../../../test/support/cypher/plan-text.ts";
import { Session } from "../../../../test/support/cypher/session.ts";
import { CypherEngine, type PlanStep, RULE_NAMES } from "../index.ts";

const session = new Session(new CypherEngine());
for (const label of ["Person", "Tag", "Forum"]) session.graph.addIndex(label, "id");
session.graph.apply([
  {
    op: "create_schema",
    name: "since",
    type: "index",
    entity: "relationship",
    label: "KNOWS",
    properties: ["since"],
  },
]);
session.run("UNWIND range(1, 400) AS i CREATE (:Person {id: i, team: i % 40})");
session.run(
  "UNWIND range(1, 100) AS i CREATE (:Tag {id: i}), (:Forum {id: i}), (:Post {content: i}), (:Comment {content: 3 * i})",
);
session.run(
  "MATCH (a:Person) UNWIND [3, 7, 11] AS k MATCH (b:Person {id: (a.id * k) % 400 + 1}) CREATE (a)-[:KNOWS {since: a.id}]->(b)",
);
session.run("UNWIND range(1, 12) AS i CREATE (:K {i: i})");
session.run("MATCH (a:K), (b:K) WHERE a.i < b.i CREATE (a)-[:R]->(b)");

const operatorsOf = (step: PlanStep): string[] => [
  ...step.children.flatMap(operatorsOf),
  step.operator,
];
const totalRows = (step: PlanStep): number =>
  step.children.reduce((sum, child) => sum + totalRows(child), step.rows ?? 0);

/** A statement, an operator that its plan needs, and the most rows that all its operators may produce. */
const CASES: Readonly<Record<string, readonly [string, string, number]>> = {
  "filter-after-with": ["MATCH (n:Tag) WITH * WHERE n.id = 5 RETURN n.id", "NodeIndexSeek", 5],
  "filter-on-an-alias": [
    "MATCH (n:Tag) WITH n, n.id AS id WHERE id = 5 RETURN id",
    "NodeIndexSeek",
    5,
  ],
  "filter-in-a-later-match": [
    "MATCH (n:Tag) MATCH (m:Person) WHERE n.id = 5 AND m.id = 1 RETURN n.id, m.id",
    "NodeIndexSeek",
    10,
  ],
  "label-in-where": ["MATCH (n) WHERE n:Person AND n.id = 1 RETURN n.id", "NodeIndexSeek", 5],
  "either-label": ["MATCH (n:Person|Forum {id: 1}) RETURN count(*)", "NodeIndexSeek", 8],
  "relationship-index": [
    "MATCH (a)-[k:KNOWS {since: 7}]->(b) RETURN count(*)",
    "DirectedRelationshipIndexSeek",
    12,
  ],
  "relationship-range": [
    "MATCH (a)-[k:KNOWS]-(b) WHERE k.since < 3 RETURN count(*)",
    "DirectedRelationshipIndexSeekByRange",
    40,
  ],
  "start-at-the-selective-end": [
    "MATCH (a:Person)-[:KNOWS]->(b:Person {id: 8}) RETURN count(*)",
    "Expand(All)",
    12,
  ],
  "hash-join": [
    "MATCH (a:Post), (b:Comment) WHERE a.content = b.content RETURN count(*)",
    "ValueHashJoin",
    300,
  ],
  "hash-join-with-the-input": [
    "UNWIND range(1, 50) AS i MATCH (p:Post {content: i}) RETURN count(*)",
    "ValueHashJoin",
    300,
  ],
  "distinct-ends": [
    "MATCH (:K {i: 1})-[*1..10]-(x) RETURN count(DISTINCT x)",
    "VarLengthExpand(Pruning,BFS,All)",
    40,
  ],
  "reachability-predicate": [
    "MATCH (a:K {i: 1}) WHERE NOT (a)-[*]-(:Person) RETURN a.i",
    "VarLengthExpand(Pruning,BFS,All)",
    50,
  ],
  "shortest-path": [
    "MATCH p = shortestPath((:Person {id: 1})-[:KNOWS*]-(:Person {id: 50})) RETURN length(p)",
    "ShortestPath",
    12,
  ],
  "top-k": ["MATCH (p:Person) RETURN p.id AS id ORDER BY p.team DESC, id LIMIT 3", "Top", 810],
  "index-order": [
    "MATCH (p:Person) WHERE p.id > 0 RETURN p.id AS id ORDER BY id DESC LIMIT 3",
    "PartialTop",
    25,
  ],
  "count-nodes": ["MATCH (p:Person) RETURN count(p)", "NodeCountFromCountStore", 3],
  "count-relationships": [
    "MATCH ()-[:KNOWS|R]->() RETURN count(*)",
    "RelationshipCountFromCountStore",
    3,
  ],
  degree: ["MATCH (p:Person {id: 8}) RETURN COUNT { (p)<-[:KNOWS]-() } AS degree", "Projection", 4],
};

describe.each(Object.entries(CASES))("the plan for %s", (name, [query, operator, rowsMax]) => {
  it("has the expected operators, estimates and rows", async () => {
    const { plan } = session.run(`PROFILE ${query}`).execution;
    expect(operatorsOf(plan)).toContain(operator);
    expect(totalRows(plan)).toBeLessThanOrEqual(rowsMax);
    await expect(`${query}\n\n${renderPlan(plan)}\n`).toMatchFileSnapshot(`plans/${name}.txt`);
  });

  it("gives the rows of the unoptimized plan", () => {
    // Without pruning, every trail of the complete graph would be enumerated.
    const disabledRules = RULE_NAMES.filter((rule) => rule !== "pruning-expand");
    const plain = new Session(new CypherEngine({ disabledRules }), session.graph);
    expect(session.run(query).rows).toEqual(plain.run(query).rows);
  });
});

it("a pruning expansion reaches the nodes that paths reach, the start too", () => {
  const pruned = new Session(new CypherEngine());
  const plain = new Session(new CypherEngine({ disabledRules: ["pruning-expand"] }), pruned.graph);
  // A loop, parallel relationships, cycles of 3, 4 and 5, and a tree.
  const edges =
    "0-0 1-2 1-2 3-4 4-5 5-3 5-6 7-8 8-9 7-10 10-9 11-12 12-13 13-14 14-15 15-11 16-17 17-18 17-19";
  pruned.run("UNWIND range(0, 19) AS i CREATE (:N {i: i})");
  pruned.run(
    `UNWIND split('${edges}', ' ') AS e MATCH (a {i: toInteger(split(e, '-')[0])}), (b {i: toInteger(split(e, '-')[1])}) CREATE (a)-[:R]->(b)`,
  );
  for (const arrow of ["-", "->"])
    for (const range of ["0..0", "0..1", "1..1", "1..2", "1..3", "1..4", "1..5", "1.."]) {
      const query = `MATCH (a:N) MATCH (a)-[*${range}]${arrow}(b) RETURN DISTINCT a.i, b.i ORDER BY a.i, b.i`;
      const { rows, execution } = pruned.run(query);
      expect(renderPlan(execution.plan)).toContain("Pruning");
      expect(rows, query).toEqual(plain.run(query).rows);
    }
});

it.each([
  ["MATCH (p:Person) WITH p ORDER BY p.id LIMIT 3 WHERE p.id > 2 RETURN count(*)", 1],
  ["MATCH (p:Person) WITH p SKIP 399 WHERE p.id > 0 AND p.team = 0 RETURN count(*)", 1],
  ["MATCH (p:Person) WITH p LIMIT 3 MATCH (p) WHERE p.id = 50 RETURN count(*)", 0],
  ["MATCH (p:Person {id: 1}) OPTIONAL MATCH (p)-->(f) WITH f WHERE f.id = 0 RETURN count(*)", 0],
])("a predicate is not moved past a limit or into an optional match: %s", (query, count) => {
  expect(session.run(query).rows).toEqual([[count]]);
});

it("a predicate that can fail stays behind the clauses that guard it", () => {
  const query =
    "MATCH (p:Person) WITH p WHERE p.team <> 0 MATCH (p)-[:KNOWS]->(:Person {id: 8}) WITH p WHERE 40 / p.team > 0 RETURN count(*)";
  expect(session.run(query).rows).toEqual([[3]]);
});

it("CY-48 a plan is replaced when an index appears or the counts change, but not for a retry", () => {
  const own = new Session(new CypherEngine());
  const query = own.engine.prepare("MATCH (a:A)-->(b:B) WHERE b.k = 1 RETURN a");
  const start = (retried?: ReturnType<typeof query.start>) =>
    query.start(own.context(new Map()), retried?.compiled);
  const firstOf = ({ plan }: ReturnType<typeof start>) => renderPlan(plan).split("\n").at(-2);
  own.run("UNWIND range(1, 500) AS i CREATE (:B {k: i})");
  const first = start();
  expect(firstOf(first)).toMatch(/NodeByLabelScan +\| a:A/);
  own.run("UNWIND range(1, 5000) AS i CREATE (:A)-[:R]->()");
  expect(firstOf(start())).toMatch(/NodeByLabelScan +\| b:B/);
  expect(start(first).compiled).toBe(first.compiled);
  own.graph.addIndex("B", "k");
  expect(firstOf(start(first))).toContain("NodeIndexSeek");
});
