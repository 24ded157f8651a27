import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from "vitest";
import {
  messageOf,
  openAuthenticated,
  requests,
  settle,
} from "../../../../test/support/sql/bare-connection.ts";
import { openSqlFixture, type SqlFixture } from "../../../../test/support/sql/sql-fixture.ts";

let fixture: SqlFixture;
beforeAll(async () => {
  fixture = await openSqlFixture();
});
afterAll(() => fixture.close());
beforeEach(() => {
  fixture.run("drop table if exists acc; create table acc (id int primary key, n int not null)");
  fixture.run("insert into acc values (1, 10), (2, 20)");
});

async function connectAuthenticated(node: { isLeader?: boolean; hasTables?: boolean } = {}) {
  const peer = await openAuthenticated(fixture, {}, { kind: "none" }, node);
  const exchange = async (...messages: readonly (Buffer | string)[]) => {
    await peer.send(...messages);
    return peer.letters();
  };
  return { ...peer, exchange };
}

const run = (text: string) => [
  requests.parse(text),
  requests.bind(),
  requests.describe(),
  requests.execute(),
];
const state = () => fixture.show("select id, n from acc order by id").replaceAll("\n", " ");

describe("a transaction", () => {
  it("SQ-14 reads its own writes, and publishes them at commit", async () => {
    const { exchange } = await connectAuthenticated();
    expect(await exchange("begin", "update acc set n = n + 1 where id = 1")).toBe("C ZT C ZT");
    expect(await exchange("insert into acc values (3, 30) returning n")).toBe("T D C ZT");
    expect(await exchange("insert into acc values (3, 30)")).toBe("E23505 ZE");
    expect(await exchange("rollback", "begin", "delete from acc where id = 1")).toBe(
      "C ZI C ZT C ZT",
    );
    expect(await exchange("select * from acc")).toBe("T D C ZT");
    expect(state()).toBe("1|10 2|20");
    expect(await exchange("commit")).toBe("C ZI");
    expect(state()).toBe("2|20");
  });

  it("rolls back to a savepoint, including table definitions", async () => {
    const { exchange } = await connectAuthenticated();
    await exchange("begin; update acc set n = 11 where id = 1; savepoint a");
    expect(await exchange("create table more (a int); insert into more values (1)")).toBe("C C ZT");
    expect(await exchange("delete from acc", "select * from nosuch")).toBe("C ZT E42P01 ZE");
    expect(await exchange("rollback to a", "select * from acc")).toBe("C ZT T D D C ZT");
    expect(await exchange("select * from more")).toBe("E42P01 ZE");
    expect(await exchange("rollback to a", "commit")).toBe("C ZT C ZI");
    expect(state()).toBe("1|11 2|20");
  });

  it("SQ-14 is refused with 40001 when another node has changed its rows", async () => {
    const { exchange } = await connectAuthenticated();
    await exchange("begin", "update acc set n = n + 1");
    fixture.run("update acc set n = 0 where id = 2");
    expect(await exchange("commit")).toBe("E40001 ZI");
    expect(state()).toBe("1|10 2|0");
  });

  it("SQ-12 that updates a row blocks the next writer, which then sees the update", async () => {
    const [one, other] = [await connectAuthenticated(), await connectAuthenticated()];
    await one.exchange("begin", "update acc set n = n + 1 where id = 1");
    expect(await other.exchange("update acc set n = n * 2 where id = 1")).toBe("");
    expect(await one.exchange("commit")).toBe("C ZI");
    await settle();
    expect(other.letters()).toBe("C ZI");
    expect(state()).toBe("1|22 2|20");
  });

  it("SQ-12 that reads a row FOR UPDATE blocks writers of that row", async () => {
    const [one, other] = [await connectAuthenticated(), await connectAuthenticated()];
    expect(await one.exchange("begin", "select n from acc where id = 1 for update")).toBe(
      "C ZT T D C ZT",
    );
    expect(await other.exchange("begin")).toBe("C ZT");
    expect(await other.exchange("select n from acc where id = 1 for update")).toBe("");
    expect(await one.exchange("update acc set n = n + 1 where id = 1", "commit")).toBe("C ZT C ZI");
    await settle();
    expect(other.letters()).toBe("T D C ZT");
    expect(await other.exchange("update acc set n = n * 2 where id = 1", "commit")).toBe(
      "C ZT C ZI",
    );
    expect(state()).toBe("1|22 2|20");
  });

  it("SQ-14 is rolled back with 25P03 after its idle timeout", async () => {
    const { exchange, idle } = await connectAuthenticated();
    await exchange("begin isolation level repeatable read", "delete from acc");
    idle();
    expect(await exchange("commit")).toBe("E25P03 ZI");
    expect(state()).toBe("1|10 2|20");
  });

  it("SQ-12 is rolled back and releases its locks when its client disconnects", async () => {
    const [one, other] = [await connectAuthenticated(), await connectAuthenticated()];
    await one.exchange("begin", "delete from acc");
    one.connection.close();
    expect(await other.exchange("update acc set n = 1")).toBe("C ZI");
    expect(state()).toBe("1|1 2|1");
  });
});

