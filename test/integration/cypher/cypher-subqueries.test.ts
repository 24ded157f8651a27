import { beforeEach, describe, expect, it } from "vitest";
import { type SeededRandom, seededRandom } from "../../../pkg/simulation/seeded-random.ts";
import { useCypherServer } from "../../harness/cypher-server.ts";
import { repeated } from "../../support/lane-sampling.ts";

const { rows, value } = useCypherServer();

beforeEach(async () => {
  await rows(`CREATE (:U {n: 'a'})-[:OWNS]->(:Doc {k: 1}), (:U {n: 'b'})-[:OWNS]->(:Doc {k: 2}),
    (:U {n: 'c'})`);
});

const sorted = async (text: string) => (await rows(text)).map((row) => row.join()).sort();

describe("imported variables outlive a WITH", () => {
  it("in a delete", async () => {
    await rows(`MATCH (u:U {n: 'a'})
      CALL (u) { WITH 0 AS least MATCH (u)-[:OWNS]->(d) WHERE d.k > least DETACH DELETE d }`);
    expect(await rows("MATCH (d:Doc) RETURN d.k")).toEqual([[2]]);
  });

  it("in a create", async () => {
    await rows("MATCH (u:U {n: 'a'}) CALL (u) { WITH 5 AS k CREATE (u)-[:TAG]->(:T {k: k}) }");
    expect(await rows("MATCH (u)-[:TAG]->(t) RETURN u.n, t.k")).toEqual([["a", 5]]);
  });

  it.each([
    "EXISTS { WITH 1 AS k MATCH (u)-[:OWNS]->(:Doc {k: k}) }",
    "COUNT { WITH 1 AS k MATCH (u)-[:OWNS]->(:Doc {k: k}) } = 1",
    "COLLECT { WITH 1 AS k MATCH (u)-[:OWNS]->(d) RETURN d.k * k } = [1]",
  ])("in %s", async (condition) => {
    expect(await sorted(`MATCH (u:U) WHERE ${condition} RETURN u.n`)).toEqual(["a"]);
  });

  it.each([
    "WITH count(d) AS c RETURN u.n + c AS s",
    "RETURN u.n + count(d) AS s",
    "WITH count(d) AS c WITH sum(c) AS c WHERE u.n IS NOT NULL RETURN u.n + c AS s",
  ])("as constants, not grouping keys: %s", async (end) => {
    const text = `MATCH (u:U) CALL (u) { MATCH (u)-->(d) ${end} } RETURN s`;
    expect(await sorted(text)).toEqual(["a1", "b1", "c0"]);
  });

  it("in a count that the store could answer for all nodes", async () => {
    const text = "MATCH (u:U {n: 'a'}) CALL (u) { MATCH (u:U) RETURN count(u) AS c } RETURN c";
    expect(await value(text)).toBe(1);
  });
});

it("an importing WITH holds for its own branch of a UNION, until a WITH drops it", async () => {
  const outer = "MATCH (u:U {n: 'a'})";
  const union = "WITH u RETURN u.n AS x UNION ALL MATCH (u:U) RETURN u.n AS x";
  expect(await sorted(`${outer} CALL { ${union} } RETURN x`)).toEqual(["a", "a", "b", "c"]);
  const dropped = "WITH u WITH 1 AS k MATCH (u:U) RETURN u.n AS x";
  expect(await sorted(`${outer} CALL { ${dropped} } RETURN x`)).toEqual(["a", "b", "c"]);
});

it("a subquery may declare an import again after a WITH, and RETURN * leaves imports out", async () => {
  const outer = "MATCH (u:U {n: 'a'})";
  const shadow = "WITH 1 AS k UNWIND [7] AS u RETURN u AS x";
  expect(await value(`${outer} CALL (u) { ${shadow} } RETURN x`)).toBe(7);
  expect(await value(`${outer} CALL (u) { MATCH (u)-->(d) RETURN * } RETURN d.k`)).toBe(1);
});

it("a pattern beside an aggregate refers to the grouping key, or is rejected", async () => {
  const count = "count(*) + COUNT { (u)-[:OWNS]->() }";
  const grouped = `MATCH (u:U) WITH u, ${count} AS c RETURN u.n, c`;
  expect(await sorted(grouped)).toEqual(["a,2", "b,2", "c,1"]);
  await expect(rows(`MATCH (u:U) RETURN ${count}`)).rejects.toThrow("many values in a group");
});

it("a write inside a subquery expression is rejected at any depth", async () => {
  const text = "RETURN EXISTS { CALL () { CREATE (:X) } RETURN 1 }";
  await expect(rows(text)).rejects.toThrow("can only read");
});

it("WHERE may repeat a projected expression after DISTINCT or aggregation", async () => {
  const where = "WHERE u.n = 'a' RETURN n";
  expect(await rows(`MATCH (u:U) WITH DISTINCT u.n AS n ${where}`)).toEqual([["a"]]);
  expect(await rows(`MATCH (u:U) WITH u.n AS n, count(*) AS c ${where}`)).toEqual([["a"]]);
  const shadowed = "WHERE any(u IN [{n: 'x'}] WHERE u.n = 'x') RETURN n";
  expect(await rows(`MATCH (u:U) WITH DISTINCT u.n AS n ${shadowed}`)).toHaveLength(3);
});

/** The clauses of a subquery that imports `u` and `w`, each with the own variables after it. */
function generateClauses(random: SeededRandom) {
  let own: string[] = [];
  const clauses = Array.from({ length: random.between(1, 4) }, (_, at) => {
    const [name, imported] = [`v${at}`, random.pick(["u", "w"])];
    const before = own;
    const text = random.pick([
      `MATCH (${imported})-[:OWNS]->(${name})`,
      `OPTIONAL MATCH (${imported})-[:OWNS]->(${name} {k: 1})`,
      `MATCH (${name}:U) WHERE ${name}.n >= ${imported}.n`,
      `UNWIND [(${imported})-->(d) | d.k] + [0] AS ${name}`,
      `CALL (${imported}) { WITH 1 AS one MATCH (${imported})-->() RETURN count(*) AS ${name} }`,
      `WITH count(*) AS ${name}`,
      `WITH DISTINCT EXISTS { (${imported})-->() } AS ${name}`,
    ]);
    own = text.startsWith("WITH") ? [name] : [...own, name];
    return { text, before };
  });
  return [...clauses, { text: "RETURN u.n + w.n + count(*) AS x", before: own }];
}

it("inserting a WITH that keeps the subquery's own variables changes nothing", async () => {
  for (let seed = 1; seed <= repeated(50, 150); seed += 1) {
    const random = seededRandom(seed);
    const clauses = generateClauses(random);
    const insertAt = random.below(clauses.length);
    const inserted = clauses.map(({ text, before }, at) =>
      at === insertAt ? `WITH ${[...before, "0 AS spare"]} ${text}` : text,
    );
    const form = random.pick([
      "CALL (u, w) { BODY } RETURN x",
      "CALL (*) { BODY } RETURN x",
      "RETURN COLLECT { BODY }",
      "CALL (u, w) { RETURN u.n AS x UNION ALL BODY } RETURN x",
    ]);
    const query = (body: string[]) => `MATCH (u:U), (w:U) ${form.replace("BODY", body.join(" "))}`;
    const plain = await sorted(query(clauses.map(({ text }) => text)));
    expect(plain.length).toBeGreaterThanOrEqual(9);
    expect(await sorted(query(inserted)), query(inserted)).toEqual(plain);
  }
});
