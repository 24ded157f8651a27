import { expect, it } from "vitest";
import type { ModeName } from "../../../pkg/simulation/topology.ts";
import type { GateRules } from "../../../pkg/sqlite/gate/core/rules.ts";
import { repeated, scaled } from "../../support/lane-sampling.ts";
import { runGate } from "./gate-run.ts";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const COUNT = Number(process.env.SIM_COUNT ?? repeated(4, scaled(200, 2_000)));

it.each(["raft", "ha_standby"] as const)(
  "WG-1 %s equals plain SQLite in commit order",
  async (mode) => {
    let committed = 0;
    for (let seed = FIRST; seed < FIRST + COUNT; seed += 1) {
      committed += await runGate(mode, seed).catch((cause) => {
        throw new Error(`SIM_SEED=${seed}`, { cause });
      });
    }
    expect(committed).toBeGreaterThan(10 * COUNT);
  },
);

/** Searches from a seed that has found the bug, because any change of timing changes each run. */
async function violationOf(
  bugs: Partial<GateRules>,
  first: number,
  mode: ModeName = "raft",
): Promise<string> {
  for (let seed = first; seed < first + 100; seed += 1) {
    try {
      await runGate(mode, seed, bugs);
    } catch (error) {
      return `seed ${seed}: ${error}`;
    }
  }
  return "none";
}

it("WG-2 finds a stale write that is queued behind later ones", async () => {
  expect(await violationOf({ requeueAt: (queue) => queue.length }, 1)).toContain("WG-2");
});

it("WG-2 finds a group that does not wait for the previous one", async () => {
  expect(await violationOf({ blocksNextGroup: () => false }, 1, "ha_standby")).toContain("WG-2");
});

it("WG-3 finds work that outlives its term", async () => {
  expect(await violationOf({ isCurrentTerm: () => true }, 2)).toContain("WG-3");
});
