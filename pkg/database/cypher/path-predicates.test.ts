import { describe, expect, it } from "vitest";
import { having, rows } from "../../../test/support/cypher/results.ts";
import { measure, sampleGraph, withoutRules } from "../../../test/support/cypher/work.ts";
import { runsOf } from "../../../test/support/lane-sampling.ts";
import { type SeededRandom, seededRandom } from "../../simulation/index.ts";

const ENDS = "MATCH (a:G {id: 0}), (b:G {id: 35})";
const OPEN = "all(r IN relationships(p) WHERE r.open)";
const SHORTEST_OPEN = `${ENDS} MATCH p = ANY SHORTEST (a)-[r:ROAD WHERE r.open]-+(b) RETURN length(p)`;
const CORNER = "(:G {id: 0})";
const REACHABLE = `MATCH ${CORNER}-[:ROAD*1..14]-(b) RETURN count(DISTINCT b)`;
const REACHABLE_OPEN = `MATCH ${CORNER}-[r:ROAD*1..14 WHERE r.open]-(b) RETURN count(DISTINCT b)`;

const sample = sampleGraph(500);

describe("costs at most 3 times its equivalent", () => {
  const shortest = `${ENDS} MATCH p = shortestPath((a)-[rs:ROAD*]-(b)) WHERE`;
  const avoiding = `${ENDS} MATCH p = ANY SHORTEST (a) (()-[:ROAD]-(n) WHERE NOT n.id IN [29, 34])+ (b) RETURN length(p)`;
  it.each([
    [`${shortest} ${OPEN} RETURN length(p)`, SHORTEST_OPEN],
    [`${shortest} all(r IN rs WHERE r.open) RETURN length(p)`, SHORTEST_OPEN],
    [`${shortest} none(r IN rs WHERE NOT r.open) RETURN length(p)`, SHORTEST_OPEN],
    [`${shortest} NOT any(r IN rs WHERE r.open = false) RETURN length(p)`, SHORTEST_OPEN],
    [`${ENDS} MATCH p = allShortestPaths((a)-[:ROAD*]-(b)) WHERE ${OPEN} RETURN 1`, SHORTEST_OPEN],
    [
      `${ENDS} MATCH ANY (p = (a) (()--()--())+ (b) WHERE ${OPEN}) RETURN 1`,
      SHORTEST_OPEN.replace(
        "-[r:ROAD WHERE r.open]-+",
        "(()-[r WHERE r.open]-()-[s WHERE s.open]-())+",
      ),
    ],
    [`${shortest} none(n IN nodes(p) WHERE n.id IN [29, 34]) RETURN length(p)`, avoiding],
    [`${shortest} none(n IN nodes(p)[1..-1] WHERE n.id IN [29, 34]) RETURN length(p)`, avoiding],
    [
      `${shortest} all(n IN tail(nodes(p)) WHERE n = b OR n.id + 1 < 29) RETURN length(p)`,
      avoiding,
    ],
    [
      `MATCH (x:G {id: 29}), (y:G {id: 34}) ${shortest} NOT x IN nodes(p) AND NOT y IN nodes(p) RETURN 1`,
      avoiding,
    ],
    [
      "MATCH p = (:P {id: 10})-[*1..2]-(b) WHERE all(r IN relationships(p) WHERE type(r) <> 'HAS') RETURN count(b)",
      "MATCH (:P {id: 10})-[:KNOWS*1..2]-(b) RETURN count(b)",
    ],
    [
      `MATCH p = ${CORNER}-[:ROAD*1..14]-(b) WHERE ${OPEN} RETURN count(DISTINCT b)`,
      REACHABLE_OPEN,
    ],
    [
      `MATCH p = ${CORNER}-[:ROAD*1..14]-(b) WITH p AS q, b WHERE all(r IN relationships(q) WHERE r.open) RETURN count(DISTINCT b)`,
      REACHABLE_OPEN,
    ],
    [
      `MATCH ${CORNER} (()-[rs:ROAD]-()){1,14} (b) WHERE all(r IN rs WHERE r.open) RETURN count(DISTINCT b)`,
      REACHABLE_OPEN,
    ],
    ...["type(r) = 'KNOWS'", "type(r) IN ['KNOWS', 'ROAD']", "r:KNOWS"].map((test) => [
      `MATCH (:H {id: 0})-[rs*0..2]-(b) WHERE all(r IN rs WHERE ${test}) RETURN count(b)`,
      "MATCH (:H {id: 0})-[:KNOWS*0..2]-(b) RETURN count(b)",
    ]),
    [`MATCH ${CORNER} (()-[:ROAD]-()){1,14} (b) RETURN count(DISTINCT b)`, REACHABLE],
    [`MATCH ${CORNER} ((x)-[r:ROAD]-(y:G)){1,14} (b) RETURN count(DISTINCT b)`, REACHABLE],
    [`MATCH ${CORNER}-[:ROAD*2..16]-(b) RETURN count(DISTINCT b)`, REACHABLE],
    [`MATCH ${CORNER}-[:ROAD*4..]-(b) RETURN count(DISTINCT b)`, REACHABLE],
    [
      "MATCH (:H {id: 0})-[*2..]-(b) RETURN count(DISTINCT b)",
      "MATCH (:H {id: 0})-[*1..]-(b) RETURN count(DISTINCT b)",
    ],
  ])("%s", (text, equivalent) => {
    const one = measure(sample, text);
    const other = measure(sample, equivalent);
    expect(one.rows).toEqual(other.rows);
    expect(one.work).toBeLessThanOrEqual(3 * other.work);
  });
});

