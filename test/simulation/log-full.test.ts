import { describe, expect, test } from "vitest";
import { toLogIndex, toTerm } from "../../pkg/base/index.ts";
import { type Entry, LogError } from "../../pkg/replication/ports/index.ts";
import type { FileSystem } from "../../pkg/runtime/index.ts";
import type { SegmentedLog } from "../../pkg/wal/index.ts";
import { SECTOR_BYTES, seededRandom, settle } from "../support/index.ts";
import { runsOf } from "../support/lane-sampling.ts";
import {
  entry,
  hardState,
  type LogFixture,
  newLogFixture,
  openLog,
  sameHardState,
  text,
  withFiles,
} from "./log-fixture.ts";

const SEEDS = runsOf(300);

/** A file system on which the nth next write is partial and fails with ENOSPC. */
function fillingFileSystem(fixture: LogFixture): {
  fileSystem: FileSystem;
  failWrite: (countdown: number) => void;
} {
  let countdown = 0;
  const fileSystem = withFiles(fixture.disk, (file) => ({
    write: (source, position) => {
      countdown -= 1;
      if (countdown === 0) fixture.disk.failNextWrite("ENOSPC");
      file.write(source, position);
    },
  }));
  return {
    fileSystem,
    failWrite: (writes) => {
      countdown = writes;
    },
  };
}

const some = (from: number, count: number, bytes: number, word: string): Entry[] =>
  Array.from({ length: count }, (_, i) => entry(from + i, 1, `${word} ${from + i}`.padEnd(bytes)));
const contents = (log: SegmentedLog) =>
  log.read(log.firstIndex, log.last.index, Number.MAX_SAFE_INTEGER).map(text);

/** @returns whether `action` was refused because the disk is full */
function isRefused(action: () => void): boolean {
  try {
    action();
    return false;
  } catch (error) {
    if (error instanceof LogError && error.code === "LOG_FULL") return true;
    throw error;
  }
}

