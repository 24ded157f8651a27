import { describe, expect, it } from "vitest";
import {
  APPLIED,
  APPLY_TIMEOUT_MS,
  COMMIT_TIMEOUT_MS,
  command,
  executing,
  inFlight,
  locked,
  marker,
  SteppedGate,
} from "../../../../test/support/sqlite/stepped-gate.ts";
import type { NodeId } from "../../../base/index.ts";
import { FULL_SUFFIX } from "../../../replication/verification/wire.ts";
import { SQLITE_LIMITS } from "../../limits.ts";

const { idleMs, silentMs } = SQLITE_LIMITS;
const COMMIT = command("commit", { transaction: "tx", waitMs: 100 });

describe("the write lock", () => {
  it("alternates between transactions and groups", () => {
    const gate = locked();
    gate.begin("next");
    gate.admit("a");
    expect(gate.request("rollback", "tx")).toEqual(["discard", "tx: null", "execute a"]);
    gate.admit("b");
    gate.executed();
    expect(gate.apply(APPLIED)).toEqual(["a: applied", "begin next"]);
  });

  it.each([
    ["is released by the holder's commit", false, ["execute a"]],
    ["is kept after a commit that leaves the transaction open", true, []],
  ])("%s", (_, isLocked, effects) => {
    const gate = locked();
    expect(gate.admit("a", COMMIT)).toEqual(["execute commit"]);
    gate.executed({ isLocked });
    expect(gate.apply()).toEqual(effects);
  });

  it("admits only the holder's statements, one at a time", () => {
    const gate = locked();
    expect(gate.statement("other")).toEqual(["other: CONFLICT"]);
    expect(gate.statement("tx")).toEqual(["statement tx"]);
    expect(gate.statement("tx")).toEqual(["tx: CONFLICT"]);
  });

  it("FS-7 lets files pass the lock without making its holder contended", () => {
    const gate = locked();
    expect(gate.admit(command("file", { files: "background" }))).toEqual([
      "append unexecuted file",
    ]);
    gate.admit(command("next", { files: "background" }));
    expect(gate.after(COMMIT_TIMEOUT_MS * 2, "lock")).toEqual([]);
    expect(gate.apply(APPLIED)).toEqual(["file: applied", "append unexecuted next"]);
    gate.apply(APPLIED);
    expect(gate.admit(COMMIT)).toEqual(["execute commit"]);
  });

  it("FS-7 counts the files that a commit awaits neither as idle time nor as busy time", () => {
    const gate = locked();
    gate.begin("waiter", { waitMs: 1_000 });
    for (let elapsedMs = 0; elapsedMs < 2 * COMMIT_TIMEOUT_MS; elapsedMs += 100) {
      gate.admit(command("file", { files: "awaited" }));
      gate.request("keepalive", "tx");
      expect(gate.after(100, "lock")).toEqual([]);
      gate.apply(APPLIED);
    }
    expect(gate.after(1_000, "lock")).toContain("waiter: OVERLOADED");
  });

  it("FS-7 puts no files into a group of writes", () => {
    const gate = inFlight("first");
    gate.admit("a", command("file", { files: "background" }), "b");
    expect(gate.apply(APPLIED)).toEqual(["first: applied", "execute a"]);
  });

  it("WG-4 delays a periodic comparison, but not a full one or a sync", () => {
    const full = marker({ id: `1${FULL_SUFFIX}`, action: "compare" });
    const sync = marker({
      id: "1",
      action: "sync",
      node: "n2" as NodeId,
      source: "n1" as NodeId,
    });
    expect(locked().admit(marker())).toEqual([]);
    expect(locked().admit(full)).toEqual(["append marker"]);
    expect(locked().admit(sync)).toEqual(["append marker"]);
  });

  it("has a limited number of waiters", () => {
    const gate = locked();
    for (let at = 0; at < SQLITE_LIMITS.waitingCallsMax; at += 1) gate.begin(`tx${at}`);
    expect(gate.begin("last")).toEqual(["last: OVERLOADED"]);
  });

  it("has one timer, and only while it is held or awaited", () => {
    const gate = executing("a");
    expect(gate.timers).toEqual([]);
    gate.begin("tx");
    expect(gate.timers).toEqual(["lock"]);
    expect(locked().timers).toEqual(["lock"]);
  });
});