describe("a predicate that fails with an error", () => {
  const session = having(
    `CREATE (a:A)-[:R {w: 1}]->()-[:R {w: 1}]->(:B), (a)-[:R {w: 0}]->()-[:R {w: 1}]->(:C)`,
  );
  it.each([
    "p = (:A)-[*]->(b:END)",
    "p = (:A) (()-->()-->())+ (b:END)",
    "p = shortestPath((:A)-[*]->(b:END))",
    "p = (:A)-[*]->(b:END), (:A)-->()-->(b)",
  ])("fails the statement only on a path that matches: %s", (pattern) => {
    const text = `MATCH ${pattern.replace(", ", " MATCH ")} WITH * WHERE all(r IN relationships(p) WHERE 1 / r.w > 0) RETURN count(DISTINCT b)`;
    for (const form of [text, text.replace(" WITH *", "")]) {
      expect(rows(session, form.replace("END", "B"))).toEqual(["1"]);
      expect(() => rows(session, form.replace("END", "C"))).toThrow("division by zero");
    }
  });
});

function randomGraph(random: SeededRandom): string {
  const value = (): string => random.pick(["1", "2", "2", "3", "3", "3", "null"]);
  const nodes = [0, 1, 2, 3, 4, 5].map((id) => `(n${id}:N {id: ${id}, v: ${value()}})`);
  const edges = Array.from(
    { length: random.between(5, 8) },
    (_, id) =>
      `(n${random.between(0, 5)})-[:R {id: ${id}, v: ${value()}}]->(n${random.between(0, 5)})`,
  );
  return `CREATE ${[...nodes, ...edges]}`;
}

function randomQuery(random: SeededRandom): string {
  const arrow = (inside: string): string =>
    random.pick([`-${inside}-`, `-${inside}-`, `-${inside}->`, `<-${inside}-`]);
  const min = random.between(0, 3);
  const max = random.pick([min + 1, min + 2, 4, ""]);
  const ranged = `${arrow("[rs]")}{${min},${max}}`;
  const inner = random.pick(["", "WHERE y.v > 1", "WHERE x.v <= y.v", "WHERE x.v + rs.v > 3"]);
  const group = ` ((x)${arrow("[rs]")}(y) ${inner}){${min},${max}} `;
  const middle = random.pick([
    ranged,
    ranged,
    group,
    group,
    `${ranged}(m)--`,
    `--(m)${group}`,
    " ((x)-[rs]-(y)--()){0,2} ",
  ]);
  const [a, b] = ["a", "b"].map((name) =>
    random.pick([`(${name})`, `(${name} {id: ${random.between(0, 5)}})`]),
  );
  const lists = [
    "rs",
    "relationships(p)",
    "nodes(p)",
    "nodes(p)[1..]",
    "nodes(p)[..-1]",
    "nodes(p)[1..-1]",
  ];
  const predicate = (): string => {
    const list = random.pick(middle.includes("(y)") ? [...lists, "y"] : lists);
    const test = random.pick([
      "e.v > 1",
      "e.v + 0 < 3",
      "e.v >= a.v",
      "e.v <> b.v",
      "e.v > 1 AND e.id % 4 > 0",
      "e IS NOT NULL",
    ]);
    const quantifier = random.pick(["all", "all", "none", "NOT any", "any", "NOT all"]);
    return random.chance(1, 8) ? `NOT o IN ${list}` : `${quantifier}(e IN ${list} WHERE ${test})`;
  };
  const where = random.pick([
    "true",
    predicate(),
    predicate(),
    `${predicate()} AND ${predicate()}`,
  ]);
  const path = `${a}${middle}${b}`;
  const distinct = "RETURN DISTINCT a.id, b.id";
  const all = "RETURN a.id, b.id, [r IN relationships(p) | r.id], size(rs)";
  const forms = [
    `MATCH p = ${path} WHERE ${where} ${distinct}`,
    `MATCH p = ${path} WHERE ${where} ${distinct}`,
    `MATCH ${a}, ${b} OPTIONAL MATCH p = (a)${middle}(b) WHERE ${where} ${distinct}, rs IS NULL`,
    `MATCH ${a}, ${b} WHERE EXISTS { MATCH p = (a)${middle}(b) WHERE ${where} } ${distinct}`,
    `MATCH p = ${path} WITH * WHERE ${where} ${all}`,
    `MATCH ALL SHORTEST (p = ${path} WHERE ${where}) ${all}`,
    `MATCH p = ALL SHORTEST ${path} WHERE ${where} ${all}`,
    `MATCH ANY SHORTEST (p = ${path} WHERE ${where}) RETURN a.id, b.id, length(p)`,
  ];
  if (middle === ranged)
    forms.push(
      `MATCH ${a}, ${b} MATCH p = shortestPath((a)${arrow(`[rs*${min}..${max}]`)}(b)) WHERE ${where} RETURN a.id, b.id, length(p)`,
    );
  return `MATCH (o {id: 3}) ${random.pick(forms)}`;
}

const seeds = Array.from({ length: runsOf(120) }, (_, at) => at + 1);

it.each(seeds)("CY-62 a pruned search equals the enumeration of all paths, seed %i", (seed) => {
  const random = seededRandom(seed);
  const graph = randomGraph(random);
  const session = having(graph);
  const plain = withoutRules(session, "path-predicates", "single-hop-groups", "pruning-expand");
  for (let count = 0; count < 25; count += 1) {
    const text = randomQuery(random);
    expect(measure(session, text).rows.toSorted(), `${graph}\n${text}`).toEqual(
      measure(plain, text).rows.toSorted(),
    );
  }
});
