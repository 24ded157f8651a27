import { beforeAll, describe, expect, it } from "vitest";
import { MODES } from "../../../pkg/simulation/topology.js";
import { runsOf, someOf } from "../../support/quick-share.js";
import { MISTAKES, type Mistake } from "./mistakes.js";
import { runSeed } from "./run.js";

/** `SIM_SEED` and `SIM_COUNT` run other seeds, and more of them. */
const FIRST = Number(process.env.SIM_SEED ?? 1);
const COUNT = runsOf(3);

/** What a node loads when it starts would come at another moment in the first run than in the next. */
beforeAll(async () => {
  await import("../../../pkg/session/local-host.js");
  await import("../../../pkg/wiring/open-host.js");
  await import("../../../pkg/wiring/open-ha-mode.js");
  await import("../../../pkg/wiring/open-raft-mode.js");
});

describe("transactions of many clients on nodes that are killed and cut off", () => {
  it.each(MODES)(
    "QU-4 QU-5 QU-6 QU-16 QU-20 %s: everything happens once, and clients are told what happened",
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
    36_000_000,
  );

  it("the same seed gives the same run, another seed another", async () => {
    const { trace } = await runSeed("raft", 1);
    expect((await runSeed("raft", 1)).trace).toBe(trace);
    expect((await runSeed("raft", 2)).trace).not.toBe(trace);
  });
});

/** By mode, the seed that showed it, from which on it is looked for. */
const PLANTED: Readonly<Record<Mistake, readonly [number | null, number, number, number]>> = {
  "versions unguarded": [1, 1, 1, 1],
  "versions of the last look": [6, 5, 5, 4],
  // On one node the read barrier and the lock make the current copy the right one.
  "things put whole": [null, 6, 2, 1],
  "earlier copies put whole": [1, 1, 1, 1],
  "touches dropped": [6, 5, 5, 2],
  "answers made anew": [22, 28, 3, 2],
  "request ids forgotten": [22, 2, 9, 6],
};
const CASES = MISTAKES.flatMap((mistake) =>
  MODES.flatMap((mode, at) => {
    const seed = PLANTED[mistake][at];
    return typeof seed === "number" ? [[mistake, mode, seed] as const] : [];
  }),
);
const SEARCHED_MAX = 40;

describe("a planted mistake is noticed", () => {
  it.each(someOf(CASES))("%s in %s", async (mistake, mode, seed) => {
    for (let at = seed; at < seed + SEARCHED_MAX; at += 1)
      if ((await runSeed(mode, at, mistake)).problems.length > 0) return;
    expect.unreachable(`${SEARCHED_MAX} seeds do not notice it`);
  });
});
