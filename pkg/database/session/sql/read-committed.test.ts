import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { openAuthenticated, settle } from "../../../../test/support/sql/bare-connection.ts";
import { openSqlFixture, type SqlFixture } from "../../../../test/support/sql/sql-fixture.ts";
import { SqlHost } from "./sql-host.ts";

let room: SqlFixture;
beforeAll(async () => {
  room = await openSqlFixture();
});
afterAll(() => room.close());
beforeEach(() => {
  room.run("drop table if exists parts; drop table if exists acc");
  room.run("create table acc (id int primary key, n int)");
  room.run("create table parts (id int primary key, acc int references acc on delete cascade)");
  room.run("insert into acc values (1, 10), (2, 20), (3, 30)");
});

async function signedIn() {
  const peer = await openAuthenticated(room);
  /** The message types of the responses, and the fields of data rows. */
  const heard = () =>
    peer.received
      .splice(0)
      .map(({ type, content }) => {
        if (type === "D") return `(${fields(content)})`;
        if (type === "E") return `E${/(?:^|\0)C(\w{5})\0/.exec(content.toString())?.[1]}`;
        return type === "Z" || type === "T" ? "" : type;
      })
      .join("");
  const say = async (...texts: readonly string[]) => {
    await peer.send(...texts);
    return heard();
  };
  return { ...peer, say, heard };
}

function fields(row: Buffer): string {
  const found: string[] = [];
  for (let at = 2; at < row.length;) {
    const size = row.readInt32BE(at);
    found.push(size < 0 ? "null" : row.toString("utf8", at + 4, at + 4 + size));
    at += 4 + Math.max(size, 0);
  }
  return found.join();
}

const both = () => Promise.all([signedIn(), signedIn()]);
const state = () => room.show("select id, n from acc order by id").replaceAll("\n", " ");

describe("READ COMMITTED", () => {
  it("SQ-7 each statement sees the rows committed before it began, and the transaction's own writes", async () => {
    const [one, other] = await both();
    expect(await one.say("begin", "select n from acc where id < 3")).toBe("C(10)(20)C");
    await one.say("update acc set n = 11 where id = 1");
    await other.say("update acc set n = 21 where id = 2", "insert into acc values (4, 40)");
    expect(await one.say("select n from acc order by id")).toBe("(11)(21)(30)(40)C");
    expect(await one.say("delete from acc where id = 4", "commit")).toBe("CC");
    expect(state()).toBe("1|11 2|21 3|30");
  });

  it("SQ-12 a statement that waited for a row lock continues from the updated row", async () => {
    const [one, other] = await both();
    await one.say("begin", "update acc set n = n + 1 where id = 1");
    expect(await other.say("begin", "update acc set n = 0 where id = 2")).toBe("CC");
    expect(await other.say("update acc set n = n * 2 where id = 1 returning n")).toBe("");
    expect(await one.say("update acc set n = n + 1 where id = 1", "commit")).toBe("CC");
    await settle();
    expect(other.heard()).toBe("(24)C");
    expect(await other.say("select n from acc order by id", "commit")).toBe("(24)(0)(30)CC");
    expect(state()).toBe("1|24 2|0 3|30");
  });

  it("SQ-12 skips a row that no longer matches once its lock is released", async () => {
    const [one, other] = await both();
    await one.say("begin", "update acc set n = 0 where id = 1", "delete from acc where id = 2");
    await other.say("begin");
    expect(await other.say("update acc set n = n + 1 where n between 1 and 25")).toBe("");
    await one.say("commit");
    await settle();
    expect([other.heard(), await other.say("commit")]).toEqual(["C", "C"]);
    expect(state()).toBe("1|0 3|30");
  });

  it("SQ-14 rows that a transaction has only read may change concurrently", async () => {
    const [one, other] = await both();
    await one.say(
      "begin",
      "select * from acc",
      "update acc set n = (select sum(n) from acc) where id = 3",
    );
    await other.say("update acc set n = 0 where id < 3");
    expect(await one.say("commit")).toBe("C");
    expect(state()).toBe("1|0 2|0 3|60");
  });

  it("a savepoint rolls back writes made under several snapshots", async () => {
    const [one, other] = await both();
    await one.say("begin", "update acc set n = 11 where id = 1", "savepoint a");
    await other.say("update acc set n = 21 where id = 2");
    await one.say(
      "update acc set n = 12 where id = 1",
      "savepoint b",
      "delete from acc where id = 3",
    );
    await other.say("insert into acc values (4, 40)");
    expect(await one.say("insert into acc values (5, 50)", "rollback to b")).toBe("CC");
    expect(await one.say("select n from acc order by id")).toBe("(12)(21)(30)(40)C");
    expect(await one.say("update acc set n = 0", "insert into nosuch values (1)")).toBe("CE42P01");
    expect(await one.say("rollback to a", "select n from acc order by id")).toBe(
      "C(11)(21)(30)(40)C",
    );
    expect(await one.say("release a", "commit")).toBe("CC");
    expect(state()).toBe("1|11 2|21 3|30 4|40");
  });

  it("writes after a released savepoint belong to the enclosing savepoint", async () => {
    const { say } = await signedIn();
    await say("begin", "savepoint a", "update acc set n = 11 where id = 1", "savepoint b");
    await say("update acc set n = 12 where id = 1", "delete from acc where id = 2", "release b");
    expect(await say("rollback to a", "select n from acc order by id")).toBe("C(10)(20)(30)C");
    expect(await say("update acc set n = 13 where id = 1", "rollback to a", "commit")).toBe("CCC");
    expect(state()).toBe("1|10 2|20 3|30");
  });

  it("a cursor keeps its rows while later statements see newer ones", async () => {
    const [one, other] = await both();
    await one.say("begin", "update acc set n = 11 where id = 1", "savepoint a");
    await one.say(
      "declare c cursor for select n from acc cross join generate_series(1, 9000) order by id",
    );
    expect(await one.say("fetch 1 from c")).toBe("(11)C");
    await other.say("update acc set n = 21 where id = 2");
    expect(
      await one.say("update acc set n = 12 where id = 1", "select n from acc order by id"),
    ).toBe("C(12)(21)(30)C");
    expect(await one.say("fetch 1 from c", "rollback to a")).toBe("(11)CC");
    expect(await one.say("select n from acc where id = 1", "commit")).toBe("(11)CC");
    expect(state()).toBe("1|11 2|21 3|30");
  });

  it("SQ-14 a transaction may stay idle indefinitely", async () => {
    const { say, idle } = await signedIn();
    await say("begin", "update acc set n = 11 where id = 1", "savepoint a");
    await say("update acc set n = 0");
    idle();
    room.run("update acc set n = 21 where id = 2");
    expect(await say("rollback to a", "select n from acc order by id")).toBe("C(11)(21)(30)C");
    idle();
    expect(await say("commit")).toBe("C");
    expect(state()).toBe("1|11 2|21 3|30");
  });
});

