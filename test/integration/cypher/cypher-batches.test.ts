import { describe, expect, it } from "vitest";
import { type SeededRandom, seededRandom } from "../../../pkg/simulation/seeded-random.ts";
import { useCypherServer } from "../../harness/cypher-server.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { until } from "../../harness/until.ts";
import { repeated } from "../../support/lane-sampling.ts";

const { rows, value, clear, dump, driver, url } = useCypherServer();

describe("a batch sees the batches before it", () => {
  it("QU-30 keeps every increment", async () => {
    await rows("CREATE (:Acc {sum: 0})");
    await rows(`MATCH (a:Acc) UNWIND range(1, 2500) AS i
      CALL { WITH a SET a.sum = a.sum + 1 } IN TRANSACTIONS`);
    expect(await value("MATCH (a:Acc) RETURN a.sum")).toBe(2500);
  });

  it("keeps every label", async () => {
    await rows("CREATE (:Acc {sum: 0})");
    await rows(`MATCH (a:Acc) UNWIND ['x', 'y', 'z'] AS k
      CALL (a, k) { SET a:$(k) } IN TRANSACTIONS OF 1 ROW`);
    expect(await value("MATCH (a:Acc) RETURN labels(a)")).toEqual(["Acc", "x", "y", "z"]);
  });

  it("reads entities again inside lists, maps and paths", async () => {
    await rows("CREATE (:A {n: 0})-[:R {n: 0}]->(:B {n: 0})");
    await rows(`MATCH p = (a:A)-->(b) WITH p, [a] AS list, {b: b} AS map UNWIND range(1, 5) AS i
      CALL (p, list, map) {
        WITH list[0] AS a, map.b AS b, relationships(p)[0] AS r
        SET a.n = a.n + 1, b.n = b.n + 1, r.n = r.n + 1
      } IN TRANSACTIONS OF 2 ROWS`);
    expect(await rows("MATCH (a)-[r]->(b) RETURN a.n, r.n, b.n")).toEqual([[5, 5, 5]]);
  });
});

describe("later clauses see all batches", () => {
  it("in properties, entities and matches", async () => {
    await rows("CREATE (:Acc {sum: 0})");
    const set = "MATCH (a:Acc) CALL (a) { SET a.sum = 7 } IN TRANSACTIONS RETURN a.sum";
    expect(await value(set)).toBe(7);
    const add = `UNWIND [1, 2] AS i
      CALL () { MATCH (a:Acc) SET a.sum = a.sum + 1 RETURN a } IN TRANSACTIONS OF 1 ROW`;
    expect((await rows(`${add} RETURN a`)).map(([a]) => a.properties.sum)).toEqual([9, 9]);
    expect(await rows(`${add} MATCH (b:Acc) RETURN b.sum`)).toEqual([[11], [11]]);
  });

  it("a LIMIT stops no batch", async () => {
    const found = await rows(
      "UNWIND range(1, 2500) AS i CALL (i) { CREATE (:L) } IN TRANSACTIONS RETURN i LIMIT 1",
    );
    expect(found).toEqual([[1]]);
    expect(await value("MATCH (n:L) RETURN count(n)")).toBe(2500);
  });
});

describe("a failed batch", () => {
  it("leaves no counters, and keeps the writes of earlier clauses", async () => {
    await rows("CREATE CONSTRAINT FOR (u:U) REQUIRE u.k IS UNIQUE");
    await rows("CREATE (:U {k: 1})");
    const session = driver().session();
    const { summary } = await session.run(`CREATE (:Job) WITH 1 AS one UNWIND [1, 2] AS k
      CALL (k) { CREATE (:U {k: k}) } IN TRANSACTIONS OF 1 ROW ON ERROR CONTINUE`);
    await session.close();
    expect(await rows("MATCH (n) RETURN labels(n)[0] AS l, n.k AS k ORDER BY l, k")).toEqual([
      ["Job", null],
      ["U", 1],
      ["U", 2],
    ]);
    expect(summary.counters.updates().nodesCreated).toBe(2);
  });

  it("commits nothing from inside an explicit transaction, however deep the call is", async () => {
    const nested = "CALL () { UNWIND [1, 2] AS i CALL () { CREATE (:N) } IN TRANSACTIONS }";
    await expect(driver().executeQuery(nested)).rejects.toThrow("in an implicit transaction");
    expect(await value("MATCH (n) RETURN count(n)")).toBe(0);
  });
});

