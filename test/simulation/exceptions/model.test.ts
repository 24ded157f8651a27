import { expect, it, onTestFinished, vi } from "vitest";
import { ABORT_RULES } from "../../../pkg/replication/abort/core.ts";
import { Verification } from "../../../pkg/replication/verification/index.ts";
import { Replica } from "../../../pkg/replication/verification/replica.ts";
import { RequestCache } from "../../../pkg/state-machine/request-cache.ts";
import { repeated, scaled } from "../../support/lane-sampling.ts";
import { findSeed } from "../support/find-seed.ts";
import { ExceptionRun } from "./run.ts";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const COUNT = Number(process.env.SIM_COUNT ?? scaled(repeated(6, 100), 2_000));
const EVENTS = ["command_failed", "waived", "rolled_back", "snapshot_saved", "restored"];

it.each(["standalone", "raft", "ha_standby"] as const)(
  "SM-24 in %s, the cluster keeps serving, and equals a model that omits the failed calls",
  async (mode) => {
    const seen = new Set<string>();
    for (let seed = FIRST; seed < FIRST + COUNT; seed += 1)
      for (const event of (await ExceptionRun.of(mode, seed)).events) seen.add(event);
    if (COUNT >= 2_000) expect([...seen]).toEqual(expect.arrayContaining(EVENTS));
  },
);

it.each(["sources", "sources under a stale id", "nothing"] as const)(
  "SM-24 no survivor drops an acknowledged command if releases differ in %s",
  async (identity) => {
    for (let seed = FIRST; seed < FIRST + Math.ceil(COUNT / 6); seed += 1)
      for (const mode of ["raft", "ha_standby"] as const)
        await ExceptionRun.of(mode, seed, ["acknowledger"], identity);
  },
);

const PLANTED_BUGS = [
  {
    bug: "survivors that need the lost leader's report",
    fault: "leader",
    plant: () => [vi.spyOn(ABORT_RULES, "threwToo").mockReturnValue(false)],
    finding: /the cluster does not serve/,
    first: 2,
  },
  {
    bug: "a member that keeps its own outcome",
    fault: "deployment",
    plant: () => [
      vi.spyOn(ABORT_RULES, "mustUndo").mockReturnValue(false),
      vi.spyOn(RequestCache.prototype, "wasExecuted").mockReturnValue(false),
    ],
    finding: /the replicas differ|the failed call .* was applied|is lost or moved/,
    first: 17,
  },
  {
    bug: "survivors that disregard the leader's identity",
    fault: "acknowledger",
    plant: () => [vi.spyOn(ABORT_RULES, "threwToo").mockReturnValue(true)],
    finding: /the acknowledged command .* is lost/,
  },
  {
    bug: "a leader that sends no snapshot",
    fault: "deployment",
    plant: () => [vi.spyOn(Verification.prototype, "sendStateTo").mockResolvedValue({})],
    finding: /waits for a snapshot of/,
  },
  {
    bug: "an overruled member that is compared",
    fault: "deployment",
    plant: () => [vi.spyOn(Replica.prototype, "isOverruled", "get").mockReturnValue(false)],
    finding: /a false alarm/,
  },
] as const;

it.each(PLANTED_BUGS)(
  "SM-24 the model finds $bug",
  async ({ fault, plant, finding, first = 1 }) => {
    const runSeed = (seed: number) => ExceptionRun.of("raft", seed, [fault]).then(() => "", String);
    const spies = plant();
    const restore = () => void spies.map((spy) => spy.mockRestore());
    onTestFinished(restore);
    const seed = await findSeed(first, 40, async (seed) => finding.test(await runSeed(seed)));
    restore();
    expect(await runSeed(seed)).toBe("");
  },
);
