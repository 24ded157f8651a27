import { expect, it } from "vitest";
import { VirtualTime } from "../../../test/support/index.ts";
import { planMemory } from "../../base/memory-plan.ts";
import { checkChars } from "../../storage/graph/queries.ts";
import { MEMORY_LIMITS } from "./limits.ts";
import { type ClientHold, OutputMemory } from "./output-memory.ts";

const MIB = 1024 * 1024;

function setUp() {
  const time = new VirtualTime();
  const memory = new OutputMemory({
    plan: planMemory(512 * MIB),
    timers: time,
    isUnderPressure: () => false,
    makeRoom: async () => Infinity,
    exhausted: () => new Error("exhausted"),
  });
  const built: ClientHold[] = [];
  const respond = (chars: number): Promise<string> =>
    memory
      .read(async (charsMax) => checkChars(chars, charsMax))
      .then(() => built.push(memory.hold(chars)))
      .then(
        () => "sent",
        ({ message }) => message,
      );
  return { time, memory, built, respond };
}

it("builds only the responses that fit, and lets smaller ones pass larger ones", async () => {
  const { time, memory, built, respond } = setUp();
  const large = Array.from({ length: 100 }, () => respond(8 * MIB));
  await time.advance(1_000);
  expect(built).toHaveLength(7);
  for (let count = 0; count < 100; count += 1) void respond(MIB);
  await time.advance(1_000);
  expect(memory.bytes).toBe(80 * MIB);
  expect(await respond(1_000)).toBe("sent");
  await time.advance(MEMORY_LIMITS.waitMs);
  expect(await large.at(-1)).toBe("exhausted");
  for (const hold of built) hold.release();
  expect([memory.bytes, memory.waiting, time.pending()]).toEqual([0, 0, 0]);
});

it.each([1, 8])("returns the memory of a read of %i MiB that fails", async (mib) => {
  const { time, memory } = setUp();
  const read = memory.read(async (charsMax) => {
    checkChars(mib * MIB, charsMax);
    throw new Error("corrupt");
  });
  await expect(read).rejects.toThrow("corrupt");
  await time.advance(1);
  expect(memory.bytes).toBe(0);
});

it("disconnects a stalled client only while another waits for its memory", async () => {
  const { time, memory, built, respond } = setUp();
  const stalled = memory.hold(60 * MIB);
  stalled.watch(stalled.release);
  await time.advance(60_000);
  void respond(8 * MIB);
  await time.advance(MEMORY_LIMITS.stallMs - 500);
  expect(built).toHaveLength(0);
  await time.advance(1_000);
  expect(memory.bytes).toBe(8 * MIB);
});

it("admits a snapshot download while exports wait", async () => {
  const { memory } = setUp();
  const { signal } = new AbortController();
  for (let count = 0; count < 3; count += 1) void memory.reserveDownload("export", signal);
  await memory.reserveDownload("snapshot", signal);
  expect(memory.waiting).toBe(1);
});
