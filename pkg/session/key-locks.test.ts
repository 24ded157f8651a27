import { expect, it } from "vitest";
import { systemTimers } from "../runtime/node/index.js";
import { KeyLocks } from "./key-locks.js";

const LONG_MS = 60_000;

it("QU-5 grants a lock in FIFO order, and skips cancelled waiters", async () => {
  const locks = new KeyLocks(systemTimers);
  expect(await locks.acquire(1, ["n:a"], LONG_MS)).toBe("free");
  const second = locks.acquire(2, ["n:a", "n:b"], LONG_MS);
  const third = locks.acquire(3, ["n:a"], LONG_MS);
  locks.release(2);
  expect(await second).toBe("released");
  locks.release(1);
  expect(await third).toBe("waited");
  expect(await locks.acquire(4, ["n:b"], LONG_MS)).toBe("free");
});

it("QU-5 detects a deadlock immediately", async () => {
  const locks = new KeyLocks(systemTimers);
  for (const [owner, key] of [
    [1, "n:a"],
    [2, "n:b"],
    [3, "n:c"],
  ] as const)
    await locks.acquire(owner, [key], LONG_MS);
  const first = locks.acquire(1, ["n:b"], LONG_MS);
  const second = locks.acquire(2, ["n:c"], LONG_MS);
  expect(await locks.acquire(3, ["n:a"], LONG_MS)).toBe("deadlock");
  locks.release(3);
  expect(await second).toBe("waited");
  locks.release(2);
  expect(await first).toBe("waited");
});

it("QU-5 an exclusive lock waits for all shared holders, and an upgrade goes first", async () => {
  const locks = new KeyLocks(systemTimers);
  expect(await locks.acquire(1, [], LONG_MS, ["n:a"])).toBe("free");
  expect(await locks.acquire(2, [], LONG_MS, ["n:a"])).toBe("free");
  const alone = locks.acquire(3, ["n:a"], LONG_MS);
  const late = locks.acquire(4, [], LONG_MS, ["n:a"]);
  const more = locks.acquire(1, ["n:a"], LONG_MS);
  expect(await locks.acquire(2, ["n:a"], LONG_MS)).toBe("deadlock");
  expect(await locks.acquire(5, [], 0, ["n:a"])).toBe("timeout");
  expect([true, false].map((one) => [...locks.heldByOthers(5, one)])).toEqual([[], ["n:a"]]);
  locks.release(2);
  expect(await more).toBe("waited");
  locks.release(1);
  expect(await alone).toBe("waited");
  locks.release(3);
  expect(await late).toBe("waited");
  expect([...locks.heldByOthers(4, false)]).toEqual([]);
});
