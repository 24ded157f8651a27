import { describe, expect, it, onTestFinished, vi } from "vitest";
import { begin, untilBlocked } from "../../../../test/support/query-clients.ts";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { systemTimers } from "../../../runtime/node/index.ts";
import { QUERY_LIMITS } from "../limits.ts";

async function open(options?: Parameters<typeof openQueryFixture>[0]) {
  const db = await openQueryFixture(options);
  onTestFinished(() => db.close());
  return db;
}

const JSON_ROWS = { kind: "json", jsonFormat: "readable" } as const;
const TERMINATED = { code: "Neo.ClientError.Transaction.TransactionTerminated" };
const as = (user: string) =>
  ({ client: { protocol: "bolt", user, isAdmin: user === "root", address: "h:1" } }) as const;

describe("SHOW TRANSACTIONS and TERMINATE TRANSACTIONS", () => {
  const UPDATE = "MATCH (n:Item) SET n.x = 1";

  it("show who blocks whom, to the users concerned and to administrators", async () => {
    const db = await open();
    await db.rows("CREATE (:Item)");
    const holder = await begin(db, { ...as("ada"), metadata: { app: "shop" } });
    await holder.rows(UPDATE);
    const waiting = db.rows(UPDATE, {}, as("bo"));
    await untilBlocked(db, waiting);
    const show = `SHOW TRANSACTIONS YIELD transactionId, username, status, currentQuery, metaData,
      clientAddress, elapsedTime WHERE username <> 'root'
      RETURN transactionId, username, status, currentQuery, metaData, clientAddress,
        elapsedTime IS :: DURATION`;
    const rows = await db.rows(show, {}, as("root"));
    const id = rows[0]?.[0] as string;
    expect(rows.map((row) => row.slice(1))).toEqual([
      ["ada", "Running", "", { app: "shop" }, "h:1", true],
      ["bo", `Blocked by: [${id}]`, UPDATE, {}, "h:1", true],
    ]);
    const users = "SHOW TRANSACTIONS YIELD username";
    expect(await db.rows(users, {}, as("bo"))).toEqual([["bo"], ["bo"]]);
    const byId = "SHOW TRANSACTIONS $id, 'other' YIELD username";
    expect(await db.rows(byId, { id }, as("root"))).toEqual([["ada"]]);

    const terminate = "TERMINATE TRANSACTION $ids";
    expect(await db.rows(terminate, { ids: [id] }, as("bo"))).toEqual([
      [id, null, "Transaction not found."],
    ]);
    expect(await db.rows(terminate, { ids: [id] }, as("ada"))).toEqual([
      [id, "ada", "Transaction terminated."],
    ]);
    await waiting;
    await expect(holder.commit()).rejects.toMatchObject(TERMINATED);
    expect(await db.rows(users, {}, as("root"))).toEqual([["root"]]);
  });

  it("stop a running statement", async () => {
    const db = await open();
    const endless = "UNWIND range(1, 99999) AS a UNWIND range(1, 99999) AS b RETURN count(a + b)";
    const failure = db.rows(endless, {}, as("ada")).catch((error: unknown) => error);
    const stop = `SHOW TRANSACTIONS YIELD transactionId AS id, username WHERE username = 'ada'
      TERMINATE TRANSACTIONS id YIELD message`;
    expect(await db.rows(stop)).toEqual([["Transaction terminated."]]);
    expect(await failure).toMatchObject(TERMINATED);
  });

  it.each(["SHOW SETTINGS", "SHOW PRIVILEGES"])("%s is refused by name", async (text) => {
    await expect((await open()).rows(text)).rejects.toThrow(`${text} is not supported`);
  });
});

describe("the idle timeout", () => {
  it("rolls back a transaction, but allows 10 minutes between fetches", async () => {
    const db = await open({ overrides: { idleTimeoutMs: 30_000 } });
    const after = vi.spyOn(systemTimers, "after");
    onTestFinished(() => after.mockRestore());
    const expire = (): number | undefined => {
      const [ms, run] = after.mock.lastCall ?? [];
      run?.();
      return ms;
    };
    const idle = await db.queries.begin();
    expect(expire()).toBe(30_000);
    await expect(idle.commit()).rejects.toThrow(/no request came for 30 s$/);

    const result = await db.queries.run("UNWIND [1, 2] AS n RETURN n", {}, JSON_ROWS);
    await result.fetch(1);
    expect(expire()).toBe(QUERY_LIMITS.openResultIdleMs);
    await expect(result.fetch(1)).rejects.toThrow(/600 s.*fetchSize/);
  });
});

describe("the host", () => {
  const NESTED = `RETURN reduce(s = 0, a IN range(1, 99999) |
    s + reduce(t = 0, b IN range(1, 99999) | t + 1))`;

  it("serves another transaction, and a cancellation, inside a nested expression", async () => {
    const control = new AbortController();
    const answers: unknown[] = [];
    const checkpoint = () => {
      const statement = { text: "RETURN 1", parameters: {}, format: JSON_ROWS, nowMs: 0, seed: "" };
      const cancel = new Int32Array(1);
      const start = { readOnly: true, isStatement: true, startedMs: 0, cancel };
      answers.push(db.host.run(-1, statement, { ...start, isolation: "read committed" }));
      db.host.end(-1);
      control.abort();
    };
    const db = await open({ checkpoint });
    await expect(db.rows(NESTED, {}, { signal: control.signal })).rejects.toMatchObject(TERMINATED);
    expect(answers).toMatchObject([{ value: { first: { rows: "[1]" } } }]);
  });

  it("reaches a checkpoint after each step that builds a long list", async () => {
    const checkpoint = vi.fn();
    const db = await open({ checkpoint });
    await db.rows("RETURN reduce(s = 0, a IN range(1, 5) | s + size(range(a, 500000)))");
    expect(checkpoint.mock.calls.length).toBeGreaterThanOrEqual(4);
  });

  it("is called once for an autocommit statement whose result fits one batch", async () => {
    const db = await open();
    await db.rows("CREATE (:Item {x: 0})");
    const methods = ["run", "fetch", "discard", "changes", "replay"] as const;
    const spies = methods.map((method) => vi.spyOn(db.host, method));
    await db.rows("MATCH (n:Item) RETURN n.x");
    await db.rows("MATCH (n:Item) SET n.x = 1 RETURN n.x");
    await (await db.queries.run("CREATE (n) RETURN n", {}, JSON_ROWS)).discard();
    expect(spies.map(({ mock }) => mock.calls.length)).toEqual([3, 0, 0, 0, 0]);
  });
});
