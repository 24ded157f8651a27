import { describe, expect, it } from "vitest";
import { MemoryGraph } from "../../../test/support/cypher/memory-graph.js";
import { Session } from "../../../test/support/cypher/session.js";
import { type NodeValue, parseStoredMap, type Value } from "../../values/index.js";
import { CypherEngine, Draft } from "../index.js";

const map = (entries: Readonly<Record<string, Value>>) => new Map(Object.entries(entries));

function graphOf(count: number): MemoryGraph {
  const graph = new MemoryGraph();
  for (let at = 0; at < count; at += 1) graph.putNode(`n${at}`, ["N"], `{"v":${at}}`);
  return graph;
}

function allIds(read: (after: string | undefined) => ReturnType<Draft["nodes"]>): string[] {
  const ids: string[] = [];
  let after: string | undefined;
  do {
    const page = read(after);
    ids.push(...page.things.map(({ id }) => id));
    after = page.after;
  } while (after !== undefined);
  return ids;
}

describe("a write set", () => {
  it("CY-40 merges its writes into every page", () => {
    const draft = new Draft(graphOf(20));
    draft.createNode("n05", ["N"], map({ v: 3 }));
    draft.createNode("zz", ["M"], map({}));
    draft.deleteNode(draft.node("n7") as NodeValue);
    draft.patchNode(draft.node("n8") as NodeValue, map({}), new Map([["N", false]]));
    const expected = graphOf(20)
      .nodes({ limit: 100 })
      .map(({ id }) => id)
      .filter((id) => id !== "n7");
    for (const limit of [1, 3, 100]) {
      expect(allIds((after) => draft.nodes(after, limit))).toEqual(
        [...expected, "n05", "zz"].sort(),
      );
      expect(allIds((after) => draft.nodesByLabel("N", after, limit))).toEqual(
        [...expected, "n05"].filter((id) => id !== "n8").sort(),
      );
    }
  });

  it("CY-40 queries return the same rows for committed and uncommitted data", () => {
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
    const draft = new Draft(written.graph);
    for (const statement of setup) {
      committed.run(statement);
      const execution = engine.prepare(statement).start(written.context(new Map(), draft));
      while (execution.advance() !== "end");
    }
    for (const query of [
      "MATCH (p:P {k: 5}) RETURN p.i",
      "MATCH (q:Q)-[r]-(p:P) RETURN q.i, r.w, p.i ORDER BY q.i, r.w, p.i",
      "MATCH (p:P {i: 1})-[:R*1..4]->(q) RETURN count(*), count(DISTINCT q)",
      "MATCH (p:P) RETURN count(*)",
      "MATCH ()-[r:R]->() RETURN sum(r.w), count(r)",
    ]) {
      const execution = engine.prepare(query).start(written.context(new Map(), draft));
      const rows: (readonly Value[])[] = [];
      for (let step = execution.advance(); step !== "end"; step = execution.advance()) {
        if (step === "row") rows.push(execution.row);
      }
      expect(rows, query).toEqual(committed.run(query).rows);
      expect(rows.length, query).toBeGreaterThan(0);
    }
  });

  it("CY-41 lists net changes only", () => {
    const draft = new Draft(graphOf(5));
    const node = (id: string) => draft.node(id) as NodeValue;
    draft.patchNode(node("n0"), map({ v: 9, x: 1 }), new Map([["M", true]]));
    draft.patchNode(node("n1"), map({ _lock: true }));
    draft.patchNode(node("n1"), map({ _lock: null }));
    draft.deleteNode(node("n2"));
    draft.deleteNode(draft.createNode("gone", ["N"], map({})));
    const made = draft.createNode("new", ["N"], map({ a: 1 }));
    draft.patchNode(made, map({ b: 2 }));
    const { nodes } = draft.changes();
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
    const draft = new Draft(session.graph);
    const run = (query: string) => {
      const execution = session.engine.prepare(query).start(session.context(new Map(), draft));
      while (execution.advance() !== "end");
    };
    run("MATCH (n) WHERE elementId(n) = 'n0' CREATE (n)-[:R]->(:X)");
    expect(draft.seen.get("n:n0")).toEqual({ version: 0, read: false });
    run("MATCH (n) WHERE elementId(n) = 'n1' SET n.v = n.v + 1");
    expect(draft.seen.get("n:n1")?.read).toBe(true);
    expect(draft.seen.has("n:n2")).toBe(false);
    expect(new Draft(session.graph, { tracking: false }).seen.size).toBe(0);
  });

  it("CY-43 undoes one statement and rebases the others onto a newer snapshot", () => {
    const older = graphOf(3);
    const draft = new Draft(older);
    draft.patchNode(draft.node("n0") as NodeValue, map({ mine: 1 }));
    const mark = draft.mark();
    draft.createNode("x", ["N"], map({}));
    draft.patchNode(draft.node("n0") as NodeValue, map({ mine: 2, v: null }));
    draft.deleteNode(draft.node("n1") as NodeValue);
    draft.undoTo(mark);
    expect(draft.node("x")).toBeUndefined();
    expect(allIds((after) => draft.nodes(after, 10))).toEqual(["n0", "n1", "n2"]);
    expect(draft.node("n0")?.properties).toEqual(map({ v: 0, mine: 1 }));
    const newer = graphOf(3);
    newer.putNode("n0", ["N"], '{"theirs":3,"v":7}');
    draft.moveTo(newer);
    expect(draft.node("n0")?.properties).toEqual(map({ theirs: 3, v: 7, mine: 1 }));
    expect(parseStoredMap(newer.node("n0")?.properties ?? "{}").has("mine")).toBe(false);
  });
});
