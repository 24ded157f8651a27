import { afterAll, beforeAll, expect, it } from "vitest";
import {
  type DecodedMessage,
  openAuthenticated,
} from "../../../../test/support/sql/bare-connection.ts";
import { openSqlFixture, type SqlFixture } from "../../../../test/support/sql/sql-fixture.ts";

let fixture: SqlFixture;
beforeAll(async () => {
  fixture = await openSqlFixture();
});
afterAll(() => fixture.close());

function textOf({ type, content }: DecodedMessage): string {
  const text = content.toString();
  if (type === "A") return `${text.slice(4, -1).replace("\0", ":")}`;
  if (type === "E") return `E${/(?:^|\0)C(\w{5})\0/.exec(text)?.[1]}`;
  return type === "Z" ? `Z${text}` : type;
}

async function connectAuthenticated(node: { isLeader?: boolean; hasTables?: boolean } = {}) {
  const peer = await openAuthenticated(fixture, {}, { kind: "none" }, node);
  const received = () => peer.received.splice(0).map(textOf).join(" ");
  const exchange = async (...texts: readonly string[]) => {
    await peer.send(...texts);
    return received();
  };
  return { ...peer, exchange, received };
}

it("PW-24 delivers a client's own notifications before its statement ends, and others on arrival", async () => {
  const [a, b] = [await connectAuthenticated(), await connectAuthenticated()];
  expect(await a.exchange("listen x")).toBe("C ZI");
  expect(await a.exchange("notify x, 'own'")).toBe("C x:own ZI");
  expect(await b.exchange("notify x, 'p'", "notify X", "notify y")).toBe("C ZI C ZI C ZI");
  expect(a.received()).toBe("x:p x:");
  expect(await a.exchange("listen x; notify x, 'multi'; select 1")).toBe("C C T D C x:multi ZI");
  expect(await a.exchange("unlisten y", "unlisten x", "notify x")).toBe("C ZI C ZI C ZI");
  expect(await a.exchange("listen x", "discard all", "notify x")).toBe("C ZI C ZI C ZI");
  expect(b.received()).toBe("");
});

it("PW-24 sends at COMMIT, deduplicated, and omits rolled-back notifications", async () => {
  const [a, b] = [await connectAuthenticated(), await connectAuthenticated()];
  await a.exchange("listen x");
  await b.exchange("begin; notify x, '2'; notify x, '1'; notify x, '2'");
  expect(a.received()).toBe("");
  await b.exchange("commit", "begin; notify x, 'gone'; rollback");
  expect(a.received()).toBe("x:2 x:1");
  await b.exchange(
    "begin; notify x, '1'; savepoint s; notify x, '2'; rollback to s; notify x; commit",
  );
  expect(a.received()).toBe("x:1 x:");
  await b.exchange("notify x, 'gone'; select 1/0");
  expect(a.received()).toBe("");
});

it("PW-24 waits for the end of the listener's transaction", async () => {
  const [a, b] = [await connectAuthenticated(), await connectAuthenticated()];
  await a.exchange("listen x", "begin");
  await b.exchange("notify x, 'late'");
  expect(await a.exchange("select 1")).toBe("T D C ZT");
  expect(await a.exchange("commit")).toBe("C x:late ZI");
});

it("PW-24 LISTEN and UNLISTEN take effect at commit", async () => {
  const [a, b] = [await connectAuthenticated(), await connectAuthenticated()];
  expect(await a.exchange("begin; listen y; rollback")).toBe("C C C ZI");
  await b.exchange("notify y");
  expect(await a.exchange("begin; listen y; notify y, 'in'; commit")).toBe("C C C C y:in ZI");
  await a.exchange("begin; savepoint s; unlisten *; rollback to s; commit");
  expect(await a.exchange("begin; listen q; select * from pg_listening_channels(); rollback")).toBe(
    "C C T D C C ZI",
  );
  await b.exchange("notify y, 'still'");
  expect(a.received()).toBe("y:still");
  expect(await a.exchange("listen z; select 1/0")).toBe("C E22012 ZI");
  await b.exchange("notify z");
  expect(a.received()).toBe("");
});

it("PW-24 pg_notify sends once per row, also in a write statement", async () => {
  const [a, b] = [await connectAuthenticated(), await connectAuthenticated({ isLeader: false })];
  await a.exchange("listen x", "create table if not exists sent (n int)");
  expect(await b.exchange("select pg_notify('x', n::text) from generate_series(1, 2) n")).toBe(
    "T D D C ZI",
  );
  expect(a.received()).toBe("x:1 x:2");
  expect(await a.exchange("insert into sent values (3) returning pg_notify('x', n::text)")).toBe(
    "T D C x:3 ZI",
  );
  expect(await b.exchange("begin read only; select pg_notify('x', null); commit")).toBe(
    "C T D C C ZI",
  );
  expect(a.received()).toBe("x:");
  const long = "select pg_notify('x', repeat('ä', 3999))";
  expect(await b.exchange(long)).toBe("T D C ZI");
  expect(a.received()).toHaveLength("x:".length + 3_999);
  for (const wrong of ["'x', repeat('ä', 4000)", "'', 'a'", "repeat('c', 64), 'a'"])
    expect(await b.exchange(`select pg_notify(${wrong})`)).toBe("E22023 ZI");
  expect(await b.exchange("declare c cursor for select pg_notify('x', 'a')")).toMatch(/^E/);
});

it("PW-24 with several regions NOTIFY is refused", async () => {
  const { exchange } = await connectAuthenticated({ hasTables: false });
  expect(await exchange("notify x", "select pg_notify('x', 'a')")).toBe("E0A000 ZI E0A000 ZI");
});
