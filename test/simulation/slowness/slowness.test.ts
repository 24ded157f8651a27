import { describe, expect, it, onTestFinished } from "vitest";
import { RULES as PAIR_RULES } from "../../../pkg/replication/ha-standby/core/rules.ts";
import { RULES as RAFT_RULES } from "../../../pkg/replication/raft/index.ts";
import { MODES } from "../../../pkg/replication/replicator.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { override } from "../accidents/override.ts";
import { findSeed } from "../support/find-seed.ts";
import { runSeed } from "./run.ts";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const COUNT = runsOf(64);
const SEARCH_SEEDS = 300;

describe.each(MODES)("slow and failed parts in %s", (mode) => {
  it(`keep the invariants in ${COUNT} runs`, async () => {
    for (let seed = FIRST; seed < FIRST + COUNT; seed += 1) {
      const { violations } = await runSeed(mode, seed);
      expect(violations, `npm run slowness -- --trace --seed ${seed} ${mode}`).toEqual([]);
    }
  });

  it("are reproduced by their seed", async () => {
    const traces: string[][] = [[], []];
    for (const lines of traces)
      await runSeed(mode, FIRST, { trace: (line) => void lines.push(line) });
    expect(traces[1]).toEqual(traces[0]);
  });
});

it("a deposed leader does not take its successor's changes for a loss of data", async () => {
  expect((await runSeed("multi_region", 64)).violations).toEqual([]);
});

it("HA-46 earlier failed promotions do not prolong the wait for a primary that cannot dial", async () => {
  expect((await runSeed("ha_standby", 1679)).violations).toEqual([]);
});

it.each([
  {
    title: "voters that skip the leader's lease",
    mode: "raft",
    fault: "false hint to all",
    first: 3,
    plant: () => override(RAFT_RULES, { silenceAfterHint: () => 1 }),
  },
  {
    title: "a standby that skips its promise",
    mode: "ha_standby",
    fault: "false hint in stages",
    plant: () => override(PAIR_RULES, { hasPromiseExpired: () => true }),
  },
] as const)(
  "RA-48 HA-20 a stale read exposes $title",
  async ({ mode, fault, plant, first = 1 }) => {
    const restore = plant();
    onTestFinished(restore);
    const seed = await findSeed(first, SEARCH_SEEDS, async (seed) => {
      const { violations } = await runSeed(mode, seed, { fault });
      return violations.some(({ invariant }) => invariant === "linearizability");
    });
    restore();
    expect((await runSeed(mode, seed, { fault })).violations).toEqual([]);
  },
);