describe("a commit that a primary has executed in a pause", () => {
  const paused = () => {
    const gate = locked();
    gate.admit(COMMIT);
    gate.changeView({ role: "primary", authority: false });
    expect(gate.executed()).toEqual([]);
    return gate;
  };

  it("WG-3 is appended after the renewal", () => {
    expect(paused().changeView({ authority: true })).toEqual(["append commit"]);
  });

  it("is left to the protocol if the pause lasts", () => {
    const gate = paused();
    expect(gate.after(SQLITE_LIMITS.pausedCommitMs - 1, "lock")).toEqual([]);
    expect(gate.after(1, "lock")).toEqual(["append commit"]);
  });

  it("WG-3 is refused in a new term, and frees the writer", () => {
    const gate = paused();
    expect(gate.changeView({ term: 2, authority: true })).toContain("commit: NO_LEADER");
    expect(gate.log).toEqual([]);
    expect(gate.admit("a")).toEqual(["execute a"]);
  });
});

describe("a rollback", () => {
  it("of a waiter ends its wait, and leaves the lock with the holder", () => {
    const gate = locked();
    gate.begin("other");
    expect(gate.request("rollback", "other")).toEqual(["other: CONFLICT", "other: null"]);
  });

  it("does not discard a transaction whose commit is queued", () => {
    const gate = locked();
    gate.lastIndex += 1;
    gate.admit(COMMIT);
    expect(gate.request("rollback", "tx")).toEqual(["tx: null"]);
  });

  it("during a statement passes the lock on when that statement ends", () => {
    const gate = locked();
    gate.statement("tx");
    gate.begin("next");
    gate.request("rollback", "tx");
    expect(gate.served()).toEqual(["tx: ok", "begin next"]);
  });
});

describe("the holder", () => {
  it("may be idle for long if no write waits", () => {
    const gate = locked();
    expect(gate.after(idleMs - 1, "lock")).toEqual([]);
    expect(gate.status()).toMatchObject({ holder: { idleMs: idleMs - 1 } });
    expect(gate.after(1, "lock")).toEqual(["discard"]);
    expect(gate.status()).toMatchObject({ holder: null, expirations: 1 });
  });

  it("is not idle while its statement runs", () => {
    const gate = locked();
    gate.statement("tx");
    expect(gate.after(idleMs, "lock")).toEqual([]);
    expect(gate.status()).toMatchObject({ holder: { idleMs: 0 } });
  });

  it("is not idle while its commit waits for the log", () => {
    const gate = locked();
    gate.lastIndex += 1;
    gate.admit(COMMIT);
    expect(gate.after(idleMs, "lock")).toEqual([]);
    expect(gate.apply()).toEqual(["execute commit"]);
  });

  it("yields to a write if its node is silent", () => {
    const gate = locked();
    gate.admit("a");
    expect(gate.after(silentMs, "lock")).toEqual(["discard", "execute a"]);
  });

  it("WG-5 yields later if its node sends keepalives, but before the write times out", () => {
    const gate = locked();
    gate.admit("a");
    gate.nowMs = silentMs;
    expect(gate.request("keepalive", "tx")).toEqual(["tx: true"]);
    expect(gate.after(0, "lock")).toEqual([]);
    expect(gate.after(1_000, "lock")).toEqual(["discard", "execute a"]);
  });

  it("yields even if the waiter has left before the next check", () => {
    const gate = locked();
    gate.begin("other");
    gate.request("rollback", "other");
    expect(gate.after(silentMs, "lock")).toEqual(["discard"]);
  });
});

describe("the wait for the lock", () => {
  it("times out for transactions and writes, but not for a commit", () => {
    const gate = locked();
    gate.statement("tx");
    gate.begin("other", { waitMs: 100 });
    gate.admit(command("a", { waitMs: 100 }), COMMIT);
    expect(gate.after(99, "lock")).toEqual([]);
    expect(gate.after(1, "lock")).toEqual(["other: OVERLOADED", "a: OVERLOADED"]);
  });

  it("WG-5 does not count the time in which the leader only applies its log", () => {
    const gate = executing(marker());
    gate.begin("tx", { waitMs: 0 });
    gate.begin("next", { waitMs: 100 });
    expect(gate.after(60_000, "lock")).toEqual([]);
    expect(gate.apply(APPLIED)).toContain("begin tx");
    expect(gate.after(99, "lock")).toEqual([]);
    expect(gate.after(1, "lock")).toEqual(["next: OVERLOADED"]);
  });

  it("counts the execution and the replication of another connection's write", () => {
    for (const gate of [executing("a"), inFlight("a")]) {
      gate.begin("tx", { waitMs: 100 });
      expect(gate.after(100, "lock")).toEqual(["tx: OVERLOADED"]);
    }
  });

  it("ends before the caller's own timeout, or if the leader cannot apply, and names no lock", () => {
    const gate = executing(marker());
    gate.request("begin", "timed", { waitMs: 0, timeoutMs: 1_000 });
    gate.begin("tx", { waitMs: 0 });
    expect(gate.after(799, "lock")).toEqual([]);
    expect(gate.after(1, "lock")).toEqual(["timed: OVERLOADED"]);
    expect(String(gate.lastResponse)).toContain("still applying");
    gate.view.state = "read_only";
    expect(gate.after(COMMIT_TIMEOUT_MS, "lock")).toEqual(["tx: NO_LEADER"]);
  });

  it("WG-5 counts from the grant for a caller without a timeout", () => {
    const gate = inFlight("slow");
    gate.begin("tx");
    gate.admit(command("a", { waitMs: 100 }), command("b", { waitMs: 100, keepalive: "b" }));
    expect(gate.after(500, "lock")).toEqual([]);
    gate.apply(APPLIED);
    expect(gate.after(99, "lock")).toEqual(["a: OVERLOADED"]);
    expect(gate.after(1, "lock")).toEqual(["b: OVERLOADED"]);
  });
});

