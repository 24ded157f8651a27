import { expect, it, onTestFinished } from "vitest";
import { PostgresProcess } from "../../harness/peers/postgres-process.ts";
import { requires } from "../../harness/prerequisites.ts";
import { seededRandom } from "../../support/index.ts";
import { repeated } from "../../support/lane-sampling.ts";
import { openSqlFixture } from "../../support/sql/sql-fixture.ts";
import { dialFixture, dialPostgres, replay } from "../../support/sql/wire-client.ts";

const COUNT = Number(process.env.SQL_COUNT ?? repeated(100, 300));

const SCHEMA = `
  CREATE TABLE keyed (k int PRIMARY KEY); INSERT INTO keyed VALUES (1), (2), (4);
  CREATE TABLE plain (k int); INSERT INTO plain VALUES (2), (2), (3), (NULL)`;

const SOURCES = [
  "keyed #",
  "plain #",
  "generate_series(3, 4) # (k)",
  "(SELECT 2 AS k) #",
  "(SELECT coalesce(k, 5) AS k FROM plain) #",
  "(SELECT k FROM keyed WHERE false) #",
];

/** Joins nested on both sides, beside another FROM item or inside a correlated subquery. */
function statement(seed: string): string {
  const random = seededRandom(seed);
  let aliases = 0;
  const tree = (size: number): { text: string; names: string[] } => {
    if (size === 1) {
      const name = `t${aliases++}`;
      return { text: random.pick(SOURCES).replace("#", name), names: [name] };
    }
    const leftSize = 1 + random.below(size - 1);
    const [left, right] = [tree(leftSize), tree(size - leftSize)];
    const join = random.pick(["JOIN", "LEFT JOIN", "RIGHT JOIN", "RIGHT JOIN", "FULL JOIN"]);
    const on = `${random.pick(left.names)}.k = ${random.pick(right.names)}.k`;
    const names = [...left.names, ...right.names];
    const filter = random.pick(["", ` AND ${random.pick(names)}.k <> 2`]);
    return { text: `(${left.text} ${join} ${right.text} ON ${on}${filter})`, names };
  };
  const { text, names } = tree(2 + random.below(4));
  const column = `${random.pick(names)}.k`;
  return random.pick([
    `SELECT * FROM ${text}`,
    `SELECT * FROM keyed o, ${text} WHERE ${column} IS NULL OR ${column} = o.k`,
    `SELECT o.k, (SELECT count(*) FROM ${text} WHERE ${column} IS DISTINCT FROM o.k) FROM plain o`,
  ]);
}

it("SQ-1 generated trees of joins return PostgreSQL's rows", requires("postgres"), async () => {
  const [server, fixture] = await Promise.all([PostgresProcess.start(), openSqlFixture()]);
  onTestFinished(() => server.stop());
  onTestFinished(() => fixture.close());
  const statements = Array.from({ length: COUNT }, (_, at) => statement(`joins/${at}`));
  const steps = ['connect {"database":"postgres"}', SCHEMA, ...statements];
  const [found, expected] = await Promise.all(
    [dialFixture(fixture), dialPostgres(server.port)].map(async (dial) =>
      (await replay(dial, steps)).map(({ answer }) => answer.split("\n").sort().join("\n")),
    ),
  );
  expect(expected.filter((answer) => answer.startsWith("ERROR"))).toEqual([]);
  expect(steps.filter((_, at) => found[at] !== expected[at]).slice(0, 5)).toEqual([]);
});
