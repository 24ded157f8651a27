import * as fc from "fast-check";
import { afterAll, beforeAll, beforeEach, expect, it, vi } from "vitest";
import { openAuthenticated } from "../../../../test/support/sql/bare-connection.ts";
import { openSqlFixture, type SqlFixture } from "../../../../test/support/sql/sql-fixture.ts";
import { StatementProfile } from "../inline/statement-profile.ts";

let subject: SqlFixture;
/** Runs every statement on a worker. */
let oracle: SqlFixture;

beforeAll(async () => {
  subject = await openSqlFixture();
  oracle = await openSqlFixture();
  oracle.inline.close();
  for (const fixture of [subject, oracle])
    fixture.run(`create table parent (id int primary key);
      create table child (id int primary key, u int unique, n int check (n < 3), parent int references parent)`);
});

beforeEach(() => {
  // Every statement is attempted, however the earlier ones have fared.
  vi.spyOn(StatementProfile.prototype, "speculates", "get").mockReturnValue(true);
});

afterAll(async () => {
  await Promise.all([subject.close(), oracle.close()]);
});

async function runBlock(fixture: SqlFixture, texts: readonly string[]) {
  fixture.run(`delete from child; delete from parent; insert into parent values (1);
    insert into child values (1, 1, 0, 1), (2, 2, 2, null)`);
  const peer = await openAuthenticated(fixture);
  for (const text of ["begin", "savepoint s", ...texts, "commit"]) {
    await peer.send(text);
    if (peer.received.at(-2)?.type === "E") await peer.send("rollback to s");
  }
  const responses = peer.received.map(({ type, content }) => `${type}${content}`);
  peer.stream.destroy();
  const tables = ["parent", "child"].map((name) =>
    fixture.show(`select * from ${name} order by id`),
  );
  return { outcome: { responses, tables }, calls: peer.workerCalls };
}

it("SQ-22 a block needs a worker only to see its own rows", async () => {
  const texts = ["update child set n = 1 where id = 1", "delete from child where id = 2"];
  expect((await runBlock(subject, texts)).calls).toEqual([]);
  const reading = [...texts, "select n from child where id = 1"];
  expect((await runBlock(subject, reading)).calls).toEqual(["open"]);
});

it("SQ-22 a block has the same results and errors wherever its statements run", async () => {
  const key = fc.constantFrom(1, 2, 3);
  const statement = fc
    .tuple(key, key)
    .chain(([a, b]) =>
      fc.constantFrom(
        `select * from child where id = ${a}`,
        `select id from child where u = ${a}`,
        "select count(*) from child",
        `insert into parent values (${a})`,
        `delete from parent where id = ${a}`,
        `insert into child values (${a}, ${b}, 0, null)`,
        `insert into child values (${a}, ${b}, 0, 1) on conflict do nothing`,
        `insert into child values (${a}, ${b}, 0, 1) on conflict (u) do update set n = child.n + 1`,
        `update child set n = n + 1 where id = ${a} returning n`,
        `update child set u = ${b} where id = ${a}`,
        `update child set parent = ${b} where u = ${a}`,
        `delete from child where id = ${a}`,
        `delete from child where n = ${a}`,
        "savepoint s",
        "rollback to s",
      ),
    );
  await fc.assert(
    fc.asyncProperty(fc.array(statement, { minLength: 3, maxLength: 8 }), async (texts) => {
      const { outcome } = await runBlock(subject, texts);
      expect(outcome).toEqual((await runBlock(oracle, texts)).outcome);
    }),
    { numRuns: 80 },
  );
});