describe("implicit transactions", () => {
  it("PW-19 the statements of one Query message commit atomically", async () => {
    const { exchange } = await connectAuthenticated();
    expect(await exchange("delete from acc; insert into acc values (7, 7)")).toBe("C C ZI");
    expect(state()).toBe("7|7");
    expect(await exchange("delete from acc; insert into acc values (8, null)")).toBe("C E23502 ZI");
    expect(state()).toBe("7|7");
  });

  it("PW-19 extended-protocol statements commit atomically at Sync", async () => {
    const { exchange } = await connectAuthenticated();
    const parts = [...run("delete from acc"), ...run("insert into acc values (1, 1) returning id")];
    expect(await exchange(...parts, requests.sync())).toBe("1 2 n C 1 2 T D C ZI");
    expect(state()).toBe("1|1");
    const broken = [...run("delete from acc"), ...run("insert into acc values (1, null)")];
    expect(await exchange(...broken, requests.sync())).toBe("1 2 n C 1 2 n E23502 ZI");
    expect(state()).toBe("1|1");
  });

  it("PW-19 a single statement commits before its response is sent", async () => {
    const { exchange } = await connectAuthenticated();
    expect(await exchange(...run("delete from acc where id = 1"))).toBe("1 2 n");
    expect(state()).toBe("1|10 2|20");
    expect(await exchange(requests.sync())).toBe("C ZI");
    expect(state()).toBe("2|20");
  });
});

describe("COPY … FROM STDIN", () => {
  const data = (text: string) => messageOf("d", Buffer.from(text));
  const end = messageOf("c");

  it("PW-23 accepts text rows, split at any byte", async () => {
    const { exchange } = await connectAuthenticated();
    await exchange("create table if not exists copied (a int, b text, c text[])");
    expect(await exchange("copy copied from stdin")).toBe("G");
    expect(await exchange(data("1\tx\\ty\\\\\t{a,b}\n2"), data("\t\\N\t\\N\n\\.\n"), end)).toBe(
      "C ZI",
    );
    expect(fixture.show("select * from copied order by a")).toBe("1|x\ty\\|{a,b}\n2|NULL|NULL");
    await exchange("drop table copied");
  });

  it.each([
    ["", "\\101\\303\\xbc\n", "utf8", "Aü"],
    ["", "a\\\nb\n", "utf8", "a\nb"],
    ["csv", "a\n\\.\n", "utf8", "a"],
    ["csv", "a\rb\r", "utf8", "a\nb"],
    ["csv encoding 'LATIN1'", "Müller\n", "latin1", "Müller"],
    ["", "Müller\n", "latin1", "22021"],
    ["csv", "Müller\n", "latin1", "22021"],
    ["", "\\374\n", "utf8", "22021"],
    ["csv", "a\0\n", "utf8", "22021"],
    ["csv", "a\nb\rc\n", "utf8", "22P04"],
    ["csv", '"a\n', "utf8", "22P04"],
  ] as const)(
    "PW-23 with options %j, decodes %j in %s as %j",
    async (options, input, encoding, expected) => {
      const { exchange } = await connectAuthenticated();
      await exchange("create table decoded (a text)");
      const bytes = messageOf("d", Buffer.from(input, encoding));
      const response = await exchange(`copy decoded from stdin ${options}`, bytes, end);
      const stored = fixture.show("select * from decoded order by a");
      await exchange("drop table decoded");
      const isError = expected.startsWith("22");
      expect([response, stored]).toEqual(
        isError ? [`G E${expected} ZI`, ""] : ["G C ZI", expected],
      );
    },
  );

  it("PW-23 rejects a delimiter that the format reserves", async () => {
    const { exchange } = await connectAuthenticated();
    expect(await exchange(`copy acc from stdin csv delimiter '"'`)).toBe("E22023 ZI");
    expect(await exchange("copy acc from stdin delimiter E'\\n'")).toBe("E22023 ZI");
  });

  it("PW-23 loads CSV atomically", async () => {
    const { exchange } = await connectAuthenticated();
    const copy = "copy acc (n, id) from stdin with (format csv, header)";
    expect(await exchange(copy, data('n,id\n"30",3\r\n40,4'), end)).toBe("G C ZI");
    expect(state()).toBe("1|10 2|20 3|30 4|40");
    expect(await exchange(copy, data("n,id\n5,5\n6,1\n"), end)).toBe("G E23505 ZI");
    expect(await exchange(copy, data("n,id\n5\n"), end)).toBe("G E22P04 ZI");
    expect(await exchange(copy, data("n,id\n5,5\n"), messageOf("f", "no more"))).toBe(
      "G E57014 ZI",
    );
    expect(state()).toBe("1|10 2|20 3|30 4|40");
  });
});