describe("concurrent transactions on one node", () => {
  it("SQ-13 serialize a delete and a new reference to the same row, in either order", async () => {
    const [one, other] = await both();
    await one.say("begin", "delete from acc where id = 1");
    expect(await other.say("begin", "insert into parts values (7, 1)")).toBe("C");
    await one.say("commit");
    await settle();
    expect([other.heard(), await other.say("rollback")]).toEqual(["E23503", "C"]);
    await one.say("begin", "insert into parts values (8, 2)");
    expect(await other.say("begin", "delete from acc where id = 2")).toBe("C");
    await one.say("commit");
    await settle();
    expect([other.heard(), await other.say("commit")]).toEqual(["C", "C"]);
    expect([state(), room.show("select * from parts")]).toEqual(["3|30", ""]);
  });

  it("SQ-13 may reference the same row concurrently, even while it is updated", async () => {
    const [one, other] = await both();
    await one.say("begin", "insert into parts values (7, 1)", "update acc set n = 0 where id = 1");
    expect(await other.say("begin", "insert into parts values (8, 1)", "commit")).toBe("CCC");
    expect(await one.say("commit")).toBe("C");
    expect(room.show("select * from parts order by id")).toBe("7|1\n8|1");
  });

  it("SQ-13 insert the same key: the second waits, and succeeds if the first rolls back", async () => {
    const [one, other] = await both();
    await one.say("begin", "insert into acc values (4, 40)");
    expect(await other.say("begin", "insert into acc values (4, 41)")).toBe("C");
    await one.say("rollback");
    await settle();
    expect([other.heard(), await other.say("commit")]).toEqual(["C", "C"]);
    await one.say("begin", "insert into acc values (5, 50)");
    expect(await other.say("begin", "insert into acc values (5, 51)")).toBe("C");
    await one.say("commit");
    await settle();
    expect([other.heard(), await other.say("rollback")]).toEqual(["E23505", "C"]);
    expect(state()).toBe("1|10 2|20 3|30 4|41 5|50");
  });

  it("request the serial values of a VALUES list with its length", async () => {
    const [one, other] = await both();
    const writes = vi.spyOn(SqlHost.prototype, "write");
    onTestFinished(() => writes.mockRestore());
    await one.say("create table wide (id serial primary key, n int)");
    await other.say(`insert into wide (n) values ${Array(100).fill("(1)")}`);
    expect(room.show("select count(*), min(id), max(id) from wide")).toBe("100|1|100");
    expect(writes.mock.results.map(({ value }) => value.need?.rows)).toContain(100);
  });

  it("SQ-13 alter a table only after its writers have finished", async () => {
    const [one, other] = await both();
    await one.say("begin", "update acc set n = 11 where id = 1");
    expect(await other.say("alter table acc add more int default 7")).toBe("");
    expect(await one.say("commit")).toBe("C");
    await settle();
    expect([other.heard(), await one.say("select more from acc where n = 11")]).toEqual([
      "C",
      "(7)C",
    ]);
  });

  it("SQ-12 fail with 40P01 on a deadlock", async () => {
    const [one, other] = await both();
    await one.say("begin", "update acc set n = 11 where id = 1");
    await other.say("begin", "update acc set n = 22 where id = 2");
    expect(await one.say("update acc set n = 21 where id = 2")).toBe("");
    expect(await other.say("update acc set n = 12 where id = 1", "rollback")).toBe("E40P01C");
    await settle();
    expect([one.heard(), await one.say("commit")]).toEqual(["C", "C"]);
    expect(state()).toBe("1|11 2|21 3|30");
  });

  it("SQ-12 avoid waiting for row locks with NOWAIT and SKIP LOCKED", async () => {
    const [one, other] = await both();
    const next = "select id from acc order by id limit 1 for update";
    expect(await one.say("begin", next)).toBe("C(1)C");
    expect(await other.say("begin", `${next} skip locked`)).toBe("C(2)C");
    expect(await other.say("select id from acc for update skip locked")).toBe("(2)(3)C");
    expect(await other.say(`${next} nowait`, "rollback")).toBe("E55P03C");
    await one.say("delete from acc where id = 1", "commit");
    expect(await other.say(`${next} nowait`)).toBe("(2)C");
    expect(state()).toBe("2|20 3|30");
  });

  it("SQ-12 claim one job each with FOR UPDATE SKIP LOCKED in a subquery", async () => {
    const [one, other] = await both();
    const next = "select id from acc where n > 0 order by id for update skip locked limit 1";
    const take = `update acc set n = 0 where id = (${next}) returning id`;
    const takeNext = `with next as (${next}) update acc set n = 0 from next where acc.id = next.id`;
    expect(await one.say("begin", take)).toBe("C(1)C");
    expect(await other.say("begin", take)).toBe("C(2)C");
    expect(await one.say(`${takeNext} returning acc.id`)).toBe("(3)C");
    expect(await other.say(`delete from acc where id = (${next}) returning id`)).toBe("C");
    expect(await other.say("rollback", `select * from (${next}) x`)).toBe("C(2)C");
    expect(await one.say("commit")).toBe("C");
    expect(state()).toBe("1|0 2|20 3|0");
  });

  it("SQ-12 take shared row locks with FOR SHARE", async () => {
    const [one, other] = await both();
    const read = "select n from acc where id = 1 for share";
    expect(await one.say("begin", read)).toBe("C(10)C");
    expect(await other.say("begin", read, `${read} skip locked`)).toBe("C(10)C(10)C");
    await other.say("commit");
    expect(await other.say("update acc set n = 11 where id = 1")).toBe("");
    expect(await one.say("commit")).toBe("C");
    await settle();
    expect([other.heard(), state()]).toEqual(["C", "1|11 2|20 3|30"]);
  });
});

it("SQ-7 statements see session settings, and a rollback reverts them", async () => {
  const { say } = await signedIn();
  const shown = "select current_setting('my.name')";
  expect(await say("set my.name = 'one'", shown)).toBe("C(one)C");
  expect(await say("begin", "set my.name = 'two'", shown)).toBe("CC(two)C");
  expect(await say("rollback", shown)).toBe("C(one)C");
});

it("SQ-7 REPEATABLE READ keeps one snapshot, and fails on a concurrently updated row", async () => {
  const [one, other] = await both();
  await one.say("begin isolation level repeatable read", "select n from acc where id = 1");
  await other.say("update acc set n = 0 where id = 1");
  expect(await one.say("select n from acc where id = 1")).toBe("(10)C");
  expect(await one.say("update acc set n = 22 where id = 2")).toBe("C");
  expect(await one.say("update acc set n = n + 1 where id = 1", "commit")).toContain("E40001");
  expect(state()).toBe("1|0 2|20 3|30");
});
