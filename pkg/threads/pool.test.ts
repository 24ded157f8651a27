import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { build } from "esbuild";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { ROOT } from "../../test/harness/nornicd.ts";
import { CONTROL, type TestEngines } from "../../test/harness/pool-engines.ts";
import { until } from "../../test/harness/until.ts";
import { silentLogger } from "../runtime/index.ts";
import { systemClock, systemTimers } from "../runtime/node/index.ts";
import { type Lease, type PoolLimits, WorkerPool } from "./index.ts";

type TestLease = Lease<TestEngines["first"]>;

const NEVER_MS = 3_600_000;
let folder: string;
let program: URL;

beforeAll(async () => {
  folder = mkdtempSync(path.join(tmpdir(), "pool-"));
  const outfile = path.join(folder, "engines.mjs");
  const entryPoints = [path.join(ROOT, "test/harness/pool-engines.ts")];
  await build({
    entryPoints,
    outfile,
    bundle: true,
    format: "esm",
    platform: "node",
    packages: "external",
  });
  symlinkSync(path.join(ROOT, "node_modules"), path.join(folder, "node_modules"));
  program = pathToFileURL(outfile);
});

afterAll(() => rmSync(folder, { recursive: true }));

/** By default no worker is terminated, so that a slow machine cannot change the outcome. */
function openPool(
  limits: Partial<PoolLimits> = {},
  onWorkerExit?: (slot: number) => void,
  heapBytes?: number,
) {
  const pool = new WorkerPool<TestEngines, null>({
    canceledError: () => new Error("canceled by the pool"),
    program: () => program,
    settings: null,
    clock: systemClock,
    timers: systemTimers,
    logger: silentLogger,
    onWorkerExit,
    heapBytes,
    limits: { longCallMs: 100, cancelMs: 50, terminateMs: NEVER_MS, exitMs: NEVER_MS, ...limits },
  });
  onTestFinished(() => pool.close());
  return pool;
}

const sharedIntegers = (count: number) => new Int32Array(new SharedArrayBuffer(4 * count));

/** Starts a call that runs until `stop`. `outcome` is its result or its error. */
function spin(lease: TestLease, kind: "checkpoints" | "no checkpoints" | "slices" = "checkpoints") {
  const control = sharedIntegers(4);
  const read = (field: keyof typeof CONTROL) => Atomics.load(control, CONTROL[field]);
  const call =
    kind === "slices"
      ? lease.call("slices", control)
      : lease.call("spin", control, kind === "checkpoints");
  const outcome = call.catch((error: unknown) => error);
  const progress = async (iterations = 1) => {
    const target = read("iterations") + iterations;
    await until("the call makes progress", async () => read("iterations") >= target);
  };
  const stop = () => {
    Atomics.store(control, CONTROL.stop, 1);
    return outcome;
  };
  return { outcome, read, progress, stop };
}

/** A lease whose later calls cannot move to another worker, like that of an open transaction. */
async function pinned(pool: WorkerPool<TestEngines, null>, cancelFlag?: Int32Array) {
  const lease = pool.lease("first", cancelFlag);
  await lease.call("locate");
  return lease;
}

