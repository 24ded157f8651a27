import { expect, it, onTestFinished } from "vitest";
import type { RowFormat } from "../../../pkg/database/session/index.ts";
import { allRows, openQueryFixture } from "../../support/query-fixture.ts";
import { openSqlFixture } from "../../support/sql/sql-fixture.ts";
import { type Cases, expectFixture } from "./fixture.ts";
import { readStored } from "./state-log.ts";

/** A generated name or row key: a timestamp in base 36 and five random bytes. */
const RANDOM_NAME = /[0-9a-z]{11}[0-9a-f]{10}(?![0-9a-z])/g;

it("the cached results of idempotent Cypher requests keep their bytes", async () => {
  const session = await openQueryFixture();
  onTestFinished(() => session.close());
  const json: RowFormat = { kind: "json", jsonFormat: "readable" };
  const packStream: RowFormat = { kind: "packstream", elementIds: true, utc: false };
  const requests: Record<string, [string, RowFormat]> = {
    json: ["CREATE (n:Person {v: $v}) RETURN n.v AS v", json],
    packstream: ["CREATE (n:Person {v: $v}) RETURN n.v AS v", packStream],
    "with a plan": ["PROFILE CREATE (n) RETURN $v AS v", json],
    "with a warning": ["MATCH (a:Person), (b:Person) CREATE (n) RETURN count(*) AS v", json],
    "too large to cache": ["CREATE (n:Person) RETURN range($v, 20000) AS v", json],
  };
  const cases: Cases = {};
  for (const [at, [name, [text, format]]] of Object.entries(requests).entries()) {
    const result = await session.queries.run(text, { v: 1 }, format, { requestId: `r${at}` });
    if (format === json) await allRows(result);
    else await result.fetch(10);
    const note = session.entries.at(-1)?.find((operation) => operation.op === "note");
    // The plan is for display only, and changes with the planner; its keys are the format.
    cases[name] = String(note?.text).replace(/("operator"|"details"):"[^"]*"/g, '$1:""');
  }
  expectFixture("idempotency-notes", cases);
});

it("table definitions, rows, index entries and sequences keep their bytes", async () => {
  const sql = await openSqlFixture([], undefined, 13);
  onTestFinished(() => sql.close());
  sql.run(`
    CREATE SCHEMA app;
    CREATE TABLE parent (id serial PRIMARY KEY, code varchar(8) NOT NULL UNIQUE,
      CONSTRAINT parent_check CHECK (id > 0));
    CREATE TABLE app.child (
      id bigint GENERATED ALWAYS AS IDENTITY,
      code varchar(8) REFERENCES parent (code) ON DELETE CASCADE ON UPDATE SET NULL,
      price numeric(10, 2) DEFAULT 1.5);
    CREATE INDEX priced ON app.child (price) WHERE price > 1;
    INSERT INTO parent (code) VALUES ('é');
    INSERT INTO app.child (code) VALUES ('é');
    ALTER TABLE app.child ADD COLUMN flag boolean DEFAULT true;
    ALTER TABLE app.child ADD PRIMARY KEY (id);
    COMMENT ON TABLE parent IS 'a table';
    COMMENT ON COLUMN parent.code IS 'a column';
    CREATE VIEW codes (name) AS SELECT code FROM parent`);
  expect(sql.show("SELECT * FROM app.child, codes")).toBe("1|é|1.50|t|é");
  const tables = readStored(sql.path, {
    table: "SELECT name FROM sqlite_master WHERE type = 'table' AND name LIKE 'rows%'",
  });
  const rows = Object.values(tables).flatMap((table) =>
    Object.values(readStored(sql.path, { row: `SELECT '${table}', key, data FROM ${table}` })),
  );
  // Keyspace names are random: number them in the order in which the definitions name them.
  const names = new Map<string, string>();
  const anonymous = (row: string) =>
    row.replace(RANDOM_NAME, (name) => {
      if (!names.has(name)) names.set(name, `NAME${names.size}`);
      return names.get(name) as string;
    });
  const isDefinition = (row: string) => row.startsWith("rows_tables ");
  const texts = rows.map(String);
  const definitions = texts.filter(isDefinition).sort().map(anonymous);
  const others = texts
    .filter((row) => !isDefinition(row))
    .map(anonymous)
    .sort();
  expectFixture(
    "sql-tables-level-13",
    Object.fromEntries([...definitions, ...others].map((row, at) => [`row ${at}`, row])),
  );
});
