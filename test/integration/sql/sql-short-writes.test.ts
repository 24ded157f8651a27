import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { startServingNode } from "../../harness/access.ts";

// A repeated write may run on a snapshot that lacks the latest commits. Each statement below first
// succeeds on untouched rows, and then depends on the write just before it.
it("a repeated autocommit write sees every acknowledged write", async () => {
  const node = await startServingNode();
  const client = new pg.Client(node.sql.replace("//", "//me@"));
  await client.connect();
  onTestFinished(() => client.end());
  await client.query(`create table t (id int primary key, n int);
    create table child (id int references t);
    insert into t select i, 0 from generate_series(1, 200) i`);
  const count = async (text: string, ...values: number[]) =>
    (await client.query(text, values)).rowCount;
  const insert = (id: number) => count("insert into t values ($1, 0)", id);
  const refer = (id: number) => count("insert into child values ($1)", id);
  await client.query(
    "create table plain (id int primary key, n int); insert into plain select * from t",
  );
  const add = (id: number) => count("insert into plain values ($1, 0)", id);
  const remove = (id: number) => count("delete from plain where id = $1", id);
  const bump = (one: number, other: number) =>
    count("update plain set n = n + 1 where id in ($1, $2)", one, other);
  for (let id = 1; id <= 40; id += 1) {
    await add(1_000 + id);
    await remove(100 + id);
    await bump(id, id);
    await refer(id);
    await insert(1_000 + id);
  }

  await add(500);
  expect(await bump(50, 500)).toBe(2);
  await add(501);
  expect(await remove(501)).toBe(1);
  await remove(60);
  expect(await add(60)).toBe(1);
  await add(502);
  await expect(add(502)).rejects.toMatchObject({ code: "23505" });
  await insert(503);
  expect(await refer(503)).toBe(1);
  await count("delete from t where id = $1", 70);
  await expect(refer(70)).rejects.toMatchObject({ code: "23503" });
  for (let round = 0; round < 20; round += 1) await bump(80, 80);
  expect((await client.query("select n from plain where id = 80")).rows).toEqual([{ n: 20 }]);
});
