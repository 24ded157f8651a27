import { beforeEach, describe, expect, it } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { VirtualTime } from "../../../test/support/index.ts";
import { type Entry, type StateMachine, StateMachineError } from "../../replication/ports/index.ts";
import { nextTick, systemTimers } from "../../runtime/node/time.ts";
import { createMemoryStorage, type MemoryStorage } from "../memory/memory-storage.ts";
import { StoreSnapshots } from "../sqlite/store-snapshots.ts";
import { MigratingWriter } from "./migrating-writer.ts";

const LIMIT = { ticksMax: 10_000 };

let time: VirtualTime;
let storage: MemoryStorage;
let log: Entries;
/** The writer's events, in order. */
let history: string[];
let writer: MigratingWriter;
/** Indexes of the entries that count as long. */
let long: Set<number>;
let sliced: Set<number>;
/** The error with which the next migration from this thread fails. */
let migrationError: Error | undefined;

beforeEach(async () => {
  time = new VirtualTime();
  storage = createMemoryStorage();
  log = new Entries();
  history = [];
  long = new Set();
  sliced = new Set();
  migrationError = undefined;
  writer = new MigratingWriter({
    timers: time,
    clock: time,
    later: (run) => void time.soon(run),
    local: () => writerIn("here"),
    worker: () => writerIn("apart"),
    reader: () => ({
      content: {} as never,
      snapshot: () => storage.snapshot(),
      snapshots: new StoreSnapshots({} as never),
    }),
  });
  await writer.open();
  writer.share();
});

/** Both writers share one storage, as the real ones open the same file. */
function writerIn(thread: string) {
  const apply = (entries: readonly Entry[]) => {
    history.push(`${thread} ${entries.map(({ index }) => index).join()}`);
    return storage.applyBatch(entries);
  };
  function* slices(entries: readonly Entry[]) {
    for (const part of ["first", "second"]) {
      history.push(`${part} slice`);
      yield;
    }
    return apply(entries);
  }
  const machine: StateMachine = {
    applyBatch: async (entries) => apply(entries),
    getWALPosition: () => storage.getWALPosition(),
    durablePosition: () => storage.durablePosition(),
    flush: () => storage.flush(),
    digest: () => storage.digest(),
    snapshot: () => storage.snapshot(),
    restore: async (chunks) => {
      history.push(`${thread} restores`);
      return storage.restore(chunks);
    },
    close: () => storage.close(),
  };
  return {
    machine,
    open: async () => void history.push(`${thread} opens`),
    applyIfShort: (entries: readonly Entry[]) => {
      if (entries.some(({ index }) => long.has(index))) return undefined;
      return entries.some(({ index }) => sliced.has(index)) ? slices(entries) : apply(entries);
    },
    detach: async () => {
      const thrown = migrationError;
      migrationError = undefined;
      if (thrown !== undefined) throw thrown;
      await new Promise<void>((resolve) => void time.after(5, resolve));
      history.push(`${thread} ends`);
    },
    commit: () => storage.getWALPosition(),
    write: async () => {
      throw new Error("not in these tests");
    },
    conflictNews: () => expect.unreachable(),
    findRequest: () => undefined,
    usersChecksum: () => "",
    setPosition: () => {},
    close: () => {},
  };
}

const entries = (count: number) =>
  Array.from({ length: count }, (_, n) => log.command([{ op: "put_node", id: `n${n}` }]));
const apply = async (batch: readonly Entry[]) => writer.machine.applyBatch(batch);

