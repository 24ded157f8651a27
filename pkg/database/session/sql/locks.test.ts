import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { openSqlFixture, type SqlFixture } from "../../../../test/support/sql/sql-fixture.ts";
import { type Client, openClient } from "../../../../test/support/sql/transcript.ts";

let fixture: SqlFixture;
let one: Client;
let other: Client;

beforeAll(async () => {
  fixture = await openSqlFixture();
});
afterAll(() => fixture.close());
beforeEach(async () => {
  fixture.run("drop table if exists acc; drop table if exists log");
  fixture.run("create table acc (id int primary key, code text unique, n int)");
  fixture.run("create table log (id int primary key)");
  fixture.run("insert into acc values (1, 'a', 10), (2, 'b', 20)");
  [one, other] = [await openClient(fixture), await openClient(fixture)];
});
afterEach(() => {
  for (const { connection } of [one, other]) connection.close();
});

const state = (): string => fixture.show("select id, n from acc order by id").replaceAll("\n", " ");

describe("row locks", () => {
  it("are taken by an UPDATE that changes no value", async () => {
    await one.run("begin", "update acc set n = n where id = 1");
    expect(await other.run("update acc set n = n where id = 1")).toBe("");
    await one.run("commit");
    expect(await other.read()).toBe("C");
  });

  it("are kept for a row that was inserted and deleted again", async () => {
    await one.run("begin", "insert into log values (1)", "delete from log");
    expect(await other.run("insert into log values (1)")).toBe("");
    await one.run("commit");
    expect(await other.read()).toBe("C");
  });

  it("are released by ROLLBACK TO if they were taken after the savepoint", async () => {
    await one.run("begin", "update acc set n = 11 where id = 1", "savepoint s");
    await one.run("update acc set n = 21 where id = 2", "rollback to s");
    expect(await other.run("update acc set n = 22 where id = 2")).toBe("C");
    expect(await other.run("update acc set n = n + 1 where id = 1")).toBe("");
    await one.run("commit");
    expect([await other.read(), state()]).toEqual(["C", "1|12 2|22"]);
  });

  it("are released by a failed statement, back to the last savepoint", async () => {
    await one.run("begin", "update acc set n = 11 where id = 1", "savepoint s");
    expect(await one.run("update acc set n = 21 where id = 2", "select 1 / 0")).toBe("CE22012");
    expect(await other.run("update acc set n = 22 where id = 2")).toBe("C");
    expect(await other.run("update acc set n = n + 1 where id = 1")).toBe("");
    expect(await one.run("rollback to s", "release s", "select 1 / 0")).toBe("CCE22012");
    expect([await other.read(), state()]).toEqual(["C", "1|11 2|22"]);
  });

  it("fail FOR UPDATE under REPEATABLE READ if the row has changed", async () => {
    await one.run("begin isolation level repeatable read", "select 1");
    await other.run("update acc set n = 0 where id = 1");
    expect(await one.run("select n from acc where id = 2 for update")).toBe("(20)C");
    expect(await one.run("select n from acc where id = 1 for update")).toBe("E40001");
  });

  it.each([
    ["commit", "C", "1|0 2|20"],
    ["rollback", "E23505", "1|10 2|20"],
  ])("make an insert wait for the deleter of its key, until %s", async (end, response, rows) => {
    await one.run("begin", "delete from acc where id = 1");
    expect(await other.run("insert into acc values (1, 'c', 0)")).toBe("");
    await one.run(end);
    expect([await other.read(), state()]).toEqual([response, rows]);
  });

  it("are awaited but not kept by ON CONFLICT DO NOTHING", async () => {
    const insert = (id: number) => `insert into acc values (${id}, null, 0) on conflict do nothing`;
    await one.run("begin", "delete from acc where id = 1");
    expect(await other.run("begin", insert(2), insert(1))).toBe("CC");
    expect(await one.run("update acc set n = 21 where id = 2", "commit")).toBe("CC");
    expect([await other.run("commit"), state()]).toEqual(["CC", "1|0 2|21"]);
  });
});

describe("table locks", () => {
  it("make DROP TABLE wait for a transaction that has read the table", async () => {
    await one.run("begin", "select count(*) from acc");
    expect(await other.run("drop table acc")).toBe("");
    expect(await one.run("select count(*) from acc", "commit")).toBe("(2)CC");
    expect(await other.read()).toBe("C");
  });

  it("are not taken by a read-only transaction on a follower", async () => {
    const follower = await openClient(fixture, { isLeader: false });
    expect(await follower.run("begin", "select count(*) from acc")).toBe("C(2)C");
    expect(await other.run("drop table acc")).toBe("C");
    follower.connection.close();
  });

  it("keep an insert that arrives while its table is replaced", async () => {
    await one.run(
      "begin",
      "alter table log rename to old",
      "create table log (id int primary key)",
    );
    expect(await other.run("insert into log values (7)")).toBe("");
    await one.run("insert into log select * from old", "drop table old", "commit");
    expect([await other.read(), fixture.show("select * from log")]).toEqual(["C", "7"]);
  });

  it("are taken by LOCK TABLE, only in a transaction block", async () => {
    expect(await one.run("lock table acc")).toBe("E25P01");
    expect(await one.run("begin", "lock table acc in share mode")).toBe("CC");
    expect(await other.run("begin", "lock acc in share mode nowait")).toBe("CC");
    expect(await other.run("lock acc nowait", "rollback")).toBe("E55P03C");
    expect(await other.run("update acc set n = 0")).toBe("");
    await one.run("commit");
    expect(await other.read()).toBe("C");
  });
});

