import { afterAll, beforeAll, expect, it } from "vitest";
import { openSqlFixture, type SqlFixture } from "../../../../test/support/sql/sql-fixture.ts";

let sql: SqlFixture;

beforeAll(async () => {
  sql = await openSqlFixture();
  sql.run(`CREATE TABLE t (id int PRIMARY KEY, name text, at timestamptz); INSERT INTO t VALUES (1);
           CREATE VIEW v AS SELECT name FROM t`);
});
afterAll(() => sql.close());

/** Statements that PostgreSQL accepts, and the feature that the error must name. */
const CASES = `
CREATE TYPE mood AS ENUM ('sad') | enums
CREATE TEMP TABLE u (a int) | Temporary
CREATE TABLE pg_temp.u (a int) | Temporary
CREATE TABLE u (a numeric PRIMARY KEY, b int REFERENCES u) | foreign key from integer to numeric
CREATE MATERIALIZED VIEW m AS SELECT 1 | Materialized views
CREATE TABLE u AS SELECT 1 | AS
CREATE TABLE u (a, b) AS SELECT 1, 2 | AS
CREATE TABLE u (a int) PARTITION BY RANGE (a) | PARTITION
CREATE TABLE u (a int) INHERITS (t) | INHERITS
CREATE TABLE u (a int, b int GENERATED ALWAYS AS (a) STORED) | Generated columns
CREATE TABLE u (a int, UNIQUE (a) DEFERRABLE) | Deferrable
CREATE TABLE u (a int REFERENCES t ON DELETE SET DEFAULT) | SET DEFAULT
CREATE TABLE u (a int, EXCLUDE (a WITH =)) | Exclusion
CREATE TABLE u (a text COLLATE "en_US") | en_US
CREATE INDEX ON t USING gin (name) | gin
CREATE UNIQUE INDEX ON t (id) WHERE at > '2024-01-01' | time zone
CREATE VIEW w WITH (security_barrier) AS SELECT 1 | View options
ALTER TABLE t ENABLE ROW LEVEL SECURITY | ENABLE ROW
ALTER TABLE t SET SCHEMA other | SET SCHEMA
ALTER TABLE t ADD CHECK (id > 1) NOT VALID | NOT VALID
ALTER TABLE t RENAME name TO title | view v
ALTER TABLE t RENAME TO u | view v
ALTER INDEX t RENAME TO u | ALTER INDEX of a table
CREATE VIEW w (a, b) AS SELECT id, id FROM t | two columns named "id"
CREATE UNIQUE INDEX ON t (name) WHERE id > 0; INSERT INTO t VALUES (2) ON CONFLICT (name) WHERE id > 1 DO NOTHING | predicate
INSERT INTO t AS excluded VALUES (1) ON CONFLICT (id) DO UPDATE SET name = 'x' | named "excluded"
SELECT 't[]'::regtype | row type of t[]
SELECT * FROM collation for ('x'::text) c | COLLATION FOR
UPDATE t SET name = 'x' FROM v RETURNING * | RETURNING *
DELETE FROM t USING v RETURNING 1, * | RETURNING *
CREATE VIEW w AS SELECT * FROM json_array_elements('[1]') e | JSON array in a view
CREATE TABLE u (a bpchar) | bpchar without a length
CREATE TABLE u (a char[]) | character[]
CREATE TABLE u (a timestamp DEFAULT 'now') | 'now'
ALTER TABLE t ADD CHECK (at < 'tomorrow') | 'tomorrow'
CREATE VIEW w AS SELECT date 'today' | 'today'
SELECT 'é'::"char" | not ASCII
SELECT 65::"char" | cast from integer
SELECT '1'::"char"::int | cast from "char"
DROP SCHEMA public CASCADE | public
GRANT SELECT ON t TO PUBLIC | GRANT`
  .trim()
  .split("\n")
  .map((line) => line.split(" | ") as [string, string]);

it.each(CASES)("rejects %s by name", (statement, feature) => {
  expect(() => sql.run(statement)).toThrow(
    expect.objectContaining({ code: "0A000", message: expect.stringContaining(feature) }),
  );
});
