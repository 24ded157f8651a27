import { describe, expect, it } from "vitest";
import type { RegionRules } from "../../../pkg/storage/crdt/merge/rules.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { type CommandOptions, CommandSimulation, LARGEST } from "./command-simulation.ts";

/** Histories per strategy. The full run uses 10000. */
const RUNS = runsOf(60);
const FROM = Number(process.env.SIM_SEED ?? 0);
const STEPS = 90;
const STRATEGIES = ["last_write_wins", "first_write_wins", "manual", "resolver"] as const;

function optionsOf(seed: string, more: Partial<CommandOptions>): CommandOptions {
  const strategy = more.strategy ?? "last_write_wins";
  const resolver = strategy === "resolver" ? LARGEST : undefined;
  return { seed, strategy, resolver, steps: STEPS, ...more };
}

describe.each(STRATEGIES)("%s", (strategy) => {
  it("MR-8 MR-15 MR-22 regions converge in any delivery order, across give-up, readmission and adoption (FC-115, FC-120)", () => {
    for (let run = FROM; run < FROM + RUNS; run += 1) {
      const options = optionsOf(`${strategy}/${run}`, { strategy });
      expect(new CommandSimulation(options).run(), options.seed).toEqual([]);
    }
  });

  it("MR-8 MR-58 regions converge across the upgrade to write intents", () => {
    for (let run = FROM; run < FROM + RUNS / 2; run += 1) {
      const options = optionsOf(`intents/${strategy}/${run}`, { strategy, hasIntents: true });
      expect(new CommandSimulation(options).run(), options.seed).toEqual([]);
    }
  });

  it("MR-26 MR-27 MR-28 MR-29 indexes, constraints and their violations converge, across an upgrade", () => {
    for (let run = FROM; run < FROM + RUNS / 4; run += 1) {
      const options = optionsOf(`schema/${strategy}/${run}`, { strategy, hasSchema: true });
      expect(new CommandSimulation(options).run(), options.seed).toEqual([]);
    }
  });
});

it("MR-26 MR-27 the histories with a schema contain every kind of schema conflict", () => {
  const seen = new Set<string>();
  for (let run = 0; run < 20; run += 1) {
    const simulation = new CommandSimulation(optionsOf(`schema kinds/${run}`, { hasSchema: true }));
    simulation.run();
    for (const what of simulation.counts.keys()) seen.add(what);
  }
  const kinds = ["n unique_violation", "n not_null_violation", "d value", "d update_delete"];
  expect([...seen]).toEqual(expect.arrayContaining(kinds));
});

it("MR-15 the histories cover every scenario", () => {
  const seen = new Map<string, number>();
  for (let run = 0; run < 80; run += 1) {
    const simulation = new CommandSimulation(optionsOf(`kinds/${run}`, {}));
    simulation.run();
    for (const [what, times] of simulation.counts) seen.set(what, (seen.get(what) ?? 0) + times);
  }
  const kinds = ["adopted", "resolved", "forgotten", "passed on", "gap", "early"];
  const lost = ["given up", "readmitted", "not readmitted", "gone"];
  for (const what of [...kinds, ...lost]) expect(seen.get(what) ?? 0, what).toBeGreaterThan(0);
});

const INJECTED_BUGS: readonly (readonly [string, Partial<RegionRules>])[] = [
  ["MR-4 a write that takes the place of what it did not know", { knew: () => true }],
  ["MR-10 a change that is taken twice", { order: () => "next" }],
  ["MR-11 a change that is taken before what its writer knew", { isReady: () => true }],
  ["MR-14 a tombstone that goes while a region has not seen it", { mayForget: () => true }],
];

it.each(INJECTED_BUGS)("detects: %s", (name, rules) => {
  for (let run = 0; run < 500; run += 1) {
    if (new CommandSimulation(optionsOf(`${name}/${run}`, { rules })).run().length > 0) return;
  }
  expect.fail("no checker detected the injected bug");
});
