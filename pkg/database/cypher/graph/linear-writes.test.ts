import { describe, expect, it } from "vitest";
import { Session } from "../../../../test/support/cypher/session.ts";
import { measure, sampleGraph } from "../../../../test/support/cypher/work.ts";
import { WRITE_FORMS, WRITE_SERIES } from "../../../../test/support/cypher/write-forms.ts";
import { CypherEngine, WriteSet } from "../index.ts";

const SMALL = 100;
const LARGE = 10 * SMALL;

const graphs = new Map<string, Session>();

function graphOf(size: number, hasSchema: boolean): Session {
  const name = `${size} ${hasSchema}`;
  if (!graphs.has(name)) graphs.set(name, sampleGraph(size, { hasSchema }));
  return graphs.get(name) as Session;
}

function expectLinear(workOf: (size: number) => number): void {
  const small = workOf(SMALL);
  expect(small).toBeGreaterThanOrEqual(SMALL);
  expect(workOf(LARGE) / small).toBeLessThanOrEqual(15);
}

describe.each([true, false])("CY-61 ten times the rows, with indexes: %s", (hasSchema) => {
  it.each(WRITE_FORMS)("%s", (text) => {
    expectLinear((n) => measure(graphOf(n, hasSchema), text, { n }).work);
  });

  // Without an index, one statement that looks for a stored node scans its label.
  const series = WRITE_SERIES.filter((text) => hasSchema || !text.includes("(p:P"));
  it.each(series)("in one transaction: %s", (text) => {
    expectLinear((n) => {
      const session = graphOf(n, hasSchema);
      const writeSet = new WriteSet(session.graph.source);
      let work = 0;
      for (let i = 0; i < n; i += 1) work += measure(session, text, { i }, writeSet).work;
      return work;
    });
  });
});

it("CY-61 MERGE without an index is linear in batches", () => {
  const text = `UNWIND range(1, $n) AS i
    CALL (i) { MERGE (:N {id: i % ($n / 2)}) } IN TRANSACTIONS OF 10 ROWS`;
  expectLinear((n) => {
    const session = new Session(new CypherEngine());
    const { work } = measure(session, text, { n });
    expect(measure(session, "MATCH (n:N) RETURN count(n)").rows).toEqual([`${n / 2}`]);
    return work;
  });
});

it("CY-43 a rebase reads only what other transactions have changed", () => {
  const session = sampleGraph(200);
  const writeSet = new WriteSet(session.graph.source);
  measure(session, "MATCH (p:P) SET p.z = 1", {}, writeSet);
  session.run("MATCH (p:P) WHERE p.id < 3 SET p.theirs = p.id");
  expect(measure(session, "RETURN 1", {}, writeSet).work).toBeLessThan(10);
  const text = "MATCH (p:P {z: 1}) RETURN collect(p.theirs)";
  expect(measure(session, text, {}, writeSet).rows).toEqual(["[0, 1, 2]"]);
});

it.each([
  [
    "UNWIND range(1, 500) AS i MERGE (:K {a: 1, b: i})",
    "UNWIND range(1, 500) AS i MERGE (:P {id: -i})",
  ],
  [
    "MATCH (h:H {id: 2}), (p:P) MERGE (h)-[:X]->(p)",
    "MATCH (h:H {id: 2}), (p:P) MERGE (p)<-[:X]-(h)",
  ],
  [
    "MATCH (p:P) WHERE p.name IN $names RETURN count(p)",
    "UNWIND $names AS name MATCH (p:P {name: name}) RETURN count(p)",
  ],
  [
    "MATCH (p:P) WHERE p.id < 500 WITH collect(p) AS l UNWIND l AS a MATCH (a)-[r:KNOWS]-(b) WHERE b IN l RETURN count(r)",
    "MATCH (a:P) WHERE a.id < 500 MATCH (a)-[r:KNOWS]-(b:P) WHERE b.id < 500 RETURN count(r)",
  ],
  [
    "MATCH (p:P) WHERE p.u IN [x IN range(0, 499) | 2 * x] RETURN count(p)",
    "MATCH (p:P) WHERE p.u % 2 = 0 RETURN count(p)",
  ],
])("%s costs at most 3 times its equivalent", (text, equivalent) => {
  const names = Array.from({ length: 600 }, (_, at) => `name${at}`);
  const one = measure(graphOf(LARGE, true), text, { names });
  const other = measure(graphOf(LARGE, true), equivalent, { names });
  expect(one.rows).toEqual(other.rows);
  expect(one.work).toBeLessThanOrEqual(3 * other.work);
});
