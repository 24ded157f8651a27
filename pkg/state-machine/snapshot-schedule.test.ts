import { expect, it } from "vitest";
import { isSnapshotDue } from "./snapshot-schedule.js";

const SETTINGS = { snapshotIntervalMs: 1e6, snapshotThresholdEntries: 10, snapshotsRetained: 2 };
const STATE_BYTES = 10_000_000;

it.each([
  [199_999, 3.9, false],
  [199_999, 4, true],
  [200_000, 1.9, false],
  [200_000, 2, true],
])("SM-5 after %i entries of %d times the state's size, due is %s", (entries, growth, isDue) => {
  const commandBytes = growth * STATE_BYTES;
  const backlog = { entries, commandBytes, elapsedMs: 0, stateBytes: STATE_BYTES };
  expect(isSnapshotDue(backlog, SETTINGS)).toBe(isDue);
});