it("a follower refuses writes unless the session enables forwarding", async () => {
  const { exchange } = await connectAuthenticated({ isLeader: false });
  expect(await exchange("delete from acc", "show transaction_read_only")).toBe(
    "E25006 ZI T D C ZI",
  );
  expect(await exchange("set default_transaction_read_only = off", "delete from acc")).toBe(
    "S C ZI C ZI",
  );
  expect(state()).toBe("");
});

it("SQ-16 multi-region mode refuses CREATE TABLE and gives the reason", async () => {
  const { exchange, received, stream } = await connectAuthenticated({ hasTables: false });
  expect(await exchange("create table more (a int)")).toBe("E0A000 ZI");
  stream.push(requests.query("create table more (a int)"));
  await settle();
  expect(`${received[0]?.content}`).toContain("not supported with several regions");
});

it("enforces a read-only transaction", async () => {
  const { exchange } = await connectAuthenticated();
  expect(await exchange("begin read only", "delete from acc", "rollback")).toBe(
    "C ZT E25006 ZE C ZI",
  );
  expect(await exchange("set session characteristics as transaction read only")).toBe("S C ZI");
  expect(await exchange("delete from acc", "begin read write", "delete from acc")).toBe(
    "E25006 ZI C ZT C ZT",
  );
  expect(await exchange("rollback", "delete from acc", "reset default_transaction_read_only")).toBe(
    "C ZI E25006 ZI S C ZI",
  );
  expect(await exchange("delete from acc")).toBe("C ZI");
});

describe("an error after a commit", () => {
  it("says that the statement was committed if its rows are lost", async () => {
    const { send, received, letters } = await connectAuthenticated();
    const failed = { code: "57014", message: "its thread was ended", details: {} };
    const next = vi.spyOn(fixture.host, "next").mockReturnValueOnce({ failed });
    await send("insert into acc values (3, 30) returning repeat('x', 70000)");
    next.mockRestore();
    expect(`${received[1]?.content}`).toContain("the statement was committed (INSERT 0 1)");
    expect(letters()).toBe("T E08007 ZI");
    expect(state()).toBe("1|10 2|20 3|30");
  });

  it("says that an earlier write of the message was committed", async () => {
    const { send, received } = await connectAuthenticated();
    await send("begin; delete from acc where id = 1; commit; select 1 / 0");
    expect(`${received.at(-2)?.content}`).toContain("earlier in this request was committed");
    await send("select 1 / 0");
    expect(`${received.at(-2)?.content}`).not.toContain("committed");
    expect(state()).toBe("2|20");
  });
});

it("COPY names the line with invalid UTF-8", async () => {
  const { send, received } = await connectAuthenticated();
  const data = messageOf("d", Buffer.from("3,30\n4,ü\n", "latin1"));
  await send("copy acc from stdin csv", data, messageOf("c"));
  expect(`${received[1]?.content}`).toMatch(/22021.*"UTF8": 0xfc.*line 2/);
  expect(state()).toBe("1|10 2|20");
});
