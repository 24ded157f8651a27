import { expect, it, onTestFinished } from "vitest";
import { runsOf } from "../../../support/lane-sampling.ts";
import { findSeed } from "../../support/find-seed.ts";
import { SITE_MUTATIONS } from "./mutations.ts";
import { runSitesSeed, runStalePlan, SITE_CONFIGURATIONS } from "./scenario.ts";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const COUNT = runsOf(96);
const SEARCH_SEEDS = 200;

it.each(SITE_CONFIGURATIONS)(
  "HI-13 HI-14 HI-15 HI-16 a lost site fails over and returns: %s",
  async (configuration) => {
    for (let seed = FIRST; seed < FIRST + COUNT; seed += 1) {
      const { violations } = await runSitesSeed(configuration, seed);
      expect(
        violations,
        `npm run accidents -- --sites --trace --seed ${seed} ${configuration}`,
      ).toEqual([]);
    }
  },
);

it.each([
  ["a survivor that has only the bootstrap entry", "raft", 834],
  ["a learner of a single voter, with a stale plan", "raft", 11],
  ["a learner whose membership the voters have not received", "regions", 261],
  ["a node that has missed the end of a switchover", "regions", 980],
] as const)("HI-13 a failover succeeds from %s", async (_, configuration, seed) => {
  expect((await runSitesSeed(configuration, seed)).violations).toEqual([]);
});

it.each([
  ["the lost site returns", [3, 3]],
  ["the lost site returns, and is lost again", [1, 2]],
  ["the lost site returns to the other survivors", [1, 1, 1]],
  ["the lost site has never left the other survivors", [1, 1, 1]],
  ["a survivor changes sides", [1, 3]],
  ["the other survivors are stopped", [1, 3]],
] as const)("HI-16 no write is lost if, before a failover starts, %s", async (event, sizes) => {
  expect((await runStalePlan(sizes, event)).violations).toEqual([]);
});

it.each(SITE_MUTATIONS)(
  "removing $rule lets a fenced side answer",
  async ({ plant, configuration, seed: first }) => {
    const restore = plant();
    onTestFinished(restore);
    const seed = await findSeed(first, SEARCH_SEEDS, async (seed) => {
      const { violations } = await runSitesSeed(configuration, seed);
      return violations.some(({ invariant }) => invariant === "not fenced");
    });
    restore();
    expect((await runSitesSeed(configuration, seed)).violations).toEqual([]);
  },
);
