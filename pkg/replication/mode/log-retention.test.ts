import { expect, it } from "vitest";
import { compactableIndex, type LogHold, type RetentionInput } from "./log-retention.ts";

const MIB = 2 ** 20;
const member = (after: number, isResponsive: boolean): LogHold => {
  return { holder: "member", after, isResponsive, entriesMax: 30 };
};
const salvage: LogHold = { holder: "salvage", after: 0, entriesMax: 70 };
const outage = { durationMs: 10_000, lastIndex: 99 };

// The log has 100 entries of 1 MiB.
it.each<[string, LogHold[], number, Partial<RetentionInput>, number]>([
  ["an absent member within the spare space", [member(60, false)], 40, {}, 60],
  ["an absent member beyond it", [member(60, false)], 39, {}, 100],
  ["the next hold after one that has ended", [member(0, false), member(95, true)], 9, {}, 95],
  ["a member that restarts on a full disk", [member(96, false)], 0, {}, 96],
  ["a slow member within its share", [member(60, true)], 10, {}, 60],
  ["a slow member beyond it", [member(60, true)], 9, {}, 100],
  ["a member that stays behind in an outage", [member(98, true)], 0, { outage }, 100],
  ["a member that keeps up in an outage", [member(99, true)], 0, { outage }, 99],
  ["an outage that compaction cannot end", [member(98, true)], -100, { outage }, 98],
  ["routine compaction", [member(0, false)], 999, { cause: "routine" }, 70],
  ["reclaiming", [member(0, false), member(10, true)], 999, { cause: "reclaim" }, 10],
  ["entries that may need salvage", [salvage], 0, { outage }, 30],
])("DR-30 log retention: %s", (_title, holds, spareMib, more, expected) => {
  const log = { lastIndex: 100, logBytes: 100 * MIB, bytesAfter: (at: number) => (100 - at) * MIB };
  const input = { ...log, target: 100, holds, spareBytes: spareMib * MIB };
  expect(compactableIndex({ cause: "space", ...input, ...more })).toBe(expected);
});
