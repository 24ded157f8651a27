import { describe, expect, it } from "vitest";
import { renderPlan } from "../../../test/support/cypher/plan-text.ts";
import { Session } from "../../../test/support/cypher/session.ts";
import { canonical } from "../../../test/support/cypher/tck-values.ts";
import type { Value } from "../../storage/values/index.ts";
import { CypherEngine, CypherError, type PlanStep, type Procedure, WriteSet } from "./index.ts";
import { CYPHER_LIMITS } from "./limits.ts";

const engine = new CypherEngine();

const text = (rows: readonly (readonly Value[])[]) =>
  rows.map((row) => row.map((value) => canonical(value)).join(" | "));

describe("execution", () => {
  it("CY-23 excessive nesting or length gives a query error, not a stack overflow", () => {
    const failure = (query: string) => {
      try {
        engine.prepare(query);
        return "prepared";
      } catch (error) {
        return error instanceof CypherError ? error.kind : error;
      }
    };
    expect(failure(`RETURN ${"(".repeat(5000)}1${")".repeat(5000)}`)).toBe("SyntaxError");
    expect(failure(`RETURN ${"[".repeat(150)}1${"]".repeat(150)}`)).toBe("prepared");
    expect(failure(`RETURN ${Array(50_000).fill("1").join(" + ")}`)).toBe("SyntaxError");
    expect(failure(`RETURN [${Array(20_000).fill("1").join(", ")}]`)).toBe("prepared");
  });

  it("CY-30 a query yields regularly and can be closed at any yield point", () => {
    const session = new Session(engine);
    const steps = 100 * CYPHER_LIMITS.stepsPerPause;
    const { pauses } = session.run(`UNWIND range(1, ${steps}) AS x WITH x WHERE x < 0 RETURN x`);
    expect(pauses).toBeGreaterThanOrEqual(100);
    const execution = engine
      .prepare("UNWIND range(1, 1000000) AS x RETURN max(x)")
      .start(session.context(new Map()));
    expect(execution.advance()).toBe("pause");
    execution.close();
    expect(execution.advance()).toBe("end");
  });

  it.each([
    "MATCH (a:K {i: 1}) RETURN COUNT { (a)-[*]-() }",
    "MATCH (a:K {i: 1}) RETURN size([p = (a)-[*]-() | length(p)])",
    "WITH range(1, 200000) AS l RETURN size([x IN l WHERE any(y IN l WHERE y = -x)])",
    "WITH range(1, 200000) AS l RETURN size([x IN l WHERE x IN l])",
    "WITH range(1, 200000) AS l RETURN reduce(a = 0, x IN l | reduce(b = a, y IN l | b + 1))",
  ])("CY-30 a long expression reaches checkpoints: %s", (query) => {
    const session = new Session(engine);
    session.run("UNWIND range(1, 12) AS i CREATE (:K {i: i})");
    session.run("MATCH (a:K), (b:K) WHERE a.i < b.i CREATE (a)-[:R]->(b)");
    // More than one per 1,000 items of the outer list, so the inner work must count too.
    let checkpoints = 300;
    const checkCancelled = () => {
      if (--checkpoints === 0) throw new Error("cancelled");
    };
    const context = { ...session.context(new Map()), checkCancelled };
    const execution = engine.prepare(query).start(context);
    expect(() => {
      while (execution.advance() !== "end") checkCancelled();
    }).toThrow("cancelled");
  });

  it("CY-30 a long expression checks for cancellation", () => {
    const cancelled = new CypherError("Cancelled", "Cancelled", "cancelled");
    const session = new Session(engine, undefined, {
      checkCancelled: () => {
        throw cancelled;
      },
    });
    expect(() => session.run("RETURN [x IN range(1, 100000) | x]")).toThrow(cancelled);
  });

  it("CY-31 an index changes the access path, not the rows", () => {
    const build = (isIndexed: boolean) => {
      const session = new Session(engine);
      if (isIndexed) session.graph.addIndex("P", "k");
      session.run(
        "UNWIND range(0, 99) AS i CREATE (p:P {k: i % 10, i: i}) WITH collect(p) AS ps UNWIND range(0, 98) AS i WITH ps[i] AS a, ps[i + 1] AS b CREATE (a)-[:N]->(b)",
      );
      session.run("MATCH (p:P {i: 42}) SET p.k = 1.0");
      return session;
    };
    const [indexed, plain] = [build(true), build(false)];
    const id = text(plain.run("MATCH (p:P {i: 7}) RETURN elementId(p)").rows)[0];
    for (const query of [
      "MATCH (p:P {k: 1}) RETURN p.i",
      "MATCH (p:P) WHERE p.k IN [1, 2, 1, null] RETURN p.i ORDER BY p.i",
      "MATCH (a:P)-[:N]->(b:P) WHERE 3 = b.k AND a.i > 20 RETURN a.i, b.i ORDER BY a.i",
      "UNWIND [1, 2] AS x MATCH (p:P {k: x}) RETURN x, count(p)",
      "MATCH (p:P {k: null}) RETURN p",
      "MATCH (a:P) MATCH (b:P {k: a}) RETURN b",
      `MATCH (p) WHERE elementId(p) = ${id} RETURN p.i`,
      `MATCH (a)-[r]->(b) WHERE id(a) = toInteger(${id}) RETURN b.i`,
    ]) {
      const rows = text(indexed.run(query).rows);
      expect(rows, query).toEqual(text(plain.run(query).rows));
    }
    const { plan } = indexed.run("EXPLAIN MATCH (p:P {k: 1}) RETURN p").execution;
    expect(renderPlan(plan)).toContain("NodeIndexSeek");
  });

  it("CY-31 seeks a bound endpoint instead of scanning a hub's relationships", () => {
    const session = new Session(engine);
    session.graph.addIndex("P", "k");
    session.run("CREATE (h:Hub) WITH h UNWIND range(1, 2000) AS i CREATE (h)-[:R]->(:P {k: i})");
    const pauses = (query: string) => {
      const result = session.run(query);
      expect(text(result.rows)).toEqual(["1500"]);
      return result.pauses;
    };
    expect(pauses("MATCH (h:Hub)-[:R]->(p:P {k: 1500}) RETURN p.k")).toBe(0);
    expect(pauses("MATCH (h:Hub) MATCH (h)-->(p:P {k: 1500}) RETURN p.k")).toBe(0);
    const [id = ""] = text(session.run("MATCH (p:P {k: 1500}) RETURN elementId(p)").rows);
    expect(pauses(`MATCH (h:Hub) MATCH (h)-->(p) WHERE elementId(p) = ${id} RETURN p.k`)).toBe(0);
    expect(pauses("MATCH (h:Hub)-[:R]->(p) WHERE p.k = 1500 RETURN p.k")).toBeGreaterThan(0);
  });

  it("batches are committed by the caller, and a refused one is undone", () => {
    const session = new Session(engine);
    const query = engine.prepare(
      `UNWIND [1, 2, 3, 4, 5] AS x
       CALL { WITH x CREATE (:N {x: x}) } IN TRANSACTIONS OF 2 ROWS ON ERROR CONTINUE REPORT STATUS AS s
       RETURN x, s.committed`,
    );
    expect(query.commitsItself).toBe(true);
    const writeSet = new WriteSet(session.graph.source);
    const execution = query.start(session.context(new Map(), writeSet));
    const sizes: number[] = [];
    const found: (readonly Value[])[] = [];
    for (let progress = execution.advance(); progress !== "end"; progress = execution.advance()) {
      if (progress === "row") found.push(execution.row);
      if (progress !== "commit") continue;
      sizes.push(writeSet.changes().nodes.created.length);
      if (sizes.length === 2) execution.commitFailed(new Error("refused"));
      else session.graph.commit(writeSet);
      writeSet.reset(session.graph.source);
    }
    expect(sizes).toEqual([2, 2, 1]);
    expect(text(found)).toEqual(["1 | true", "2 | true", "3 | false", "4 | false", "5 | true"]);
    expect(text(session.run("MATCH (n:N) RETURN n.x").rows)).toEqual(["1", "2", "5"]);
  });

  it("ON ERROR BREAK skips the remaining batches", () => {
    const session = new Session(engine);
    const run = (onError: string) =>
      session.run(
        `UNWIND [1, 0, 2] AS x CALL { WITH x CREATE (:N {x: 4 / x}) } IN TRANSACTIONS OF 1 ROW ${onError}`,
      );
    run("ON ERROR BREAK");
    expect(text(session.run("MATCH (n:N) RETURN n.x").rows)).toEqual(["4"]);
    run("ON ERROR CONTINUE");
    expect(text(session.run("MATCH (n:N) RETURN n.x").rows)).toEqual(["4", "4", "2"]);
    expect(() => run("")).toThrow("division by zero");
  });

  it("returns schema commands to the caller", () => {
    const command = (query: string) => engine.prepare(query).command;
    expect(command("CREATE INDEX people IF NOT EXISTS FOR (p:Person) ON (p.name, p.age)")).toEqual({
      kind: "create-index",
      name: "people",
      ifNotExists: true,
      type: "RANGE",
      entity: "node",
      labels: ["Person"],
      properties: ["name", "age"],
    });
    expect(command("CREATE CONSTRAINT FOR (p:Person) REQUIRE p.email IS UNIQUE")).toMatchObject({
      kind: "create-constraint",
      type: "UNIQUENESS",
      label: "Person",
      properties: ["email"],
    });
    expect(
      command("CREATE CONSTRAINT c FOR ()-[r:KNOWS]-() REQUIRE r.since IS :: DATE"),
    ).toMatchObject({
      type: "PROPERTY_TYPE",
      entity: "relationship",
      propertyType: { name: "DATE" },
    });
    expect(command("DROP CONSTRAINT c IF EXISTS")).toEqual({
      kind: "drop-constraint",
      name: "c",
      ifExists: true,
    });
    expect(() => command("CREATE INDEX FOR (p:Person) ON (q.name)")).toThrow("`q` is not defined");
  });

  it("EXPLAIN shows the plan and runs nothing; PROFILE counts rows", () => {
    const session = new Session(engine);
    session.run("CREATE (:A {v: 1})-[:R]->(:B), (:A {v: 2})");
    const { execution } = session.run("EXPLAIN MATCH (a:A) CREATE (b:C) RETURN b");
    expect(execution.plan).toMatchObject({
      operator: "ProduceResults",
      identifiers: ["b"],
      children: [
        {
          operator: "Create",
          identifiers: ["a", "b"],
          children: [{ operator: "NodeByLabelScan" }],
        },
      ],
    });
    expect(execution.plan).not.toHaveProperty("rows");
    expect(session.graph.source.countNodes("C")).toBe(0);
    const { plan } = session.run("PROFILE MATCH (a:A)-[:R]->(b) RETURN a.v").execution;
    const rowsOf = ({ operator, rows, children: [input] }: PlanStep): string[] => [
      ...(input ? rowsOf(input) : []),
      `${operator} ${rows}`,
    ];
    expect(rowsOf(plan)).toEqual([
      "NodeByLabelScan 2",
      "Expand(All) 1",
      "Projection 1",
      "ProduceResults 1",
    ]);
    const hitsOf = ({ dbHits, children: [input] }: PlanStep): unknown[] =>
      input ? [...hitsOf(input), dbHits] : [dbHits];
    // Two nodes; their two lists with one relationship; one property.
    expect(hitsOf(plan)).toEqual([2, 3, 1, undefined]);
  });

  it("CY-35 the same context gives the same result", () => {
    const run = () =>
      text(
        new Session(engine).run("CREATE (n) RETURN rand(), randomUuid(), datetime(), elementId(n)")
          .rows,
      );
    expect(run()).toEqual(run());
    expect(run()[0]).toContain("2024-05-06T07:08:09.123456789Z");
    const twice = text(
      new Session(engine).run("RETURN datetime() = datetime(), rand() = rand()").rows,
    );
    expect(twice).toEqual(["true | false"]);
  });

  it("procedures take typed arguments", () => {
    const add: Procedure = {
      name: "math.add",
      arguments: [
        { name: "a", type: "FLOAT" },
        { name: "b", type: "INTEGER", default: 10 },
      ],
      columns: [{ name: "sum", type: "FLOAT" }],
      call: ([a = null, b = null]) => [[[a, b]]],
    };
    const session = new Session(new CypherEngine({ procedures: [add] }));
    expect(text(session.run("CALL math.add(1, 2)").rows)).toEqual(["[1.0, 2]"]);
    expect(text(session.run("CALL Math.ADD", new Map([["a", 1.5]])).rows)).toEqual(["[1.5, 10]"]);
    expect(
      text(
        session.run("UNWIND [1, 2] AS x CALL math.add(x) YIELD sum AS s WHERE x > 1 RETURN s").rows,
      ),
    ).toEqual(["[2.0, 10]"]);
    const refused = (query: string) => () => session.run(query);
    expect(refused("CALL math.ad(1)")).toThrow("did you mean math.add?");
    expect(refused("CALL math.add('x')")).toThrow("expected FLOAT but was String");
    expect(refused("CALL math.add(1) YIELD total RETURN total")).toThrow("it has sum");
  });
});
