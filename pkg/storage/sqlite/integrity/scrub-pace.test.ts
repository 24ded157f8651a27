import { mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect, it, onTestFinished } from "vitest";
import { isWalNearLimit, scrubPace } from "./scrub-pace.js";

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

it("a scrub hurries once the -wal file has reached half of its limit", () => {
  const directory = mkdtempSync(`${tmpdir()}/scrub-pace-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = `${directory}/graph.db`;
  const resize = (file: string, mib: number) => {
    writeFileSync(file, "");
    truncateSync(file, mib * 2 ** 20);
  };
  resize(path, 100);
  expect(isWalNearLimit(path)).toBe(false);
  resize(`${path}-wal`, 300);
  expect(isWalNearLimit(path)).toBe(false);
  resize(`${path}-wal`, 310);
  expect(isWalNearLimit(path)).toBe(true);
  expect(busyShare(16, true)).toBe(0.8);
});
