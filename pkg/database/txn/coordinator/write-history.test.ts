import { expect, it } from "vitest";
import { seededRandom } from "../../../../test/support/index.ts";
import type { Entry } from "../../../replication/ports/index.ts";
import { TXN_LIMITS } from "../limits.ts";
import { CommitHistory } from "./commit-history.ts";
import { type HistoryLog, WriteHistory } from "./write-history.ts";

/** A log whose payloads list their keys, one character each. `?` cannot be decoded. */
function setUp() {
  const entries: Entry[] = [];
  const log = {
    firstIndex: 1,
    get last() {
      return { index: entries.length, term: 1 };
    },
    read: (from: number, to: number) => {
      expect(from).toBeGreaterThanOrEqual(log.firstIndex);
      return entries.slice(from - 1, Math.min(to, from + 2));
    },
  };
  const footprint = (payload: Uint8Array) => {
    const keys = [...Buffer.from(payload.subarray(0, 4)).toString()];
    return keys.includes("?") ? undefined : keys;
  };
  const append = (payload: Buffer) =>
    entries.push({ index: entries.length + 1, term: 1, kind: "command", payload } as never);
  return { log, append, history: new WriteHistory(log as unknown as HistoryLog, footprint) };
}

it("agrees with a scan of the whole log, or reports that it is incomplete", () => {
  for (let seed = 0; seed < 50; seed += 1) {
    const random = seededRandom(`write-history-${seed}`);
    const { log, append, history } = setUp();
    const written: string[] = [];
    for (let step = 0; step < 200; step += 1) {
      for (let count = random.below(4); count > 0; count -= 1) {
        written.push(random.chance(1, 60) ? "?" : random.pick([..."abcdefgh"]));
        append(Buffer.from(written.at(-1)!));
      }
      if (random.chance(1, 20)) log.firstIndex = random.between(log.firstIndex, written.length + 1);
      const snapshot = Math.max(0, written.length - random.below(random.pick([3, 30])));
      const key = random.pick([..."abcdefgh"]);
      const found = history.since(snapshot, [key]);
      const isDecodable = !written.slice(snapshot).includes("?");
      if (isDecodable && snapshot >= log.firstIndex - 1) expect(found.isComplete).toBe(true);
      if (!found.isComplete) continue;
      const last = written.lastIndexOf(key) + 1;
      expect([isDecodable, found.index]).toEqual([true, last > snapshot ? last : 0]);
    }
  }
});

it("does not decode a large entry, and reads a bounded part of the log per request", () => {
  const { append, history } = setUp();
  append(Buffer.alloc(TXN_LIMITS.decodedEntryBytesMax + 1, "a"));
  expect(history.since(0, ["b"]).isComplete).toBe(false);
  const payload = Buffer.alloc(TXN_LIMITS.scanBytesMax / 16, "a");
  for (let count = 0; count < 24; count += 1) append(payload);
  expect(history.since(1, ["b"]).isComplete).toBe(false);
  expect(history.since(1, ["b"])).toEqual({ index: 0, isComplete: true });
});

it("forgets old lock holders only by raising its floor", () => {
  const history = new CommitHistory(0);
  const lock = (index: number) => [{ key: String(index), mode: "exclusive" } as const];
  const count = 2 * TXN_LIMITS.historyKeysMax;
  for (let index = 1; index <= count; index += 1) history.record(lock(index), index);
  expect(history.floor).toBeGreaterThan(0);
  expect(history.lastConflict(lock(history.floor))).toBe(0);
  expect(history.lastConflict(lock(history.floor + 1))).toBe(history.floor + 1);
  expect(history.lastConflict([{ key: String(count), mode: "access share" }])).toBe(0);
});
