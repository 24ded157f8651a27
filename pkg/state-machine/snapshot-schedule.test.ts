import { describe, expect, it } from "vitest";
import { isSnapshotDue, isSnapshotTurn, turnIntervalMs } from "./snapshot-schedule.ts";

const MB = 1_000_000;
const SETTINGS = { snapshotIntervalMs: 1e6, snapshotThresholdEntries: 10, snapshotsRetained: 2 };

describe("SM-5 a state of 10 MB, a minute after its last snapshot", () => {
  it.each([
    { entries: 10, commandBytes: 19 * MB, nextTurnMs: 0, isDue: false },
    { entries: 10, commandBytes: 20 * MB, nextTurnMs: 0, isDue: true },
    { entries: 100_000, commandBytes: 17 * MB, nextTurnMs: 0, isDue: true },
    { entries: 10, commandBytes: 16 * MB, nextTurnMs: 12_000, isDue: false },
    { entries: 10, commandBytes: 17 * MB, nextTurnMs: 12_000, isDue: true },
    { entries: 10, commandBytes: 9 * MB, nextTurnMs: Number.POSITIVE_INFINITY, isDue: false },
    { entries: 10, commandBytes: 10 * MB, nextTurnMs: Number.POSITIVE_INFINITY, isDue: true },
  ])(
    "$entries entries of $commandBytes bytes, next turn in $nextTurnMs ms: due is $isDue",
    ({ entries, commandBytes, nextTurnMs, isDue }) => {
      const backlog = { entries, commandBytes, elapsedMs: 60_000, stateBytes: 10 * MB };
      expect(isSnapshotDue(backlog, SETTINGS, nextTurnMs)).toBe(isDue);
    },
  );
});

describe("SM-5 turns", () => {
  it.each([MB, 100 * MB])("each member has its own in every interval: %i bytes", (stateBytes) => {
    const members = [0, 1, 2].map((rank) => ({ rank, count: 3 }));
    const intervalMs = turnIntervalMs({ rank: 0, count: 3 }, stateBytes);
    const order: number[] = [];
    for (let wallMs = 0; wallMs < 2 * intervalMs; wallMs += 1_000) {
      const saving = members.filter((one) =>
        isSnapshotTurn(one, { wallMs, waitedMs: 0, stateBytes }),
      );
      expect(saving.length).toBeLessThanOrEqual(1);
      for (const { rank } of saving) if (order.at(-1) !== rank) order.push(rank);
    }
    expect(order).toEqual([0, 1, 2, 0, 1, 2]);
  });

  it("an only member never waits, and no member for more than two intervals", () => {
    const now = { wallMs: 3_000, waitedMs: 0, stateBytes: MB };
    expect(turnIntervalMs({ rank: 0, count: 1 }, MB)).toBe(0);
    expect(isSnapshotTurn({ rank: 0, count: 1 }, now)).toBe(true);
    expect(isSnapshotTurn({ rank: 0, count: 3 }, { ...now, waitedMs: 23_999 })).toBe(false);
    expect(isSnapshotTurn({ rank: 0, count: 3 }, { ...now, waitedMs: 24_000 })).toBe(true);
  });
});
