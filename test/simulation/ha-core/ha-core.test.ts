import { describe, expect, it } from "vitest";
import { RULES } from "../../../pkg/replication/ha-standby/core/index.ts";
import { partsOf, runsOf } from "../../support/lane-sampling.ts";
import { findMutation } from "./find-mutations.ts";
import { MUTATIONS } from "./mutations.ts";
import { runAdminCommands, runSeed } from "./run.ts";
import { CORNERS, cornerOf } from "./swarm.ts";

/**
 * `SIM_SEED`, `SIM_COUNT` and `SIM_STEPS` set the first seed, the number of runs and their length.
 */
const first = Number(process.env.SIM_SEED ?? 1);
const count = runsOf(160);
const steps = Number(process.env.SIM_STEPS ?? 4000);
/**
 * With `SIM_MUTATIONS=all`, the search for each planted bug starts at seed 1 instead of its known
 * seed.
 */
const searchAll = process.env.SIM_MUTATIONS === "all";
const MUTATION_STEPS = 4000;
const COMMAND_SEEDS = runsOf(60);
const CORNER_SEEDS = runsOf(40);
const BATCHES = 8;

describe("simulated primaries and standbys", () => {
  it.each(partsOf(first, count, BATCHES))(
    "HA-1 HA-6 HA-27 are safe at every step, then live: seeds from $from (FC-084, FC-086)",
    ({ seeds }) => {
      const notes = new Set<string>();
      let answers = 0;
      for (const seed of seeds) {
        const report = runSeed(seed, steps);
        answers += report.answers;
        for (const name of report.notes.keys()) notes.add(name);
      }
      expect(answers).toBeGreaterThan(0);
      expect(notes).toContain("primary_ready");
    },
  );

  it.each([
    [373, "a standby waited forever for compacted entries"],
    [29, "the last primary and a later candidate waited for each other"],
    [1031, "entries of several divergent epochs were not salvaged"],
    [1085, "an isolated primary compacted its log before it met its successor"],
    [1088, "a snapshot older than the epoch table was requested forever"],
    [1385, "a log that ended before the primary's base was dropped without salvage"],
    [1456, "a forced promotion's data loss was attributed to a later promotion"],
    [1872, "a forced primary was outranked by epochs that it had not seen"],
    [3082, "the epoch of a wiped disk was reused"],
    [4017, "a manually promoted primary was outranked by a silent node's epoch"],
    [5416, "a position in the old primary's log was reported in the next epoch"],
    [6194, "a stale position was reported in a heartbeat response"],
    [6460, "a stale position was reported after a truncation"],
    [14202, "two lagging standbys kept fencing the one with the newest log"],
    [167, "compacted divergent writes were dropped if both logs were compacted"],
    [8615, "a promotion whose first entry hit a full log counted as the last one"],
  ])("HA-27 seed %i: %s", (seed) => {
    expect(runSeed(seed, 4000).steps).toBeGreaterThan(0);
  });

  const corners = Object.keys(CORNERS) as (keyof typeof CORNERS)[];
  const inCorner = (seed: number, corner: keyof typeof CORNERS) =>
    runSeed(seed, steps, RULES, cornerOf(seed, corner)).answers;

  it.each(corners)("HA-27 are safe and live in a corner case: %s", (corner) => {
    const seeds = Array.from({ length: CORNER_SEEDS }, (_, at) => first + at);
    expect(seeds.reduce((sum, seed) => sum + inCorner(seed, corner), 0)).toBeGreaterThan(0);
  });

  it.each([
    [229, "no arbiter, consistency", "a standby ignored writes of a later primary"],
    [198, "no arbiter, availability", "a stale heartbeat truncated acknowledged entries"],
    [542, "overdue syncs", "the only standby with a committed entry left the in-sync set"],
    [696, "overdue syncs", "a standby that had just joined left only a lagging one in the set"],
  ] as const)("HA-27 seed %i, %s: %s", (seed, corner, _) => {
    expect(runSeed(seed, 4000, RULES, cornerOf(seed, corner)).steps).toBeGreaterThan(0);
  });

  it("HA-33 no admin command leaves a healthy cluster without a primary", () => {
    let served = 0;
    for (let seed = first; seed < first + COMMAND_SEEDS; seed += 1)
      served += runAdminCommands(seed);
    expect(served).toBeGreaterThan(COMMAND_SEEDS);
  });

  it("the same seed gives the same trace", () => {
    const again = (seed: number) => runSeed(seed, 2000).trace;
    for (const seed of [2, 7, 11]) expect(again(seed)).toBe(again(seed));
  });
});

describe("the checkers find planted bugs", () => {
  it.each(MUTATIONS)("HA-29 $name", (mutation) => {
    const from = searchAll ? 1 : mutation.seed;
    const finding = findMutation(mutation, {
      from,
      to: 500,
      steps: mutation.steps ?? MUTATION_STEPS,
    });
    expect(finding).toBeDefined();
  });
});
