import { expect, it } from "vitest";
import { VirtualTime } from "../../../test/support/index.ts";
import { byteBudget } from "../../base/index.ts";
import { planMemory } from "../../base/memory-plan.ts";
import { RequestMemory } from "./request-memory.ts";
import { Reservation } from "./reservation.ts";

const MIB = 1024 * 1024;

it("waits for room for two copies before it reads more than 1 MiB of a request", async () => {
  const time = new VirtualTime();
  const plan = planMemory(256 * MIB);
  const collection = Promise.withResolvers<number>();
  const wanted: number[] = [];
  const memory = new RequestMemory({
    plan,
    budget: byteBudget(plan.requestsBytes),
    timers: time,
    isUnderPressure: () => false,
    makeRoom(bytes) {
      wanted.push(bytes);
      return collection.promise;
    },
  });
  const reservation = new Reservation(memory);
  await reservation.receive(MIB, 32 * MIB);
  let mayRead = false;
  void reservation.receive(MIB + 1, 32 * MIB)?.then(() => {
    mayRead = true;
  });
  await time.advance(100);
  expect([wanted, mayRead]).toEqual([[64 * MIB], false]);
  collection.resolve(100 * MIB);
  await time.advance(100);
  expect(mayRead).toBe(true);
});
