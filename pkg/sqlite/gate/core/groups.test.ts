import { describe, expect, it } from "vitest";
import {
  APPLIED,
  command,
  executing,
  inFlight,
  marker,
  refusal,
  STALE_ENTRY,
  SteppedGate,
} from "../../../../test/support/sqlite/stepped-gate.ts";
import { SQLITE_LIMITS } from "../../limits.ts";

const { groupWritesMax, groupBytesMax, gatheredWritesMin } = SQLITE_LIMITS;
const names = (count: number): string[] => Array.from({ length: count }, (_, at) => `w${at}`);

describe("a group", () => {
  it.each([
    ["its limit of writes", [...names(groupWritesMax + 1), marker()], names(groupWritesMax)],
    ["its limit of bytes", ["a", { ...command("b"), payload: Buffer.alloc(groupBytesMax) }], ["a"]],
    ["a marker", ["a", marker(), "b"], ["a"]],
  ])("ends at %s", (_, writes, group) => {
    expect(new SteppedGate().admit(...writes)).toEqual([`execute ${group}`]);
  });

  it("waits for an entry that bypassed the gate", () => {
    const gate = new SteppedGate();
    gate.lastIndex += 1;
    expect(gate.admit("a")).toEqual([]);
    expect(gate.apply()).toEqual(["execute a"]);
  });

  it("waits for the previous one, even if the log has yet to append it", () => {
    const gate = inFlight("a");
    gate.lastIndex = 0;
    expect(gate.admit("b")).toEqual([]);
  });

  it.each([
    ["does not wait for results that cannot be stale", false, 0, ["execute b"]],
    ["waits for results that the writer expects to be stale", true, 0, []],
    ["waits for the results of a group that another entry displaced", false, 1, []],
  ])("%s", (_, mayBeStale, otherEntries, effects) => {
    const gate = executing("a");
    gate.admit("b");
    gate.lastIndex += otherEntries;
    gate.executed({ mayBeStale });
    expect(gate.apply()).toEqual(effects);
  });

  it.each([
    ["stale", STALE_ENTRY, "execute a"],
    ["refused", refusal("OVERLOADED"), "execute b"],
  ])("WG-2 waits for the remaining results after a %s entry", (_, result, next) => {
    const gate = inFlight("a", "b");
    gate.admit("c");
    gate.apply(result);
    expect(gate.apply()).toEqual([]);
    expect(gate.apply(STALE_ENTRY)).toEqual([next]);
  });

  it("settles a large call with the result of its last entry", () => {
    const gate = executing("a");
    const payloads = [Buffer.of(1), Buffer.of(2)];
    expect(gate.executed({ payloads, parts: 1 })).toEqual(["append part,a"]);
    expect(gate.apply(APPLIED)).toEqual([]);
    expect(gate.apply(APPLIED)).toEqual(["a: applied"]);
  });
});

describe("a refused write", () => {
  it.each(["NO_LEADER", "NOT_LEADER", "NO_STANDBY"] as const)(
    "is not overtaken after %s",
    (code) => {
      const gate = inFlight("a");
      gate.admit("b");
      expect(gate.apply(refusal(code))).toEqual([`a: ${code}`, `b: ${code}`]);
    },
  );

  it("does not affect later writes if its sender will not resend it", () => {
    const gate = inFlight("a");
    gate.admit("b");
    expect(gate.apply(refusal("OVERLOADED"))).toEqual(["a: OVERLOADED", "execute b"]);
  });

  it("does not affect later writes if it is a marker", () => {
    const gate = new SteppedGate();
    expect(gate.admit(marker(), "a")).toEqual(["append marker"]);
    expect(gate.apply(refusal("NO_STANDBY"))).toEqual(["marker: NO_STANDBY", "execute a"]);
  });

  it("does not affect an earlier write or a commit", () => {
    const gate = inFlight("a", "b");
    gate.admit(command("commit", { transaction: "tx" }));
    expect(gate.apply(STALE_ENTRY, refusal("NO_STANDBY"))).toEqual(["b: NO_STANDBY", "execute a"]);
  });
});

describe("a stale write", () => {
  it("differs from a failed statement, which is not executed again", () => {
    const result = { ok: false, code: "CONFLICT", message: "UNIQUE constraint failed" } as const;
    expect(inFlight("a").apply({ result } as typeof APPLIED)).toEqual(["a: applied"]);
  });

  it("is retried a limited number of times, not counting those that an earlier write caused", () => {
    const gate = inFlight("a", "b");
    gate.apply(APPLIED, STALE_ENTRY);
    for (let retries = 0; retries < SQLITE_LIMITS.displacedRetriesMax; retries += 1) {
      gate.executed();
      expect(gate.apply(STALE_ENTRY)).toEqual(["execute b"]);
    }
    gate.executed();
    expect(gate.apply(STALE_ENTRY)).toEqual(["b: OVERLOADED"]);
  });

  it("WG-2 keeps its place before later stale writes", () => {
    expect(inFlight("a", "b").apply(STALE_ENTRY, STALE_ENTRY)).toEqual(["execute a"]);
  });

  it("WG-3 is refused in a later term", () => {
    const gate = inFlight("a");
    gate.view.term += 1;
    expect(gate.apply(STALE_ENTRY)).toEqual(["a: NO_LEADER"]);
  });

  it("is refused once the gate has stopped", () => {
    const gate = inFlight("a");
    gate.input({ kind: "drain", timeoutMs: 1_000 });
    expect(gate.apply(STALE_ENTRY)).toEqual(["a: NO_LEADER"]);
  });
});

describe("gathering", () => {
  function answer(answered: number, queued: number): SteppedGate {
    const gate = inFlight(...names(answered));
    gate.admit(...names(queued));
    gate.apply(...Array(answered).fill(APPLIED));
    return gate;
  }

  it("delays a queued write until the next one arrives or the timer expires", () => {
    expect(answer(gatheredWritesMin, 1).admit("next")).toEqual(["execute w0,next"]);
    expect(answer(gatheredWritesMin, 1).after(3, "gather")).toEqual(["execute w0"]);
  });

  it("begins with the last result of a group", () => {
    const gate = inFlight("a", "b");
    gate.admit(...names(gatheredWritesMin));
    gate.apply(APPLIED);
    expect(gate.timers).toEqual([]);
    gate.apply(APPLIED);
    expect(gate.timers).toEqual(["gather"]);
  });

  it.each([
    ["without a queued write", gatheredWritesMin, 0],
    ["for few callers", gatheredWritesMin - 2, 1],
    ["for more callers than fit in a group", groupWritesMax, 1],
  ])("is skipped %s", (_, answered, queued) => {
    expect(answer(answered, queued).timers).toEqual([]);
  });

  it.each([
    ["gate", marker(), "append marker"],
    ["writer", "b", `execute b,${names(gatheredWritesMin)}`],
  ])("is skipped if the %s has ended the last group early", (_, second, next) => {
    const gate = executing("a", second);
    gate.executed({ payloads: [Buffer.of(1)] });
    gate.admit(...names(gatheredWritesMin));
    // The timer of an earlier group is not cancelled.
    gate.after(3, "gather");
    expect(gate.apply(APPLIED)).toEqual(["a: applied", next]);
  });
});
