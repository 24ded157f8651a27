import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, it } from "vitest";
import { openSqlFixture, type SqlFixture } from "../../../test/support/sql/sql-fixture.ts";
import { SqlError } from "./errors.ts";

/**
 * Queries of Metabase, Grafana, Superset and ORMs over the tables of `applications-tables.sql`,
 * each with the column types and rows, or the SQLSTATE, that PostgreSQL 15 returns. A deliberate
 * difference follows with its reason. With `UPDATE=1`, psql regenerates the results from the server
 * in `PGHOST`, `PGPORT` and `PGUSER`, after dropping its `public` schema.
 */
const FILE = new URL("./applications-15.txt", import.meta.url);
const TABLES = readFileSync(new URL("./applications-tables.sql", import.meta.url), "utf8");

/** Separates PostgreSQL's result from a deliberately different one, and gives the reason. */
const HERE = /\n-- here: .*(?:\n|$)/;

const blocks = readFileSync(FILE, "utf8")
  .trimEnd()
  .split("\n\n> ")
  .map((block) => {
    const [statement = "", ...answers] = block.replace(/^> /, "").split("\n");
    const text = answers.join("\n");
    const [reason] = HERE.exec(text) ?? [];
    const [answer = "", here] = reason === undefined ? [text] : text.split(reason);
    return { statement, answer, reason, here };
  });

let room: SqlFixture;
beforeAll(async () => {
  room = await openSqlFixture();
  room.run(TABLES);
});
afterAll(() => room.close());

function answerOf(statement: string): string {
  try {
    const columns = room.columns(statement).map(({ name, type }) => `${name} ${type}`);
    return [`(${columns.join(", ")})`, room.show(statement)].join("\n").trimEnd();
  } catch (error) {
    if (error instanceof SqlError) return `ERROR ${error.code}`;
    throw error;
  }
}

function psql(...lines: readonly string[]): string {
  const options = ["-qAtX", "-P", "null=NULL", "-v", "VERBOSITY=sqlstate", "-v", "ON_ERROR_STOP=1"];
  const environment = { PGOPTIONS: "-c search_path=public -c timezone=UTC" };
  try {
    return execFileSync("psql", options, {
      encoding: "utf8",
      stdio: "pipe",
      env: { ...process.env, ...environment },
      input: lines.join("\n"),
    }).replace(/\n$/, "");
  } catch (error) {
    const text = String((error as { stderr?: unknown }).stderr);
    return `ERROR ${/ERROR: +(\w{5})/.exec(text)?.[1]}`;
  }
}

function answerOfPostgres(statement: string): string {
  const columns = psql(`${statement} \\gdesc`);
  if (columns.startsWith("ERROR")) return columns;
  const named = columns.split("\n").map((line) => {
    const [, name = "", type = ""] = /^(.*)\|(.*)$/.exec(line) ?? [];
    return `${name} ${type.replace(/\([\d,]+\)/, "")}`;
  });
  const rows = psql(`${statement};`);
  return rows.startsWith("ERROR") ? rows : [`(${named.join(", ")})`, rows].join("\n").trimEnd();
}

if (process.env.UPDATE === "1") {
  psql("drop schema public cascade; create schema public;", TABLES);
  const results = blocks.map(
    ({ statement, reason = "", here = "" }) =>
      `> ${statement}\n${answerOfPostgres(statement)}${reason}${here}`,
  );
  writeFileSync(FILE, `${results.join("\n\n")}\n`);
}

it("SQ-1 application queries return PostgreSQL's columns, types and rows", () => {
  const ours = blocks.map(({ statement }) => ({ statement, answer: answerOf(statement) }));
  expect(blocks.length).toBeGreaterThan(100);
  expect(ours).toEqual(
    blocks.map(({ statement, answer, here = answer }) => ({ statement, answer: here })),
  );
});
