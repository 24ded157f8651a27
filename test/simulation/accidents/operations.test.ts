import { expect, it } from "vitest";
import { runsOf } from "../../support/lane-sampling.ts";
import { CONFIGURATIONS } from "./layout.ts";
import { interruptedFullSync } from "./operations-scenario.ts";
import { runOperationsSeed } from "./run.ts";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const COUNT = runsOf(16);

it.each(CONFIGURATIONS)(
  `the printed hints restore service in ${COUNT} runs of %s`,
  async (name) => {
    for (let seed = FIRST; seed < FIRST + COUNT; seed += 1) {
      const { violations, ledger } = await runOperationsSeed(name, seed);
      expect(
        violations,
        `npm run accidents -- --operations --trace --seed ${seed} ${name}`,
      ).toEqual([]);
      expect(ledger.acknowledged.size).toBeGreaterThan(0);
    }
  },
);

it.each([
  ["raft", "fault: interrupted conversion from ha_standby", 9],
  ["raft", "command: member add", 1],
  ["raft", "fault: remove member", 14],
  ["pair-witness", "command: correct a setting", 3],
  ["regions", "command: region readmit", 2],
  ["regions", "event: region_removed", 1099],
] as const)("%s recovers in a run with the %s", async (name, tag, first) => {
  // A change of the protocol can move the case to a later seed.
  for (let seed = first; seed < first + 500; seed += 1) {
    const { violations, tags } = await runOperationsSeed(name, seed);
    expect(violations, `seed ${seed}`).toEqual([]);
    if (tags.has(tag)) return;
  }
  expect.fail("no such run in 500 seeds");
});

it("a standby that restarts during its full sync resumes it", async () => {
  let resumed = 0;
  for (let seed = 1; seed <= 20; seed += 1) {
    const run = await runOperationsSeed("pair-witness", seed, undefined, interruptedFullSync);
    expect(run.violations, `seed ${seed}`).toEqual([]);
    if (run.tags.has("event: snapshot_resumed")) resumed += 1;
  }
  expect(resumed).toBeGreaterThan(0);
});