describe("a holder that has not written", () => {
  function reading() {
    const gate = new SteppedGate();
    gate.begin("tx", { isLocal: true, isYieldable: true });
    const poll = (ms: number, fields: object = { isYieldable: true }) => {
      gate.nowMs += ms;
      gate.request("keepalive", "tx", fields);
      expect(gate.after(0, "lock")).toEqual([]);
      return gate.lastResponse;
    };
    return { gate, poll };
  }

  it.each([
    ["a write", 1_000, (gate) => gate.admit("a")],
    ["an impatient write", 150, (gate) => gate.admit(command("a", { waitMs: 300 }))],
    ["BEGIN IMMEDIATE", 1_000, (gate) => gate.begin("a")],
    ["an impatient BEGIN IMMEDIATE", 150, (gate) => gate.begin("a", { waitMs: 300 })],
    ["a plain BEGIN", 4_000, (gate) => gate.begin("a", { isYieldable: true })],
  ])("WG-12 is asked to yield to %s after %i ms", (_, ms, wait) => {
    const { gate, poll } = reading();
    expect(poll(30_000)).toBe(true);
    wait(gate);
    expect([poll(ms - 1), poll(1)]).toEqual([true, "yield"]);
    // A caller's poll for its statement knows only booleans.
    expect(poll(0, {})).toBe(true);
  });

  it("WG-12 is not asked for a periodic marker, or for the wait behind its predecessor", () => {
    const gate = locked();
    gate.begin("reader", { isLocal: true, isYieldable: true });
    gate.begin("writer");
    gate.nowMs += 2_000;
    gate.request("rollback", "tx");
    gate.admit(marker());
    gate.nowMs += 999;
    expect(gate.request("keepalive", "reader", { isYieldable: true })).toEqual(["reader: true"]);
  });

  it("WG-12 makes no write fail until it has written", () => {
    const { gate, poll } = reading();
    gate.admit(command("a", { waitMs: 100, keepalive: "a" }));
    gate.begin("b", { waitMs: 100 });
    expect(poll(10_000)).toBe("yield");
    gate.request("keepalive", "tx", { isYieldable: false, statements: 1 });
    expect(gate.after(99, "lock")).toEqual([]);
    expect(gate.after(1, "lock")).toEqual(["b: OVERLOADED", "a: OVERLOADED"]);
  });

  it("lets a plain BEGIN give up at its busy timeout", () => {
    const { gate } = reading();
    gate.begin("a", { waitMs: 1_000, isYieldable: true });
    expect(gate.after(1_000, "lock")).toEqual(["a: OVERLOADED"]);
  });

  it("loses the lock if its node is silent", () => {
    const { gate } = reading();
    gate.admit(command("a", { waitMs: 0, keepalive: "a" }));
    expect(gate.after(silentMs, "lock")).toEqual(["discard", "execute a"]);
  });
});

describe("a keepalive", () => {
  it("confirms a waiter, but not an unknown id", () => {
    const gate = locked();
    gate.begin("other");
    expect(gate.request("keepalive", "other")).toEqual(["other: true"]);
    expect(gate.request("keepalive", "unknown")).toEqual(["unknown: false"]);
  });

  it("WG-6 confirms a write in flight only while the node is ready", () => {
    const gate = executing(command("a", { keepalive: "a" }));
    gate.executed({ payloads: [Buffer.of(1), Buffer.of(2)], parts: 1 });
    expect(gate.request("keepalive", "a")).toEqual(["a: true"]);
    gate.view.state = "read_only";
    expect(gate.request("keepalive", "a")).toEqual(["a: false"]);
  });
});

