import { expect, it } from "vitest";
import { settle, VirtualTime } from "../../../test/support/index.ts";
import { MEMORY_LIMITS } from "../../admin/memory/limits.ts";
import { RequestMemory } from "../../admin/memory/request-memory.ts";
import { Reservation } from "../../admin/memory/reservation.ts";
import { byteBudget } from "../../base/index.ts";
import { planMemory } from "../../base/memory-plan.ts";
import type { Operation } from "../../storage/index.ts";
import { checkChangeMemory } from "./change-size.ts";

const MIB = 1024 * 1024;

function setUp() {
  const time = new VirtualTime();
  const plan = planMemory(512 * MIB);
  const state = { isUnderPressure: false, freeBytes: Infinity };
  const memory = new RequestMemory({
    plan,
    budget: byteBudget(plan.requestsBytes),
    timers: time,
    isUnderPressure: () => state.isUnderPressure,
    makeRoom: async () => state.freeBytes,
  });
  const events: string[] = [];
  const start = (name: string, run: (one: Reservation) => Promise<void> | undefined) => {
    const reservation = new Reservation(memory);
    Promise.resolve(run(reservation)).then(
      () => events.push(name),
      ({ code }) => events.push(`${name} ${code}`),
    );
    return reservation;
  };
  const heldMib = () =>
    [memory.input.medium, memory.input.large, memory.execution].map(({ bytes }) => bytes / MIB);
  return { time, memory, state, events, start, heldMib };
}

it("executes in order, and refuses a request that waits too long or can never fit", async () => {
  const { time, events, start, heldMib } = setUp();
  const first = start("a", (one) => one.execute(150 * MIB));
  const second = start("b", (one) => one.execute(150 * MIB));
  start("c", (one) => one.execute(150 * MIB));
  start("d", (one) => one.execute(500 * MIB));
  await settle();
  expect(events.toSorted()).toEqual(["a", "d TOO_LARGE"]);
  first.release();
  await time.advance(MEMORY_LIMITS.waitMs + 1);
  expect(events.slice(2)).toEqual(["b", "c OVERLOADED"]);
  second.release();
  expect([heldMib(), time.pending()]).toEqual([[0, 0, 0], 0]);
});

it("refuses a request for which the measured memory has no room", async () => {
  const { state, events, start } = setUp();
  state.freeBytes = 100 * MIB;
  start("a", (one) => one.execute(50 * MIB));
  start("b", (one) => one.execute(100 * MIB));
  await settle();
  expect(events).toEqual(["a", "b OVERLOADED"]);
});

it("runs a request alone whose uncertain estimate exceeds the budget", async () => {
  const { memory, events, start } = setUp();
  start("a", (one) => one.execute(MIB, 5_000 * MIB));
  await settle();
  expect([events, memory.execution.bytes]).toEqual([["a"], memory.plan.requestsBytes]);
});

it("holds one stage at a time as a request of unknown size grows", async () => {
  const { memory, heldMib } = setUp();
  const reservation = new Reservation(memory);
  expect(reservation.receive(MEMORY_LIMITS.smallBytes, 16 * MIB)).toBeUndefined();
  await reservation.receive(MIB / 2, 16 * MIB);
  expect(heldMib()).toEqual([1, 0, 0]);
  expect(reservation.receive(MIB, 16 * MIB)).toBeUndefined();
  await reservation.receive(2 * MIB, 16 * MIB);
  expect(heldMib()).toEqual([0, 16, 0]);
  await reservation.execute(22 * MIB);
  expect(heldMib()).toEqual([0, 0, 22]);
});

it("lets a medium request pass large ones, and a large one pass stalled clients", async () => {
  const { time, events, start } = setUp();
  for (const name of ["a", "b", "c"])
    start(name, (one) => one.receive(16 * MIB, 16 * MIB, MEMORY_LIMITS.waitMs));
  start("medium", (one) => one.receive(MIB, MIB));
  await settle();
  expect(events).toEqual(["a", "b", "medium"]);
  await time.advance(MEMORY_LIMITS.transferMs + 1);
  expect(events.at(-1)).toBe("c");
});

it("waits out memory pressure, and leaves the queue when it is released", async () => {
  const { time, state, events, start, heldMib } = setUp();
  state.isUnderPressure = true;
  const gone = start("gone", (one) => one.receive(8 * MIB, 8 * MIB));
  start("a", (one) => one.receive(4 * MIB, 4 * MIB));
  gone.release();
  await time.advance(1_000);
  expect(events).toEqual(["gone OVERLOADED"]);
  state.isUnderPressure = false;
  await time.advance(1_000);
  expect([events.at(-1), heldMib()]).toEqual(["a", [0, 4, 0]]);
});

it.each([
  ["patch_node", 13, 14],
  ["delete_node", 48, 49],
])("limits a batch of %s by the stored size of its entities", async (op, fitting, tooMany) => {
  const { time, memory } = setUp();
  const storage = { storedBytes: async (keys: readonly string[]) => keys.length * 2 * MIB };
  const check = (length: number): Promise<void> => {
    const operations = Array.from({ length }, (_, at) => ({ op, id: `n${at}` }) as Operation);
    return checkChangeMemory(operations, storage, time, memory);
  };
  await check(fitting);
  await expect(check(tooMany)).rejects.toMatchObject({ code: "TOO_LARGE" });
});