describe("with concurrent writers", () => {
  /** Runs `meanwhile` after the statement has read its 40 nodes and before it reaches the last ten. */
  async function interleave(body: string, meanwhile: () => Promise<unknown>) {
    await rows("UNWIND range(1, 40) AS i CREATE (:J {i: i, v: 0})");
    const session = driver().session();
    const blocker = await session.beginTransaction();
    await blocker.run("MATCH (n:J {i: 30}) SET n.blocked = true");
    const statement = rows(`MATCH (n:J) WITH n ORDER BY n.i
      CALL (n) { ${body}, n.done = true } IN TRANSACTIONS OF 1 ROW ON ERROR CONTINUE`);
    await until("the first batch commits", () => value("MATCH (n:J {i: 1}) RETURN n.done"));
    await meanwhile();
    await blocker.commit();
    await session.close();
    await statement;
  }

  it("an acknowledged update survives", async () => {
    await interleave("SET n.v = n.v + 1", () => rows("MATCH (n:J {i: 39}) SET n.v = n.v + 100"));
    expect(await value("MATCH (n:J {i: 39}) RETURN n.v")).toBe(101);
  });

  it("an acknowledged label survives", async () => {
    await interleave("SET n:Seen", () => rows("MATCH (n:J {i: 39}) SET n:Other"));
    expect(await value("MATCH (n:J {i: 39}) RETURN labels(n)")).toEqual(["J", "Other", "Seen"]);
  });

  it.each(["SET n.v = n.v + 1", "SET n.seen = true"])(
    "%s revives no deleted node",
    async (body) => {
      await interleave(body, () => rows("MATCH (n:J {i: 40}) DELETE n"));
      expect(await rows("MATCH (n) RETURN count(n), max(n.i), count(n.done)")).toEqual([
        [39, 39, 39],
      ]);
    },
  );

  it("two imports of the same keys both succeed", async () => {
    const merge = `UNWIND range(1, 200) AS i
      CALL (i) { MERGE (:Tag {i: i}) } IN TRANSACTIONS OF 50 ROWS`;
    await Promise.all([rows(merge), rows(merge), rows(merge)]);
    expect(await value("MATCH (t:Tag) RETURN count(t)")).toBe(200);
  });

  it.each([1, 2, 3, 4])("undoes no acknowledged write, seed %i", async (seed) => {
    const random = seededRandom(seed);
    const ids = Array.from({ length: 12 }, (_, at) => `c${at}`);
    for (const id of ids) {
      await httpRequest(`${url()}/nodes/${id}`, "PUT", {
        labels: ["C"],
        properties: { n: 0, batch: 0 },
      });
    }
    const model = new Map(ids.map((id) => [id, { added: 0, labels: ["C"] }]));
    let isRunning = true;
    const writer = (async () => {
      for (let step = 0; isRunning && step < 300; step += 1) {
        const [id, node] = random.pick([...model]);
        const find = "MATCH (n) WHERE elementId(n) = $id";
        const kind = random.below(20);
        if (kind === 0 && model.size > 6) {
          await rows(`${find} DELETE n`, { id });
          model.delete(id);
        } else if (kind < 4) {
          await rows(`${find} SET n:L${step}`, { id });
          node.labels.push(`L${step}`);
        } else if (kind < 12) {
          await rows(`${find} SET n.n = n.n + 1000`, { id });
          node.added += 1000;
        } else {
          const by = { property: "n", by: 1000 };
          expect((await httpRequest(`${url()}/nodes/${id}/increment`, "POST", by)).status).toBe(
            200,
          );
          node.added += 1000;
        }
      }
    })();
    // A batch that touches a deleted node fails atomically, so `batch` counts only committed
    // batches.
    await rows(`MATCH (n:C) UNWIND range(1, 10) AS round WITH n ORDER BY round
      CALL (n) { SET n.n = n.n + 1, n.batch = n.batch + 1, n:Seen }
      IN TRANSACTIONS OF ${seed} ROWS ON ERROR CONTINUE`).finally(() => {
      isRunning = false;
    });
    await writer;
    const found = await rows(`MATCH (n)
      RETURN elementId(n), {added: n.n - n.batch, labels: [l IN labels(n) WHERE l <> 'Seen']}`);
    for (const node of model.values()) node.labels.sort();
    expect(new Map(found as [string, unknown][])).toEqual(model);
    expect(await value("MATCH (n) RETURN sum(n.batch)")).toBeGreaterThan(0);
  });
});

