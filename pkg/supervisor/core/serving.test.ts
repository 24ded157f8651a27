import { expect, it } from "vitest";
import { SUPERVISOR_LIMITS } from "../limits.ts";
import { SUPERVISOR_RULES } from "./rules.ts";
import { initialState } from "./state.ts";
import { stepSupervisor } from "./step.ts";

const SERVING = { listener: "own", blockedMs: 0, isWaiting: false };
const SILENT = { ...SERVING, listener: "none" };
const HUNG = { ...SERVING, blockedMs: 5_000 };
const HOUR = 3_600;

/** A leader with the default limits, whose instance is observed once per second. */
function member(isServer: boolean, settings = {}) {
  const state = initialState(isServer);
  const defaults = { stopTimeoutMs: 10_000, limits: SUPERVISOR_LIMITS, rules: SUPERVISOR_RULES };
  const options = { ...defaults, port: 8080, ...settings };
  let nowMs = 0;
  const input = (given) => {
    const effects = [];
    stepSupervisor({ state, options, nowMs, effects }, given);
    return effects.map(({ kind }) => kind);
  };
  input({ kind: "granted", mandate: { term: 1 } });
  input({ kind: "prepared" });
  const restart = () => {
    nowMs += SUPERVISOR_LIMITS.restartMsMax;
    for (const kind of ["gone", "settled", "prepared"]) input({ kind });
  };
  return {
    state,
    /** @returns the seconds until the instance was restarted; undefined if it was not */
    observe(observation, seconds = HOUR) {
      for (let second = 1; second <= seconds; second += 1) {
        nowMs += 1_000;
        if (!input({ kind: "observed", observation }).includes("failed")) continue;
        restart();
        return second;
      }
      return undefined;
    },
    exit(isSuccess: boolean, hasListened = false) {
      const [effect] = input({ kind: "exited", exit: { isSuccess, hasListened, text: "" } });
      restart();
      return effect;
    },
  };
}

it("RN-9 a server has 10 minutes to start, doubled after each expiry, and then 60 s", () => {
  const { observe, state } = member(true);
  expect([observe(SILENT), observe(SILENT), observe(SILENT)]).toEqual([600, 1_200, 2_400]);
  expect(state.isExcluded).toBe(true);
  for (const down of [HUNG, SILENT, { ...SERVING, checkFailure: "status 500" }]) {
    observe(SERVING, 1);
    observe(down, 1);
    expect(observe(down)).toBe(60);
  }
  expect(observe(SILENT)).toBe(600);
});

it("RN-9 the hang timeout runs from the first failed observation, so one restarts nothing", () => {
  const { observe } = member(true, { hangTimeoutMs: 1_000 });
  const failing = { ...SERVING, checkFailure: "status 500" };
  for (let round = 0; round < 3; round += 1) {
    observe(SERVING, 1);
    expect(observe(failing, 1)).toBeUndefined();
  }
  expect(observe(failing)).toBe(1);
});

it("RN-9 a wait for the database, and a defect at the path, restart nothing", () => {
  const { observe } = member(true);
  expect(observe({ ...SILENT, isWaiting: true })).toBeUndefined();
  observe(SERVING, 1);
  expect(observe({ ...HUNG, isWaiting: true })).toBeUndefined();
  expect(observe({ ...HUNG, defect: { cause: "written", isOfMember: false } })).toBeUndefined();
  expect(observe(HUNG)).toBe(60);
});

it("RN-9 samples that miss a series of statements do not add up", () => {
  for (const listener of ["own", "none"]) {
    const { observe } = member(true, { hangTimeoutMs: 3_000, startTimeoutMs: 3_000 });
    if (listener === "own") observe(SERVING, 1);
    for (let round = 0; round < 10; round += 1) {
      observe({ ...HUNG, listener, isWaiting: true }, 1);
      expect(observe({ ...HUNG, listener }, 2)).toBeUndefined();
    }
    expect(observe({ ...HUNG, listener })).toBe(1);
  }
});

it("RN-12 a stalled writer has the instance's timeout, without the time of a migration", () => {
  const stalled = { ...SERVING, isWaiting: true, stall: "counted" };
  const { observe, state } = member(true);
  expect(observe({ ...stalled, listener: "none" })).toBe(601);
  expect(state.isWriterLost).toBe(true);
  observe(SERVING, 1);
  expect(state.isWriterLost).toBe(false);
  expect([observe(stalled, 60), observe(SERVING, 1), observe(stalled, 31)].join("")).toBe("");
  expect(observe({ ...stalled, stall: "excused" })).toBeUndefined();
  expect(observe(stalled)).toBe(30);
  expect(member(false).observe({ ...stalled, listener: "none" })).toBeUndefined();
});

it("RN-9 a worker is restarted only on request, and a server unless that is off", () => {
  expect(member(false).observe(SILENT)).toBeUndefined();
  expect(member(false, { startTimeoutMs: 5_000 }).observe(SILENT)).toBe(5);
  expect(member(true, { startTimeoutMs: Infinity }).observe(SILENT)).toBeUndefined();
  const afterService = (listener: string, settings: object) => {
    const { observe } = member(true, settings);
    observe({ ...SERVING, listener }, 1);
    observe({ ...HUNG, listener }, 1);
    return observe({ ...HUNG, listener });
  };
  expect(afterService("none", { port: undefined, needsNoListener: true })).toBeUndefined();
  expect(afterService("own", { port: undefined })).toBe(60);
  expect(
    afterService("none", { port: undefined, needsNoListener: true, hangTimeoutMs: 7_000 }),
  ).toBe(7);
  expect(afterService("own", { hangTimeoutMs: Infinity })).toBeUndefined();
});

it("RN-5 only service, or a worker's age, ends a series of failures", () => {
  const failuresAfter = (isServer: boolean, observation: object, seconds: number) => {
    const { observe, exit, state } = member(isServer);
    exit(false);
    observe(observation, seconds);
    exit(false);
    return state.failures;
  };
  expect(failuresAfter(true, SILENT, 61)).toBe(2);
  expect(failuresAfter(false, SILENT, 61)).toBe(2);
  expect(failuresAfter(true, SERVING, 61)).toBe(1);
  expect(failuresAfter(false, SILENT, 600)).toBe(1);
});

it("RN-5 exit code 0 is a failure only of a server that has not listened", () => {
  expect(member(true).exit(true)).toBe("failed");
  expect(member(true).exit(true, true)).toBe("succeeded");
  expect(member(false).exit(true)).toBe("succeeded");
  expect(member(true, { port: undefined }).exit(true)).toBe("succeeded");
});

it("RN-9 without PORT, an instance must listen once an earlier one has, unless PORT is 0", () => {
  for (const needsNoListener of [false, true]) {
    const { observe, exit } = member(false, { port: undefined, needsNoListener });
    observe(SERVING, 1);
    exit(false);
    expect(observe(SILENT)).toBe(needsNoListener ? undefined : 600);
  }
});
