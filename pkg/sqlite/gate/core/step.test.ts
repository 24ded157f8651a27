import { describe, expect, it } from "vitest";
import {
  command,
  executing,
  inFlight,
  locked,
  marker,
  SteppedGate,
} from "../../../../test/support/sqlite/stepped-gate.ts";
import { decodeEnvelope } from "../../../replication/command-envelope.ts";
import { EXECUTED_COMMAND } from "../../format/execution.ts";
import { SQLITE_LIMITS } from "../../limits.ts";

const { drainLockMs, slowStatementMs } = SQLITE_LIMITS;
const FOLLOWER = { isLeader: false, role: "follower" } as const;

describe("leadership", () => {
  it("a follower passes commands on without their effect, and refuses requests", () => {
    const gate = new SteppedGate();
    gate.changeView(FOLLOWER);
    expect(gate.admit("a", marker())).toEqual(["append unexecuted a,marker"]);
    expect(decodeEnvelope(gate.log[0]!).type).toBe(EXECUTED_COMMAND);
    expect(gate.log[1]).toEqual(marker().payload);
    expect(gate.begin("tx")).toEqual(["tx: NO_LEADER"]);
    expect(gate.status()).toMatchObject({ code: "NO_LEADER" });
  });

  it.each([
    ["leader", 1, []],
    ["primary", 1, []],
    ["leader", 0, ["append unexecuted a"]],
    ["follower", 1, ["append unexecuted a"]],
  ] as const)(
    "only a new leader queues writes behind its backlog: %s, %i entries",
    (role, backlog, effects) => {
      const gate = new SteppedGate();
      gate.lastIndex = backlog;
      Object.assign(gate.view, { isLeader: false, role, commitIndex: backlog });
      expect(gate.admit("a")).toEqual(effects);
    },
  );

  it("WG-3 the lock and the queue outlast a primary's pause, but not its leadership", () => {
    const gate = locked();
    gate.begin("other");
    gate.admit("a");
    expect(gate.changeView({ isLeader: false, role: "primary" })).toEqual([]);
    expect(gate.changeView(FOLLOWER)).toEqual(["other: NO_LEADER", "discard", "a: NO_LEADER"]);
  });

  it("WG-3 a waiter is refused in a new term, even if nothing else is pending", () => {
    const gate = inFlight("a");
    gate.begin("tx");
    expect(gate.changeView({ term: 2 })).toEqual(["tx: NO_LEADER"]);
    expect(gate.apply()).toEqual([]);
    expect(gate.admit("b")).toEqual(["execute b"]);
  });
});

describe("queued writes", () => {
  it("are passed on for refusal while the log of a read-only node does not advance", () => {
    const gate = executing("a");
    gate.nowMs = slowStatementMs;
    gate.executed();
    gate.admit("b");
    gate.view.state = "read_only";
    expect(gate.after(slowStatementMs - 1, "tick")).toEqual([]);
    expect(gate.after(1, "tick")).toEqual(["append unexecuted b"]);
    expect(gate.after(1, "tick")).toEqual([]);
    gate.admit("c");
    expect(gate.after(1, "tick")).toEqual(["append unexecuted c"]);
  });

  it.each([
    ["the log of a ready node", inFlight, "ready"],
    ["the writer of a read-only node", executing, "read_only"],
  ])("keep waiting for %s", (_, start, state) => {
    const gate = start("a");
    gate.admit("b");
    gate.view.state = state;
    expect(gate.after(slowStatementMs, "tick")).toEqual([]);
  });
});

describe("a stopping gate", () => {
  const DRAIN = { kind: "drain", timeoutMs: 10_000 } as const;

  it("finishes the accepted writes, and refuses new work", () => {
    const gate = inFlight("a");
    gate.admit("b");
    expect(gate.input(DRAIN)).toEqual([]);
    expect(gate.admit("c")).toEqual(["c: SHUTTING_DOWN"]);
    expect(gate.begin("tx")).toEqual(["tx: NO_LEADER"]);
    expect(gate.apply()).toEqual(["execute b"]);
    expect(gate.executed()).toEqual(["append b", "stopped"]);
  });

  it("refuses the remaining writes at its timeout", () => {
    const gate = inFlight("a");
    gate.admit("b");
    gate.input(DRAIN);
    expect(gate.after(DRAIN.timeoutMs, "drain")).toEqual(["b: SHUTTING_DOWN", "stopped"]);
  });

  it("WG-7 accepts only the holder's commit, until it has rolled the transaction back", () => {
    const gate = locked();
    gate.input(DRAIN);
    expect(gate.admit("a")).toEqual(["a: SHUTTING_DOWN"]);
    gate.nowMs = drainLockMs;
    expect(gate.admit(command("commit", { transaction: "tx" }))).toEqual(["execute commit"]);
  });

  it("WG-7 rolls back a local transaction at once, and a remote one after a delay", () => {
    expect(locked({ isRemote: false }).input(DRAIN)).toEqual(["discard", "stopped"]);
    const gate = locked();
    expect(gate.input(DRAIN)).toEqual([]);
    expect(gate.after(drainLockMs, "lock")).toEqual(["discard", "stopped"]);
  });
});
