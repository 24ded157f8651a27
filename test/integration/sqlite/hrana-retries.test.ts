import { randomUUID } from "node:crypto";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { type Call, RequestIds } from "../../../pkg/hrana/request-ids.ts";
import { RetriedTransactions } from "../../../pkg/hrana/retried-transactions.ts";
import { StreamCounters } from "../../../pkg/hrana/stream-counters.ts";
import { parseControl } from "../../../pkg/sqlite/session/control.ts";
import { execute, pipeline } from "../../support/sqlite/hrana.ts";
import { openSharedNode } from "../../support/sqlite/shared-node.ts";

const db = await openSharedNode();
const url = String(db.hranaUrl);
const CLOSE = { type: "close" };

/** Splits a script, in which a digit stands for an INSERT of that digit. */
const statementsOf = (script: string): string[] =>
  script.replace(/\d/g, "INSERT INTO t VALUES ($&)").split("; ");
const executeAll = (script: string) => statementsOf(script).map((sql) => execute(sql));
const sequence = (script: string) => ({ type: "sequence", sql: statementsOf(script).join(";") });
const stored = async () => (await db.query("SELECT v FROM t")).map(({ v }) => v).join("");
const openStream = async (script: string) =>
  (await pipeline(url, { requests: executeAll(script) })).baton;

/** Sends the requests and `close`. @returns the error codes */
async function send(requests: object[], { key = "", baton = null }): Promise<string[]> {
  const body = { baton, requests: [...requests, CLOSE] };
  const { results } = await pipeline(url, body, key ? { "idempotency-key": key } : {});
  return results
    .flatMap(({ error, response }) => response?.result?.step_errors ?? error)
    .flatMap((error) => error?.code ?? []);
}

describe("a request that is repeated with its Idempotency-Key", () => {
  it.each([
    ["1; 2; 2", "122"],
    ["BEGIN; 1; COMMIT; 2", "12"],
    ["BEGIN; 1; COMMIT; BEGIN; 2; COMMIT", "12"],
    ["BEGIN; 1; ROLLBACK; BEGIN; 2; COMMIT", "2"],
    ["BEGIN; SAVEPOINT a; 1; RELEASE a; 2; COMMIT", "12"],
    ["SAVEPOINT a; SAVEPOINT b; 1; RELEASE b; 2; RELEASE a", "12"],
    ["SAVEPOINT a; SAVEPOINT a; 1; RELEASE a; 2; RELEASE a", "12"],
    ["SAVEPOINT a; SAVEPOINT a; 1; ROLLBACK TO a; RELEASE a; 2; RELEASE a", "2"],
    ["SAVEPOINT a; SAVEPOINT a; SAVEPOINT b; RELEASE b; RELEASE a; 1; RELEASE a", "1"],
    ["SAVEPOINT a; SAVEPOINT b; SAVEPOINT a; RELEASE b; 1; RELEASE a", "1"],
    ["SAVEPOINT a; 1; ROLLBACK TO a; 2; RELEASE a", "2"],
  ])("applies %s once, and runs the query after it", async (script, expected) => {
    const key = randomUUID();
    for (const attempt of ["first", "repeated"]) {
      expect(await send([sequence(script), execute("SELECT 1")], { key }), attempt).toEqual([]);
      expect(await stored(), attempt).toBe(expected);
    }
  });

  it("reports that the results within its committed transaction are lost", async () => {
    const key = randomUUID();
    const requests = executeAll("BEGIN; 1; COMMIT");
    expect(await send(requests, { key })).toEqual([]);
    expect(await send(requests, { key })).toEqual(["COMMIT_UNKNOWN"]);
    expect(await stored()).toBe("1");
  });

  it("leaves its committed transaction at the ROLLBACK that a lost result causes", async () => {
    const key = randomUUID();
    const conditions = [null, null, { type: "ok", step: 1 }, { type: "error", step: 1 }];
    const steps = statementsOf("SAVEPOINT a; 1; COMMIT; ROLLBACK").map((sql, at) => ({
      stmt: { sql },
      condition: conditions[at],
    }));
    const requests = [{ type: "batch", batch: { steps } }, execute("SELECT 1")];
    expect(await send(requests, { key })).toEqual([]);
    expect(await send(requests, { key })).toEqual(["COMMIT_UNKNOWN"]);
    expect(await stored()).toBe("1");
  });
});

