import { expect, it } from "vitest";
import { settle, VirtualTime } from "../../../test/support/index.ts";
import type { NodeId } from "../../base/index.ts";
import { PendingWrites } from "../client/pending-writes.ts";
import { Forwarder } from "../forwarding/forwarder.ts";
import type { Entry } from "../ports/index.ts";
import { LargeEntries } from "./large-entries.ts";

const TIMEOUT_MS = 5_000;
const STEP_MS = 250;
const MIB = 1 << 20;

/**
 * Sends a write that never gets a response, with a default timeout, with an explicit one, and to a
 * leader. @returns the second at which each is given up
 */
async function secondsUntilUnknown(script: (large: LargeEntries, ms: number) => void) {
  const time = new VirtualTime();
  const startMs = time.monotonicMs();
  const pending = new PendingWrites(time, time);
  const onChange = (ms: number) => pending.setGrace(ms);
  const large = new LargeEntries({ clock: time, commitTimeoutMs: TIMEOUT_MS, onChange });
  const forwarder = new Forwarder({
    clock: time,
    leaderWaitMs: TIMEOUT_MS,
    retryMs: TIMEOUT_MS,
    graceMs: () => large.graceMs,
    self: "n1" as NodeId,
    leader: () => "n2" as NodeId,
    append: () => expect.unreachable(),
    forward: () => Promise.reject(new Error("no response")),
    noLeader: () => expect.unreachable(),
  });
  const seconds: Record<string, number> = {};
  const note = (name: string) => () => {
    seconds[name] = Math.round((time.monotonicMs() - startMs) / 1_000);
  };
  pending.wait(1, TIMEOUT_MS, undefined, true).catch(note("default"));
  pending.wait(2, TIMEOUT_MS).catch(note("explicit"));
  forwarder.submit([{ payload: new Uint8Array(1), onResult: note("forwarded") }]);
  for (let ms = 0; Object.keys(seconds).length < 3; ms += STEP_MS) {
    script(large, ms);
    await settle();
    await time.advance(STEP_MS);
    forwarder.retry();
  }
  return seconds;
}

const entry = (index: number, byteLength: number) => ({ index, payload: { byteLength } }) as Entry;

it.each<[string, number, Parameters<typeof secondsUntilUnknown>[0]]>([
  ["small entries", 5, (large, ms) => large.onAppend([entry(ms + 1, 1_000)])],
  ["an entry of 1 MiB", 21, (large, ms) => ms === 0 && large.onAppend([entry(1, MIB)])],
  [
    "such an entry that is applied after 7 s",
    19,
    (large, ms) => (ms === 0 ? large.onAppend([entry(1, MIB)]) : large.onApplied(ms / 7_000)),
  ],
  ["a write of 1 MiB that is not yet appended", 9, (large, ms) => ms === 0 && large.onPropose(MIB)],
  ["endless large entries", 65, (large, ms) => large.onAppend([entry(ms + 1, MIB)])],
])("DR-19 a write behind %s times out after %i s", async (_, expected, script) => {
  const seconds = await secondsUntilUnknown(script);
  expect(seconds).toEqual({ default: expected, forwarded: expected, explicit: 5 });
});

it("DR-19 a response that arrives while the client's thread is blocked is not a timeout", async () => {
  const time = new VirtualTime();
  const thread = time.clock();
  const pending = new PendingWrites(thread, thread);
  pending.wait(1, TIMEOUT_MS, undefined, true).catch(() => {});
  thread.pause();
  await time.advance(2 * TIMEOUT_MS);
  thread.resume();
  await time.advance(STEP_MS);
  expect(pending.size).toBe(1);
  await time.advance(1_000);
  expect(pending.size).toBe(0);
});
