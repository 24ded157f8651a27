import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, it } from "vitest";
import { openSqlFixture, type SqlFixture } from "../../../test/support/sql/sql-fixture.ts";
import { TWO_TABLES, TWO_TABLES_SQL } from "../../../test/support/sql/two-tables.ts";
import { SqlError } from "./errors.ts";

/**
 * Statements over the tables `a` and `b`, each with the rows or the SQLSTATE that PostgreSQL 15
 * returns. With `UPDATE=1`, psql regenerates the results from the server in `PGHOST`, `PGPORT` and
 * `PGUSER`.
 */
const FILE = new URL("./postgres-15.txt", import.meta.url);

const blocks = readFileSync(FILE, "utf8")
  .trimEnd()
  .split("\n\n> ")
  .map((block) => {
    const [statement = "", ...answer] = block.replace(/^> /, "").split("\n");
    return { statement, answer: answer.join("\n") };
  });

let room: SqlFixture;
beforeAll(async () => {
  room = await openSqlFixture(TWO_TABLES);
});
afterAll(() => room.close());

function answerOf(statement: string): string {
  try {
    return room.show(statement);
  } catch (error) {
    if (error instanceof SqlError) return `ERROR ${error.code}`;
    throw error;
  }
}

if (process.env.UPDATE === "1") {
  const results = blocks.map(({ statement }) => `> ${statement}\n${answerOfPostgres(statement)}`);
  writeFileSync(FILE, `${results.join("\n\n")}\n`);
}

function answerOfPostgres(statement: string): string {
  const options = ["-qAtX", "-P", "null=NULL", "-v", "VERBOSITY=sqlstate"];
  const commands = ["-c", TWO_TABLES_SQL, "-c", statement];
  try {
    return execFileSync("psql", [...options, ...commands], {
      encoding: "utf8",
      stdio: "pipe",
    }).replace(/\n$/, "");
  } catch (error) {
    return (
      /ERROR: +\w{5}/
        .exec(String((error as { stderr?: unknown }).stderr))?.[0]
        .replace(/: +/, " ") ?? ""
    );
  }
}

it("SQ-1 queries return the same results as PostgreSQL", () => {
  const ours = blocks.map(({ statement }) => ({ statement, answer: answerOf(statement) }));
  expect(blocks.length).toBeGreaterThan(100);
  expect(ours).toEqual(blocks);
});