describe("a writer that shares its thread", () => {
  it("ST-78 applies short batches inline, after the thread's queued work", async () => {
    const applying = apply(entries(2));
    expect(history).toEqual(["here opens"]);
    expect(await time.run(applying, LIMIT)).toHaveLength(2);
    expect(history).toEqual(["here opens", "here 1,2"]);
  });

  it("WI-3 yields to the event loop during a backlog of short batches, and keeps their order", async () => {
    writer = new MigratingWriter({
      timers: systemTimers,
      // Each batch takes 4 ms.
      clock: { monotonicMs: () => 4 * history.length },
      later: nextTick,
      local: () => writerIn("here"),
      worker: () => writerIn("apart"),
      reader: () => ({
        snapshots: new StoreSnapshots({} as never),
        content: {} as never,
        snapshot: () => storage.snapshot(),
      }),
    });
    writer.share();
    const applied: number[] = [];
    const atNextTurn = new Promise((resolve) => systemTimers.soon(() => resolve(applied.length)));
    const drain = async () => {
      for (let left = 20; left > 0; left -= 1)
        for (const { index } of await apply(entries(1))) applied.push(index);
    };
    await Promise.all([drain(), drain()]);
    expect(await atNextTurn).toBe(3);
    expect(applied).toEqual(Array.from({ length: 40 }, (_, at) => at + 1));
  });

  it("ST-78 migrates before a long batch, and keeps batches in order", async () => {
    long.add(2);
    const all = Promise.all([apply(entries(1)), apply(entries(2)), apply(entries(1))]);
    const results = (await time.run(all, LIMIT)).flat();
    expect(results.map(({ index }) => index)).toEqual([1, 2, 3, 4]);
    const moved = ["here ends", "apart opens", "apart 2,3", "apart 4"];
    expect(history).toEqual(["here opens", "here 1", ...moved]);
  });

  it("ST-79 other work runs between slices, while calls to the writer wait", async () => {
    sliced.add(1);
    const applying = apply(entries(1));
    const commitBetween = async () => {
      while (history.at(-1) !== "first slice") await new Promise<void>((go) => void time.soon(go));
      return writer.commit();
    };
    const [, committed] = await time.run(Promise.all([applying, commitBetween()]), LIMIT);
    expect(committed).toMatchObject({ index: 1 });
    expect(history).toEqual(["here opens", "first slice", "second slice", "here 1"]);
  });

  it("ST-79 batches finish in order, however many sliced batches each waited for", async () => {
    sliced = new Set([1, 2]);
    const ended: number[] = [];
    const next = async () => {
      for (const { index } of await apply(entries(1))) ended.push(index);
    };
    await time.run(Promise.all([next().then(next), next(), next()]), LIMIT);
    expect(ended).toEqual([1, 2, 3, 4]);
  });

  it("stays in the worker while a load continues", async () => {
    const wait = (ms: number) =>
      time.run(new Promise<void>((go) => void time.after(ms, go)), LIMIT);
    long.add(1);
    await time.run(apply(entries(1)), LIMIT);
    const large = log.command([{ op: "put_node", id: "a", properties: { s: "s".repeat(40_000) } }]);
    await time.run(apply([large]), LIMIT);
    await wait(15_000);
    expect(history.at(-1)).toBe("apart 2");
    await wait(20_000);
    expect(history.at(-1)).toBe("here opens");
  });

  it("ST-78 migrates back after a delay that doubles each time", async () => {
    const applyLong = async () => {
      const [entry] = entries(1);
      long.add(entry?.index ?? 0);
      await time.run(apply([entry as Entry]), LIMIT);
    };
    await applyLong();
    await time.advance(9_000);
    expect(history.at(-1)).toBe("apart 1");
    await time.advance(1_100);
    expect(history.slice(-2)).toEqual(["apart ends", "here opens"]);
    await applyLong();
    await time.advance(19_000);
    expect(history.at(-1)).toBe("apart 2");
    await time.advance(1_100);
    expect(history.at(-1)).toBe("here opens");
    await time.run(apply(entries(1)), LIMIT);
    expect(history.at(-1)).toBe("here 3");
  });

  it("ST-78 a restore runs in the worker, and the writer stays there until it ends", async () => {
    await time.run(apply(entries(1)), LIMIT);
    const snapshot = await storage.snapshot();
    const ending = Promise.withResolvers<void>();
    const slow = async function* () {
      yield* snapshot.chunks();
      await ending.promise;
    };
    const restoring = writer.machine.restore(slow());
    await time.advance(60_000);
    expect(history.at(-1)).toBe("apart restores");
    ending.resolve();
    await restoring;
    await time.advance(10_100);
    expect(history.at(-1)).toBe("here opens");
  });

  it("ST-78 a migration that fails on a full disk is reported, and the writer keeps working", async () => {
    long.add(1);
    migrationError = new StateMachineError("STORAGE_FULL", "no room");
    const [first] = entries(1);
    const refused = apply([first as Entry]).catch((error: StateMachineError) => error.code);
    expect(await time.run(refused, LIMIT)).toBe("STORAGE_FULL");
    expect(await writer.machine.getWALPosition()).toMatchObject({ index: 0 });
    await time.run(apply([first as Entry]), LIMIT);
    expect(history.at(-1)).toBe("apart 1");
  });
});
