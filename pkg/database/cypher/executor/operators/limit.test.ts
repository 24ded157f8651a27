import { expect, it } from "vitest";
import { Session } from "../../../../../test/support/cypher/session.ts";
import { measure } from "../../../../../test/support/cypher/work.ts";
import { CypherEngine } from "../../index.ts";

/** Enough rows for the execution to pause before its first result. */
const ROWS = 5_000;
const CREATE = `UNWIND range(1, ${ROWS}) AS i CREATE (n:N {i: i})`;

it.each([
  `${CREATE} RETURN n LIMIT 0`,
  `${CREATE} RETURN n LIMIT 1`,
  `${CREATE} RETURN n SKIP 3 LIMIT 0`,
  `${CREATE} RETURN n ORDER BY n.i LIMIT 0`,
  `${CREATE} WITH count(*) AS written RETURN written LIMIT 0`,
  `${CREATE} WITH n LIMIT 0 MATCH (m) RETURN m`,
  `CALL () { ${CREATE} WITH n LIMIT 0 SET n.i = 0 }`,
  `CALL () { ${CREATE} RETURN n } RETURN n LIMIT 0`,
])("a limit does not skip the writes before it: %s", (text) => {
  const session = new Session(new CypherEngine());
  session.run(text);
  expect(measure(session, "MATCH (n:N) WHERE n.i > 0 RETURN count(n)").rows).toEqual([`${ROWS}`]);
});