describe("equivalent statements write the same graph", () => {
  const SOURCES = [
    "MATCH (a:N)-[r:R]->(b:N) UNWIND range(1, 2) AS i",
    "MATCH (a:N), ()-[r:R {w: 0}]->(b) WITH a, r, b, a.k AS i",
    "UNWIND range(1, 3) AS i MATCH (b:N)<-[r:R]-(a:N) WHERE a.k <= i",
  ];
  const WRITES = [
    "SET a.v = a.v + i",
    "SET b.v = (b.v * 2 + a.v) % 1000",
    "SET r.v = r.v + b.v",
    "SET a:$('L' + toString(a.v % 3))",
    "REMOVE b:L1",
    "SET a += {seen: coalesce(a.seen, 0) + 1}",
    "SET b = {k: b.k, v: b.v + 1}",
    "CREATE (a)-[:LOG {v: a.v}]->(:Entry {i: i})",
    "MERGE (b)-[m:M]->(a) ON CREATE SET m.n = 1 ON MATCH SET m.n = m.n + 1",
    "MERGE (t:Tag {k: a.v % 2}) SET t.n = coalesce(t.n, 0) + 1",
    "FOREACH (x IN CASE WHEN a:L2 THEN [1] ELSE [] END | SET b.v = b.v + 10)",
    "WITH * OPTIONAL MATCH (b)-[:LOG]->(e) DETACH DELETE e",
  ];

  function generate(random: SeededRandom) {
    const edges = Array.from({ length: 5 }, (_, w) => [random.below(4), random.below(4), w]);
    const setup = `CREATE ${[0, 1, 2, 3].map((k) => `(n${k}:N {k: ${k}, v: ${random.below(5)}})`)},
      ${edges.map(([from, to, w]) => `(n${from})-[:R {w: ${w}, v: 0}]->(n${to})`)}`;
    const body = [...new Set([0, 1, 2].map(() => random.pick(WRITES)))].join(" ");
    const source = `${random.pick(SOURCES)} WITH * ORDER BY i, r.w, a.k`;
    return { setup, source, body, call: `${source} CALL (a, r, b, i) { ${body} }` };
  }

  async function outcome(setup: string, statement: string) {
    await clear();
    await rows(setup);
    return { rows: await rows(statement), graph: await dump() };
  }

  it("with and without IN TRANSACTIONS", async () => {
    for (let seed = 1; seed <= repeated(10, 40); seed += 1) {
      const random = seededRandom(seed);
      const { setup, call } = generate(random);
      const tail = random.pick(["", "RETURN a.v, r.v, labels(b)", "SET a.v = a.v + 1"]);
      const batched = `${call} IN TRANSACTIONS OF ${random.between(1, 6)} ROWS ${tail}`;
      expect(await outcome(setup, batched), batched).toEqual(
        await outcome(setup, `${call} ${tail}`),
      );
    }
  });

  it("with and without a trailing LIMIT", async () => {
    for (let seed = 1; seed <= repeated(10, 30); seed += 1) {
      const random = seededRandom(`limit ${seed}`);
      const { setup, source, body, call } = generate(random);
      const write = random.pick([`${source} ${body}`, call, `${call} IN TRANSACTIONS OF 2 ROWS`]);
      const limit = `LIMIT ${random.below(3)}`;
      const limited = `${write} ${random.pick([
        `RETURN i ${limit}`,
        `RETURN DISTINCT i SKIP 1 ${limit}`,
        `WITH a ${limit} RETURN a.k`,
      ])}`;
      const { graph } = await outcome(setup, `${write} RETURN i`);
      expect((await outcome(setup, limited)).graph, limited).toEqual(graph);
    }
  });
});