describe("a full disk followed by a power failure", () => {
  test("LG-8 a refused append never reappears, however much of it was written (FC-036)", async () => {
    const seen = { refused: 0, taken: 0, cutDurable: 0 };
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const random = seededRandom(seed);
      const fixture = newLogFixture(`full-${seed}`);
      const { fileSystem, failWrite } = fillingFileSystem(fixture);
      const log = await openLog(fixture, { fileSystem });
      const kept = some(1, random.between(1, 4), random.below(2 * SECTOR_BYTES), "kept");
      log.append(kept);
      await log.sync();
      const next = kept.length + 1;
      const added = some(next, random.between(1, 12), random.below(SECTOR_BYTES), "refused");
      failWrite(random.between(1, 2));
      const refused = isRefused(() => log.append(added));
      seen[refused ? "refused" : "taken"] += 1;
      if (random.chance(1, 3)) await settle();
      if (refused && random.chance(1, 3)) {
        await log.sync();
        seen.cutDurable += 1;
      }
      fixture.disk.crash();
      const again = await openLog(fixture);
      const found = contents(again);
      const all = refused ? kept : [...kept, ...added];
      expect(found, `seed ${seed}`).toEqual(all.slice(0, found.length).map(text));
      expect(found.length).toBeGreaterThanOrEqual(kept.length);
    }
    expect(seen.refused).toBeGreaterThan(seen.taken);
    expect(seen.cutDurable).toBeGreaterThan(0);
  });

  test("LG-8 a refused append that spans several writes never reappears (FC-036)", async () => {
    for (let seed = 1; seed <= 8; seed += 1) {
      const fixture = newLogFixture(`pieces-${seed}`);
      const { fileSystem, failWrite } = fillingFileSystem(fixture);
      const log = await openLog(fixture, { fileSystem, segmentBytesMax: 64 * 1024 * 1024 });
      const kept = some(1, 2, 10, "kept");
      log.append(kept);
      await log.sync();
      failWrite(2 + (seed % 2));
      expect(isRefused(() => log.append(some(3, 5, 2 * 1024 * 1024, "refused")))).toBe(true);
      fixture.disk.crash({ keepPercent: 100, tornPercent: 0 });
      const again = await openLog(fixture);
      expect(again.last.index, `seed ${seed}`).toBe(kept.length);
      expect(contents(again)).toEqual(kept.map(text));
    }
  });

  test("LG-8 LG-20 entries of a refused extend never reappear, though its commit index may", async () => {
    const seen = { refused: 0, promised: 0, onlyCommit: 0 };
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const random = seededRandom(seed);
      const fixture = newLogFixture(`extend-${seed}`);
      const { fileSystem, failWrite } = fillingFileSystem(fixture);
      const log = await openLog(fixture, { fileSystem });
      const kept = some(1, 3, random.below(2 * SECTOR_BYTES), "kept");
      const before = hardState(1, 1, "a");
      log.extend(before, kept);
      await log.sync();
      const isNewTerm = random.chance(1, 3);
      const next = isNewTerm ? hardState(2, 3, "b") : hardState(1, random.between(2, 3), "a");
      const count = random.pick([1, 1, 1, 2, 9]);
      const added = some(4, count, random.below(SECTOR_BYTES), "refused");
      failWrite(random.between(1, isNewTerm ? 2 : 1));
      expect(
        isRefused(() => log.extend(next, added)),
        `seed ${seed}`,
      ).toBe(true);
      seen.refused += 1;
      expect(contents(log)).toEqual(kept.map(text));
      const reported = log.hardState;
      expect([before, next].some((state) => sameHardState(reported, state))).toBe(true);
      if (isNewTerm && sameHardState(reported, next)) seen.promised += 1;
      const isCut = random.chance(1, 4);
      if (isCut) await log.sync();
      fixture.disk.crash({ keepPercent: random.pick([50, 100, 100]), tornPercent: 0 });
      const again = await openLog(fixture);
      expect(contents(again), `seed ${seed}`).toEqual(kept.map(text));
      const found = again.hardState;
      if (isCut) expect(found, `seed ${seed}`).toEqual(reported);
      else if (!sameHardState(found, before)) {
        expect(found, `seed ${seed}`).toEqual(next);
        if (isNewTerm) expect(reported, `seed ${seed}`).toEqual(next);
        else {
          expect(count, `seed ${seed}`).toBe(1);
          seen.onlyCommit += 1;
        }
      }
    }
    expect(Math.min(...Object.values(seen))).toBeGreaterThan(0);
  });

  test("LG-8 LG-20 entries of several MiB in a refused extend never reappear", async () => {
    const mib = 1024 * 1024;
    // Compare sizes only: a diff of the payloads would take minutes to print.
    const size = ({ index, payload }: Entry) => [index, payload.length];
    const sizes = (log: SegmentedLog) => log.read(log.firstIndex, log.last.index, 1e9).map(size);
    const cases: [number[], number][] = [
      [[5], 1],
      [[5], 2],
      [[5], 3],
      [[2, 2, 2], 4],
    ];
    for (const [each, write] of cases) {
      const fixture = newLogFixture(`large-${each}-${write}`);
      const { fileSystem, failWrite } = fillingFileSystem(fixture);
      const log = await openLog(fixture, { fileSystem, segmentBytesMax: 64 * mib });
      const kept = some(1, 2, 10, "kept");
      log.extend(hardState(1, 0, "a"), kept);
      await log.sync();
      const added = each.map((n, at) => entry(3 + at, 1, "large".padEnd(n * mib)));
      failWrite(write);
      expect(isRefused(() => log.extend(hardState(1, 2, "a"), added))).toBe(true);
      fixture.disk.crash({ keepPercent: 100, tornPercent: 0 });
      const again = await openLog(fixture, { segmentBytesMax: 64 * mib });
      expect(sizes(again)).toEqual(kept.map(size));
      again.extend(hardState(1, 2, "a"), added);
      await again.sync();
      fixture.disk.crash({ keepPercent: 0 });
      expect(sizes(await openLog(fixture))).toEqual([...kept, ...added].map(size));
    }
  });

  test("LG-3 ENOSPC after a complete write fails the log, because the write may survive", async () => {
    for (const count of [1, 2]) {
      const fixture = newLogFixture("late");
      let isFull = false;
      const fileSystem = withFiles(fixture.disk, (file) => ({
        write: (source, position) => {
          file.write(source, position);
          if (isFull) throw Object.assign(new Error("full"), { code: "ENOSPC" });
        },
      }));
      const log = await openLog(fixture, { fileSystem });
      isFull = true;
      expect(() => log.append(some(1, count, 10, "entry"))).toThrow(
        expect.objectContaining({ code: "LOG_FAILED" }),
      );
    }
  });

  test("LG-8 LG-12 a refused hard state never reappears", async () => {
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const fixture = newLogFixture(`state-${seed}`);
      const { fileSystem, failWrite } = fillingFileSystem(fixture);
      const log = await openLog(fixture, { fileSystem });
      const voted = hardState(3, 0, "a");
      log.saveHardState(voted);
      await log.sync();
      failWrite(1 + (seed % 2));
      const refused = isRefused(() => log.saveHardState(hardState(4, 0, "b")));
      fixture.disk.crash();
      const { hardState: found } = await openLog(fixture);
      if (refused) expect(sameHardState(found, voted), `seed ${seed}`).toBe(true);
    }
  });

  test("LG-8 a rotation without free space is retried later, and a crash leaves no gap", async () => {
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const fixture = newLogFixture(`rotate-${seed}`);
      const { fileSystem, failWrite } = fillingFileSystem(fixture);
      const options = { fileSystem, segmentBytesMax: 400 };
      const log = await openLog(fixture, options);
      const entries = some(1, 12, 60, "entry");
      log.append(entries.slice(0, 8));
      failWrite(1);
      await log.sync();
      const segments = () => fixture.disk.list("/data/log").filter((name) => name.endsWith(".log"));
      expect(segments().length).toBe(1);
      log.append(entries.slice(8));
      if (seed % 3 > 0) await log.sync();
      if (seed % 3 > 1) expect(segments().length).toBe(2);
      fixture.disk.crash();
      const found = contents(await openLog(fixture, { segmentBytesMax: 400 }));
      expect(found.length, `seed ${seed}`).toBeGreaterThanOrEqual(seed % 3 > 0 ? 12 : 8);
      expect(found).toEqual(entries.slice(0, found.length).map(text));
    }
  });

  test("LG-8 LG-11 a reset without free space changes nothing and can be retried", async () => {
    const fixture = newLogFixture("reset");
    const { fileSystem, failWrite } = fillingFileSystem(fixture);
    const log = await openLog(fixture, { fileSystem });
    const entries = some(1, 3, 20, "entry");
    log.append(entries);
    await log.sync();
    const base = { index: toLogIndex(9), term: toTerm(2) };
    failWrite(1);
    await expect(log.reset(base)).rejects.toMatchObject({ code: "LOG_FULL" });
    expect(contents(log)).toEqual(entries.map(text));
    fixture.disk.kill();
    const again = await openLog(fixture);
    expect(contents(again)).toEqual(entries.map(text));
    await again.reset(base);
    expect(again.last).toEqual(base);
  });
});

