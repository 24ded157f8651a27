import { describe, expect, it } from "vitest";
import { simulate } from "../../cmd/testing/index.ts";
import { example } from "../support/key-value-workload.ts";
import { runsOf } from "../support/lane-sampling.ts";

describe("the key-value example", () => {
  it.each([
    ["raft", runsOf(200)],
    ["ha_standby", runsOf(48)],
    ["standalone", runsOf(24)],
  ] as const)("passes in %s on %i seeds", async (mode, seeds) => {
    const report = await simulate({ ...example, mode, seeds });
    expect(report.applied + report.rejected).toBe(100 * seeds);
    expect(Math.min(report.rejected, report.crashes, report.snapshotsSaved)).toBeGreaterThan(0);
    if (mode !== "standalone") expect(report.partitions).toBeGreaterThan(0);
    if (mode === "raft") expect(report.snapshotsTransferred).toBeGreaterThan(0);
  });

  it("repeats a run from its seed", async () => {
    const run = async (seed: number) => {
      const lines: string[] = [];
      const { trace } = await simulate({
        ...example,
        seed,
        commands: 30,
        log: (line) => lines.push(line),
      });
      return { trace, lines };
    };
    const first = await run(7);
    expect(await run(7)).toEqual(first);
    expect((await run(8)).trace).not.toBe(first.trace);
  });
});
