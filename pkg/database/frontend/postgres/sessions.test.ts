import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { until } from "../../../../test/harness/until.ts";
import { requests } from "../../../../test/support/sql/bare-connection.ts";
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

const LOCK_ROW = ["begin", "update acc set n = 11 where id = 1"];
const UPDATE = "update acc set n = 12 where id = 1";

/** Waits for a response that a timer causes. */
const response = (client: Client): Promise<string> =>
  until("the server responds", async () => (await client.read()) || undefined);

describe("timeouts", () => {
  it.each([
    ["lock_timeout", "E55P03"],
    ["statement_timeout", "E57014"],
  ])("%s ends a lock wait, and the session continues", async (setting, error) => {
    await one.run(...LOCK_ROW);
    await other.run(`set ${setting} = '50ms'`);
    await other.send(UPDATE);
    expect(await response(other)).toBe(error);
    await other.run(`reset ${setting}`, UPDATE);
    await one.run("commit");
    expect(await other.read()).toBe("C");
  });

  it("idle_in_transaction_session_timeout closes the connection and frees its locks", async () => {
    await one.send("set idle_in_transaction_session_timeout = 50", ...LOCK_ROW);
    await other.send(UPDATE);
    expect(await response(other)).toBe("C");
    expect([await one.read(), one.connection.isClosed]).toEqual(["CCCE25P03", true]);
  });

  it("idle_session_timeout closes a connection outside a transaction only", async () => {
    await other.send("set idle_session_timeout = 1; commit; begin");
    await one.send("set idle_session_timeout = 50");
    await until("the connection is closed", async () => one.connection.isClosed);
    expect([await one.read(), other.connection.isClosed]).toEqual(["CE57P05", false]);
  });

  it.each([
    ["1500", "(1500ms)C"],
    ["'2 min'", "(2min)C"],
    ["'0.5s'", "(500ms)C"],
    ["0", "(0)C"],
  ])("are shown in PostgreSQL's units after SET to %s", async (value, shown) => {
    expect(await one.run(`set lock_timeout = ${value}`, "show lock_timeout")).toBe(`C${shown}`);
  });

  it.each(["-1", "'soon'", "'5MB'", "'30d'"])("refuse the value %s", async (value) => {
    expect(await one.run(`set lock_timeout = ${value}`)).toBe("E22023");
  });
});

describe("running work", () => {
  const activity = (client: Client, columns: string): string =>
    `select ${columns} from pg_stat_activity where pid = ${client.processId}`;

  it("pg_stat_activity shows a session's user, application, state and statement", async () => {
    await other.run("set application_name = 'shop'", "begin", "select 1");
    const query = activity(other, "usename, application_name, state, query");
    expect(await one.run(query)).toBe("(ann,shop,idle in transaction,select 1)C");
    await other.run("select 1 / 0");
    expect(await one.run(activity(other, "state"))).toBe("(idle in transaction (aborted))C");
    other.connection.close();
    expect(await one.run(query)).toBe("C");
  });

  it("pg_blocking_pids names the holder, and pg_cancel_backend ends the wait", async () => {
    await one.run(...LOCK_ROW);
    await other.run(UPDATE);
    const blocked = activity(other, "state, wait_event_type, pg_blocking_pids(pid)");
    expect(await one.run(blocked)).toBe(`(active,Lock,{${one.processId}})C`);
    expect(await one.run(`select pg_cancel_backend(${other.processId})`)).toBe("(t)C");
    expect(await other.run("select 1")).toBe("E57014(1)C");
  });

  it("pg_terminate_backend closes the connection and rolls back", async () => {
    await one.run(...LOCK_ROW);
    const terminate = `select pg_terminate_backend(${one.processId})`;
    expect(await other.run(terminate)).toBe("(t)C");
    expect(await one.read()).toBe("E57P01");
    expect(await other.run(terminate, `${UPDATE} and n = 10 returning n`)).toBe("N(f)C(12)C");
  });

  it("pg_terminate_backend accepts a timeout that is not negative", async () => {
    const terminate = (ms: number) =>
      other.run(`select pg_terminate_backend(${one.processId}, ${ms})`);
    expect(await terminate(-1)).toBe("E22003");
    expect(await terminate(1000)).toBe("(t)C");
    expect(await one.read()).toBe("E57P01");
  });
});