describe("a holder whose node's connection has closed", () => {
  const { disconnectedMs } = SQLITE_LIMITS;

  it("WG-10 loses the lock to a waiting write, but keeps it while none waits", () => {
    const gate = locked();
    gate.connected.clear();
    gate.after(50, "lock");
    expect(gate.after(disconnectedMs, "lock")).toEqual([]);
    gate.admit("a");
    expect(gate.after(50, "lock")).toEqual(["discard", "execute a"]);
    gate.statement("tx");
    expect(String(gate.lastResponse)).toContain("the connection to its node was closed");
  });

  it.each([
    ["the connection opens again", (gate) => gate.connected.add("b")],
    ["its node is still heard", (gate) => gate.request("keepalive", "tx")],
  ])("WG-10 keeps the lock if %s", (_title, recover) => {
    const gate = locked();
    gate.admit("a");
    gate.connected.clear();
    gate.after(50, "lock");
    recover(gate);
    for (const ms of [50, disconnectedMs]) expect(gate.after(ms, "lock")).toEqual([]);
  });
});

describe("a planned change of leader", () => {
  it("WG-9 begins once the holder's commit has been applied, and grants no lock until it fails", () => {
    const gate = locked();
    gate.begin("next");
    expect(gate.input({ kind: "handover", ticket: 9 })).toEqual([]);
    gate.admit(COMMIT);
    expect(gate.executed()).toEqual(["append commit", "next: NO_LEADER"]);
    expect(gate.apply(APPLIED)).toEqual(["commit: applied", "hand_over"]);
    expect(gate.begin("next")).toEqual(["next: NO_LEADER"]);
    gate.input({ kind: "handover_ended", ticket: 9 });
    expect(gate.begin("next")).toEqual(["begin next"]);
  });

  it("WG-9 waits for at most 4 s", () => {
    const gate = locked();
    gate.input({ kind: "handover", ticket: 9 });
    expect(gate.after(3_999, "lock")).toEqual([]);
    expect(gate.after(1, "lock")).toEqual(["hand_over"]);
  });
});

describe("a local transaction", () => {
  function granted({ isRemote = true } = {}) {
    const gate = new SteppedGate();
    expect(gate.begin("tx", { isLocal: true, isRemote })).toEqual(["grant"]);
    return gate;
  }

  it("can move to the leader's writer once, and sends statements only then", () => {
    const gate = granted();
    expect(gate.statement("tx")).toEqual(["tx: CONFLICT"]);
    expect(gate.request("open", "other")).toEqual(["other: CONFLICT"]);
    expect(gate.request("open", "tx")).toEqual(["begin tx"]);
    gate.served();
    expect(gate.request("open", "tx")).toEqual(["tx: CONFLICT"]);
    expect(gate.statement("tx")).toEqual(["statement tx"]);
  });

  it("ends without a call to the writer if it has not begun on one", () => {
    expect(granted().request("rollback", "tx", { isUnused: true })).toEqual(["tx: null"]);
    expect(granted().request("rollback", "tx")).toEqual(["discard", "tx: null"]);
  });

  it("LT-3 is idle unless its keepalives report statements", () => {
    const gate = granted();
    gate.after(idleMs - 1, "lock");
    gate.request("keepalive", "tx", { statements: 7 });
    expect(gate.after(idleMs - 1, "lock")).toEqual([]);
    expect(gate.status()).toMatchObject({ holder: { statements: 7 } });
    gate.request("keepalive", "tx");
    expect(gate.after(1, "lock")).toEqual(["discard"]);
    expect(gate.request("rollback", "tx")).toEqual(["tx: it was idle for 60 s"]);
  });

  it("LT-3 stalls the writer, which is tolerated only while it has the lock", () => {
    const gate = granted({ isRemote: false });
    gate.runningStatement = 1;
    gate.after(0, "tick");
    gate.nowMs += APPLY_TIMEOUT_MS;
    gate.request("keepalive", "tx", { statements: 0 }, false);
    expect(gate.after(0, "tick")).toEqual(["stalled"]);
    expect(gate.toleratesStall).toBe(true);
    gate.request("rollback", "tx");
    expect(gate.toleratesStall).toBe(false);
    expect(gate.admit("a")).toEqual([]);
    gate.runningStatement = undefined;
    expect(gate.after(50, "lock")).toEqual(["execute a"]);
  });
});