describe("calls", () => {
  it("starts no worker before the first call, and one for many short calls", async () => {
    const pool = openPool({ occupiedMs: NEVER_MS });
    expect(pool.size).toBe(0);
    const calls = Array.from({ length: 500 }, (_, at) =>
      pool.lease(at % 2 === 0 ? "first" : "second").call("locate"),
    );
    expect(new Set((await Promise.all(calls)).map(({ thread }) => thread)).size).toBe(1);
    expect(pool.size).toBe(1);
  });

  it("keeps the order of a lease's calls, and the code of an error", async () => {
    const lease = openPool().lease("first");
    lease.tell("append", "a");
    lease.tell("fail");
    const failed = lease.call("fail").catch((error: unknown) => error);
    expect(await lease.call("append", "b")).toEqual(["a", "b"]);
    expect(await failed).toMatchObject({ code: "LAGGING", details: { retryAfterMs: 7 } });
  });

  it("awaits the result of an asynchronous method", async () => {
    const lease = openPool().lease("first");
    expect(await lease.call("later", "a")).toBe("a");
    await expect(lease.call("later", "")).rejects.toMatchObject({ code: "LAGGING" });
  });

  it("fails only the call whose arguments cannot be cloned", async () => {
    const lease = await pinned(openPool());
    const calls = [lease.call("append", () => {}), lease.call("append", "a")];
    expect(await Promise.allSettled(calls)).toMatchObject([
      { reason: { name: "DataCloneError" } },
      { value: ["a"] },
    ]);
  });

  it("refuses calls beyond the limit, and reuses their ids", async () => {
    const lease = await pinned(openPool({ callsMax: 2 }));
    for (let round = 0; round < 3; round += 1) {
      const calls = [1, 2, 3].map(() => lease.call("locate"));
      expect(await Promise.allSettled(calls)).toMatchObject([
        { status: "fulfilled" },
        { status: "fulfilled" },
        { reason: { code: "OVERLOADED" } },
      ]);
    }
  });

  it("gives each worker a slot, and reports it when the worker exits", async () => {
    const exited: number[] = [];
    const pool = openPool({ workersMax: 2 }, (slot) => exited.push(slot));
    const first = await pinned(pool);
    expect(await first.call("slot")).toBe(1);
    const long = spin(first, "no checkpoints");
    await long.progress();
    const second = pool.lease("first");
    expect(await second.call("slot")).toBe(2);
    await second.call("exit").catch(() => {});
    await until("the worker exits", async () => exited.length > 0);
    expect(exited).toEqual([2]);
    expect(await pool.lease("first").call("slot")).toBe(2);
    await long.stop();
  });

  it("loses the leases of a worker that exits, and starts another", async () => {
    const pool = openPool();
    const other = await pinned(pool);
    await expect(pool.lease("first").call("exit")).rejects.toMatchObject({ code: "OVERLOADED" });
    expect(other.isLost).toBe(true);
    await expect(other.call("locate")).rejects.toMatchObject({ code: "OVERLOADED" });
    expect(await pool.lease("first").call("append", "a")).toEqual(["a"]);
  });

  it("blames a heap that runs out between time slices on the only call that has started", async () => {
    const pool = openPool({ occupiedMs: NEVER_MS }, undefined, 32 * 2 ** 20);
    const alone = pool.lease("first").call("exhaustHeapLater");
    await expect(alone).rejects.toMatchObject({ code: "TOO_LARGE" });

    const [first, second] = [await pinned(pool), await pinned(pool)];
    const bystander = spin(first, "slices");
    await bystander.progress();
    await expect(second.call("exhaustHeapLater")).rejects.toMatchObject({ code: "OVERLOADED" });
    expect(await bystander.outcome).toMatchObject({ code: "OVERLOADED" });
  });
});

