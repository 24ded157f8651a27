import { expect, it } from "vitest";
import { runsOf } from "../../support/lane-sampling.ts";
import { type CommandOptions, CommandSimulation } from "./command-simulation.ts";

const RUNS = runsOf(40);
const FROM = Number(process.env.SIM_SEED ?? 0);

function simulate(seed: string, more: Partial<CommandOptions>) {
  const simulation = new CommandSimulation({ seed, strategy: "manual", steps: 90, ...more });
  return { found: simulation.run(), counts: simulation.counts };
}

it("MR-78 MR-79 under manual, every pair of concurrent, different values is listed until a resolution names it", () => {
  for (let run = FROM; run < FROM + RUNS; run += 1) {
    const seed = `manual/${run}`;
    const options = { levels: [15, 15], checksManual: true, hasSchema: run % 8 === 0 } as const;
    expect(simulate(seed, options).found, seed).toEqual([]);
  }
});

it("MR-8 MR-79 regions converge across the upgrade to explicit resolutions", () => {
  for (let run = FROM; run < FROM + RUNS / 2; run += 1) {
    const seed = `upgrade/${run}`;
    const strategy = run % 3 === 0 ? "last_write_wins" : "manual";
    expect(simulate(seed, { strategy, levels: [14, 15] }).found, seed).toEqual([]);
  }
});

it("MR-78 the histories supersede every kind of conflict", () => {
  const seen = new Set<string>();
  const kinds = ["value", "update_delete", "edge_end", "increment"].map(
    (one) => `superseded ${one}`,
  );
  const wanted = new Set([...kinds, "concurrent values", "resolved entity", "forgotten"]);
  for (let run = 0; run < 200 && !wanted.isSubsetOf(seen); run += 1) {
    const { counts } = simulate(`kinds/${run}`, { levels: [15, 15], checksManual: true });
    for (const what of counts.keys()) seen.add(what);
  }
  expect([...wanted.difference(seen)]).toEqual([]);
});

it.each([/ended .* without a resolution/, /is neither listed nor resolved/])(
  "MR-78 the checker detects the rules of format level 14: %s",
  (violation) => {
    for (let run = 0; run < 50; run += 1) {
      const { found } = simulate(`level 14/${run}`, { levels: [14, 14], checksManual: true });
      if (found.some((one) => violation.test(one))) return;
    }
    expect.fail("no history violated the invariant");
  },
);
