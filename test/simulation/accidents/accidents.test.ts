import { describe, expect, it, onTestFinished } from "vitest";
import { runsOf } from "../../support/lane-sampling.ts";
import { findSeed } from "../support/find-seed.ts";
import { CONFIGURATIONS } from "./layout.ts";
import { MUTATIONS } from "./mutations.ts";
import { ARBITER_CONFIGURATIONS, runArbiterSeed, runSeed } from "./run.ts";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const COUNT = runsOf(16);
const SEARCH_SEEDS = 500;

describe.each(CONFIGURATIONS)("disk accidents in %s", (configuration) => {
  it(`keep the four invariants in ${COUNT} runs`, async () => {
    for (let seed = FIRST; seed < FIRST + COUNT; seed += 1) {
      const { violations, ledger } = await runSeed(configuration, seed);
      expect(violations, `npm run accidents -- --trace --seed ${seed} ${configuration}`).toEqual(
        [],
      );
      expect(ledger.acknowledged.size).toBeGreaterThan(0);
    }
  });

  it("are reproduced by their seed", async () => {
    const traces: string[][] = [[], []];
    for (const lines of traces)
      await runSeed(configuration, FIRST, (line) => void lines.push(line));
    expect(traces[1]).toEqual(traces[0]);
  });
});

it.each(ARBITER_CONFIGURATIONS)(
  "HA-49 %s survives the loss of the arbiter's disk",
  async (name) => {
    for (let seed = FIRST; seed < FIRST + runsOf(6); seed += 1) {
      const { violations } = await runArbiterSeed(name, seed);
      expect(violations, `npm run accidents -- --arbiter --trace --seed ${seed} ${name}`).toEqual(
        [],
      );
    }
  },
);

it("HA-34 a node promoted beside a restored primary says that writes may be missing", async () => {
  const { violations, tags } = await runSeed("pair-witness", 386);
  expect([...tags]).toContain("fault: restored snapshot");
  expect(violations).toEqual([]);
});

it.each([
  ["pair-witness", 1970, "an emptied primary's response proves nothing about lost writes"],
  ["pair-peer", 1538, "a rolled-back primary's response proves nothing about lost writes"],
  ["regions", 292, "a region among foreign ones names the region to rejoin"],
  ["regions", 1065, "a region reports the forked one of another region's two leaders"],
  ["standalone", 1267, "a backup continues from the timeline that has its only snapshot"],
] as const)("%s, seed %i: %s", async (configuration, seed, _) => {
  expect((await runSeed(configuration, seed)).violations).toEqual([]);
});

describe("identity checks", () => {
  it.each(MUTATIONS)("removing $rule is detected in $configuration", async (mutation) => {
    const restore = mutation.plant();
    onTestFinished(restore);
    const seed = await findSeed(mutation.seed, SEARCH_SEEDS, async (seed) => {
      const { violations } = await runSeed(mutation.configuration, seed);
      return violations.some(({ invariant }) => invariant !== "error");
    });
    restore();
    expect((await runSeed(mutation.configuration, seed)).violations).toEqual([]);
  });
});