describe("advisory locks", () => {
  const tryLock = "select pg_try_advisory_xact_lock(1)";

  it("at session level are counted, and outlast a rollback", async () => {
    await one.run("begin", "select pg_advisory_lock(1), pg_advisory_lock(1)", "rollback");
    expect(await one.run("select pg_advisory_unlock(1)")).toBe("(t)C");
    expect(await other.run(tryLock)).toBe("(f)C");
    expect(await one.run("select pg_advisory_unlock(1)")).toBe("(t)C");
    expect(await other.run(tryLock)).toBe("(t)C");
    expect(await one.run("select pg_advisory_unlock(1)")).toBe("N(f)C");
  });

  it("may be taken by a statement that changes a setting", async () => {
    await one.run("select pg_advisory_lock(1), set_config('app.job', 'seven', false)");
    expect(await other.run(tryLock)).toBe("(f)C");
    expect(await one.run("select current_setting('app.job')")).toBe("(seven)C");
  });

  it("at transaction level end with the transaction, whose writes the next holder sees", async () => {
    const lock = "select pg_advisory_xact_lock(1)";
    await one.run("begin", lock, "update acc set n = 11 where id = 1");
    expect(await other.run("begin", lock, "select n from acc where id = 1")).toBe("C");
    await one.run("commit");
    expect(await other.read()).toBe("()C(11)C");
  });

  it("may be shared, and distinguish one key from two", async () => {
    await one.run("select pg_advisory_lock_shared(1)");
    const calls =
      "pg_try_advisory_lock_shared(1), pg_try_advisory_lock(1), pg_try_advisory_lock(0, 1)";
    expect(await other.run(`select ${calls}`)).toBe("(t,f,t)C");
  });

  it.each(["discard all", "select pg_advisory_unlock_all()"])("are released by %s", async (end) => {
    await one.run("select pg_advisory_lock(id) from acc");
    expect(await other.run(tryLock)).toBe("(f)C");
    await one.run(end);
    expect(await other.run(tryLock)).toBe("(t)C");
  });

  it("are released when the client disconnects", async () => {
    await one.run("select pg_advisory_lock(1)");
    expect(await other.run("select pg_advisory_lock(1)")).toBe("");
    one.connection.close();
    expect(await other.read()).toBe("()C");
  });

  it("report a deadlock", async () => {
    await one.run("select pg_advisory_lock(1)");
    await other.run("select pg_advisory_lock(2)");
    expect(await one.run("select pg_advisory_lock(2)")).toBe("");
    expect(await other.run("select pg_advisory_lock(1)")).toBe("E40P01");
  });

  it("refuse a key that differs in every execution", async () => {
    expect(await one.run("select pg_advisory_xact_lock((random() * 1e9)::bigint)")).toBe("E0A000");
  });
});

describe("SERIALIZABLE", () => {
  const begin = "begin isolation level serializable";

  it.each([
    ["a scan", "select sum(n) from acc"],
    ["primary keys", "select n from acc where id in (1, 2)"],
    [
      "a unique index",
      "select n from acc where code = 'a' union all select n from acc where code = 'b'",
    ],
  ])("prevents write skew after reading by %s", async (_, read) => {
    await one.run(begin, read, "update acc set n = 0 where id = 1");
    await other.run(begin, read, "update acc set n = 0 where id = 2");
    expect([await one.run("commit"), await other.run("commit")]).toEqual(["C", "E40001"]);
    expect(state()).toBe("1|0 2|20");
  });

  it("prevents a phantom of a key that was absent", async () => {
    await one.run(begin, "select * from log where id = 2", "insert into log values (1)");
    await other.run(begin, "select * from log where id = 1", "insert into log values (2)");
    expect([await one.run("commit"), await other.run("commit")]).toEqual(["C", "E40001"]);
  });

  it("validates reads of the graph", async () => {
    await one.run(begin, "select count(*) from nodes", "insert into log values (1)");
    await fixture.write({ op: "put_node", id: "new" });
    expect(await one.run("commit")).toBe("E40001");
  });

  it.each([
    ["primary key", "id = 1", "id = 2"],
    ["unique index", "code = 'a'", "code = 'b'"],
  ])("commits transactions that reach disjoint rows by %s", async (_, first, second) => {
    const work = (where: string) => [
      begin,
      `select n from acc where ${where}`,
      `update acc set n = 0 where ${where}`,
    ];
    expect(await one.run(...work(first), "insert into log values (1)")).toBe("C(10)CCC");
    expect(await other.run(...work(second), "insert into log values (2)")).toBe("C(20)CCC");
    expect([await one.run("commit"), await other.run("commit")]).toEqual(["C", "C"]);
  });

  it("never aborts a transaction that only reads", async () => {
    await one.run(begin, "select sum(n) from acc");
    await other.run("update acc set n = 0");
    expect(await one.run("select sum(n) from acc", "commit")).toBe("(30)CC");
  });
});
