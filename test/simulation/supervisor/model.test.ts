import { expect, it, onTestFinished } from "vitest";
import { SUPERVISOR_RULES } from "../../../pkg/supervisor/core/rules.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { override } from "../accidents/override.ts";
import { runModel } from "./model.ts";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const seeds = (count: number) => Array.from({ length: count }, (_, at) => FIRST + at);

it.each(["raft", "pair", "primary region"] as const)(
  "RN-1 RN-2 RN-4 RN-5 RN-8 RN-9 RN-10 RN-11 RN-12 the core settles on one instance after any faults: %s",
  (layout) => {
    for (const seed of seeds(runsOf(2_000)))
      expect(runModel(layout, seed), `seed ${seed}`).toEqual([]);
  },
);

it.each([
  ["a start without a fence", "write order", { fenceOf: () => undefined }],
  ["a handover before the instance has ended", "planned stop", { mayClose: () => true }],
  ["a takeover by a member whose command fails", "rotation", { mayTakeOver: () => true }],
  ["a restart during a migration", "needless restart", { countsAsDown: () => true }],
  ["a restart of a worker", "needless restart", { restartsByDefault: () => true }],
  ["a hang without a restart", "availability", { restartsByDefault: () => false }],
  ["an endless statement that is excused", "availability", { countsAsStalled: () => false }],
  ["a restart during a job", "needless restart", { countsAsStalled: () => true }],
  ["a missing takeover", "availability", { mayTakeOver: () => false }],
])("the model exposes %s", (_title, invariant, bug) => {
  onTestFinished(override(SUPERVISOR_RULES, bug));
  const isExposed = (seed: number) =>
    runModel("raft", seed).some((one) => one.invariant === invariant);
  expect(seeds(100).some(isExposed)).toBe(true);
});
