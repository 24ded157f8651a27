import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { renderPlan } from "../../../test/support/cypher/plan-text.ts";
import { Session } from "../../../test/support/cypher/session.ts";
import { CypherEngine, CypherError } from "./index.ts";

const page = readFileSync("docs/database/cypher.md", "utf8");

describe("docs/database/cypher.md", () => {
  const session = new Session(new CypherEngine());
  session.graph.addIndex("Person", "name");
  session.run(
    `CREATE (ann:Person {name: 'Ann'}), (ann)-[:KNOWS]->(:Person {name: 'Bo'}),
       (ann)-[:KNOWS]->(:Person {name: 'Cy'})`,
  );

  it("shows a plan as the engine renders it", () => {
    const query = /^PROFILE .*$/m.exec(page)?.[0] ?? "";
    expect(page).toContain(renderPlan(session.run(query).execution.plan));
  });

  it("shows an error as the engine formats it", () => {
    const query = /^"(MATCH .*)"$/m.exec(page)?.[1] ?? "";
    expect(() => session.run(query)).toThrow(CypherError);
    expect(() => session.run(query)).toThrow(/^Variable/);
    try {
      session.run(query);
    } catch (error) {
      expect(page).toContain((error as CypherError).message);
    }
  });

  it.each(
    [...page.matchAll(/`(-[^`]*[->+]|\(+[^`]*\)(?:\{2\})?)`/g)].map(([, pattern]) => pattern),
  )("the pattern %s can be matched", (pattern = "") => {
    const whole = pattern.startsWith("-") ? `()${pattern}()` : pattern;
    expect(() => session.run(`MATCH ${whole} RETURN 1`)).not.toThrow();
  });
});
