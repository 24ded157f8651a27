import { expect, it, onTestFinished } from "vitest";
import { openSqlFixture } from "../../../test/support/sql/sql-fixture.js";
import { openClient } from "../../../test/support/sql/transcript.js";

it.each([
  "a = excluded.a",
  "b = excluded.b, a = excluded.a",
  "c = excluded.c, added = excluded.added",
  "a = excluded.id",
])("DO UPDATE SET %s gives the same rows with and without a true condition", async (set) => {
  const fixture = await openSqlFixture();
  onTestFinished(() => fixture.close());
  const client = await openClient(fixture);
  const upsert = async (table: string, condition: string) => {
    await client.run(
      `create table ${table} (id int primary key, a int, b text unique, c numeric(4, 1))`,
      `insert into ${table} values (1, 10, 'x', 1.5), (2, 20, 'y', null)`,
      `alter table ${table} add column added int default 7`,
    );
    return client.run(
      `insert into ${table} values (1, null, 'z', 2.25, 8), (3, 30, 'w', 3, 9)
       on conflict (id) do update set ${set} ${condition} returning *`,
      `select * from ${table} order by id`,
    );
  };
  const expected = await upsert("evaluated", "where true");
  expect(expected).toContain("(2,20,y,");
  expect(await upsert("copied", "")).toBe(expected);
});