describe("a stalled disk", () => {
  test("LG-1 appends are acknowledged only after the disk resumes (FC-047)", async () => {
    const fixture = newLogFixture("stalled");
    const log = await openLog(fixture);
    fixture.disk.stall();
    fixture.disk.syncDelayMs = 1;
    let acknowledged = 0;
    const waiting: Promise<unknown>[] = [];
    for (let i = 1; i <= 20; i += 1) {
      log.append(some(i, 1, 10, "entry"));
      waiting.push(
        log.sync().then((index) => {
          acknowledged = Math.max(acknowledged, index);
        }),
      );
      await settle();
      fixture.time.step();
    }
    expect([acknowledged, log.durableIndex]).toEqual([0, 0]);
    fixture.disk.unstall();
    await fixture.time.run(Promise.all(waiting), { ticksMax: 100 });
    expect([acknowledged, log.durableIndex]).toEqual([20, 20]);
  });
});

describe("write offsets", () => {
  test("LG-18 every write has an explicit offset and overlaps no write in flight (FC-186)", async () => {
    const fixture = newLogFixture("places");
    const ends = new Map<string, number>();
    const fileSystem = withFiles(fixture.disk, (file, mode) => {
      if (mode === "write") ends.set(file.path, file.sizeBytes());
      return {
        write: (source, position) => {
          const end = ends.get(file.path) ?? 0;
          const isChecksum = source.length === 4 && position < end;
          if (!isChecksum) {
            expect(position).toBe(end);
            ends.set(file.path, position + source.length);
          }
          file.write(source, position);
        },
        truncate: () => expect.unreachable("nothing is cut while all is well"),
      };
    });
    const log = await openLog(fixture, { fileSystem });
    const waiting: Promise<unknown>[] = [];
    for (let i = 1; i <= 120; i += 3) {
      if (i % 2 === 0) log.append(some(i, 3, 50, "entry"));
      else log.extend({ ...log.hardState, commit: log.last.index }, some(i, 3, 50, "entry"));
      if (i % 4 === 0) log.saveHardState({ ...hardState(i, 0, "a"), commit: log.hardState.commit });
      waiting.push(log.sync());
      if (i % 5 === 0) await settle();
    }
    await Promise.all(waiting);
    await log.close();
    expect(ends.size).toBeGreaterThan(3);
    expect(contents(await openLog(fixture)).length).toBe(120);
  });
});
