import { expect, it, vi } from "vitest";
import { Entries } from "../../test/contract/entries.ts";
import { SimDisk, seededRandom, VirtualTime } from "../../test/support/index.ts";
import { silentLogger as logger, noMetrics } from "../runtime/index.ts";
import { openSegmentedLog } from "../wal/index.ts";
import { LeaderClock } from "./leader-clock.ts";

it.each([
  [0, 10],
  [1, 10],
  [10_000, 10],
  [10_000, 100_000],
])(
  "SM-23 finds the log's time behind %i no-ops and commands of %i bytes in few reads",
  async (noOps, bytes) => {
    const clock = new VirtualTime();
    const fileSystem = new SimDisk({ time: clock, random: seededRandom(1) });
    const options = {
      directory: "/wal",
      clusterId: "c",
      fileSystem,
      clock,
      logger,
      metrics: noMetrics,
    };
    const log = await clock.run(openSegmentedLog(options), { ticksMax: 1_000 });
    const entries = new Entries();
    const commands = [10_000, 20_000, 30_000].map((aheadMs) =>
      entries.plain(
        { type: 128, data: new Uint8Array(bytes) },
        { Timestamp: new Date(clock.wallMs() + aheadMs).toISOString() },
      ),
    );
    log.append([...commands, ...Array.from({ length: noOps }, () => entries.other("noop"))]);
    const read = vi.spyOn(log, "read");
    const gate = new LeaderClock({ log }, { clock, logger, startMs: 0, lastTimestampMs: () => 0 });
    expect(gate.health().clockSkewMs).toBe(30_000);
    expect(read.mock.calls.length).toBeLessThan(60);
  },
);
