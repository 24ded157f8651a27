import { describe, expect, it } from "vitest";
import { renderPlan } from "../../../../../test/support/cypher/plan-text.ts";
import { Session } from "../../../../../test/support/cypher/session.ts";
import {
  CACHES,
  type CacheSettings,
  TestGraph,
} from "../../../../../test/support/cypher/test-graph.ts";
import { measure, sampleGraph, withoutRules } from "../../../../../test/support/cypher/work.ts";
import { byteBudget } from "../../../../base/index.ts";
import { CypherEngine, type RuleName, WriteSet } from "../../index.ts";
import { contains } from "../../planner/traversal.ts";

/** Mixed types and labels, self-loops, parallel relationships, and a hub that needs several reads. */
const DATA = [
  `UNWIND range(0, 59) AS i
   CREATE (n:N {i: i, g: i % 7, s: 'name' + i % 11,
     v: [1, 1.0, 2.5, -3, 'a', 'b', null, true, [1], 0.0 / 0.0, 9007199254740993, date('2020-01-01')][i % 12]})
   FOREACH (_ IN CASE WHEN i % 5 = 0 THEN [1] ELSE [] END | SET n:M)`,
  "MATCH (n:N {i: 33}) SET n.s = reduce(s = 'name', x IN range(1, 400) | s + x)",
  `UNWIND range(0, 199) AS k MATCH (a:N {i: k * k % 23}), (b:N {i: k * 7 % 19})
   CREATE (a)-[:A {w: k % 5}]->(b)`,
  `UNWIND range(0, 79) AS k MATCH (a:N {i: 0}), (b:N {i: k % 60})
   CREATE (a)-[:A {w: k % 3}]->(b), (b)-[:B {w: k % 4}]->(a)`,
];

const WRITES = [
  "MATCH (n:N {i: 4}) DETACH DELETE n",
  "MATCH (n:N) WHERE n.i % 9 = 1 SET n.g = n.g + 1, n:M",
  "MATCH (:N {i: 1})-[r:A]->() WHERE r.w < 2 DELETE r",
  "MATCH (:N {i: 2})-[r:A]->() SET r.w = 1",
  "MATCH (a:N {i: 0}), (b:N {i: 2}) CREATE (a)-[:A {w: 1}]->(c:N {i: 60, g: 1})-[:A {w: 1}]->(b), (c)-[:A]->(c), (b)-[:A]->(a)",
];

const PREDICATES = [
  "n.v = 1",
  "n.v <> 1",
  "n.v < 2.5 OR n.v >= 'b'",
  "NOT n.v > 1 AND n.g <= 3",
  "1 < n.g <= 4",
  "n.v = n.v",
  "n.v IS NULL OR n:M",
  "n.s CONTAINS '1' AND n.v IS NOT NULL",
  "n.s <> 'name3' AND n.i * 2 % 3 = n.g - 1",
  "n.s + 'x' ENDS WITH '3x'",
  "n.g <> 0 AND 12 / n.g > 3",
  "n.g IN [1, 2] AND toUpper(n.s) > 'NAME3'",
];

