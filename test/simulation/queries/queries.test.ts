import { beforeAll, describe, expect, it } from "vitest";
import { GRAPH_KIND } from "../../../pkg/database/wiring/graph-kind.ts";
import { MODES } from "../../../pkg/simulation/topology.ts";
import { preloadModes } from "../../../pkg/wiring/create-replicator.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { findSeed } from "../support/find-seed.ts";
import { PLANTED_BUGS } from "./planted-bugs.ts";
import { runSeed } from "./run.ts";

/** `SIM_SEED` sets the first seed, and `SIM_COUNT` the number of runs. */
const FIRST = Number(process.env.SIM_SEED ?? 1);
const COUNT = runsOf(3);

/**
 * Preloads the modules that a node imports at startup, which would make the first run differ from
 * later ones.
 */
beforeAll(async () => {
  await import("../../../pkg/database/session/cypher/local-host.ts");
  await preloadModes(GRAPH_KIND);
});

describe("concurrent transactions under crashes and partitions", () => {
  it.each(MODES)(
    "QU-4 QU-5 QU-6 QU-20 %s: each transaction is applied once, and reported outcomes are true",
    async (mode) => {
      const problems: string[] = [];
      for (let seed = FIRST; seed < FIRST + COUNT; seed += 1) {
        const found = (await runSeed(mode, seed)).problems;
        problems.push(...found.map((text) => `seed ${seed}: ${text}`));
        if (process.env.SIM_COUNT !== undefined && seed % 100 === 0)
          process.stdout.write(`${mode}, seed ${seed}: ${problems.length} problems\n`);
      }
      expect(problems).toEqual([]);
    },
  );

  it.each(MODES)("%s: version checks alone suffice", async (mode) => {
    expect((await runSeed(mode, FIRST, "local locks")).problems).toEqual([]);
  });

  it("the same seed gives the same run, and another seed a different one", async () => {
    const { trace } = await runSeed("raft", 1);
    expect((await runSeed("raft", 1)).trace).toBe(trace);
    expect((await runSeed("raft", 2)).trace).not.toBe(trace);
  });
});

/** By mode, the first seed to try: one that has exposed the bug before. */
const PLANTED: Readonly<Record<(typeof PLANTED_BUGS)[number], readonly (number | null)[]>> = {
  // On a standalone node, locks alone exclude every writer of this simulation.
  "versions not validated": [null, 2, 2, 4],
  "versions read at commit": [null, 17, 27, 12],
  "touches dropped": [null, 27, 28, 11],
  "patch overwrites from a stale read": [1, 6, 2, 3],
  "cached results dropped": [22, 64, 25, 25],
  "request ids dropped": [22, 21, 25, 17],
};
const CASES = PLANTED_BUGS.flatMap((bug) =>
  MODES.flatMap((mode, at) => {
    const seed = PLANTED[bug][at];
    return typeof seed === "number" ? [[bug, mode, seed] as const] : [];
  }),
);
const SEARCHED_MAX = 40;

describe("detects a planted bug", () => {
  it.each(CASES)("%s in %s", async (bug, mode, seed) => {
    await findSeed(
      seed,
      SEARCHED_MAX,
      async (at) => (await runSeed(mode, at, bug)).problems.length > 0,
    );
  });
});
