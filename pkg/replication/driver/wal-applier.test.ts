import { expect, test } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { SimDisk, seededRandom, settle, VirtualTime } from "../../../test/support/index.ts";
import { type LogIndex, NO_POSITION } from "../../base/index.ts";
import { noMetrics, silentLogger } from "../../runtime/index.ts";
import { createMemoryStorage } from "../../storage/index.ts";
import { openSegmentedLog } from "../../wal/index.ts";
import type { Core, CoreView } from "../core/effects.ts";
import { DEFAULT_LIMITS } from "../limits.ts";
import { type Entry, StateMachineError } from "../ports/index.ts";
import { Driver } from "./driver.ts";

type Commit = { readonly kind: "commit"; readonly upTo: LogIndex };
type Nothing = { readonly kind: "nothing" };

const core: Core<null, Commit, Nothing> = {
  initial: null,
  step: (state, input) => ({
    state,
    effects: input.kind === "commit" ? [{ kind: "apply", upTo: input.upTo }] : [],
  }),
  view: () => ({}) as CoreView,
  assertInvariants: () => {},
};

/** Starts a driver with 100 log entries, and records the size of each applied batch. */
async function start(isAwaited: boolean, limits = DEFAULT_LIMITS) {
  const time = new VirtualTime();
  const fileSystem = new SimDisk({ time, random: seededRandom(1) });
  const deps = { fileSystem, logger: silentLogger, metrics: noMetrics, clock: time };
  const log = await openSegmentedLog({ directory: "/wal", clusterId: "c", ...deps });
  const entries = new Entries();
  log.append(
    Array.from({ length: 100 }, (_, n) => entries.command([{ op: "put_node", id: `n${n}` }])),
  );
  await log.sync();
  const batches: number[] = [];
  const storage = createMemoryStorage();
  const apply = storage.applyBatch.bind(storage);
  let isFull = false;
  const stateMachine = Object.assign(storage, {
    applyBatch: (batch: readonly Entry[]) => {
      if (isFull) throw new StateMachineError("STORAGE_FULL", "no room");
      batches.push(batch.length);
      return apply(batch);
    },
  });
  const nothing = () => {};
  const listener = {
    onResults: nothing,
    onNote: nothing,
    onStep: nothing,
    onSync: nothing,
    onFailure: nothing,
  };
  const timing = { clock: time, timers: time, isAwaited: () => isAwaited };
  const driver = new Driver(
    core,
    { log, stateMachine, limits, listener, execute: nothing, ...timing },
    NO_POSITION,
  );
  const commit = async (upTo: number) => {
    driver.input({ kind: "commit", upTo: upTo as LogIndex });
    await settle();
  };
  const refuse = () => {
    isFull = true;
  };
  return { time, driver, batches, commit, refuse };
}

test("DR-13 batches unawaited entries until a timeout, a catch-up or a full batch", async () => {
  const { time, driver, batches, commit } = await start(false);
  for (const upTo of [1, 2, 3]) await commit(upTo);
  expect(batches).toEqual([]);
  await time.advance(DEFAULT_LIMITS.applyGatherMs);
  expect(batches).toEqual([3]);
  await commit(4);
  await commit(5);
  await driver.applier.catchUp();
  expect(driver.applier.applied.index).toBe(5);
  expect(batches).toEqual([3, 2]);
  expect(driver.applier.catchUp()).toBeUndefined();
  // The first batches have 64 entries.
  await commit(5 + 64);
  expect(batches).toEqual([3, 2, 64]);
});

test("DR-13 does not delay entries that are committed during a catch-up", async () => {
  const { driver, batches, commit } = await start(false);
  await commit(1);
  const caughtUp = driver.applier.catchUp();
  driver.input({ kind: "commit", upTo: 2 as LogIndex });
  await caughtUp;
  expect(driver.applier.applied.index).toBe(2);
  expect(batches).toEqual([1, 1]);
});

test("DR-13 a catch-up resolves even if the entries cannot be applied", async () => {
  const { driver, commit, refuse } = await start(false);
  await commit(1);
  refuse();
  await driver.applier.catchUp();
  expect(driver.applier.applied.index).toBe(0);
});

test.each(["end", "fail"] as const)(
  "DR-13 does not apply delayed entries after `%s`",
  async (how) => {
    const { time, driver, batches, commit } = await start(false);
    await commit(1);
    driver[how](new Error("the disk is gone"));
    expect(driver.applier.catchUp()).toBeUndefined();
    await time.advance(DEFAULT_LIMITS.applyGatherMs);
    expect(batches).toEqual([]);
  },
);

test("DR-13 does not delay entries once the backlog has the bytes of a full batch", async () => {
  const { batches, commit } = await start(false, { ...DEFAULT_LIMITS, applyBatchBytesMax: 4_096 });
  await commit(2);
  expect(batches).toEqual([2]);
});

test("DR-13 applies awaited entries immediately", async () => {
  const { batches, commit } = await start(true);
  for (const upTo of [1, 2, 3]) await commit(upTo);
  expect(batches).toEqual([1, 1, 1]);
});
