import { expect, it } from "vitest";
import { Session } from "../../../../test/support/cypher/session.ts";
import { CACHES, TestGraph } from "../../../../test/support/cypher/test-graph.ts";
import { measure, sampleGraph, withoutRules } from "../../../../test/support/cypher/work.ts";
import { runsOf } from "../../../../test/support/lane-sampling.ts";
import { byteBudget } from "../../../base/index.ts";
import { seededRandom } from "../../../simulation/index.ts";
import { CypherEngine, RULE_NAMES, WriteSet } from "../index.ts";
import { OrderedIndex } from "./entry-indexes.ts";

const SETUP = `CREATE (h:H) WITH h UNWIND range(1, 60) AS i
  CREATE (h)-[:X {w: i % 25}]->(:N {a: i % 2, b: i, c: i % 7})`;
const ROWS = "MATCH (h:H) UNWIND range($i, $i + 40) AS i";

const WRITES = [
  `${ROWS} MERGE (n:N {a: i % 2, b: i}) ON CREATE SET n.c = 0 ON MATCH SET n.seen = $i`,
  `${ROWS} MERGE (n:N {a: 1, c: i % 30 + 0.0}) ON CREATE SET n.b = i`,
  `${ROWS} MERGE (n {b: i}) SET n.any = $i`,
  `${ROWS} MERGE (h)-[:X]->(n:N {b: i}) ON MATCH SET n.seen = $i`,
  `${ROWS} MERGE (h)-[r:X {w: i}]-(:N) ON MATCH SET r.seen = $i`,
  `${ROWS} MERGE (h)<-[r:X {w: i % 30}]-(h) ON MATCH SET r.seen = $i`,
  `${ROWS} CALL (i) { MATCH (n:N {b: i}) SET n.c = i % 5 }`,
  "MATCH (n:N) WHERE n.b % 9 = $i % 9 SET n.b = n.b + $i",
  "MATCH (n:N) WHERE n.b % 11 = $i % 11 REMOVE n:N",
  "MATCH (n:N) WHERE n.b % 11 = $i % 11 REMOVE n.a",
  "MATCH (n) WHERE n.b % 13 = $i % 13 DETACH DELETE n",
  "MATCH ()-[r:X]->() WHERE r.w % 7 = $i % 7 DELETE r",
  "MATCH (h:H), (n:N) WHERE n.b % 5 = $i % 5 MERGE (n)-[:X {w: $i}]->(h)",
];

const READS = [
  "MATCH (n) RETURN labels(n), properties(n)",
  "MATCH (a)-[r]->(b) RETURN a.b, properties(r), b.b",
  "MATCH (n:N) WHERE n.b > $i RETURN n.b ORDER BY n.b LIMIT 7",
  "MATCH (n:N) WHERE n.a = 1 AND n.b <= $i RETURN n.b ORDER BY n.b DESC LIMIT 7",
  "MATCH (h:H) RETURN COUNT { (h)-[:X]->() }, COUNT { (h)<--() }, COUNT { (h)--() }",
  "MATCH (h:H), (n:N) MATCH (h)-[r]-(n) RETURN count(r)",
  "MATCH (n:N) RETURN count(n)",
  "MATCH (n) RETURN count(n)",
  "MATCH ()-[r:X]->() RETURN count(r)",
];

const seeds = Array.from({ length: runsOf(48) }, (_, at) => at + 1);

it.each(seeds)("CY-31 indexed writes equal committed ones without indexes, seed %i", (seed) => {
  const random = seededRandom(seed);
  const plain = new Session(new CypherEngine({ disabledRules: RULE_NAMES }));
  const indexed = new Session(
    new CypherEngine(),
    new TestGraph(random.pick(Object.values(CACHES))),
  );
  for (const properties of [["b"], ["a", "b"], ["a"]].filter(() => random.chance(2, 3)))
    indexed.graph.apply([
      { op: "create_schema", name: properties.join(""), type: "index", label: "N", properties },
    ]);
  for (const session of [plain, indexed]) session.run(SETUP);
  const writeSet = new WriteSet(indexed.graph.source);
  for (let step = 0; step < 10; step += 1) {
    const text = random.pick(WRITES);
    const i = random.below(70);
    plain.run(text, new Map([["i", i]]));
    measure(indexed, text, { i }, writeSet);
    const mark = writeSet.mark();
    const undone = indexed.engine.prepare(random.pick(WRITES));
    const execution = undone.start(indexed.context(new Map([["i", i + 1]]), writeSet));
    while (execution.advance() !== "end");
    writeSet.undoTo(mark);
    for (const read of READS)
      expect(measure(indexed, read, { i }, writeSet).rows.toSorted(), `${text}; ${read}`).toEqual(
        measure(plain, read, { i }).rows.toSorted(),
      );
    if (!random.chance(1, 4)) continue;
    indexed.graph.commit(writeSet);
    writeSet.reset(indexed.graph.source);
  }
});

