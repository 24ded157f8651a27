import { describe, expect, it } from "vitest";
import { Session } from "../../../../test/support/cypher/session.ts";
import { TestGraph } from "../../../../test/support/cypher/test-graph.ts";
import { byteBudget } from "../../../base/index.ts";
import { CypherEngine } from "../index.ts";

const MIB = 2 ** 20;
const engine = new CypherEngine();
const graph = new TestGraph();
new Session(engine, graph).run("UNWIND range(1, 600) AS i CREATE (:P {i: i})");

function limited(totalBytes = 64 * MIB) {
  const total = byteBudget(totalBytes);
  const session = new Session(engine, graph, {
    memory: { queryBytesMax: 8 * MIB, total },
    changesMax: 500,
  });
  return { session, total, isFree: () => total.reserve(totalBytes) && !total.reserve(1) };
}

const PAIRS = "UNWIND range(1, 12000) AS a UNWIND range(1, 12000) AS b";

describe("CY-49 memory budgets", () => {
  it.each([
    `${PAIRS} RETURN size(collect(b))`,
    `${PAIRS} RETURN a, b ORDER BY b`,
    `${PAIRS} WITH DISTINCT a, b RETURN count(*)`,
    `${PAIRS} RETURN a, b, count(*)`,
    `${PAIRS} RETURN count(DISTINCT a * 12000 + b)`,
    `${PAIRS} RETURN percentileCont(b, 0.5)`,
    `${PAIRS} CALL (a, b) { MERGE (:P {i: a}) }`,
    `RETURN COLLECT { ${PAIRS} RETURN b }`,
    "UNWIND range(1, 100) AS i RETURN size(collect(range(1, 500000)))",
    "RETURN size(range(1, 9000000))",
    "RETURN size([i IN range(1, 1000) | range(1, 900)] + [i IN range(1, 9000) | range(1, 900)])",
    "RETURN size(reduce(l = [1], i IN range(1, 60) | l + l))",
    "RETURN size(reduce(s = 'x', i IN range(1, 28) | s + s))",
    "RETURN size(reduce(l = [], i IN range(1, 900) | l + [range(1, 100000)]))",
    "RETURN {a: range(1, 600000), b: range(1, 600000)}",
    "WITH range(1, 600000) AS a WITH a, range(1, 600000) AS b RETURN size(a) + size(b)",
    "WITH reduce(s = 'x', i IN range(1, 14) | s + s) AS s RETURN size(replace(s, 'x', s))",
    "WITH reduce(s = 'x,', i IN range(1, 20) | s + s) AS s RETURN size(split(s, ','))",
    "MATCH (a:P), (b:P), (c:P) RETURN size(collect([a, b, c]))",
    "UNWIND range(1, 400) AS i CREATE ({list: range(1, 10000)})",
  ])("stop %s, and get everything back", (query) => {
    const { session, isFree } = limited();
    expect(() => session.run(query)).toThrow(
      /more than 8 MiB of memory.*NORNICDB_QUERY_MEMORY_BYTES/,
    );
    expect(isFree()).toBe(true);
  });

  it.each([
    [
      "UNWIND range(1, 1000) AS a UNWIND range(1, 1000) AS b RETURN b ORDER BY a DESC, b DESC LIMIT 1",
      1000,
    ],
    [
      "WITH range(1, 100000) AS l UNWIND range(1, 5000) AS i WITH l, i ORDER BY i DESC RETURN max(l[i])",
      5001,
    ],
    [
      "UNWIND range(1, 300) AS i CALL (i) { UNWIND range(1, 5000) AS j RETURN size(collect(j)) AS n } RETURN sum(n)",
      1_500_000,
    ],
    ["UNWIND range(1, 200) AS i WITH range(1, 100000) AS l RETURN sum(size(l))", 20_000_000],
  ])("count only what is held at one time: %s", (query, value) => {
    expect(limited().session.run(query).rows).toEqual([[value]]);
  });

  it("fail only the query that exceeds the total, never a small one", () => {
    const { session, total } = limited(4 * MIB);
    const large = engine
      .prepare("UNWIND range(1, 200000) AS i RETURN i ORDER BY i LIMIT 15000")
      .start(session.context(new Map()));
    while (large.advance() !== "row");
    const medium = "UNWIND range(1, 150000) AS i RETURN size(collect(i))";
    while (total.reserve(MIB));
    expect(() => session.run(medium)).toThrow("NORNICDB_QUERY_MEMORY_TOTAL_BYTES");
    expect(session.run("UNWIND range(1, 1000) AS i RETURN size(collect(i))").rows).toEqual([
      [1000],
    ]);
    expect(large.advance()).toBe("row");
  });
});

describe("CY-50 the limit of changes", () => {
  it.each([
    "MATCH (a:P), (b:P), (c:P), (d:P) CREATE (a)-[:X]->(b)",
    `${PAIRS} CREATE ()`,
    "UNWIND range(1, 600) AS i MERGE (:Q {i: i})",
    "MATCH (p:P) SET p.x = 1",
  ])("stops %s as the changes accumulate", (query) => {
    expect(() => limited().session.run(query)).toThrow(
      /changes more than 500 entities.*IN TRANSACTIONS/,
    );
  });

  it("does not count what the statement creates and deletes again", () => {
    expect(
      limited().session.run("UNWIND range(1, 600) AS i CREATE (n) DELETE n RETURN count(*)").rows,
    ).toEqual([[600]]);
  });

  it("rejects emptying a large graph before any deletion, with statements that work", () => {
    const session = new Session(engine, new TestGraph(), { changesMax: 1_500 });
    for (const _ of [1, 2, 3, 4])
      session.run("MERGE (h:Hub) WITH h UNWIND range(1, 700) AS i CREATE (h)-[:R]->()");
    const context = session.context(new Map());
    const execution = engine.prepare("MATCH (n) DETACH DELETE n").start(context);
    let message = "";
    try {
      while (execution.advance() !== "end");
    } catch (error) {
      ({ message } = error as Error);
    }
    expect(context.writeSet.isClean).toBe(true);
    const statements = message.match(/MATCH .*? IN TRANSACTIONS/g) ?? [];
    expect(statements).toHaveLength(2);
    for (const statement of statements) session.run(statement);
    expect(session.run("MATCH (n) RETURN count(n)").rows).toEqual([[0]]);
  });
});

it.each([
  ["memory", "UNWIND range(1, 150) AS i CALL (i) { CREATE ({list: range(1, 10000)}) }"],
  ["entities", "UNWIND range(1, 600) AS i CALL (i) { CREATE () }"],
])("a batch that exceeds the limit of %s advises smaller batches, which work", (limit, query) => {
  const memory = { queryBytesMax: 8 * MIB, total: byteBudget(64 * MIB) };
  const session = new Session(engine, new TestGraph(), { memory, changesMax: 500 });
  expect(() => session.run(`${query} IN TRANSACTIONS OF 10000 ROWS`)).toThrow(
    new RegExp(`${limit}.*smaller batches`),
  );
  session.run(`${query} IN TRANSACTIONS OF 10 ROWS`);
});
