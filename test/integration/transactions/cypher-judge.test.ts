import { describe, expect, it } from "vitest";
import { seededRandom } from "../../../pkg/simulation/index.ts";
import { ITEMS, property, read, setItem, write } from "../../support/schedules/cypher-graph.ts";
import { hasAvoidableAbort, judge } from "../../support/schedules/judge.ts";
import { LockModel, type ModelStatement } from "../../support/schedules/lock-model.ts";
import { selectSchedules } from "../../support/schedules/options.ts";
import { altered, rejectedSeeds, scripted } from "../../support/schedules/planted.ts";
import { describeHistory } from "../../support/schedules/report.ts";
import {
  COMMIT,
  type Database,
  type History,
  type Result,
  ROLLBACK,
  type Schedule,
} from "../../support/schedules/schedule.ts";

const reference = new LockModel();

describe("generated schedules", () => {
  const schedules = selectSchedules("cypher", "one-node", { seed: 1, count: 400 });

  it("accepts the histories of a second model", async () => {
    expect(await rejectedSeeds(schedules, new LockModel(), reference)).toEqual([]);
  });

  it("accepts them when requests and responses are delayed and the runner does not wait", async () => {
    const [model, random] = [new LockModel(), seededRandom(1)];
    const delay = async () => {
      for (let turns = random.below(20); turns > 0; turns -= 1) await Promise.resolve();
    };
    const execute: Database["execute"] = async (transaction, step) => {
      await delay();
      return model.execute(transaction, step).finally(delay);
    };
    const slow = altered(model, { execute, settle: delay });
    expect(await rejectedSeeds(schedules, slow, reference)).toEqual([]);
  });

  it.each(["counters", "booking", "merge-relationship"])(
    "rejects a model without locks in the family %s",
    async (family) => {
      const model = new LockModel();
      const withoutLocks = altered(model, {
        execute: (transaction, step) => {
          const statement: ModelStatement = (view) => step.model?.({ ...view, lock: () => {} });
          return model.execute(transaction, { ...step, model: statement });
        },
      });
      const selected = schedules.filter((schedule) => schedule.family === family);
      expect(await rejectedSeeds(selected, withoutLocks, reference)).not.toEqual([]);
    },
  );
});

describe("scripted histories", () => {
  const zeros = write("zeros", (view): undefined => {
    for (const k of [1, 2]) setItem(view, k, { x: 0, y: 0 });
  });
  const base = {
    language: "cypher",
    level: "READ COMMITTED",
    setup: [zeros],
    inspection: [ITEMS],
  } as const;
  const set = (x: number, y: number) =>
    write(`SET n.x = ${x}, n.y = ${y}`, (view) => setItem(view, 1, { x, y }));
  const get = read("RETURN n.x", (view) => [[property(view, 1, "x")]]);
  const state = (x: number, y: number) => [`(1, ${x}, ${y}) (2, 0, 0)`];
  const OUTDATED: Result = { status: "aborted", value: "Outdated" };
  const outcomeOf = async ([schedule, history]: [Schedule, History]) =>
    (await judge(schedule, history, reference)).outcome;

  it("accepts either of two concurrent writes, but not half of each", async () => {
    const lines = [
      [0, set(0, 2)],
      [1, set(1, 1)],
      [1, COMMIT],
      [0, COMMIT],
    ] as const;
    expect(await outcomeOf(scripted(base, lines, state(1, 1)))).toBe("correct");
    expect(await outcomeOf(scripted(base, lines, state(0, 2)))).toBe("correct");
    expect(await outcomeOf(scripted(base, lines, state(1, 2)))).toBe("wrong");
  });

  it("rejects a restart that changes a record that the client has received", async () => {
    const lines = [
      [0, get, "(0)"],
      [0, set(0, 2)],
      [1, set(1, 1)],
      [1, COMMIT],
      [0, COMMIT],
    ] as const;
    expect(await outcomeOf(scripted(base, lines, state(0, 2)))).toBe("wrong");
  });

  it("rejects a dirty read although the writer commits first", async () => {
    const lines = [
      [0, set(1, 1)],
      [1, get, "(1)"],
      [0, COMMIT],
      [1, COMMIT],
    ] as const;
    expect(await outcomeOf(scripted(base, lines, state(1, 1)))).toBe("wrong");
  });

  it("accepts both effects of a commit whose outcome is unknown", async () => {
    const unknown: Result = { status: "unknown", value: "TransactionCommitFailed" };
    const lines = [
      [0, set(1, 1)],
      [0, COMMIT, unknown],
    ] as const;
    expect(await outcomeOf(scripted(base, lines, state(1, 1)))).toBe("correct");
    expect(await outcomeOf(scripted(base, lines, state(0, 0)))).toBe("correct");
    expect(await outcomeOf(scripted(base, lines, state(1, 0)))).toBe("wrong");
  });

  it("rejects an error that the reference does not give", async () => {
    const error: Result = { status: "error", value: "EntityNotFound" };
    const lines = [
      [0, set(1, 1), error],
      [1, set(0, 1)],
      [1, COMMIT],
    ] as const;
    expect(await outcomeOf(scripted(base, lines, state(0, 1)))).toBe("wrong");
  });

  it("gives no verdict after a lock timeout", async () => {
    const timeout: Result = { status: "timeout", value: "LockAcquisitionTimeout" };
    const lines = [
      [0, set(1, 1)],
      [1, set(0, 1), timeout],
      [0, ROLLBACK],
    ] as const;
    expect(await outcomeOf(scripted(base, lines, state(0, 0)))).toBe("undecided");
  });

  it("counts an abort as avoidable unless the client has seen a changed value", async () => {
    const rest = [
      [0, set(0, 2)],
      [1, set(1, 1)],
      [1, COMMIT],
      [0, COMMIT, OUTDATED],
    ] as const;
    const blind = scripted(base, rest, state(1, 1));
    const informed = scripted(base, [[0, get, "(0)"], ...rest], state(1, 1));
    expect(await hasAvoidableAbort(...blind, reference)).toBe(true);
    expect(await hasAvoidableAbort(...informed, reference)).toBe(false);
  });

  it("prints a stale read beside the reference's result", async () => {
    const lines = [
      [0, set(1, 1)],
      [0, COMMIT],
      [1, get, "(0)"],
      [1, COMMIT],
    ] as const;
    const [schedule, history] = scripted(base, lines, state(1, 1));
    const verdict = await judge(schedule, history, reference);
    expect(verdict.outcome).toBe("wrong");
    expect(describeHistory({ schedule, history, ...verdict })).toContain(
      "B@0 RETURN n.x -> (0)   [reference: (1)]",
    );
  });
});
