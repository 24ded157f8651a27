import { expect, it, onTestFinished } from "vitest";
import { SUPERVISOR_RULES } from "../../../pkg/supervisor/core/rules.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { override } from "../accidents/override.ts";
import { findSeed } from "../support/find-seed.ts";
import { FAULT_NAMES, runSeed } from "./run.ts";
import { LAYOUTS } from "./world.ts";

const FIRST = Number(process.env.SIM_SEED ?? 1);
/** By default, each fault occurs in one of the layouts. */
const COUNT = runsOf(96);
/** A change of timing shifts the seed that exposes a planted bug. */
const SEARCH_SEEDS = 100;

it.each(LAYOUTS)(
  "RN-1 RN-2 RN-3 RN-4 RN-5 RN-8 RN-9 RN-11 one instance keeps serving: %s",
  async (layout) => {
    const found = [];
    for (let seed = FIRST; seed < FIRST + COUNT; seed += 1) {
      const fault = FAULT_NAMES[(seed + 4 * LAYOUTS.indexOf(layout)) % FAULT_NAMES.length];
      const violations = await runSeed(layout, seed, fault).catch((error) => [`${error}`]);
      if (violations.length > 0)
        found.push(`seed ${seed}, ${fault}: ${JSON.stringify(violations)}`);
    }
    expect(found, "SIM_TRACE=1 prints the events of a seed").toEqual([]);
  },
);

it("RN-9 a hang just before an observation has its whole timeout", async () => {
  expect(await runSeed("primary region", 6, "suspension")).toEqual([]);
});

it.each([
  {
    title: "writes without a term",
    fault: "partition",
    invariant: "write order",
    bug: { fenceOf: () => undefined },
  },
  {
    title: "a handover before the instance has ended",
    fault: "planned stop",
    invariant: "planned stop",
    bug: { mayClose: () => true },
  },
] as const)("the simulation exposes $title", async ({ fault, invariant, bug, first = 1 }) => {
  const restore = override(SUPERVISOR_RULES, bug);
  onTestFinished(restore);
  const seed = await findSeed(first, SEARCH_SEEDS, async (seed) => {
    const violations = await runSeed("raft", seed, fault);
    return violations.some((one) => one.invariant === invariant);
  });
  restore();
  expect(await runSeed("raft", seed, fault)).toEqual([]);
});