describe("read barriers", () => {
  const FORWARD = "set default_transaction_read_only = off";
  const SNAPSHOT = "begin isolation level repeatable read";
  const QUERY = "select n from acc";
  const LEVEL = "nornic.read_consistency";
  const LOCAL = `set ${LEVEL} = 'ONE'`;

  it("the level is shown, and an unknown one is rejected", async () => {
    const show = [`show ${LEVEL}`, `select current_setting('${LEVEL}')`];
    expect(await one.run(...show, `set ${LEVEL} = stale`)).toBe("(LEADER)C(LEADER)CE22023");
  });

  it.each([
    ["a query at the leader uses the configured level", true, [QUERY], ["LEADER"]],
    ["a query at a follower uses the configured level", false, [QUERY], ["LEADER"]],
    ["so does a read-only snapshot, once", false, [SNAPSHOT, QUERY, QUERY], ["LEADER"]],
    ["a session can name ONE", false, [LOCAL, FORWARD, QUERY], ["ONE"]],
    ["a read-only snapshot at ONE stays local", false, [LOCAL, SNAPSHOT, QUERY, QUERY], ["ONE"]],
    [
      "SET LOCAL lasts for one transaction, and RESET restores the configured level",
      false,
      [LOCAL, "begin", `set local ${LEVEL} = quorum`, QUERY, "end", QUERY, "reset all", QUERY],
      ["QUORUM", "ONE", "LEADER"],
    ],
    [
      "a writable snapshot is the leader's state",
      false,
      [LOCAL, FORWARD, SNAPSHOT, QUERY],
      ["LEADER"],
    ],
    [
      "a write that changes nothing asks the leader",
      false,
      [LOCAL, FORWARD, `${UPDATE} and false`],
      ["LEADER"],
    ],
  ])("%s", async (_, isLeader, statements, levels) => {
    const client = await openClient(fixture, { isLeader });
    fixture.barriers.length = 0;
    await client.run(...statements);
    client.connection.close();
    expect(fixture.barriers).toEqual(levels);
  });
});

describe("calls to the worker", () => {
  const { parse, bind, describe: describePortal, execute, sync } = requests;
  const extended = (text: string): Buffer[] => [
    parse(text),
    bind(),
    describePortal(),
    execute(),
    sync(),
  ];

  it.each([
    ["select n from acc where id = 1", "1 2 T D C ZI", []],
    [UPDATE, "1 2 n C ZI", []],
    ["insert into acc values (1) on conflict (id) do update set n = acc.n + 1", "1 2 n C ZI", []],
    [`${UPDATE} returning n`, "1 2 T D C ZI", []],
    ["select n from acc where code ~ 'a'", "1 2 T D C ZI", ["open"]],
    ["select id from nodes", "1 2 T D C ZI", ["open"]],
    ["select count(*) from pg_class", "1 2 T D C ZI", ["open"]],
    ["update acc set n = (select 1) returning abs(n)", "1 2 T D D C ZI", ["write"]],
  ])("a repeated %s makes at most one", async (text, messages, calls) => {
    await one.run(...extended(text));
    one.workerCalls.length = 0;
    await one.send(...extended(text));
    expect([one.letters(), one.workerCalls]).toEqual([messages, calls]);
  });

  it.each([
    [
      "scans many rows",
      "insert into acc (id) select generate_series(3, 100)",
      "select count(*) from acc",
      "(100)C",
    ],
    [
      "reads a large row",
      "update acc set n = 0; alter table acc add more text; update acc set more = repeat('x', 20000)",
      "select n from acc where id = 1",
      "(0)C",
    ],
    [
      "reads a view",
      "create or replace view slow as select 1 from generate_series(1, 2)",
      "select count(*) from slow",
      "(2)C",
    ],
    [
      "evaluates a pattern in a constraint",
      "alter table acc add check (code ~ '^[a-z]$')",
      UPDATE,
      "C",
    ],
  ])("a simple statement that %s moves to a worker", async (_, setup, text, response) => {
    fixture.run(setup);
    expect([await one.run(text), one.workerCalls.length]).toEqual([response, 1]);
  });

  it("BEGIN and the COMMIT of a small write set make none", async () => {
    await one.run(...LOCK_ROW, "select n from acc", "commit");
    expect(one.workerCalls).toEqual(["open"]);
    expect(fixture.show("select n from acc where id = 1")).toBe("11");
  });

  it("the COMMIT of a large write set fetches it", async () => {
    await one.run("begin", "insert into log select generate_series(1, 1000)", "commit");
    expect(one.workerCalls).toEqual(["write", "changes"]);
    expect(fixture.show("select count(*) from log")).toBe("1000");
  });

  it("a repeated statement reports the current columns of its table", async () => {
    const text = `${UPDATE} returning *`;
    await one.run(...extended(text));
    fixture.run("alter table acc add more int default 7");
    await one.send(...extended(text));
    expect(one.received.find(({ type }) => type === "T")?.message).toMatchObject({ fieldCount: 4 });
    one.letters();
    await one.send(requests.bind(), describePortal(), sync());
    expect(one.letters()).toBe("2 T ZI");
  });
});
