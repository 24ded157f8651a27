import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { expect, it } from "vitest";
import { openSqlFixture, type SqlFixture } from "../../../../test/support/sql/sql-fixture.ts";
import { SqlError } from "../errors.ts";

/**
 * DDL and DML statements, run in order in one database, each with the rows or the SQLSTATE that
 * PostgreSQL 15 returns. With `UPDATE=1`, psql regenerates the results from the server in `PGHOST`,
 * `PGPORT` and `PGUSER`, after dropping its `public` schema.
 */
const FILES = ["tables/postgres-15.txt", "ddl/postgres-15.txt", "types/postgres-15.txt"];

const blocksOf = (file: URL) =>
  readFileSync(file, "utf8")
    .trimEnd()
    .split("\n\n> ")
    .map((block) => {
      const [statement = "", ...answer] = block.replace(/^> /, "").split("\n");
      return { statement, answer: answer.join("\n") };
    });

function answerOf(room: SqlFixture, statement: string): string {
  try {
    return room.show(statement);
  } catch (error) {
    if (error instanceof SqlError) return `ERROR ${error.code}`;
    throw error;
  }
}

function answerOfPostgres(statement: string): string {
  const options = ["-qAtX", "-P", "null=NULL", "-v", "VERBOSITY=sqlstate", "-c", statement];
  try {
    const answer = execFileSync("psql", options, { encoding: "utf8", stdio: "pipe" });
    return answer.replace(/\n$/, "");
  } catch (error) {
    const text = String((error as { stderr?: unknown }).stderr);
    return /ERROR: +\w{5}/.exec(text)?.[0].replace(/: +/, " ") ?? "";
  }
}

function regenerate(file: URL): void {
  answerOfPostgres("drop schema public cascade");
  answerOfPostgres("create schema public");
  const results = blocksOf(file).map(
    ({ statement }) => `> ${statement}\n${answerOfPostgres(statement)}`,
  );
  writeFileSync(file, `${results.join("\n\n")}\n`);
}

it.each(FILES)("SQ-1 the DDL and DML of %s return the same results as PostgreSQL", async (name) => {
  const file = new URL(`../${name}`, import.meta.url);
  if (process.env.UPDATE === "1") regenerate(file);
  const blocks = blocksOf(file);
  const room = await openSqlFixture();
  const ours = blocks.map(({ statement }) => ({ statement, answer: answerOf(room, statement) }));
  await room.close();
  expect(blocks.length).toBeGreaterThan(100);
  expect(ours).toEqual(blocks);
});
