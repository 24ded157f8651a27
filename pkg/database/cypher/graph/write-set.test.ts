import { describe, expect, it } from "vitest";
import { Session } from "../../../../test/support/cypher/session.ts";
import { TestGraph } from "../../../../test/support/cypher/test-graph.ts";
import type { Value } from "../../../storage/values/index.ts";
import { CypherEngine, WriteSet } from "../index.ts";
import { CYPHER_LIMITS } from "../limits.ts";

const map = (entries: Readonly<Record<string, Value>>) => new Map(Object.entries(entries));

/** An open transaction on nodes n0, n1 and so on, which all have version 2. */
function begin(count: number) {
  const graph = new TestGraph();
  const ids = Array.from({ length: count }, (_, v) => v);
  for (let from = 0; from < count; from += 50_000) {
    const part = ids.slice(from, from + 50_000);
    graph.apply(
      part.map((v) => ({ op: "put_node", id: `n${v}`, labels: ["N"], properties: { v } })),
    );
  }
  const session = new Session(new CypherEngine(), graph);
  const writeSet = new WriteSet(graph.source);
  const run = (query: string) => {
    const execution = session.engine.prepare(query).start(session.context(new Map(), writeSet));
    const rows: (readonly Value[])[] = [];
    for (let step = execution.advance(); step !== "end"; step = execution.advance())
      if (step === "row") rows.push(execution.row);
    return rows;
  };
  const writeConcurrently = (id: string, properties: Record<string, number>) => {
    graph.apply([{ op: "patch_node", id, properties }]);
    writeSet.rebase(graph.source);
  };
  return { writeSet, run, writeConcurrently };
}

describe("a write set", () => {
  it("merges its writes into scans of several pages", () => {
    const { run } = begin(40);
    run("CREATE (:N {v: 100}), (:M {v: 101})");
    run("MATCH (n {v: 7}) DELETE n");
    run("MATCH (n {v: 28}) REMOVE n:N");
    const values = (pattern: string) => run(`MATCH ${pattern} RETURN n.v ORDER BY n.v`).flat();
    const stored = Array.from({ length: 40 }, (_, v) => v).filter((v) => v !== 7);
    expect(values("(n)")).toEqual([...stored, 100, 101]);
    expect(values("(n:N)")).toEqual([...stored.filter((v) => v !== 28), 100]);
  });

  it("queries return the same rows for committed and uncommitted data", () => {
    const engine = new CypherEngine();
    const setup = [
      "UNWIND range(1, 30) AS i CREATE (:P {i: i, k: i % 3})",
      "MATCH (a:P), (b:P) WHERE b.i = a.i + 1 OR b.i = a.i * 2 CREATE (a)-[:R {w: a.i}]->(b)",
      "MATCH (p:P) WHERE p.i % 7 = 0 DETACH DELETE p",
      "MATCH (p:P {k: 1}) SET p:Q, p.k = 5",
    ];
    const committed = new Session(engine);
    committed.graph.addIndex("P", "k");
    const written = new Session(engine);
    written.graph.addIndex("P", "k");
    const writeSet = new WriteSet(written.graph.source);
    for (const statement of setup) {
      committed.run(statement);
      const execution = engine.prepare(statement).start(written.context(new Map(), writeSet));
      while (execution.advance() !== "end");
    }
    for (const query of [
      "MATCH (p:P {k: 5}) RETURN p.i ORDER BY p.i",
      "MATCH (q:Q)-[r]-(p:P) RETURN q.i, r.w, p.i ORDER BY q.i, r.w, p.i",
      "MATCH (p:P {i: 1})-[:R*1..4]->(q) RETURN count(*), count(DISTINCT q)",
      "MATCH (p:P) RETURN count(*)",
      "MATCH ()-[r:R]->() RETURN sum(r.w), count(r)",
    ]) {
      const execution = engine.prepare(query).start(written.context(new Map(), writeSet));
      const rows: (readonly Value[])[] = [];
      for (let step = execution.advance(); step !== "end"; step = execution.advance()) {
        if (step === "row") rows.push(execution.row);
      }
      expect(rows, query).toEqual(committed.run(query).rows);
      expect(rows.length, query).toBeGreaterThan(0);
    }
  });

  it("lists net changes only", () => {
    const { writeSet, run } = begin(5);
    run("MATCH (n {v: 0}) SET n.v = 9, n.x = 1, n:M");
    run("MATCH (n {v: 1}) SET n._lock = true REMOVE n._lock");
    run("MATCH (n {v: 2}) DELETE n");
    run("CREATE (n:N) DELETE n");
    run("CREATE (n:N {a: 1}) SET n.b = 2");
    const { nodes } = writeSet.changes();
    expect(nodes.changed).toEqual([
      { id: "n0", properties: map({ v: 9, x: 1 }), labelsAdded: ["M"], labelsRemoved: [] },
    ]);
    expect(nodes.touched).toEqual(["n1"]);
    expect(nodes.deleted).toEqual(["n2"]);
    expect(nodes.created.map(({ properties }) => properties)).toEqual([map({ a: 1, b: 2 })]);
  });

  it("CY-42 a write rests on the version at which the entity's content was first read", () => {
    const { writeSet, run, writeConcurrently } = begin(3);
    run("MATCH (n) WHERE elementId(n) = 'n0' CREATE (n)-[:R]->(:X)");
    run("MATCH (n) WHERE elementId(n) = 'n1' RETURN n.v");
    writeConcurrently("n0", { v: 10 });
    writeConcurrently("n1", { v: 11 });
    run("MATCH (n) WHERE elementId(n) IN ['n0', 'n1'] SET n.w = 1");
    expect(Object.fromEntries(writeSet.readSet)).toEqual({
      "n:n0": { version: 3 },
      "n:n1": { version: 2 },
    });
  });

  it("CY-42 reads beyond the size of the read set still count", () => {
    const last = `n${CYPHER_LIMITS.readSetMax}`;
    const { writeSet, run, writeConcurrently } = begin(CYPHER_LIMITS.readSetMax + 1);
    run("MATCH (n:N) RETURN sum(n.v)");
    writeConcurrently(last, { v: -1 });
    run(`MATCH (n) WHERE elementId(n) = '${last}' SET n.w = 1`);
    const { base } = writeSet.entries.nodes.get(last) ?? {};
    expect(writeSet.readSet.get(`n:${last}`)?.version).toBeLessThan(base?.version ?? 0);
  }, 60_000);

  it("CY-43 undoes one statement and rebases the others onto a newer snapshot", () => {
    const { writeSet, run, writeConcurrently } = begin(3);
    const all = () => run("MATCH (n:N) RETURN properties(n) ORDER BY elementId(n)").flat();
    run("MATCH (n {v: 0}) SET n.mine = 1");
    const mark = writeSet.mark();
    run("MATCH (a {v: 0}), (b {v: 1}) CREATE (:N) SET a.mine = 2, a.v = null DELETE b");
    writeSet.undoTo(mark);
    expect(all()).toEqual([map({ v: 0, mine: 1 }), map({ v: 1 }), map({ v: 2 })]);
    writeConcurrently("n0", { theirs: 3, v: 7 });
    expect(all()[0]).toEqual(map({ theirs: 3, v: 7, mine: 1 }));
    expect(writeSet.source.node("n0")?.properties).not.toContain("mine");
  });
});
