import { describe, expect, it, onTestFinished } from "vitest";
import { useCypherServer } from "../../harness/cypher-server.ts";
import { openGraph } from "../../harness/library.ts";
import { repetition } from "../../support/lane-sampling.ts";

const { rows, value } = useCypherServer();

/**
 * Expects about half of 400 fair trials. The bounds fail by chance less than once in 10^11 runs.
 */
function expectAboutHalf(count: number) {
  expect(count).toBeGreaterThan(125);
  expect(count).toBeLessThan(275);
}

describe("CY-47 a volatile condition is tested for each match", () => {
  const create = "CREATE (h:Hub) WITH h UNWIND range(1, 400) AS i CREATE (h)-[:R]->(:RR {k: 0})";

  it.each([
    "MATCH (n:RR) WHERE rand() < 0.5",
    "MATCH (n:RR WHERE rand() < 0.5)",
    "MATCH (h:Hub)-->(n) WHERE h.k IS NULL AND rand() < 0.5",
    "MATCH (h:Hub)-->(n) WHERE rand() < coalesce(h.p, 0.5)",
    "MATCH (h:Hub) OPTIONAL MATCH (h)-->(n) WHERE randomUUID() < '8'",
    "MATCH (n:RR) WHERE EXISTS { WITH rand() AS r WHERE r < 0.5 RETURN r }",
    "MATCH (h:Hub) UNWIND [(h)-->(m) WHERE rand() < 0.5 | m] AS n",
  ])("%s", async (match) => {
    await rows(create);
    expectAboutHalf(await value(`${match} RETURN count(n)`));
  });

  it("in a delete", async () => {
    await rows(create);
    await rows("MATCH (n:RR) WHERE rand() < 0.5 DETACH DELETE n");
    expectAboutHalf(await value("MATCH (n:RR) RETURN count(n)"));
  });

  it("with an index on the property", async () => {
    await rows("CREATE INDEX FOR (n:RR) ON (n.k)");
    await rows(create);
    for (let round = 0; round < 10; round += 1) {
      expectAboutHalf(await value("MATCH (n:RR {k: toInteger(rand() * 2)}) RETURN count(n)"));
    }
  });
});

describe("a volatile expression is evaluated once", () => {
  it("as the subject of CASE", async () => {
    const text = `UNWIND range(1, 400) AS i
      RETURN count(CASE toInteger(rand() * 2) WHEN 0 THEN 'a' WHEN 1 THEN 'b' END)`;
    expect(await value(text)).toBe(400);
  });

  it("as a property of MERGE", async () => {
    await rows("UNWIND range(1, 200) AS i MERGE (:M {k: toInteger(rand() * 20)})");
    expect(await value("MATCH (m:M) RETURN count(m) - count(DISTINCT m.k)")).toBe(0);
  });
});

it("QU-32 UUIDs do not repeat between statements", repetition(), async () => {
  // With a 32-bit seed, statements × UUIDs / 2^32 pairs of statements share UUIDs: here about four.
  const graph = await openGraph({ settings: { "cluster.threads": "single" } });
  onTestFinished(() => graph.close());
  const seen = new Set<string>();
  for (let round = 0; round < 30_000; round += 1) {
    const { records } = await graph.query("RETURN [i IN range(1, 20) | randomUUID()] AS ids");
    for (const id of records[0]!.ids as string[]) seen.add(id);
  }
  expect(seen.size).toBe(600_000);
});

it("UUIDs have version 4", async () => {
  const ids: string[] = await value("RETURN [i IN range(1, 500) | randomUUID()]");
  const form = /^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/;
  expect(ids.filter((id) => !form.test(id))).toEqual([]);
  const digitsAt = (at: number) => new Set(ids.map((id) => id[at])).size;
  expect([0, 7, 9, 15, 19, 20, 24, 35].map(digitsAt)).toEqual([16, 16, 16, 16, 4, 16, 16, 16]);
});

it("generated ids are decimals of 16 digits below 2^52", async () => {
  for (let round = 0; round < 50; round += 1) {
    const id = await value("CREATE (n) RETURN elementId(n)");
    expect(id).toMatch(/^[1-4]\d{15}$/);
    expect(Number(id)).toBeLessThan(2 ** 52);
  }
});
