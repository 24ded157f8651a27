import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { PostgresProcess } from "../../harness/peers/postgres-process.ts";
import { requires } from "../../harness/prerequisites.ts";
import { openSqlFixture, type SqlFixture } from "../../support/sql/sql-fixture.ts";
import { dialFixture, dialPostgres, WireClient } from "../../support/sql/wire-client.ts";

const SCHEMA = `
  CREATE TABLE a (k int PRIMARY KEY, x int, spare int);
  CREATE TABLE b (k int, dropped int, y int, z int);
  ALTER TABLE b DROP dropped;
  INSERT INTO a VALUES (1, 10, 7), (2, 10, 8), (3, 30, 9);
  INSERT INTO b VALUES (1, 5, 1), (1, 5, 1), (2, 6, 3), (4, 6, 4);
  CREATE VIEW inner_view AS SELECT k, y FROM b`;

const VIEWS = `
SELECT * FROM a
SELECT * FROM a JOIN b USING (k)
SELECT * FROM a NATURAL JOIN b
SELECT x, y FROM ONLY a NATURAL LEFT JOIN public.b
SELECT x, y FROM a, b AS "B" WHERE a.k = "B".k
SELECT DISTINCT * FROM b
SELECT count(*) FROM (SELECT DISTINCT * FROM b) s
SELECT DISTINCT b.* FROM b JOIN a ON a.k = b.k
SELECT * FROM a UNION SELECT * FROM b
SELECT * FROM a, (SELECT y FROM b) s ORDER BY 4 DESC, 1 LIMIT 2
SELECT p, t FROM (a CROSS JOIN b) j (p, q, r, s, t, u)
SELECT q FROM b AS r (p, q)
SELECT t FROM (SELECT * FROM a, b) s (p, q, r, s, t, u)
WITH w (p, q, r, s, t, u) AS (SELECT * FROM a, b) SELECT t FROM w
WITH w AS (SELECT * FROM b) SELECT to_json(r)::text FROM w r
WITH w AS (SELECT * FROM b) SELECT y FROM w
SELECT to_json(s)::text FROM (SELECT * FROM b) s
SELECT to_json(b)::text FROM b
SELECT k FROM a WHERE EXISTS (SELECT 1 FROM b WHERE z = x / 10 AND k = 2)
SELECT k FROM a WHERE EXISTS (SELECT * FROM b WHERE b.k = a.k)
SELECT k FROM a WHERE (k, 5, 1) IN (SELECT * FROM b)
SELECT a.*, count(*) FROM a JOIN b USING (k) GROUP BY a.k
SELECT x FROM (SELECT a.*, count(*) FROM a JOIN b USING (k) GROUP BY a.k) s
SELECT * FROM inner_view
SELECT x, y FROM a NATURAL JOIN inner_view`
  .trim()
  .split("\n");

/** These must succeed. */
const ADDITIONS = [
  ["ALTER TABLE a ADD y int DEFAULT 0"],
  ["ALTER TABLE b ADD x int DEFAULT 0"],
  ["ALTER TABLE a ADD n int DEFAULT 1", "ALTER TABLE b ADD n int DEFAULT 2"],
  ["ALTER TABLE b ADD n serial", "ALTER TABLE b ADD m serial", "ALTER TABLE b DROP n"],
  ["ALTER TABLE b ADD IF NOT EXISTS y int, ADD n serial"],
  ["CREATE OR REPLACE VIEW inner_view AS SELECT k, y, z AS x FROM b"],
];

/** These may be rejected if a view is affected. */
const OTHER_CHANGES = [
  "ALTER TABLE a DROP spare",
  "ALTER TABLE a DROP x",
  "ALTER TABLE b DROP z",
  "DROP VIEW IF EXISTS inner_view CASCADE; ALTER TABLE b DROP k",
  "ALTER TABLE a DROP spare, ADD spare int DEFAULT 0",
  "ALTER TABLE a RENAME k TO id",
  "ALTER TABLE a RENAME spare TO y",
  "ALTER TABLE b RENAME z TO x",
  "ALTER TABLE b ALTER z TYPE text",
  "ALTER VIEW inner_view RENAME y TO w",
];

describe("a view keeps its result when its tables change", requires("postgres"), () => {
  let server: PostgresProcess;
  let fixture: SqlFixture;
  let ours: WireClient;
  let postgres: WireClient;

  beforeAll(async () => {
    [server, fixture] = await Promise.all([PostgresProcess.start(), openSqlFixture()]);
    ours = new WireClient(dialFixture(fixture));
    postgres = new WireClient(dialPostgres(server.port));
    for (const client of [ours, postgres]) {
      await client.run('connect {"database":"postgres"}');
      expect(await client.run(SCHEMA)).toBe("");
    }
  });
  afterAll(async () => {
    ours?.close();
    postgres?.close();
    await Promise.all([server?.stop(), fixture?.close()]);
  });

  /** The first error of the changes, or else the view's rows after them. */
  async function outcome(client: WireClient, view: string, changes: readonly string[]) {
    expect(await client.run(`BEGIN; CREATE VIEW v AS ${view}`)).toBe("");
    let error = "";
    for (const change of changes) error ||= await client.run(change);
    const rows = error ? [] : (await client.run("SELECT * FROM v")).split("\n").sort();
    await client.run("ROLLBACK");
    return { changes, error, rows };
  }

  it.each(VIEWS)("%s", async (view) => {
    for (const changes of ADDITIONS)
      expect(await outcome(ours, view, changes)).toEqual(await outcome(postgres, view, changes));
    for (const change of OTHER_CHANGES) {
      const found = await outcome(ours, view, [change]);
      if (found.error === "ERROR 0A000") continue;
      const expected = await outcome(postgres, view, [change]);
      // Unlike in PostgreSQL, a column that only the `*` of a subquery includes may change.
      const isUnused = found.error === "" && /2BP01|0A000/.test(expected.error);
      if (isUnused) expect(found.rows, change).toEqual((await outcome(postgres, view, [])).rows);
      else expect(found).toEqual(expected);
    }
  });

  it.each([
    ["SELECT x, y FROM a NATURAL JOIN b", "ALTER TABLE a RENAME spare TO other"],
    ["SELECT x, y FROM a, b", "ALTER TABLE a ADD y int; ALTER TABLE a DROP spare"],
    ["SELECT DISTINCT b.* FROM b, a", "ALTER TABLE a ALTER spare TYPE text"],
    ["SELECT to_json(a)::text FROM a", "ALTER TABLE a RENAME x TO other"],
  ])("%s permits %s", async (view, change) => {
    const found = await outcome(ours, view, [change]);
    expect(found).toEqual({ ...(await outcome(postgres, view, [change])), error: "" });
  });

  it.each(["SELECT * FROM a", "SELECT x FROM (SELECT * FROM a) s"])(
    "an added column does not rewrite %s",
    async (view) => {
      const changed = `BEGIN; CREATE VIEW v AS ${view}; ALTER TABLE a ADD n int`;
      const definition = await ours.run(`${changed}; SELECT pg_get_viewdef('v'); ROLLBACK`);
      expect(definition).toContain(view);
    },
  );

  it.each([
    "SELECT x, y FROM a JOIN b USING (k) GROUP BY a.k, y",
    "SELECT to_json(a)::text, y FROM a, b",
  ])("rejects a column that it cannot hide from %s", async (view) => {
    const { error } = await outcome(ours, view, ["ALTER TABLE a ADD y int"]);
    expect(error).toBe("ERROR 0A000");
  });
});