/** For each rule, a word of the plan that shows its use, and statements. */
const STATEMENTS: Readonly<Partial<Record<RuleName, readonly [string, ...string[]]>>> = {
  batches: [
    "isBatched",
    ...PREDICATES.map((predicate) => `MATCH (n:N) WHERE ${predicate} RETURN n.i`),
    "MATCH (n:N) RETURN n.v, n:M, count(*), count(n.v), sum(n.i), avg(n.g), min(n.v), collect(n.i)",
    "MATCH (n:N) RETURN n.s, count(DISTINCT n.v), percentileDisc(n.i, 0.5), collect(n)",
    "MATCH (n:N) WHERE n.i < 0 RETURN count(*), sum(n.i)",
    "UNWIND [1, 2, null] AS x MATCH (n:N|M) WHERE n.g < x RETURN x, n.i",
    "MATCH (n:N) OPTIONAL MATCH (n)-[:B]->(m:M {i: n.g}) MATCH (o:M) WHERE m.i IS NULL OR m:N RETURN m.i, count(o)",
    "MATCH (a:N) CALL (a) { MATCH (b:M) WHERE b.g < a.g RETURN sum(b.i + a.i) AS s } RETURN a.i, s",
    "MATCH (a:M)-[*1..2]->(b) MATCH (b)-[:B]-(c) WHERE c.g > a.g RETURN a.i, b.g, sum(c.i)",
  ],
  "scan-relationships": [
    "type-scan",
    "MATCH (a:N)-[r:A]->(b:N) WHERE r.w = 1 RETURN a.i, b.i",
    "MATCH (a:N)<-[r:A|B]-(b:N) WHERE r.w > a.g RETURN r.w, a.i, count(*)",
    "MATCH (a:N)-[r]-(b) WHERE r.w < 2 RETURN a.i, b.i, type(r)",
  ],
  "intersect-lists": [
    "intersect",
    "MATCH (a:N)-[:A]->(b)-[:A]->(c)-[:A]->(a) RETURN a.i, b.i, c.i",
    "MATCH (a:N {i: 1})-[:A]-(b)-[r:A|B]-(c)-[s:B|A]-(a) RETURN b.i, c.i, sum(r.w * s.w), count(*)",
    "MATCH (a:N {i: 3})-->(b)-->(c)<--(a) RETURN b.i, c.i",
    "MATCH (a:N {i: 0}), (b:M) WITH a, b ORDER BY b.i MATCH (a)-[:A]-(c)-[:A]-(b) RETURN b.i, count(c)",
  ],
  "count-last-hop": [
    "expand-count",
    "MATCH (a:N)-[r:A]->() RETURN a.g, count(r), count(a.v), max(a.i), count(DISTINCT a)",
    "MATCH (a:N)--(b) RETURN toString(a.i), count(b)",
    ...["-[:A]->", "<-[:A]-", "-[:A|B]-"].flatMap((first) =>
      ["-[s:A]->", "<-[s]-", "-[s]-"].flatMap((last) => [
        `MATCH (a:N {i: 1})${first}(b)${last}() RETURN b.i, count(*)`,
        `MATCH (a:N {i: 0})${first}(b)${last}(c:N) WHERE s.w <> 2 AND c.g <= b.g RETURN count(*)`,
      ]),
    ),
    "MATCH (a:N {i: 2})-[:A]-()-[:A]-()-[:A]-() RETURN count(*)",
  ],
  "runtime-filter": [
    "runtimeFilter",
    "MATCH (a:M), (b:N) WHERE a.v = b.v RETURN a.i, b.i",
    "UNWIND [1, 2.5, 'a', null, [1]] AS x MATCH (n:N {v: x}) RETURN x, n.i",
    "UNWIND range(-1100, 5) AS x MATCH (n:N {g: x}) RETURN x, count(*)",
    "MATCH (a:N)-[:A]->(b) WITH a, b MATCH (c:M {g: b.g}) RETURN a.g, c.i, count(*)",
    "MATCH (n:N) RETURN n.i ORDER BY n.g DESC, n.i LIMIT 3",
    "MATCH (n:N) RETURN n.v AS v, n.i ORDER BY v SKIP 2 LIMIT 4",
    "MATCH (n:N) RETURN n.i ORDER BY n.v DESC LIMIT 7",
    "MATCH (n:N) WITH n.g AS g ORDER BY g LIMIT 2 MATCH (m:N) RETURN m.i ORDER BY g DESC, m.i DESC LIMIT 2",
  ],
};

function open(cache: CacheSettings): Session {
  const session = new Session(new CypherEngine(), new TestGraph(cache));
  for (const statement of DATA) session.run(statement);
  return session;
}

const sessions = Object.values(CACHES).map(open);
const [cached] = sessions as [Session];
const planOf = (session: Session, text: string) =>
  session.run(`EXPLAIN ${text}`).execution.compiled.plan;

function withWrites(session: Session): WriteSet {
  const writeSet = new WriteSet(session.graph.source);
  for (const statement of WRITES) measure(session, statement, {}, writeSet);
  return writeSet;
}

describe.each(Object.entries(STATEMENTS))("the rule %s", (rule, [word, ...statements]) => {
  const plain = withoutRules(cached, "batches");
  const transactions = sessions.map(withWrites);

  it.each(statements)("CY-3 gives the rows of row-at-a-time execution: %s", (text) => {
    const isUsed = (session: Session) =>
      contains(planOf(session, text), (part) => part.op === word || word in part);
    expect(isUsed(cached)).toBe(true);
    expect(isUsed(withoutRules(cached, rule as RuleName))).toBe(false);
    for (const writeSets of [[], transactions]) {
      const [rows, ...others] = sessions.map(
        (one, at) => measure(one, text, {}, writeSets[at]).rows,
      );
      expect(rows?.toSorted()).toEqual(measure(plain, text, {}, writeSets[0]).rows.toSorted());
      expect(rows).not.toEqual([]);
      for (const other of others) expect(other).toEqual(rows);
    }
  });
});

