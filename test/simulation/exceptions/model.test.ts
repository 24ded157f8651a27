import { expect, it, onTestFinished, vi } from "vitest";
import { ABORT_RULES } from "../../../pkg/replication/abort/core.js";
import { repeated, scaled } from "../../support/lane-sampling.js";
import { ExceptionRun } from "./run.js";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const COUNT = Number(process.env.SIM_COUNT ?? scaled(repeated(2, 100), 2_000));

it.each(["standalone", "raft", "ha_standby"] as const)(
  "SM-24 in %s, the replicas equal a model that omits the failed calls",
  async (mode) => {
    for (let seed = FIRST; seed < FIRST + COUNT; seed += 1) await ExceptionRun.of(mode, seed);
  },
  COUNT * 30_000,
);

it.each(["raft", "ha_standby"] as const)(
  "SM-24 in %s, the model finds a leader that aborts without proof",
  async (mode) => {
    const runSeed = (seed: number) =>
      ExceptionRun.of(mode, seed, ["acknowledger"]).then(() => "", String);
    const bug = vi.spyOn(ABORT_RULES, "isUnacknowledged").mockReturnValue(true);
    onTestFinished(() => bug.mockRestore());
    let seed = 1;
    while (!/the acknowledged command .* is lost/.test(await runSeed(seed)))
      expect(++seed).toBeLessThan(20);
    bug.mockRestore();
    expect(await runSeed(seed)).toBe("");
  },
  600_000,
);
