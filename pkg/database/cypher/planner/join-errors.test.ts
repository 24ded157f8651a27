import { describe, expect, it } from "vitest";
import { Session } from "../../../../test/support/cypher/session.ts";
import { measure } from "../../../../test/support/cypher/work.ts";
import { CypherEngine } from "../index.ts";

describe.each([false, true])("a join (with an index: %s)", (isIndexed) => {
  const session = new Session(new CypherEngine());
  if (isIndexed) session.graph.addIndex("A", "u");
  session.run(`CREATE (:U {id: 1, k: 5}), (:U {id: 2, k: 0}),
    (:A {u: 1, n: 2, v: '2024-01-01', flag: true})-[:R {n: 2}]->(),
    (:A {u: 9, n: 0, v: 'soon', flag: 1})-[:R {n: 0}]->()`);

  it.each([
    "WHERE 10 / a.n > 1",
    "WHERE date(a.v) < date('2030-01-01')",
    "WHERE a.flag",
    "WHERE a.n = 7 OR 10 / a.n > 1",
    "WHERE 10 / a.n = u.k",
    "WHERE a.n = 10 / u.k",
    "WHERE 10 / a.n = u.k AND a.n = 10 / u.k",
    "WHERE EXISTS { (a)-[r]->() WHERE 10 / r.n > 1 }",
    "-[r]->() WHERE 10 / r.n > 1",
    "-[r WHERE 10 / r.n > 1]->+()",
    "-[rs*]->() WHERE all(r IN rs WHERE 10 / r.n > 1)",
  ])("fails only on the rows that join: %s", (rest) => {
    const match = `MATCH (a:A {u: u.id * $times + $plus}) ${rest}`;
    for (const text of [
      `MATCH (u:U) OPTIONAL ${match} RETURN count(a)`,
      `MATCH (u:U) ${match} RETURN count(a)`,
      `MATCH (u:U) RETURN sum(COUNT { ${match} })`,
    ]) {
      expect(measure(session, text, { times: 1, plus: 0 }).rows, text).toEqual(["1"]);
      expect(() => measure(session, text, { times: 0, plus: 9 }), text).toThrow(
        /division by zero|soon|Boolean/i,
      );
    }
  });

  it("keeps a guard that reads the outer row before the division", () => {
    const text =
      "MATCH (u:U) OPTIONAL MATCH (a:A {u: u.id + 7}) WHERE a.n <> u.k AND 10 / a.n > 1 RETURN count(a)";
    expect(measure(session, text).rows).toEqual(["0"]);
  });
});
