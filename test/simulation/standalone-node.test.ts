import { describe, expect, it } from "vitest";
import { type LogIndex, NO_POSITION, type Term } from "../../pkg/base/index.ts";
import {
  type Entry,
  type StateMachine,
  StateMachineError,
} from "../../pkg/replication/ports/index.ts";
import { encodeOperations, LEVEL_NEWEST } from "../../pkg/storage/index.ts";
import { SimDisk, seededRandom, VirtualTime } from "../support/index.ts";
import { StandaloneNode, type StandaloneOptions } from "./support/standalone-node.ts";

const LIMIT = { ticksMax: 100_000 };

async function open(options: Partial<StandaloneOptions> & { syncDelayMs?: number } = {}) {
  const time = new VirtualTime();
  const disk = new SimDisk({ time, random: seededRandom(1) });
  disk.syncDelayMs = options.syncDelayMs ?? 0;
  const node = new StandaloneNode({ time, disk, ...options });
  await node.start();
  return { time, disk, node };
}

/** Resolves with the error code, or `ok`. */
const outcomeOf = (write: Promise<unknown>) =>
  write.then(
    () => "ok",
    (error: { code: string }) => error.code,
  );

const put = (id: string) => [{ op: "put_node", id } as const];

/** Wraps a state machine so that it throws `STORAGE_FULL` on demand. */
function fullOnDemand(inner: StateMachine) {
  const control = { full: false, calls: [] as number[] };
  const machine: StateMachine = {
    applyBatch: (entries: readonly Entry[]) => {
      control.calls.push(entries.length);
      if (control.full) throw new StateMachineError("STORAGE_FULL", "no room");
      return inner.applyBatch(entries);
    },
    getWALPosition: () => inner.getWALPosition(),
    durablePosition: () => inner.getWALPosition(),
    flush: () => inner.flush(),
    digest: () => inner.digest(),
    snapshot: () => inner.snapshot(),
    restore: (chunks) => inner.restore(chunks),
    close: () => inner.close(),
  };
  return { machine, control };
}

/** Pipelines two batches at 1 ms each, and refuses one on demand as SQLite's writer does. */
class PipelinedMachine implements StateMachine {
  readonly applyAheadMax = 2;
  readonly #inner: StateMachine;
  readonly #clock: ReturnType<VirtualTime["clock"]>;
  #inFlight = 0;
  inFlightMax = 0;
  /** First index of the batch that is refused once. */
  refuseAt = 0;
  readonly refused: number[] = [];

  constructor(inner: StateMachine, time: VirtualTime) {
    this.#inner = inner;
    this.#clock = time.clock();
  }

