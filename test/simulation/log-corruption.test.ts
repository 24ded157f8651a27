import { describe, expect, test } from "vitest";
import { toLogIndex } from "../../pkg/base/index.ts";
import { type Entry, LogError } from "../../pkg/replication/ports/index.ts";
import type { SegmentedLog } from "../../pkg/wal/index.ts";
import { settle } from "../support/index.ts";
import {
  crashingFileSystem,
  entry,
  hardState,
  type LogFixture,
  newLogFixture,
  openLog,
  text,
} from "./log-fixture.ts";

const SMALL = { segmentBytesMax: 500 };

/** Builds three segments that include a truncation. `closed` selects a clean shutdown. */
async function smallLog(
  seed: string,
  closed: boolean,
): Promise<{ fixture: LogFixture; entries: Entry[] }> {
  const fixture = newLogFixture(seed);
  const log = await openLog(fixture, SMALL);
  const add = async (from: number, term: number, count: number) => {
    log.append(
      Array.from({ length: count }, (_, i) => entry(from + i, term, `t${term}-${from + i}`)),
    );
    await log.sync();
  };
  await add(1, 1, 3);
  log.saveHardState(hardState(1, 2, "a"));
  await add(4, 1, 4);
  log.truncateSuffix(toLogIndex(6));
  await add(6, 2, 5);
  await add(11, 2, 4);
  const entries = log.read(log.firstIndex, log.last.index, 1e9);
  if (closed) await log.close();
  fixture.disk.kill();
  return { fixture, entries };
}

function contents(log: SegmentedLog): string[] {
  return log.read(log.firstIndex, log.last.index, 1e9).map(text);
}

async function openOrCode(fixture: LogFixture): Promise<SegmentedLog | string> {
  try {
    return await openLog(fixture, SMALL);
  } catch (error) {
    if (error instanceof LogError) return error.code;
    throw error;
  }
}

/** Flips each bit in a fresh copy of the files, and counts the outcomes of opening the log. */
async function flipEverywhere(
  closed: boolean,
  bitsOf: (offset: number) => readonly number[],
): Promise<Record<string, number>> {
  const { fixture: origin, entries } = await smallLog("flip", closed);
  const good = entries.map(text);
  const files = [...origin.disk.snapshotFiles()].filter(([path]) => path.endsWith(".log"));
  expect(files.length).toBeGreaterThanOrEqual(3);
  const outcome: Record<string, number> = { refused: 0, sealCut: 0, tailCut: 0 };
  for (const [path, bytes] of files) {
    const flips = Array.from(bytes, (_, offset) => bitsOf(offset).map((bit) => [offset, bit]));
    for (const [offset, bit] of flips.flat() as [number, number][]) {
      const fixture = newLogFixture("copy");
      await fixture.disk.makeDirectory("/data/log");
      for (const [name, content] of files) {
        const file = fixture.disk.open(name, "create");
        file.write(content, 0);
        file.close();
      }
      fixture.disk.corrupt(path, offset, bit);
      const opened = await openOrCode(fixture);
      if (typeof opened === "string") {
        expect(opened).toBe("LOG_DAMAGED");
        outcome.refused = (outcome.refused ?? 0) + 1;
        continue;
      }
      const found = contents(opened);
      expect(found).toEqual(good.slice(0, found.length));
      const kind = found.length === good.length ? "sealCut" : "tailCut";
      outcome[kind] = (outcome[kind] ?? 0) + 1;
    }
  }
  return outcome;
}

describe("WAL corruption", () => {
  test("LG-5 after a clean shutdown, any bit flip is refused or loses only the seal", async () => {
    const outcome = await flipEverywhere(true, () => [0, 1, 2, 3, 4, 5, 6, 7]);
    expect(outcome.tailCut).toBe(0);
    expect(outcome.refused).toBeGreaterThan(8_000);
    expect(outcome.sealCut).toBeLessThan(8 * 64);
  });

  test("LG-5 LG-6 after a crash, any bit flip is refused or truncates only the last batch", async () => {
    const outcome = await flipEverywhere(false, (offset) => [offset % 8]);
    expect(outcome.refused).toBeGreaterThan(800);
    const lastBatchBytes = 4 * (32 + "t2-11".length) + 41;
    expect((outcome.tailCut ?? 0) + (outcome.sealCut ?? 0)).toBeLessThanOrEqual(lastBatchBytes);
  });

  test("LG-4 a log torn anywhere in the last batch recovers all earlier entries (FC-034)", async () => {
    const { fixture: origin, entries } = await smallLog("torn", false);
    const good = entries.map(text);
    const files = [...origin.disk.snapshotFiles()].filter(([path]) => path.endsWith(".log"));
    const [lastPath, lastBytes] = files.at(-1) as [string, Uint8Array];
    for (let size = 0; size < lastBytes.length; size += 1) {
      const fixture = newLogFixture("torn-copy");
      await fixture.disk.makeDirectory("/data/log");
      for (const [name, content] of files) {
        const file = fixture.disk.open(name, "create");
        file.write(name === lastPath ? content.subarray(0, size) : content, 0);
        file.close();
      }
      const opened = await openOrCode(fixture);
      if (typeof opened === "string") throw new Error(`size ${size}: ${opened}`);
      const found = contents(opened);
      expect(found).toEqual(good.slice(0, found.length));
      expect(found.length).toBeGreaterThanOrEqual(10);
    }
  });
});

/** Rotates, truncates and drops a prefix. Returns the last index known durable before the crash. */
async function script(
  fixture: LogFixture,
  crashAt: number,
): Promise<{ certain: number; calls: number }> {
  const crashing = crashingFileSystem(fixture.disk, crashAt);
  let durableIndex = 0;
  try {
    const log = await openLog(fixture, { ...SMALL, fileSystem: crashing.fileSystem });
    for (let from = 1; from <= 25; from += 4) {
      log.append([0, 1, 2, 3].map((i) => entry(from + i, 1, `${"v".repeat(60)}${from + i}`)));
      await log.sync();
      durableIndex = from + 3;
    }
    log.saveHardState(hardState(2, 12, "b"));
    log.truncateSuffix(toLogIndex(23));
    durableIndex = 22;
    log.append([entry(23, 2, "new")]);
    await log.sync();
    durableIndex = 23;
    await log.truncatePrefix(toLogIndex(12));
    await log.close();
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
  }
  await settle();
  return { certain: durableIndex, calls: crashing.calls() };
}

describe("a crash at every file system call", () => {
  test("LG-7 LG-10 the log recovers from a crash at any file system call (FC-037) (FC-046)", async () => {
    const { calls } = await script(newLogFixture("all"), Number.MAX_SAFE_INTEGER);
    expect(calls).toBeGreaterThan(60);
    for (let crashAt = 1; crashAt <= calls; crashAt += 1) {
      for (let variant = 0; variant < 4; variant += 1) {
        const fixture = newLogFixture(`kill-${crashAt}-${variant}`);
        const { certain: durableIndex } = await script(fixture, crashAt);
        const log = await openLog(fixture, SMALL);
        expect(log.last.index, `call ${crashAt}`).toBeGreaterThanOrEqual(durableIndex);
        expect(log.base.index).toBeLessThanOrEqual(12);
        for (const e of log.read(log.firstIndex, log.last.index, 1e9)) {
          const expected = e.term === 2 ? "new" : `${"v".repeat(60)}${e.index}`;
          expect(Buffer.from(e.payload).toString()).toBe(expected);
        }
        await log.close();
      }
    }
  });
});
