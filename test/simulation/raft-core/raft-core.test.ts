import { describe, expect, it } from "vitest";
import { partsOf, runsOf } from "../../support/lane-sampling.ts";
import { findMutation } from "./find-mutations.ts";
import { MUTATIONS } from "./mutations.ts";
import { runSeed } from "./run.ts";

/**
 * `SIM_SEED`, `SIM_COUNT` and `SIM_STEPS` set the first seed, the seed count and the run length.
 */
const first = Number(process.env.SIM_SEED ?? 1);
const count = runsOf(160);
const steps = Number(process.env.SIM_STEPS ?? 4000);
/** With `SIM_MUTATIONS=all`, each mutation is searched from seed 1 instead of its known seed. */
const searchAll = process.env.SIM_MUTATIONS === "all";
const MUTATION_STEPS = 4000;
const BATCHES = 8;

describe("a simulated raft cluster", () => {
  it.each(partsOf(first, count, BATCHES))(
    "RA-1 RA-10 RA-29 is safe at every step, then live: seeds from $from (FC-033)",
    ({ seeds }) => {
      const notes = new Set<string>();
      let answers = 0;
      for (const seed of seeds) {
        const report = runSeed(seed, steps);
        answers += report.answers;
        for (const name of report.notes.keys()) notes.add(name);
      }
      expect(answers).toBeGreaterThan(0);
      expect(notes).toContain("leader_ready");
    },
  );

  it("the same seed gives the same trace", () => {
    const again = (seed: number) => runSeed(seed, 2000).trace;
    for (const seed of [2, 7, 11]) expect(again(seed)).toBe(again(seed));
  });
});

describe("the checkers find planted bugs", () => {
  it.each(MUTATIONS)("RA-31 $name", (mutation) => {
    const from = searchAll ? 1 : mutation.seed;
    const finding = findMutation(mutation, {
      from,
      to: mutation.seed + 500,
      steps: MUTATION_STEPS,
    });
    expect(finding).toBeDefined();
  });
});
