import { describe, expect, it } from "vitest";
import { MemoryGraph } from "../../../test/support/cypher/memory-graph.js";
import { Session } from "../../../test/support/cypher/session.js";
import { type NodeValue, parseStoredMap, type Value } from "../../values/index.js";
import { CypherEngine, WriteSet } from "../index.js";

const map = (entries: Readonly<Record<string, Value>>) => new Map(Object.entries(entries));

function graphOf(count: number): MemoryGraph {
  const graph = new MemoryGraph();
  for (let at = 0; at < count; at += 1) graph.putNode(`n${at}`, ["N"], `{"v":${at}}`);
  return graph;
}

function allIds(read: (after: string | undefined) => ReturnType<WriteSet["nodes"]>): string[] {
  const ids: string[] = [];
  let after: string | undefined;
  do {
    const page = read(after);
    ids.push(...page.items.map(({ id }) => id));
    after = page.after;
  } while (after !== undefined);
  return ids;
}

describe("a write set", () => {
  it("merges its writes into every page", () => {
    const writeSet = new WriteSet(graphOf(20));
    writeSet.createNode("n05", ["N"], map({ v: 3 }));
    writeSet.createNode("zz", ["M"], map({}));
    writeSet.deleteNode(writeSet.node("n7") as NodeValue);
    writeSet.patchNode(writeSet.node("n8") as NodeValue, map({}), new Map([["N", false]]));
    const expected = graphOf(20)
      .nodes({ limit: 100 })
      .map(({ id }) => id)
      .filter((id) => id !== "n7");
    for (const limit of [1, 3, 100]) {
      expect(allIds((after) => writeSet.nodes(after, limit))).toEqual(
        [...expected, "n05", "zz"].sort(),
      );
      expect(allIds((after) => writeSet.nodesByLabel("N", after, limit))).toEqual(
        [...expected, "n05"].filter((id) => id !== "n8").sort(),
      );
    }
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
    const writeSet = new WriteSet(written.graph);
    for (const statement of setup) {
      committed.run(statement);
      const execution = engine.prepare(statement).start(written.context(new Map(), writeSet));
      while (execution.advance() !== "end");
    }
    for (const query of [
      "MATCH (p:P {k: 5}) RETURN p.i",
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
    const writeSet = new WriteSet(graphOf(5));
    const node = (id: string) => writeSet.node(id) as NodeValue;
    writeSet.patchNode(node("n0"), map({ v: 9, x: 1 }), new Map([["M", true]]));
    writeSet.patchNode(node("n1"), map({ _lock: true }));
    writeSet.patchNode(node("n1"), map({ _lock: null }));
    writeSet.deleteNode(node("n2"));
    writeSet.deleteNode(writeSet.createNode("gone", ["N"], map({})));
    const made = writeSet.createNode("new", ["N"], map({ a: 1 }));
    writeSet.patchNode(made, map({ b: 2 }));
    const { nodes } = writeSet.changes();
    expect(nodes.changed).toEqual([
      { id: "n0", properties: map({ v: 9, x: 1 }), labelsAdded: ["M"], labelsRemoved: [] },
    ]);
    expect(nodes.touched).toEqual(["n1"]);
    expect(nodes.deleted).toEqual(["n2"]);
    expect(nodes.created.map(({ id, properties }) => [id, properties])).toEqual([
      ["new", map({ a: 1, b: 2 })],
    ]);
  });

  it("CY-42 tracks the read set, and whether an entity's content was read", () => {
    const session = new Session(new CypherEngine(), graphOf(3));
    const writeSet = new WriteSet(session.graph);
    const run = (query: string) => {
      const execution = session.engine.prepare(query).start(session.context(new Map(), writeSet));
      while (execution.advance() !== "end");
    };
    run("MATCH (n) WHERE elementId(n) = 'n0' CREATE (n)-[:R]->(:X)");
    expect(writeSet.readSet.get("n:n0")).toEqual({ version: 0, read: false });
    run("MATCH (n) WHERE elementId(n) = 'n1' SET n.v = n.v + 1");
    expect(writeSet.readSet.get("n:n1")?.read).toBe(true);
    expect(writeSet.readSet.has("n:n2")).toBe(false);
    expect(new WriteSet(session.graph, { tracking: false }).readSet.size).toBe(0);
  });

  it("CY-43 undoes one statement and rebases the others onto a newer snapshot", () => {
    const older = graphOf(3);
    const writeSet = new WriteSet(older);
    writeSet.patchNode(writeSet.node("n0") as NodeValue, map({ mine: 1 }));
    const mark = writeSet.mark();
    writeSet.createNode("x", ["N"], map({}));
    writeSet.patchNode(writeSet.node("n0") as NodeValue, map({ mine: 2, v: null }));
    writeSet.deleteNode(writeSet.node("n1") as NodeValue);
    writeSet.undoTo(mark);
    expect(writeSet.node("x")).toBeUndefined();
    expect(allIds((after) => writeSet.nodes(after, 10))).toEqual(["n0", "n1", "n2"]);
    expect(writeSet.node("n0")?.properties).toEqual(map({ v: 0, mine: 1 }));
    const newer = graphOf(3);
    newer.putNode("n0", ["N"], '{"theirs":3,"v":7}');
    writeSet.rebase(newer);
    expect(writeSet.node("n0")?.properties).toEqual(map({ theirs: 3, v: 7, mine: 1 }));
    expect(parseStoredMap(newer.node("n0")?.properties ?? "{}").has("mine")).toBe(false);
  });
});
