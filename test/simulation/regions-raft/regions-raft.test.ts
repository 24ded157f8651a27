import { describe, expect, it } from "vitest";
import { partsOf, runsOf } from "../../support/lane-sampling.ts";
import { findMutation } from "./find-mutations.ts";
import { MUTATIONS } from "./mutations.ts";
import { runSeed } from "./run.ts";

/** `SIM_SEED` sets the first seed and `SIM_COUNT` the number of seeds. The full run uses 2000. */
const first = Number(process.env.SIM_SEED ?? 1);
const count = runsOf(16);
/** `SIM_MUTATIONS=all` searches for every injected bug from seed 1, not from its recorded seed. */
const searchAll = process.env.SIM_MUTATIONS === "all";
const BATCHES = 4;

describe("regions of simulated raft clusters", () => {
  it.each(partsOf(first, count, BATCHES))(
    "MR-8 MR-20 MR-31 MR-38 converge, with every write visible or listed: seeds from $from (FC-110, FC-114, FC-115)",
    ({ seeds }) => {
      let acknowledged = 0;
      for (const seed of seeds) {
        acknowledged += runSeed(seed).acknowledged;
      }
      expect(acknowledged).toBeGreaterThan(0);
    },
  );

  it("MR-35 MR-15 the runs cover every scenario", () => {
    const seen = new Map<string, number>();
    for (const seed of KINDS) {
      for (const [what, times] of runSeed(seed).counts) {
        seen.set(what, (seen.get(what) ?? 0) + times);
      }
    }
    for (const what of WANTED) expect(seen.get(what) ?? 0, what).toBeGreaterThan(0);
  });

  it("MR-20 the same seed ends in the same trace", () => {
    expect(runSeed(4).trace).toBe(runSeed(4).trace);
  });
});

const KINDS = [16, 18, 40, 47, 121, 126];
const WANTED = [
  "crash",
  "restart",
  "cut",
  "pause",
  "slow_disk",
  "compact",
  "transfer",
  "clock",
  "lost",
  "given_up",
  "readmitted",
  "not readmitted",
  "forgotten",
  "resolved",
  "reached",
  "not reached",
  "region_relayed",
  "region_clock_ahead",
];

describe("the checkers detect injected bugs", () => {
  it.each(MUTATIONS)("$name", (mutation) => {
    const from = searchAll ? 1 : mutation.seed;
    expect(findMutation(mutation, { from, to: from + 200 })).toBeDefined();
  });
});
