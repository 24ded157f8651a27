import { expect, it } from "vitest";
import { writeKillAndCount } from "../harness/workloads/key-value-run.ts";

const WRITES = Number(process.env.CHAOS_WRITES ?? 1_000_000);
const ROUNDS = 50;
/**
 * The log spans up to two snapshot intervals, each of twice the state's size. A write adds about 50
 * bytes to the state, so an interval adds 44 % to the writes, and the log holds up to 52 % of them.
 */
const LOG_ENTRIES_MAX = Math.max(0.6 * WRITES, 180_000);
const ENTRY_BYTES = 230;

it(`${WRITES} writes to the key-value example keep the log bounded and survive killing all nodes`, async () => {
  const { logEntries, logBytes, writeMs, restartMs } = await writeKillAndCount(WRITES, ROUNDS, {});
  console.log(
    `${Math.round((1_000 * WRITES) / writeMs)} writes/s; largest log: ${logEntries} entries, ${logBytes} bytes; restart: ${Math.round(restartMs)} ms`,
  );
  expect(logEntries).toBeLessThanOrEqual(LOG_ENTRIES_MAX);
  expect(logBytes).toBeLessThanOrEqual(ENTRY_BYTES * LOG_ENTRIES_MAX);
});
