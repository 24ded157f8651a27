import { describe, expect, it } from "vitest";
import type { JsonValue } from "../../../pkg/base/index.ts";
import { canonicalText } from "../../../pkg/storage/canonical.ts";
import type { Strategy } from "../../../pkg/storage/crdt/conflicts/conflict-resolver.ts";
import type { RegionRules } from "../../../pkg/storage/crdt/merge/rules.ts";
import { findProblems, unlisted } from "./checker.ts";
import { CrdtSimulation, type CrdtSimulationOptions } from "./crdt-simulation.ts";

/** Histories per strategy, half with two regions and half with three. The full run uses 10000. */
const RUNS = Number(process.env.SIM_COUNT ?? 80);
const FROM = Number(process.env.SIM_SEED ?? 0);
const STEPS = 80;

const largest: Strategy = {
  resolve: ({ versions }) => {
    const texts = versions.map(({ value }) => canonicalText(value)).sort();
    return JSON.parse(texts.at(-1) as string) as JsonValue;
  },
};
const STRATEGIES: readonly (readonly [string, Strategy])[] = [
  ["last_write_wins", "last_write_wins"],
  ["first_write_wins", "first_write_wins"],
  ["manual", "manual"],
  ["a resolver of the user's", largest],
];

function ended(options: CrdtSimulationOptions): CrdtSimulation {
  const simulation = new CrdtSimulation(options);
  simulation.run();
  return simulation;
}

describe.each(STRATEGIES)("%s", (name, strategy) => {
  it.each([2, 3])(
    "MR-8 %i regions converge on state and conflicts in any delivery order (FC-115)",
    (regions) => {
      for (let run = FROM; run < FROM + RUNS / 2; run += 1) {
        const seed = `${name}/${regions}/${run}`;
        const closedMax = run % 2 === 0 ? 4 : 1_000;
        const simulation = ended({ seed, regions, strategy, steps: STEPS, closedMax });
        expect(findProblems(simulation), seed).toEqual([]);
      }
    },
  );
});

it("MR-7 a write that closes a conflict lists all its versions (FC-119)", () => {
  for (let run = 0; run < RUNS; run += 1) {
    const seed = `unlisted/${run}`;
    const simulation = ended({ seed, regions: 3, strategy: "last_write_wins", steps: STEPS });
    expect(unlisted(simulation), seed).toEqual([]);
  }
});

const INJECTED_BUGS: readonly (readonly [string, Partial<CrdtSimulationOptions>])[] = [
  [
    "MR-1 a clock that follows the wall clock back",
    inject({ nextReading: (_, ms) => ({ ms, counter: 0 }) }),
  ],
  [
    "MR-2 a tie that the region does not break",
    inject({ compare: (a, b) => a.ms - b.ms || a.counter - b.counter }),
  ],
  ["MR-4 a write that takes the place of what it did not know", inject({ knew: () => true })],
  ["MR-4 a write that does not take the place of what it knew", inject({ knew: () => false })],
  [
    "MR-10 a batch that is dropped, and a receiver that goes on behind it",
    { ...inject({ order: (have, seq) => (seq <= have ? "known" : "next") }), dropsBatches: true },
  ],
  ["MR-10 a change that is taken twice", inject({ order: () => "next" })],
  ["MR-11 a change that is taken before what its writer knew", inject({ isReady: () => true })],
  [
    "MR-14 a tombstone that is dropped while a region has not seen it",
    inject({ mayForget: () => true }),
  ],
];

function inject(rules: Partial<RegionRules>): Partial<CrdtSimulationOptions> {
  return { rules };
}

it.each(INJECTED_BUGS)("detects: %s", (name, injected) => {
  for (let run = 0; run < 500; run += 1) {
    const options = { seed: `${name}/${run}`, regions: 3, strategy: "last_write_wins" } as const;
    if (findProblems(ended({ ...options, steps: STEPS, ...injected })).length > 0) return;
  }
  expect.fail("no checker detected the injected bug");
});

it("MR-8 the histories cover every scenario", () => {
  const seen = new Map<string, number>();
  const count = (what: string, by = 1) => seen.set(what, (seen.get(what) ?? 0) + by);
  for (let run = 0; run < 150; run += 1) {
    const simulation = ended({
      seed: `kinds/${run}`,
      regions: 3,
      strategy: "manual",
      steps: STEPS,
    });
    count("forgotten", simulation.collected);
    count("alarm", simulation.alarms);
    for (const [why, times] of simulation.refused) count(why, times);
    for (const { kind } of simulation.regions[0]?.state.conflicts() ?? []) count(kind);
    for (const { change } of simulation.events) {
      for (const { kind, how } of change.closed) count(`${kind} ${how}`);
      for (const { properties } of change.entities) {
        if (properties.some(({ contains }) => contains !== undefined)) count("number set");
      }
    }
  }
  const wanted = ["forgotten", "alarm", "known", "early", "number set"];
  const kinds = ["value", "update_delete", "edge_end", "increment"];
  for (const what of [
    ...wanted,
    ...kinds,
    ...kinds.slice(0, 2).map((kind) => `${kind} resolved`),
  ]) {
    expect(seen.get(what) ?? 0, what).toBeGreaterThan(0);
  }
});