describe("long calls", () => {
  it("serves a pinned lease at a checkpoint", async () => {
    const pool = openPool();
    const transaction = await pinned(pool);
    const long = spin(await pinned(pool));
    await long.progress();
    expect(await transaction.call("locate")).toEqual({ thread: long.read("thread"), depth: 1 });
    expect(await long.stop()).toBe("stopped");
  });

  it("does not preempt a call before its time", async () => {
    const pool = openPool({ preemptMs: NEVER_MS });
    const transaction = await pinned(pool);
    const long = spin(await pinned(pool));
    await long.progress();
    const waiting = transaction.call("append", "a");
    await long.progress(100);
    await long.stop();
    expect(await waiting).toEqual(["spin returned", "a"]);
  });

  it("holds back the calls of the running lease and of its session, and broadcasts", async () => {
    const pool = openPool({ workersMax: 1, broadcastMs: NEVER_MS });
    const flag = sharedIntegers(1);
    const [own, sameSession] = [await pinned(pool, flag), await pinned(pool, flag)];
    const other = await pinned(pool);
    const long = spin(own);
    await long.progress();
    own.tell("append", "own");
    const waiting = sameSession.call("append", "same session");
    const broadcast = pool.broadcast("first", "locate").then(() => long.read("returned"));
    expect(await other.call("append", "other")).toEqual(["other"]);
    await long.stop();
    expect(await waiting).toEqual(["other", "spin returned", "own", "same session"]);
    expect(await broadcast).toBe(1);
  });

  it("moves new work away from a call that reaches no checkpoint", async () => {
    const pool = openPool();
    const long = spin(pool.lease("first"), "no checkpoints");
    const lease = pool.lease("first");
    const { thread, depth } = await lease.call("locate");
    await long.progress();
    expect(thread).not.toBe(long.read("thread"));
    expect(depth).toBe(0);
    expect(await lease.call("locate")).toEqual({ thread, depth });
  });

  it("runs a call whose arguments take longer to deserialize than a worker may be silent", async () => {
    const pool = openPool({ monitorMs: 1, occupiedMs: 2, longCallMs: 5, workersMax: 2 });
    await pinned(pool);
    const rows = Array.from({ length: 200_000 }, (_, at) => ({ at }));
    // The method ignores its arguments.
    expect(await pool.lease("first").call("locate", rows)).toHaveProperty("thread");
  });

  it("runs a moved call only once", async () => {
    const pool = openPool();
    const transaction = await pinned(pool);
    const long = spin(transaction, "no checkpoints");
    await long.progress();
    expect(await pool.lease("first").call("append", "moved")).toEqual(["moved"]);
    await long.stop();
    expect(await transaction.call("append", "a")).toEqual(["spin returned", "a"]);
  });

  it("nests new work when no more workers may start", async () => {
    const pool = openPool({ workersMax: 2 });
    const first = spin(pool.lease("first"));
    await first.progress();
    // Until the second worker has started, a long call would nest in the first one.
    await until("the second worker serves calls", async () => {
      const { thread } = await pool.lease("first").call("locate");
      return thread !== first.read("thread");
    });
    await spin(pool.lease("first")).progress();
    expect((await pool.lease("first").call("locate")).depth).toBeGreaterThan(0);
    expect(pool.size).toBe(2);
  });

  it("serves an engine that the occupied worker cannot load on a new one", async () => {
    const pool = openPool();
    const long = spin(pool.lease("first"));
    await long.progress();
    expect((await pool.lease("second").call("locate")).thread).not.toBe(long.read("thread"));
  });

  it("bounds the nesting", async () => {
    const pool = openPool({ workersMax: 1, nestingMax: 2 });
    const [a, b, c] = [await pinned(pool), await pinned(pool), await pinned(pool)];
    await spin(a).progress();
    const inner = spin(b);
    await inner.progress();
    const third = c.call("locate");
    await inner.progress(100);
    await inner.stop();
    expect((await third).depth).toBe(1);
  });

  it("completes a call that runs in time slices at the checkpoints of another", async () => {
    const pool = openPool({ workersMax: 1 });
    const [a, b] = [await pinned(pool), await pinned(pool)];
    const sliced = spin(a, "slices");
    await sliced.progress();
    const long = spin(b);
    await long.progress();
    await sliced.progress(10);
    await long.progress(10);
    expect(await sliced.stop()).toBe("stopped");
    expect(await long.stop()).toBe("stopped");
  });

  it("ends surplus idle workers, but none that holds a transaction", async () => {
    const pool = openPool({ workersMax: 3, idleMs: 200 });
    const first = spin(pool.lease("first"), "no checkpoints");
    await first.progress();
    const transaction = pool.lease("first");
    transaction.held = 1;
    const second = spin(transaction, "no checkpoints");
    await second.progress();
    await until("a spare worker starts", async () => pool.size === 3);
    await Promise.all([first.stop(), second.stop()]);
    await until("one worker is left", async () => pool.size === 1);
    expect((await transaction.call("locate")).thread).toBe(second.read("thread"));
  });
});

