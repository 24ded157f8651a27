import { describe, expect, it } from "vitest";
import { useCypherServer } from "../../harness/cypher-server.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { openGraph } from "../../harness/library.ts";

const { rows, value, driver, url } = useCypherServer({
  NODE_OPTIONS: "--max-old-space-size=150",
  // Without these limits, a query can exhaust the heap of its worker.
  NORNICDB_QUERY_MEMORY_BYTES: "1000000000000",
  NORNICDB_QUERY_MEMORY_TOTAL_BYTES: "1000000000000",
});

describe("QU-35 a statement in an open transaction sees every acknowledged write", () => {
  const COUNT = "MATCH (s:S) RETURN count(s) AS n";

  it("over Bolt", async () => {
    const session = driver().session();
    const transaction = await session.beginTransaction();
    for (let count = 1; count <= 10; count += 1) {
      if (count % 2 === 0) await rows("CREATE (:S)");
      else await httpRequest(`${url()}/nodes/s${count}`, "PUT", { labels: ["S"] });
      expect((await transaction.run(COUNT)).records[0]?.get("n")).toBe(count);
    }
    await session.close();
  });

  it("over the Query API", async () => {
    const api = `${url()}/db/neo4j/query/v2/tx`;
    const { id } = (await httpRequest(api, "POST", {})).body.transaction;
    for (let count = 1; count <= 10; count += 1) {
      await rows("CREATE (:S)");
      const { body } = await httpRequest(`${api}/${id}`, "POST", { statement: COUNT });
      expect(body.data.values).toEqual([[count]]);
    }
    await httpRequest(`${api}/${id}`, "DELETE");
  });

  it("in the library", async () => {
    const graph = await openGraph();
    const counts: unknown[] = [];
    await graph.transaction(async (transaction) => {
      for (const id of ["a", "b", "c"]) {
        await graph.put(id, { labels: ["S"] });
        counts.push((await transaction.query(COUNT))[0]?.n);
      }
    });
    await graph.close();
    expect(counts).toEqual([1, 2, 3]);
  });
});

describe("QU-36 an error after a commit reports the commit", () => {
  const count = () => value("MATCH (n:Imp) RETURN count(n)");
  const batches = (last: string) => `UNWIND range(1, 3) AS i
    CALL (i) { CREATE (:Imp) WITH i WHERE i = 3 ${last} } IN TRANSACTIONS OF 1 ROW RETURN x`;
  const DIVISION = batches("RETURN 1 / (i - 3) AS x");
  const OUT_OF_MEMORY = batches(`UNWIND range(1, 9000) AS a
    WITH collect([x IN range(1, 100000) | x + a]) AS all RETURN size(all) AS x`);

  it.each(["/query", "/db/neo4j/query/v2"])("a response that is too large at %s", async (route) => {
    const statement = "UNWIND range(1, 200) AS i CREATE (:Imp) RETURN $t";
    const parameters = { t: "x".repeat(100_000) };
    const { status, body } = await httpRequest(url() + route, "POST", { statement, parameters });
    expect({ status, outcome: body.outcome }).toEqual({ status: 413, outcome: "applied" });
    expect(body.hint).toContain("do not run the statement again");
    expect(await count()).toBe(200);
  });

  it.each([
    ["fails", DIVISION, "COMMIT_UNKNOWN"],
    ["runs out of memory", OUT_OF_MEMORY, "TOO_LARGE"],
  ])("a later batch that %s", async (_, statement, code) => {
    const { body, headers } = await httpRequest(`${url()}/query`, "POST", { statement });
    expect(body).toMatchObject({ code, outcome: "partial" });
    expect(body.detail).toContain("first 2 batches");
    expect(headers.has("retry-after")).toBe(false);
    expect(await count()).toBe(2);
  });

  it("is not retryable over Bolt", async () => {
    const error = await rows(OUT_OF_MEMORY).catch((thrown) => thrown);
    expect(error).toMatchObject({
      retryable: false,
      message: expect.stringContaining("committed"),
    });
  });

  it("in the library, and only after a commit", async () => {
    const graph = await openGraph();
    const outcomeOf = (text: string) => graph.query(text).catch((error) => error.outcome);
    const outcomes = [await outcomeOf(DIVISION), await outcomeOf("CREATE (n {x: 1 / 0})")];
    await graph.close();
    expect(outcomes).toEqual(["partial", "not_applied"]);
  });
});