it("an automatic index follows the changes of earlier batches", () => {
  const text = `UNWIND range(1, 300) AS i CALL (i) {
      MERGE (n:N {k: i % 23}) ON CREATE SET n.at = i ON MATCH SET n.k = (7 * i) % 31
      FOREACH (_ IN CASE WHEN i % 5 = 0 THEN [1] ELSE [] END | REMOVE n:N)
      FOREACH (_ IN CASE WHEN i % 7 = 0 THEN [1] ELSE [] END | DELETE n)
    } IN TRANSACTIONS OF 4 ROWS`;
  const [indexed, plain] = [[], ["automatic-index" as const]].map((disabledRules) => {
    const session = new Session(new CypherEngine({ disabledRules }));
    session.run(text);
    return measure(session, "MATCH (n) RETURN n.at, n.k, labels(n) ORDER BY n.at").rows;
  });
  expect(indexed).toEqual(plain);
});

it("a statement continues without an automatic index or a hashed list that does not fit", () => {
  const session = withoutRules(sampleGraph(300), "outer-hash-join");
  const memory = { queryBytesMax: 20_000, total: byteBudget(2 ** 30) };
  const limited = new Session(session.engine, session.graph, { memory });
  const list = Array.from({ length: 300 }, (_, at) => 2 * at);
  for (const text of [
    "UNWIND range(1, 30) AS i RETURN COUNT { (p:P {u: i * 20}) }",
    "MATCH (p:P) WHERE p.u IN $list RETURN count(p)",
  ]) {
    const unlimited = measure(session, text, { list });
    const { rows, work } = measure(limited, text, { list });
    expect(rows).toEqual(unlimited.rows);
    expect(work).toBeGreaterThan(3 * unlimited.work);
  }
});

it("an automatic index raises no error that a scan does not", () => {
  const text = "UNWIND [0, 0, 0] AS i RETURN COUNT { (:Absent {u: 1 / i}) }";
  const session = sampleGraph(10);
  expect(measure(session, text).rows).toEqual(["0", "0", "0"]);
  for (const one of [session, withoutRules(session, "automatic-index")])
    expect(() => measure(one, text.replace("Absent", "P"))).toThrow(/zero/);
});

it("CY-43 a rebase follows an entity that is deleted and created again", () => {
  const session = new Session(new CypherEngine());
  const put = (v: number): void =>
    session.graph.apply([{ op: "put_node", id: "a", labels: ["N"], properties: { v } }]);
  put(1);
  const writeSet = new WriteSet(session.graph.source);
  const read = () => measure(session, "MATCH (n:N) RETURN n.v, n.mine", {}, writeSet).rows;
  measure(session, "MATCH (n:N) SET n.mine = 1", {}, writeSet);
  session.graph.apply([{ op: "delete_node", id: "a" }]);
  expect(read()).toEqual(["1 | 1"]);
  put(2);
  expect(read()).toEqual(["2 | 1"]);
  put(3);
  expect(read()).toEqual(["3 | 1"]);
});

it("an ordered index returns the ranges of a sorted list", () => {
  const random = seededRandom(1);
  const entries = new Map<number, { key: number; order: string }>();
  const index = new OrderedIndex<{ key: number; order: string }>(({ order }) => order);
  const anyOrder = (): string => String(random.below(400));
  for (let step = 0; step < 8_000; step += 1) {
    const key = random.below(1_500);
    const entry = random.chance(step < 4_000 ? 9 : 1, 10) ? { key, order: anyOrder() } : undefined;
    if (entry ?? entries.get(key)) index.replace(entries.get(key), entry);
    entry === undefined ? entries.delete(key) : entries.set(key, entry);
    if (step % 100 !== 0) continue;
    const [from = "", to = ""] = [anyOrder(), anyOrder()].sort();
    const expected = [...entries.values()]
      .filter(({ order }) => order >= from && order < to)
      .sort((a, b) => (a.order === b.order ? b.key - a.key : a.order < b.order ? -1 : 1));
    const bounds = { from: Buffer.from(from), to: Buffer.from(to) };
    expect([...index.range({ ...bounds, isDescending: false })]).toEqual(expected);
    expect([...index.range({ ...bounds, isDescending: true })]).toEqual(expected.toReversed());
  }
});
