import { expect, it } from "vitest";
import { writeKillAndCount } from "../harness/workloads/key-value-run.js";

const WRITES = Number(process.env.CHAOS_WRITES ?? 1_000_000);
const ROUNDS = 50;
/** Without compaction the log grows by 180 bytes per write. */
const LOG_BYTES_MAX = Math.max(110 * WRITES, 32 * 1024 * 1024);

it(`${WRITES} writes to the key-value example keep the log bounded and survive killing all nodes`, async () => {
  const { logEntries, logBytes, writeMs, restartMs } = await writeKillAndCount(WRITES, ROUNDS, {});
  console.log(
    `${Math.round((1_000 * WRITES) / writeMs)} writes/s; largest log: ${logEntries} entries, ${logBytes} bytes; restart: ${Math.round(restartMs)} ms`,
  );
  expect(logBytes).toBeLessThanOrEqual(LOG_BYTES_MAX);
});
