import { expect, it } from "vitest";
import { planMemory } from "../../base/memory-plan.ts";
import {
  createSharedBudgets,
  openBudgets,
  openRequestBudget,
  releaseBudgets,
} from "./memory-budgets.ts";

const MIB = 1024 * 1024;
const SETTINGS = { memoryBytes: MIB, memoryTotalBytes: 4 * MIB, readCacheBytes: 2 * MIB };

it.each([
  [512, [128, 256, 192]],
  [16_384, [1_024, 2_048, 6_144]],
])("derives the default limits from a heap limit of %i MiB", (heapMib, expected) => {
  const { memory, readCache } = openBudgets(createSharedBudgets(), 0, heapMib * MIB);
  const limits = [memory.queryBytesMax, memory.total.bytesMax, readCache.bytesMax];
  expect(limits.map((bytes) => bytes / MIB)).toEqual(expected);
});

it("admits nothing to a read cache of 0 bytes", () => {
  const { readCache } = openBudgets(createSharedBudgets({ ...SETTINGS, readCacheBytes: 0 }), 0);
  expect(readCache.reserve(1)).toBe(false);
});

it("limits the sum over all threads, and reserves nothing for a refused request", () => {
  const shared = createSharedBudgets(SETTINGS);
  const first = openBudgets(shared, 1).memory.total;
  const second = openBudgets(structuredClone(shared), 2).memory.total;
  expect(first.reserve(3 * MIB)).toBe(true);
  expect(second.reserve(MIB + 1)).toBe(false);
  expect(first.reserve(MIB)).toBe(true);
  first.release(2 * MIB);
  expect(second.reserve(2 * MIB)).toBe(true);
  expect(first.reserve(1)).toBe(false);
});

it("returns the reservations of a worker that has ended, and only those", () => {
  const shared = createSharedBudgets(SETTINGS);
  for (const slot of [1, 2]) {
    const { memory, readCache } = openBudgets(shared, slot);
    memory.total.reserve(2 * MIB);
    readCache.reserve(MIB);
  }
  releaseBudgets(shared, 1);
  const { memory, readCache } = openBudgets(shared, 1);
  expect([memory.total.reserve(2 * MIB), memory.total.reserve(1)]).toEqual([true, false]);
  expect([readCache.reserve(MIB), readCache.reserve(1)]).toEqual([true, false]);
});

it("under a plan, refuses what the other uses have taken, and everything under pressure", () => {
  const plan = planMemory(512 * MIB);
  const shared = createSharedBudgets(undefined, plan);
  const { memory, readCache, connections } = openBudgets(shared, 1, 4_096 * MIB);
  const requests = openRequestBudget(shared, plan);
  expect([memory.queryBytesMax, readCache.bytesMax]).toEqual([64 * MIB, 96 * MIB]);
  expect(requests.reserve(plan.requestsBytes)).toBe(true);
  expect(readCache.reserve(32 * MIB)).toBe(true);
  expect(memory.total.reserve(memory.total.bytesMax)).toBe(false);
  expect(memory.overloaded?.()).toMatchObject({ code: "OVERLOADED" });
  requests.release(plan.requestsBytes);
  expect(memory.total.reserve(MIB)).toBe(true);
  shared.pressure[0] = 1;
  const admitted = [
    memory.total.reserve(MIB),
    requests.reserve(MIB),
    connections?.admitsTransaction(),
  ];
  expect(admitted).toEqual([false, false, false]);
});