it.each([
  ["MATCH (n:N) WHERE 1 / n.g > 0 RETURN count(*)", /zero/],
  ["MATCH (n:N) WHERE n.v RETURN count(*)", /Boolean/],
  ["MATCH (n:N) RETURN sum(n.v)", /sum/],
  ["MATCH (n:N) RETURN n.i ORDER BY n.i, 1 / (n.i - 59) LIMIT 1", /zero/],
  [
    "MATCH (n:N {i: 7}) DETACH DELETE n WITH n MATCH (m:N) WHERE m.i < n.i RETURN count(*)",
    /deleted/,
  ],
])("fails as row-at-a-time execution does: %s", (text, message) => {
  for (const session of [cached, withoutRules(cached, "batches")])
    expect(() => measure(session, text)).toThrow(message);
});

it("excludes a relationship from a count once, although two variables hold it", () => {
  const session = new Session(new CypherEngine(), new TestGraph(CACHES.on));
  session.run("CREATE (a:S) WITH a UNWIND [1, 2, 3] AS i CREATE (a)-[:R]->()");
  const text = `MATCH (a:S)-[x:R]->() MATCH (a)-[y:R]->() MATCH (a)-[z:R]->()
    WHERE z <> x AND z <> y RETURN count(*)`;
  expect(session.run(text).rows).toEqual([[3 * 2 * 2]]);
});

it("does not read ahead of a limit", () => {
  const text = "MATCH (n:N) WHERE 1 / (n.i - 5) <= 0 RETURN n.i LIMIT 2";
  expect(measure(cached, text).rows).toEqual(["0", "1"]);
});

it("a cached scan follows commits", () => {
  const session = open(CACHES.on);
  const text = "MATCH (a:N)-[r:A]->(b:M) WHERE r.w = 1 RETURN a.i, b.i";
  const scanning = text.replace("(b:M) WHERE", "(b) WHERE b:M|X AND");
  for (const write of [...WRITES, "MATCH (n:M) WHERE n.i < 11 REMOVE n:M"]) {
    session.run(write);
    for (const one of [scanning, "MATCH (a:N)-[r:A]->(b) RETURN a:M, b:M, sum(r.w)"])
      expect(measure(session, one).rows.toSorted()).toEqual(
        measure(withoutRules(session, "batches"), one).rows.toSorted(),
      );
  }
});

describe("on a graph with a hub", () => {
  const session = sampleGraph(600);
  const saving = (rule: RuleName, text: string): number => {
    const without = measure(withoutRules(session, rule), text);
    const own = measure(session, text);
    expect(own.rows).toEqual(without.rows);
    return without.work / own.work;
  };

  it.each([
    "MATCH (p:P) WHERE p.u < 50 MATCH (p)<-[:HAS]-()-[:HAS]->() RETURN count(*)",
    "MATCH (p:P) WHERE p.u < 50 MATCH (p)<-[:HAS]-()-[:HAS]->(q) WHERE q.u > 9 RETURN count(*)",
  ])("counts the last hop without enumerating it: %s", (text) => {
    expect(saving("count-last-hop", text)).toBeGreaterThan(10);
  });

  it("intersects a long list at the cost of the short one", () => {
    const text = `MATCH (h:H {id: 0}), (p:P) WHERE p.u < 50 WITH h, p ORDER BY p.u
      MATCH (h)-[:HAS]->(q)<-[:KNOWS]-(p) RETURN count(q)`;
    const ordered = withoutRules(session, "join-order");
    const probing = withoutRules(session, "join-order", "intersect-lists");
    const [slow, fast] = [measure(probing, text), measure(ordered, text)];
    expect(fast.rows).toEqual(slow.rows);
    expect(slow.work / fast.work).toBeGreaterThan(10);
  });

  it("builds a hash table for only the keys of a few input rows", () => {
    const text = "UNWIND range(-30, 2) AS x MATCH (p:P {u: x}) RETURN p.id";
    const memory = { queryBytesMax: 10_000, total: byteBudget(2 ** 30) };
    const within = ({ engine, graph }: Session) => new Session(engine, graph, { memory }).run(text);
    expect(within(session).rows).toEqual([[0], [1], [2]]);
    expect(() => within(withoutRules(session, "runtime-filter"))).toThrow(/memory/);
  });

  it("PROFILE counts the rows and hits of each step", () => {
    const text = "PROFILE MATCH (a:P)-[:KNOWS]->(b:P) WHERE a.u < 300 RETURN b.tenant, sum(a.u)";
    const [batched, plain] = [session, withoutRules(session, "batches")].map((one) =>
      renderPlan(one.run(text).execution.plan),
    );
    expect(batched).toEqual(plain);
  });

  it.each([
    "MATCH (a:P), (b:P) WHERE a.u + b.u < 0 RETURN count(*)",
    "MATCH (a:P)<-[:HAS]-()-[:HAS]->(b) RETURN sum(b.u)",
  ])("CY-30 pauses regularly: %s", (text) => {
    expect(session.run(text).pauses).toBeGreaterThan((600 * 600) / 2_000);
  });
});
