import { expect, it, onTestFinished, vi } from "vitest";
import { ABORT_RULES } from "../../../pkg/replication/abort/core.js";
import { repeated, scaled } from "../../support/lane-sampling.js";
import { ExceptionRun } from "./run.js";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const COUNT = Number(process.env.SIM_COUNT ?? scaled(repeated(2, 100), 2_000));
const EVENTS = ["command_failed", "node_failed", "snapshot_saved", "restored"];

it.each(["standalone", "raft", "ha_standby"] as const)(
  "SM-24 in %s, the replicas equal a model that omits the failed calls",
  async (mode) => {
    const seen = new Set<string>();
    for (let seed = FIRST; seed < FIRST + COUNT; seed += 1)
      for (const event of (await ExceptionRun.of(mode, seed)).events) seen.add(event);
    if (COUNT >= 100) expect([...seen]).toEqual(expect.arrayContaining(EVENTS));
  },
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
);
