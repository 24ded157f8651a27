import { mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect, it, onTestFinished } from "vitest";
import { freeBytes } from "../../../runtime/node/volume.ts";
import { isWalNearLimit, scrubPace, walGrowthGuard } from "./scrub-pace.ts";

/** The share of the time that a scrub of 100 equal steps is busy. */
function busyShare(stepMs: number, isUrgent: boolean): number {
  let nowMs = 0;
  const after = (ms: number, run: () => void) => {
    nowMs += ms;
    run();
    return () => {};
  };
  const clock = { monotonicMs: () => nowMs };
  const next = scrubPace({ clock, timers: { after }, isUrgent: () => isUrgent });
  for (let step = 0; step < 100; step += 1) {
    nowMs += stepMs;
    next(() => {});
  }
  return (100 * stepMs) / nowMs;
}

it.each([1, 10, 100])("DR-10 a scrub with steps of %i ms uses a fifth of a core", (stepMs) => {
  expect(busyShare(stepMs, false)).toBe(0.2);
});

it.each([
  ["the scrub becomes urgent", () => true],
  ["its files cannot be examined", () => freeBytes("")],
])("a long pause ends when %s", (_, later) => {
  let nowMs = 0;
  const after = (ms, run) => {
    nowMs += ms;
    run();
  };
  const clock = { monotonicMs: () => nowMs };
  const next = scrubPace({ clock, timers: { after }, isUrgent: () => nowMs > 1_060 && later() });
  nowMs = 1_000;
  const resumed = [];
  next(() => resumed.push(nowMs));
  expect(resumed).toEqual([1_075]);
});

/** Makes a sparse file, which takes no disk space. */
function resize(file: string, mib: number): void {
  writeFileSync(file, "");
  truncateSync(file, mib * 2 ** 20);
}

/** Returns a path, and a disk reserve that leaves 100 GiB of spare space on any volume. */
function store() {
  const directory = mkdtempSync(`${tmpdir()}/scrub-pace-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return { path: `${directory}/graph.db`, ample: freeBytes(directory) - 100 * 2 ** 30 };
}

it("ST-120 a scrub does not count the disk reserve as space for the -wal file", () => {
  const { path, ample } = store();
  resize(`${path}-wal`, 4);
  const [roomy, full] = [ample, Infinity].map((reserve) => walGrowthGuard(path, reserve));
  expect(full).not.toThrow();
  resize(`${path}-wal`, 5);
  expect(roomy).not.toThrow();
  expect(full).toThrow("grow beyond 4 MiB");
  expect([ample, Infinity].map((reserve) => isWalNearLimit(path, reserve))).toEqual([false, true]);
});

it("a scrub hurries once the -wal file has reached half of its limit", () => {
  const { path, ample } = store();
  resize(path, 100);
  expect(isWalNearLimit(path, ample)).toBe(false);
  resize(`${path}-wal`, 300);
  expect(isWalNearLimit(path, ample)).toBe(false);
  resize(`${path}-wal`, 310);
  expect(isWalNearLimit(path, ample)).toBe(true);
  expect(busyShare(16, true)).toBe(0.8);
});