  async applyBatch(entries: readonly Entry[]) {
    this.#inFlight += 1;
    this.inFlightMax = Math.max(this.inFlightMax, this.#inFlight);
    await new Promise<void>((done) => this.#clock.after(1, done));
    this.#inFlight -= 1;
    const first = entries[0]?.index ?? 0;
    const { index } = await this.#inner.getWALPosition();
    if (first === this.refuseAt || first > index + 1) {
      this.refuseAt = 0;
      this.refused.push(first);
      throw new StateMachineError("STORAGE_FULL", "no room");
    }
    return this.#inner.applyBatch(entries);
  }

  getWALPosition = () => this.#inner.getWALPosition();
  durablePosition = () => this.#inner.getWALPosition();
  flush = () => this.#inner.flush();
  digest = () => this.#inner.digest();
  snapshot = () => this.#inner.snapshot();
  restore = (chunks: AsyncIterable<Uint8Array>) => this.#inner.restore(chunks);
  close = () => this.#inner.close();
}

describe("driver and node", () => {
  it("DR-1 logs the writes of one turn in call order, then acknowledges them", async () => {
    const { time, node } = await open({ syncDelayMs: 2 });
    const writes = Promise.all(["a", "b", "c"].map((id) => node.write(put(id))));
    const receipts = await time.run(writes, LIMIT);
    expect(receipts.map(({ index }) => index)).toEqual([1, 2, 3]);
    expect(receipts[0]).toMatchObject({ term: 1, durability: "local", replayed: false });
    expect(await node.node("c")).toMatchObject({ id: "c", version: 3 });
  });

  it("DR-1 acknowledges nothing before the sync completes (FC-007, FC-047)", async () => {
    const { time, disk, node } = await open();
    disk.stall();
    const answers: string[] = [];
    void outcomeOf(node.write(put("a"))).then((code) => answers.push(code));
    await time.advance(2_000);
    expect(answers).toEqual([]);
    expect(await node.node("a")).toBeUndefined();
    disk.unstall();
    await time.advance(100);
    expect(answers).toEqual(["ok"]);
  });

  it("SA-11 reports the newest format level before, during and after the first write", async () => {
    const { time, node } = await open({ syncDelayMs: 10 });
    const levels = new Set<unknown>();
    for (let ms = 0; ms < 30; ms += 1) {
      if (ms === 1) void node.write(put("a"));
      const status = await time.run(node.client.order("upgrade status", { brief: true }), LIMIT);
      levels.add(Object(status).level);
      await time.advance(1);
    }
    expect(await node.node("a")).toMatchObject({ version: 1 });
    expect([...levels]).toEqual([LEVEL_NEWEST]);
  });

  it("writes that arrive during a sync share the next one", async () => {
    const { time, node } = await open({ syncDelayMs: 10 });
    const writes: Promise<unknown>[] = [];
    for (let write = 0; write < 50; write += 1) {
      writes.push(node.write(put(`n${write}`)));
      await time.advance(1);
    }
    const before = time.monotonicMs();
    await time.run(Promise.all(writes), LIMIT);
    expect(time.monotonicMs() - before).toBeLessThan(50);
  });

  it("DR-3 CL-5 a failed sync fails the node: pending writes are unknown, later ones refused (FC-035, FC-043)", async () => {
    const { time, disk, node } = await open({ syncDelayMs: 5 });
    disk.failNextSync("EIO");
    const first = outcomeOf(node.write(put("a")));
    await time.advance(1);
    const second = outcomeOf(node.write(put("b")));
    await time.advance(100);
    expect(await first).toBe("COMMIT_UNKNOWN");
    expect(await second).toBe("COMMIT_UNKNOWN");
    expect(await outcomeOf(node.write(put("c")))).toBe("STORAGE_FAILED");
    expect(await node.client.health()).toMatchObject({ state: "failed", healthy: false });
    expect(node.client.isLeader()).toBe(false);
  });

  it("DR-4 a rejected command returns the state machine's code with outcome not_applied", async () => {
    const { time, node } = await open();
    const refused = node.write([{ op: "delete_node", id: "nobody" }]);
    await expect(time.run(refused, LIMIT)).rejects.toMatchObject({
      code: "NOT_FOUND",
      outcome: "not_applied",
    });
    const exists = { op: "put_node", id: "x", if: { exists: true } } as const;
    await expect(time.run(node.write([exists]), LIMIT)).rejects.toMatchObject({
      code: "VERSION_MISMATCH",
    });
  });

  it("DR-4 a request id is applied once, even across a restart (FC-144, FC-145)", async () => {
    const { time, node } = await open();
    const first = await time.run(node.write(put("a"), "once"), LIMIT);
    const again = await time.run(node.write(put("a"), "once"), LIMIT);
    expect(again).toMatchObject({ replayed: true, result: first.result });
    node.die("crash");
    await node.start();
    const later = await time.run(node.write(put("a"), "once"), LIMIT);
    expect(later).toMatchObject({ replayed: true, result: first.result });
    expect((await node.node("a"))?.version).toBe(first.index);
  });

  it("CL-8 a refused request can be retried under its id, and is then applied once", async () => {
    const { time, node } = await open();
    const patch = [{ op: "patch_node", id: "a", properties: { n: 1 } }] as const;
    const write = () => time.run(node.write(patch, "job"), LIMIT);
    for (const _ of "123") expect(await outcomeOf(write())).toBe("NOT_FOUND");
    const { index } = await time.run(node.write(put("a")), LIMIT);
    const both = await time.run(
      Promise.all([node.write(patch, "job"), node.write(patch, "job")]),
      LIMIT,
    );
    expect(both.map(({ replayed }) => replayed).sort()).toEqual([false, true]);
    expect((await write()).replayed).toBe(true);
    expect((await node.node("a"))?.version).toBeGreaterThan(index);
    const long = "x".repeat(128);
    const missing = [{ op: "delete_node", id: "none" }] as const;
    expect(await outcomeOf(time.run(node.write(missing, long), LIMIT))).toBe("NOT_FOUND");
    expect(await outcomeOf(time.run(node.write(put("b"), long), LIMIT))).toBe("ok");
  });

  it("writes beyond the pending limit fail with OVERLOADED and have no effect", async () => {
    const limits = { pendingProposalsMax: 3 };
    const { time, disk, node } = await open({ limits });
    disk.stall();
    const outcomes = ["a", "b", "c", "d", "e"].map((id) => outcomeOf(node.write(put(id))));
    await time.advance(10);
    expect(await Promise.all(outcomes.slice(3))).toEqual(["OVERLOADED", "OVERLOADED"]);
    disk.unstall();
    await time.advance(10);
    expect(await Promise.all(outcomes.slice(0, 3))).toEqual(["ok", "ok", "ok"]);
    expect(await node.node("d")).toBeUndefined();
    expect(await outcomeOf(time.run(node.write(put("f")), LIMIT))).toBe("ok");
  });

  it("an oversized command fails with TOO_LARGE", async () => {
    const { time, node } = await open({ limits: { commandBytesMax: 500 } });
    const large = node.write([{ op: "put_node", id: "a", properties: { text: "x".repeat(900) } }]);
    expect(await outcomeOf(time.run(large, LIMIT))).toBe("TOO_LARGE");
  });

  it("DR-12 concurrent writes never use the disk reserve, but deletes may (FC-036)", async () => {
    const { time, disk, node } = await open({ limits: { freeBytesMin: 4_000_000 } });
    await time.run(node.write(put("before")), LIMIT);
    disk.capacityBytes = 7_000_000;
    await time.advance(1_100);
    const text = "x".repeat(100_000);
    const writes = Array.from({ length: 30 }, (_, at) =>
      outcomeOf(node.write([{ op: "put_node", id: `n${at}`, properties: { text } }])),
    );
    const outcomes = await time.run(Promise.all(writes), LIMIT);
    expect(new Set(outcomes)).toEqual(new Set(["ok", "OVERLOADED"]));
    expect(disk.freeBytes()).toBeGreaterThanOrEqual(4_000_000);
    disk.capacityBytes -= disk.freeBytes() - 1_500_000;
    await time.advance(1_100);
    const refused = time.run(node.write(put("small")), LIMIT);
    await expect(refused).rejects.toThrow("the disk is nearly full");
    const last = { op: "delete_node", id: "before" } as const;
    expect(await outcomeOf(time.run(node.write([last]), LIMIT))).toBe("ok");
  });

  it.each([
    { lacksDeletes: false, freeBytes: 1_500_000, outcome: "ok" },
    { lacksDeletes: false, freeBytes: 500_000, outcome: "OVERLOADED" },
    { lacksDeletes: true, freeBytes: 1_500_000, outcome: "OVERLOADED" },
  ])("DR-12 a low disk promises deletes only if they work: %o", async (given) => {
    const { time, disk, node } = await open({ ...given, limits: { freeBytesMin: 4_000_000 } });
    await time.run(node.write(put("before")), LIMIT);
    disk.capacityBytes = 7_000_000;
    disk.capacityBytes -= disk.freeBytes() - given.freeBytes;
    await time.advance(1_100);
    const refusal = await time.run(node.write(put("small")), LIMIT).catch(String);
    const { reason } = await time.run(node.client.health(), LIMIT);
    const deleted = node.write([{ op: "delete_node", id: "before" }]);
    expect(await outcomeOf(time.run(deleted, LIMIT))).toBe(given.outcome);
    for (const text of [refusal, reason])
      expect(text).toMatch(given.outcome === "ok" ? /; reads and deletes work/ : /; reads work/);
  });

  it("a full disk refuses writes cleanly, serves reads, and recovers (FC-036)", async () => {
    const { time, disk, node } = await open();
    await time.run(node.write(put("before")), LIMIT);
    disk.capacityBytes = 0;
    expect(await outcomeOf(time.run(node.write(put("during")), LIMIT))).toBe("OVERLOADED");
    expect((await time.run(node.client.health(), LIMIT)).state).toBe("read_only");
    expect(await node.node("before")).toBeDefined();
    disk.capacityBytes = 2 ** 40;
    await time.advance(2_500);
    expect(await outcomeOf(time.run(node.write(put("after")), LIMIT))).toBe("ok");
    node.die("crash");
    await node.start();
    expect(await node.node("during")).toBeUndefined();
    expect(await node.node("after")).toBeDefined();
  });

  it("SA-8 retries a full state machine until it has space, without losing writes", async () => {
    let control: ReturnType<typeof fullOnDemand>["control"] | undefined;
    const wrapStorage = (inner: StateMachine) => {
      const wrapped = fullOnDemand(inner);
      control = wrapped.control;
      return wrapped.machine;
    };
    const { time, node } = await open({ wrapStorage });
    await time.run(node.write(put("a")), LIMIT);
    if (control !== undefined) control.full = true;
    const stuck = outcomeOf(node.write(put("b")));
    await time.advance(1_000);
    expect(await outcomeOf(time.run(node.write(put("c")), LIMIT))).toBe("OVERLOADED");
    if (control !== undefined) control.full = false;
    await time.advance(1_000);
    expect(await stuck).toBe("ok");
    expect(await outcomeOf(time.run(node.write(put("d")), LIMIT))).toBe("ok");
  });

  it("DR-9 pipelines batches in order, and applies none after a refused one", async () => {
    const time = new VirtualTime();
    const disk = new SimDisk({ time, random: seededRandom(1) });
    let machine: PipelinedMachine | undefined;
    const wrapStorage = (inner: StateMachine) => {
      machine = new PipelinedMachine(inner, time);
      return machine;
    };
    const node = new StandaloneNode({
      time,
      disk,
      wrapStorage,
      limits: { applyBatchEntriesMax: 2 },
    });
    await node.start();
    const ids = ["a", "b", "c", "d", "e", "f", "g"];
    const writes = Promise.all(ids.map((id) => outcomeOf(node.write(put(id)))));
    if (machine !== undefined) machine.refuseAt = 3;
    expect(await time.run(writes, LIMIT)).toEqual(ids.map(() => "ok"));
    expect(machine?.inFlightMax).toBe(2);
    expect(machine?.refused).toEqual([3, 5]);
    expect(await node.node("g")).toMatchObject({ version: 7 });
  });

  it("detects a state machine rollback and replays the log", async () => {
    const { time, node } = await open();
    await time.run(Promise.all(["a", "b", "c"].map((id) => node.write(put(id)))), LIMIT);
    const copy = node.storage;
    const snapshot = await copy.snapshot();
    await time.run(node.write(put("d")), LIMIT);
    await copy.restore(snapshot.chunks());
    expect(await node.node("d")).toBeUndefined();
    await time.advance(3_000);
    expect(await node.node("d")).toBeDefined();
    expect(await outcomeOf(time.run(node.write(put("e")), LIMIT))).toBe("ok");
  });

  it("DR-6 compacts below the durable position, and refuses to start if that state is lost (FC-039, FC-051)", async () => {
    const limits = { trailingEntries: 20, compactionThresholdEntries: 50 };
    const wrapStorage = (inner: StateMachine) => fullOnDemand(inner).machine;
    const { time, node } = await open({ limits, segmentBytesMax: 4_096, wrapStorage });
    for (let write = 0; write < 300; write += 1) {
      await time.run(node.write(put(`n${write}`)), LIMIT);
    }
    await time.advance(3_000);
    const health = await time.run(node.client.health(), LIMIT);
    expect(health.firstIndex).toBeGreaterThan(1);
    expect(health.firstIndex).toBeLessThanOrEqual(300 - 20 + 1);
    node.die("kill");
    await expect(node.start()).rejects.toMatchObject({ code: "STORAGE_FAILED" });
  });

  it.each([
    { bytes: 20_000, isDurable: true, isCompacted: true },
    { bytes: 20_000, isDurable: false, isCompacted: false },
    { bytes: 2_000, isDurable: true, isCompacted: false },
  ])(
    "DR-6 compacts large entries by size once they are durable: %o",
    async ({ bytes, isDurable, isCompacted }) => {
      const wrapStorage = (inner: StateMachine) =>
        isDurable ? fullOnDemand(inner).machine : inner;
      const { time, node } = await open({ limits: { bulkLogBytesMax: 30_000 }, wrapStorage });
      const properties = { text: "x".repeat(bytes) };
      for (let write = 0; write < 20; write += 1)
        await time.run(node.write([{ op: "put_node", id: `n${write}`, properties }]), LIMIT);
      await time.advance(3_000);
      const { firstIndex } = await time.run(node.client.health(), LIMIT);
      if (isCompacted) expect(firstIndex).toBeGreaterThan(18);
      else expect(firstIndex).toBe(1);
    },
  );

  it("DR-7 refuses to start, with a hint, if the storage is ahead of the log (FC-042)", async () => {
    const { node } = await open();
    node.die("kill");
    node.storage.setWALPosition({ index: 9 as LogIndex, term: 1 as Term });
    await expect(node.start()).rejects.toMatchObject({
      code: "STORAGE_FAILED",
      details: { hint: expect.stringContaining("nornicctl snapshot restore") },
    });
  });

  it("DR-7 refuses to start if the storage is from a different history (FC-092)", async () => {
    const { time, node } = await open();
    await time.run(node.write(put("a")), LIMIT);
    node.die("kill");
    node.storage.setWALPosition({ index: 1 as LogIndex, term: 7 as Term });
    await expect(node.start()).rejects.toMatchObject({ code: "STORAGE_FAILED" });
  });

  it("shutdown drains in-flight writes, refuses new ones, and is idempotent (FC-156, FC-190)", async () => {
    const { time, node } = await open({ syncDelayMs: 20 });
    const inFlight = outcomeOf(node.write(put("a")));
    const closing = node.client.shutdown();
    expect(node.client.shutdown()).toBe(closing);
    await time.advance(1);
    expect(await outcomeOf(node.write(put("b")))).toBe("SHUTTING_DOWN");
    await time.run(closing, LIMIT);
    expect(await inFlight).toBe("ok");
    expect(await outcomeOf(node.write(put("c")))).toBe("CLOSED");
  });

  it("a hung disk does not block shutdown forever", async () => {
    const limits = { drainTimeoutMs: 1_000 };
    const { time, disk, node } = await open({ limits });
    disk.stall();
    const stuck = outcomeOf(node.write(put("a")));
    await time.advance(10);
    const closing = outcomeOf(node.client.shutdown());
    await time.advance(10_000);
    expect(await closing).toBe("STORAGE_FAILED");
    expect(await stuck).toBe("COMMIT_UNKNOWN");
  });
});

describe("client", () => {
  it("CL-2 drops a response after the deadline, and the write can be retried by its id", async () => {
    const { time, disk, node } = await open({ limits: { commitTimeoutMs: 200 } });
    disk.stall();
    const late = outcomeOf(node.write(put("a"), "r1"));
    await time.advance(500);
    expect(await late).toBe("COMMIT_UNKNOWN");
    disk.unstall();
    await time.advance(50);
    const again = await time.run(node.write(put("a"), "r1"), LIMIT);
    expect(again.replayed).toBe(true);
  });

  it("CL-4 a read sees every acknowledged write; a foreign bookmark is refused (FC-081)", async () => {
    const { time, node } = await open();
    const receipt = await time.run(node.write(put("a")), LIMIT);
    expect(await time.run(node.client.read("LEADER"), LIMIT)).toEqual({
      index: receipt.index,
      term: receipt.term,
    });
    const after = { index: 99 as LogIndex, term: 1 as Term };
    await expect(time.run(node.client.read("ONE", { after }), LIMIT)).rejects.toMatchObject({
      code: "LAGGING",
    });
    expect(await time.run(node.client.read("ONE", { after: NO_POSITION }), LIMIT)).toEqual({
      index: receipt.index,
      term: receipt.term,
    });
  });

  it("DR-4 refuses calls before startup and after shutdown, with a reason", async () => {
    const time = new VirtualTime();
    const disk = new SimDisk({ time, random: seededRandom(1) });
    const node = new StandaloneNode({ time, disk });
    expect(await outcomeOf(node.write(put("a")))).toBe("NO_LEADER");
    await node.start();
    expect(await time.run(node.client.waitForLeader(1_000), LIMIT)).toBe("n1");
    await time.run(node.client.shutdown(), LIMIT);
    expect(await outcomeOf(node.client.read("ONE"))).toBe("CLOSED");
  });

  it("DR-4 the commands of a batch succeed or fail independently", async () => {
    const { time, node } = await open();
    const commands = [put("a"), [{ op: "delete_node", id: "none" } as const], put("b")];
    const settled = await time.run(node.client.applyBatch(commands.map(encodeOperations)), LIMIT);
    expect(settled.map(({ status }) => status)).toEqual(["fulfilled", "rejected", "fulfilled"]);
  });
});