describe("a request that is repeated with its baton", () => {
  it.each([
    ["BEGIN; 1", "2; COMMIT; 3"],
    ["SAVEPOINT a; SAVEPOINT a; 1", "RELEASE a; 2; RELEASE a; 3"],
    ["SAVEPOINT a; 1", "2; RELEASE a; BEGIN; 3; COMMIT"],
  ])("after %s, applies %s once", async (first, second) => {
    const baton = await openStream(first);
    for (const attempt of ["first", "repeated"]) {
      expect(await send([sequence(second)], { baton }), attempt).toEqual([]);
      expect(await stored(), attempt).toBe("123");
    }
  });

  it("stays in its transaction until the COMMIT", async () => {
    const baton = await openStream("BEGIN; 1");
    const state = { type: "get_autocommit" };
    const body = { baton, requests: [sequence("2"), state, sequence("COMMIT"), state, CLOSE] };
    const first = await pipeline(url, body);
    expect(first.results[1].response.is_autocommit).toBe(false);
    expect(await pipeline(url, body)).toEqual(first);
  });

  it("does not report a transaction as committed that was lost with its stream", async () => {
    const baton = await openStream("BEGIN; 1");
    await send([], { baton });
    expect(await send([execute("COMMIT")], { baton })).toEqual(["STREAM_EXPIRED"]);
    expect(await stored()).toBe("");
  });
});

describe("the lookup of a commit, which takes the write lock", () => {
  /** `start` runs the check that precedes the first statement of a request. */
  function openRetries({ isInDoubt = false, mayWrite = true }) {
    const connection = db.connect();
    onTestFinished(() => connection.close());
    const connect = vi.fn(db.connect.bind(db));
    const source = mayWrite ? { connect } : undefined;
    const counters = new StreamCounters(connection, undefined);
    const retries = new RetriedTransactions(source, connection, counters);
    retries.isInDoubt = isInDoubt;
    const start = (request: { sql: string }, ...others: object[]): Promise<boolean> => {
      const ids = new RequestIds("ada", randomUUID(), Buffer.of(), [request, ...others]);
      const control = parseControl(String(request.sql.split(";")[0]));
      return retries.hasCommitted({ memory: {}, ids } as Call, control);
    };
    return { connect, start };
  }

  it.each([
    ["BEGIN; 1; COMMIT", {}, 1],
    ["BEGIN; 1; COMMIT", { mayWrite: false }, 0],
    ["BEGIN; 1", {}, 0],
    ["BEGIN; SELECT v FROM t; COMMIT", {}, 0],
    ["1; COMMIT", { isInDoubt: true }, 1],
    ["1", { isInDoubt: true }, 0],
    ["ROLLBACK; BEGIN; 1; COMMIT", { isInDoubt: true }, 0],
  ])("for %s with %j runs %i times", async (script, state, lookups) => {
    const { connect, start } = openRetries(state);
    expect(await start(sequence(script), { type: "describe", sql: "DELETE FROM t" })).toBe(false);
    expect(connect).toHaveBeenCalledTimes(lookups);
  });

  it("leaves the outcome unknown until a ROLLBACK, if it fails", async () => {
    const { connect, start } = openRetries({ isInDoubt: true });
    connect.mockImplementationOnce(() => {
      throw new Error("no leader is known");
    });
    for (const script of ["COMMIT", "COMMIT", "1"])
      await expect(start(sequence(script))).rejects.toMatchObject({ code: "COMMIT_UNKNOWN" });
    expect([await start(sequence("ROLLBACK")), await start(sequence("1"))]).toEqual([false, false]);
  });
});
