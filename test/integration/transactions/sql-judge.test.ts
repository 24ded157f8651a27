import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { PostgresProcess } from "../../harness/peers/postgres-process.ts";
import { requires } from "../../harness/prerequisites.ts";
import { hasAvoidableAbort, judge } from "../../support/schedules/judge.ts";
import { selectSchedules } from "../../support/schedules/options.ts";
import { altered, rejectedSeeds, scripted } from "../../support/schedules/planted.ts";
import { PostgresDatabase } from "../../support/schedules/postgres-database.ts";
import { runSchedule } from "../../support/schedules/runner.ts";
import {
  COMMIT,
  DEADLOCK,
  type History,
  LEADER_CHANGE,
  type Level,
  type Result,
  type Schedule,
  type Step,
} from "../../support/schedules/schedule.ts";

const sql = (text: string): Step => ({ kind: "statement", text });
const at = (level: Level) => ({
  language: "sql" as const,
  level,
  setup: [sql("DELETE FROM item; INSERT INTO item VALUES (1, 0), (2, 0)")],
  inspection: [sql("SELECT id, v FROM item")],
});
const increment = (id: number) => sql(`UPDATE item SET v = v + 1 WHERE id = ${id}`);
const get = (id: number) => sql(`SELECT v FROM item WHERE id = ${id}`);
const state = (first: number, second: number) => [`(1, ${first}) (2, ${second})`];
const ONE = "UPDATE 1";
const CONFLICT: Result = { status: "aborted", value: "40001" };

describe("the SQL judge", requires("postgres"), () => {
  let server: PostgresProcess;
  let reference: PostgresDatabase;
  let second: PostgresDatabase;

  beforeAll(async () => {
    server = await PostgresProcess.start();
    reference = await PostgresDatabase.create(server.port, "reference");
    second = await PostgresDatabase.create(server.port, "second");
  });

  afterAll(async () => {
    await Promise.all([reference?.close(), second?.close()]);
    await server?.stop();
  });

  const outcomeOf = async ([schedule, history]: [Schedule, History]) =>
    (await judge(schedule, history, reference)).outcome;

  /** With three transactions, two statements can race in PostgreSQL when one lock is released. */
  const pairs = (count: number, families?: readonly string[]) =>
    selectSchedules("sql", "one-node", { seed: 1, count, ...(families && { families }) }).filter(
      ({ transactions }) => transactions.length === 2,
    );

  it("accepts the histories of a second PostgreSQL database", async () => {
    expect(await rejectedSeeds(pairs(100), second, reference)).toEqual([]);
  });

  it("finds write skew when SERIALIZABLE runs as REPEATABLE READ", async () => {
    const weaker = altered(second, {
      reset: (schedule) => second.reset({ ...schedule, level: "REPEATABLE READ" }),
    });
    const schedules = pairs(20, ["write-skew"]).filter(({ level }) => level === "SERIALIZABLE");
    expect(await rejectedSeeds(schedules, weaker, reference)).not.toEqual([]);
  });

  it("finds a double booking when FOR UPDATE takes no lock", async () => {
    const unlocked = altered(second, {
      execute: (transaction, step) =>
        second.execute(transaction, { ...step, text: step.text.replace(" FOR UPDATE", "") }),
    });
    const schedules = pairs(40, ["booking"]).filter(({ level }) => level === "READ COMMITTED");
    expect(await rejectedSeeds(schedules, unlocked, reference)).not.toEqual([]);
  });

  it("rejects a lost update", async () => {
    const lines = [
      [0, increment(1), ONE],
      [1, increment(1), ONE],
      [0, COMMIT],
      [1, COMMIT],
    ] as const;
    expect(await outcomeOf(scripted(at("READ COMMITTED"), lines, state(2, 0)))).toBe("correct");
    expect(await outcomeOf(scripted(at("READ COMMITTED"), lines, state(1, 0)))).toBe("wrong");
    expect(await outcomeOf(scripted(at("REPEATABLE READ"), lines, state(2, 0)))).toBe("wrong");
  });

  it("accepts 40001 only with nothing applied, and counts it under READ COMMITTED", async () => {
    const lines = [
      [0, increment(2), ONE],
      [0, increment(1), ONE],
      [1, increment(1), ONE],
      [1, COMMIT],
      [0, COMMIT, CONFLICT],
    ] as const;
    const clean = scripted(at("READ COMMITTED"), lines, state(1, 0));
    expect(await outcomeOf(clean)).toBe("correct");
    expect(await hasAvoidableAbort(...clean, reference)).toBe(true);
    expect(await outcomeOf(scripted(at("READ COMMITTED"), lines, state(1, 1)))).toBe("wrong");
  });

  it("rejects a dirty read by a transaction that aborts later", async () => {
    const lines = [
      [0, increment(1), ONE],
      [1, get(1), "(1)"],
      [1, COMMIT, CONFLICT],
      [0, COMMIT],
    ] as const;
    expect(await outcomeOf(scripted(at("READ COMMITTED"), lines, state(1, 0)))).toBe("wrong");
  });

  it("lets a leader change release a lock only if its holder does not commit", async () => {
    const lock = { ...sql("SELECT v FROM item WHERE id = 1 FOR UPDATE NOWAIT"), probesLocks: true };
    const lines = [[0, lock, "(0)"], LEADER_CHANGE, [1, lock, "(0)"]] as const;
    const endingWith = (result: Result | string) =>
      scripted(at("READ COMMITTED"), [...lines, [0, COMMIT, result], [1, COMMIT]], state(0, 0));
    expect(await outcomeOf(endingWith(CONFLICT))).toBe("correct");
    expect(await outcomeOf(endingWith(""))).toBe("wrong");
  });

  it("accepts a serializable outcome that PostgreSQL aborts", async () => {
    // Each scan reads both rows in PostgreSQL, although the transactions use disjoint rows.
    const scan = (id: number) => sql(`UPDATE item SET v = 1 WHERE id + 0 = ${id}`);
    const lines = [
      [0, scan(1), ONE],
      [1, scan(2), ONE],
      [0, COMMIT],
      [1, COMMIT],
    ] as const;
    const verdict = await judge(...scripted(at("SERIALIZABLE"), lines, state(1, 1)), reference);
    expect(verdict.reference.calls.at(-1)?.result).toMatchObject(CONFLICT);
    expect(verdict.outcome).toBe("correct");
  });

  it("detects a deadlock without a timeout, and does not count its abort", async () => {
    const crossed = [
      [0, increment(1)],
      [1, increment(2)],
      [0, increment(2)],
      [1, increment(1)],
    ] as const;
    const [schedule] = scripted(at("READ COMMITTED"), [...crossed, [0, COMMIT], [1, COMMIT]], []);
    const history = await runSchedule(schedule, second);
    const failures = history.calls.filter(({ result }) => result.status !== "ok");
    expect(failures).toMatchObject([{ transaction: 1, result: { value: DEADLOCK } }]);
    expect(await outcomeOf([schedule, history])).toBe("correct");
    expect(await hasAvoidableAbort(schedule, history, reference)).toBe(false);
  });
});