describe("cancellation", () => {
  const CANCELED = { message: "canceled by the pool" };

  it("answers a call below a nested one, and does not resume it", async () => {
    const pool = openPool({ workersMax: 1 });
    const flag = sharedIntegers(1);
    const [a, b] = [await pinned(pool, flag), await pinned(pool)];
    const outer = spin(a);
    await outer.progress();
    const inner = spin(b);
    await inner.progress();
    Atomics.store(flag, 0, 1);
    expect(await outer.outcome).toMatchObject(CANCELED);
    expect([a.isLost, b.isLost, outer.read("returned")]).toEqual([true, false, 0]);
    Atomics.store(flag, 0, 0);
    a.tell("append", "end");
    expect(await inner.stop()).toBe("stopped");
    await until("the canceled call returns", async () => outer.read("returned") === 1);
    expect(await pool.lease("first", flag).call("append", "next")).toEqual([
      "spin returned",
      "spin returned",
      "end",
      "next",
    ]);
  });

  it("answers a call that has not started, and never runs it", async () => {
    const pool = openPool({ workersMax: 1 });
    const flag = sharedIntegers(1);
    const lease = await pinned(pool, flag);
    const long = spin(await pinned(pool), "no checkpoints");
    await long.progress();
    Atomics.store(flag, 0, 1);
    await expect(lease.call("append", "canceled")).rejects.toMatchObject(CANCELED);
    Atomics.store(flag, 0, 0);
    await long.stop();
    expect(await lease.call("append", "a")).toEqual(["spin returned", "a"]);
  });

  it("terminates a worker whose canceled call reaches no checkpoint", async () => {
    const pool = openPool({ terminateMs: 50 });
    const flag = sharedIntegers(1);
    const transaction = await pinned(pool);
    const long = spin(await pinned(pool, flag), "no checkpoints");
    await long.progress();
    const commit = transaction.call("locate").catch((error: unknown) => error);
    Atomics.store(flag, 0, 1);
    expect(await long.outcome).toMatchObject(CANCELED);
    expect(await commit).toMatchObject({ code: "OVERLOADED", outcome: "not_applied" });
    expect(transaction.isLost).toBe(true);
    expect((await pool.lease("first").call("locate")).thread).not.toBe(long.read("thread"));
  });

  it("does not terminate a worker for a canceled call that is not the innermost", async () => {
    const pool = openPool({ workersMax: 1, terminateMs: 20 });
    const flag = sharedIntegers(1);
    const [a, b] = [await pinned(pool, flag), await pinned(pool)];
    const outer = spin(a);
    await outer.progress();
    const inner = spin(b, "no checkpoints");
    await inner.progress();
    Atomics.store(flag, 0, 1);
    expect(await outer.outcome).toMatchObject(CANCELED);
    await inner.progress(200);
    expect(b.isLost).toBe(false);
  });

  it("terminates a worker that does not answer a broadcast", async () => {
    const pool = openPool({ workersMax: 1, broadcastMs: 50 });
    const long = spin(pool.lease("first"));
    await long.progress();
    await pool.broadcast("first", "locate");
    expect(await long.outcome).toMatchObject({ code: "OVERLOADED" });
    expect(pool.size).toBe(0);
  });

  it("closes while calls are running", async () => {
    const pool = openPool();
    const long = spin(pool.lease("first"), "no checkpoints");
    await long.progress();
    await pool.close();
    expect(await long.outcome).toMatchObject({ code: "CLOSED" });
    expect(pool.size).toBe(0);
    expect(() => pool.lease("first")).toThrow(/closed/);
  });
});

describe("readiness", () => {
  it("fails while every worker is stuck, and recovers", async () => {
    const pool = openPool({ workersMax: 2, stuckMs: 200 });
    expect(pool.stuckReason()).toBeNull();
    const first = spin(pool.lease("first"), "no checkpoints");
    await first.progress();
    const transaction = await pinned(pool);
    await first.progress(300);
    expect(pool.stuckReason()).toBeNull();
    const second = spin(transaction, "no checkpoints");
    await second.progress();
    await until("the pool is stuck", async () => pool.stuckReason() !== null);
    expect(pool.stuckReason()).toMatch(/no query worker has responded for 0.2 s/);
    await second.stop();
    expect(pool.stuckReason()).toBeNull();
  });

  it("passes while a long call reaches checkpoints", async () => {
    const pool = openPool({ workersMax: 1, stuckMs: 100 });
    await spin(pool.lease("first")).progress(300);
    await until("the check passes", async () => pool.stuckReason() === null);
    expect(pool.size).toBe(1);
  });
});
