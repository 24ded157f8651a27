import { hash } from "node:crypto";
import { expect, it } from "vitest";
import { Session } from "../../../../test/support/cypher/session.ts";
import { CypherEngine } from "../index.ts";

const engine = new CypherEngine({ procedures: [] });

/** The derived ids after a statement in which `a` and `b` are bound, and the number of ids tried. */
function merge(text: string): { readonly ids: readonly string[]; readonly probes: number } {
  let probes = 0;
  const session = new Session(engine, undefined, {
    mergedId: (_, description, salt) => {
      probes += 1;
      return `m${hash("sha1", `${salt} ${description}`)}`;
    },
  });
  session.run(`CREATE (a:U), (b:U) WITH a, b ${text}`);
  const { nodes, relationships } = session.graph.inventory();
  return { ids: [...nodes, ...relationships].filter((id) => id.startsWith("m")).sort(), probes };
}

it.each([
  ["MERGE (a)-[:HAS]->(:Cart)", "MERGE (b)-[:HAS]->(:Cart)"],
  ["MERGE (a)-[:HAS]->(:Cart)", "MERGE (a)-[:HAD]->(:Cart)"],
  ["MERGE (a)-[:HAS]->(:Cart)", "MERGE (a)<-[:HAS]-(:Cart)"],
  ["MERGE (:Month)<-[:M]-(:Year {y: 1})", "MERGE (:Month)<-[:M]-(:Year {y: 2})"],
  ["MERGE (a)-[:R]->(b)-[:R]->(:X)", "MERGE (a)-[:R]->(b)-[:R]->(:Y)"],
  ["MERGE (x:X {k: 1})-[:R]->({k: x.k + 1})", "MERGE (x:X {k: 1})-[:R]->({k: x.k + 2})"],
  ["MERGE (a)-[:F]->(b)", "MERGE (b)-[:F]->(a)"],
])("CY-10 %s shares no entity with %s", (one, other) => {
  const ids = [...merge(one).ids, ...merge(other).ids];
  expect(ids.length).toBeGreaterThan(1);
  expect(new Set(ids).size).toBe(ids.length);
});

it.each([
  ["MERGE (a)-[:F]-(b)", "MERGE (b)-[:F]-(a)"],
  ["MERGE (a)-[:HAS]->(:Cart)", "MERGE (:Cart)<-[:HAS]-(a)"],
  ["MERGE (a)-[:IN]->(:Chat)<-[:IN]-(b)", "MERGE (b)-[:IN]->(:Chat)<-[:IN]-(a)"],
  ["MERGE (:X)-[:R]-(:Y)", "MERGE (:Y)-[:R]-(:X)"],
  ["MERGE (:X:Y {k: 1, l: 2})", "MERGE (:Y:X {l: 2.0, k: 1})"],
])("CY-10 %s creates the same entities as %s", (one, other) => {
  expect(merge(one).ids).not.toEqual([]);
  expect(merge(one).ids).toEqual(merge(other).ids);
});

it("tries one id per entity when many nodes merge the same path", () => {
  const text = "UNWIND range(1, 200) AS i CREATE (u:U) MERGE (u)-[:HAS]->(:Cart)";
  expect(merge(text).probes).toBe(400);
});

it("tries few ids for a pattern that has been created many times", () => {
  const { ids, probes } = merge(
    "UNWIND range(1, 200) AS i MERGE (j:J {k: 0}) ON CREATE SET j.k = i",
  );
  expect(ids).toHaveLength(200);
  expect(probes).toBeLessThan(200 * 22);
});
