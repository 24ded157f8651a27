import { describe, expect, it } from "vitest";
import {
  APPLY_TIMEOUT_MS,
  COMMIT_TIMEOUT_MS,
  command,
  executing,
  locked,
  refusal,
  SteppedGate,
} from "../../../../test/support/sqlite/stepped-gate.ts";
import { SQLITE_LIMITS } from "../../limits.ts";

const ABANDONED = ["stalled", "discard", "a: CONFLICT"];

describe("a stall", () => {
  it("is reported once, after the longer of the apply timeout and the write's own", () => {
    const gate = executing(command("a", { timeoutMs: 2 * APPLY_TIMEOUT_MS }));
    expect(gate.after(APPLY_TIMEOUT_MS, "tick")).toEqual([]);
    expect(gate.toleratesStall).toBe(false);
    expect(gate.after(APPLY_TIMEOUT_MS, "tick")).toEqual(["stalled"]);
    expect(gate.after(1, "tick")).toEqual([]);
    expect(gate.toleratesStall).toBe(true);
  });

  it.each([
    ["fails the write if it delays another", {}, ABANDONED],
    ["is only reported on a standalone node", { isReplicated: false }, ["stalled"]],
    ["is not detected without an apply timeout", { applyTimeoutMs: 0 }, []],
  ])("%s", (_, options, effects) => {
    const gate = new SteppedGate(options);
    gate.admit("a");
    gate.admit("b");
    expect(gate.after(APPLY_TIMEOUT_MS, "tick")).toEqual(effects);
  });

  it("fails the write once if it delays a transaction, and ignores its late response", () => {
    const gate = executing("a");
    gate.begin("tx");
    expect(gate.after(APPLY_TIMEOUT_MS, "tick")).toEqual(ABANDONED);
    expect(gate.after(1, "tick")).toEqual([]);
    expect(gate.executed()).toEqual(["begin tx"]);
  });

  it.each([
    ["is tolerated while its caller sends keepalives", "a", ["stalled"]],
    ["is not tolerated for the keepalives of another caller", "b", ABANDONED],
  ])("WG-6 %s", (_, id, effects) => {
    const gate = executing(command("a", { keepalive: "a" }));
    gate.admit(command("b", { keepalive: "b" }));
    gate.nowMs = APPLY_TIMEOUT_MS;
    gate.request("keepalive", id);
    expect(gate.after(0, "tick")).toEqual(effects);
  });

  it("WG-6 in a transaction is tolerated until its node is silent", () => {
    const gate = locked();
    gate.statement("tx");
    gate.nowMs = APPLY_TIMEOUT_MS;
    gate.request("keepalive", "tx");
    expect(gate.after(0, "tick")).toEqual(["stalled"]);
    expect(gate.after(COMMIT_TIMEOUT_MS, "tick")).toEqual(["discard", "tx: CONFLICT"]);
  });

  it("is not tolerated in a transaction that was rolled back", () => {
    const gate = locked();
    gate.statement("tx");
    gate.request("rollback", "tx");
    expect(gate.after(APPLY_TIMEOUT_MS, "tick")).toEqual(["stalled", "discard", "tx: CONFLICT"]);
  });
});

describe("UW-2 a statement whose transaction has ended", () => {
  const { abandonedQueryMs } = SQLITE_LIMITS;
  const ticks = (gate: SteppedGate) => [0, abandonedQueryMs, 1].map((ms) => gate.after(ms, "tick"));

  it.each([
    ["is a stall after a short grace", true, [[], ["stalled", "discard", "tx: CONFLICT"], []]],
    ["is no stall while it waits behind a write that is being applied", false, [[], [], []]],
  ])("%s", (_, isServing, effects) => {
    const gate = locked();
    gate.statement("tx");
    gate.statements.isServing = isServing;
    expect(ticks(gate).flat()).toEqual([]);
    gate.request("rollback", "tx");
    expect(ticks(gate)).toEqual(effects);
  });

  it("does not shorten the time of the next local statement", () => {
    const gate = new SteppedGate();
    gate.runningStatement = 1;
    gate.statements.isAbandoned = true;
    expect(ticks(gate)).toEqual([[], ["stalled"], []]);
    gate.runningStatement = 3;
    expect(ticks(gate)).toEqual([[], ["stalled"], []]);
    gate.runningStatement = 5;
    gate.statements.isAbandoned = false;
    expect(ticks(gate).flat()).toEqual([]);
  });
});

describe("a failed call", () => {
  it.each([
    ["lets the next leader run a short write", 0, "NO_LEADER"],
    ["keeps a slow write from the next leader", SQLITE_LIMITS.slowStatementMs, "OVERLOADED"],
  ])("%s", (_, elapsedMs, code) => {
    const gate = executing("a");
    gate.nowMs = elapsedMs;
    expect(gate.changeView({ term: 2 })).toEqual(["discard", `a: ${code}`]);
  });

  it("keeps a stalled write from the next leader, however short the apply timeout", () => {
    const gate = new SteppedGate({ applyTimeoutMs: 10 });
    gate.admit("a");
    gate.admit("b");
    expect(gate.after(10, "tick")).toEqual(ABANDONED);
  });

  it.each([
    [
      "is not overtaken by a queued write",
      refusal("NO_LEADER").refused,
      ["a: NO_LEADER", "b: NO_LEADER"],
    ],
    [
      "reports a broken writer through the log",
      new Error("disk I/O error"),
      ["append unexecuted a"],
    ],
  ])("%s", (_, error, effects) => {
    const gate = executing("a");
    gate.admit("b");
    expect(gate.input({ kind: "writer_failed", error })).toEqual(["discard", ...effects]);
  });
});
