import { afterEach, expect, it, vi } from "vitest";
import { LOCAL_RULES } from "../../../pkg/sqlite/format/local-rules.ts";
import { repeated, scaled } from "../../support/lane-sampling.ts";
import { CASES, LAYOUTS, runInteractive } from "./interactive-run.ts";

const FIRST = Number(process.env.SIM_SEED ?? 1);
const COUNT = Number(process.env.SIM_COUNT ?? repeated(6, scaled(2 * CASES, 2_000)));

afterEach(() => vi.restoreAllMocks());

it.for(Object.keys(LAYOUTS))(
  "LT-1 %s: with a fault at any point, transactions equal plain SQLite in commit order",
  { timeout: 60_000 + COUNT * 10_000 },
  async (layout) => {
    let restores = 0;
    for (let seed = FIRST; seed < FIRST + COUNT; seed += 1) {
      const run = await runInteractive(layout, seed).catch((cause) => {
        throw new Error(`SIM_SEED=${seed}`, { cause });
      });
      restores += run.restores;
    }
    expect(restores).toBeGreaterThanOrEqual(Math.floor(COUNT / 12));
  },
);

it("LT-1 raft: transactions that wait on a partitioned leader commit after the others", async () => {
  await runInteractive("raft", 884);
});

/** Searches from a seed that has found the bug, because any change of timing changes each run. */
async function violationOf(bugs: Partial<typeof LOCAL_RULES>, first: number): Promise<string> {
  for (const [name, bug] of Object.entries(bugs))
    vi.spyOn(LOCAL_RULES, name).mockImplementation(bug);
  for (let seed = first; seed < first + 200; seed += 1) {
    try {
      await runInteractive("raft", seed);
    } catch (error) {
      return `seed ${seed}: ${error}`;
    }
  }
  return "none";
}

it("LT-1 finds a leader that accepts a transcript from other data", async () => {
  const bugs = { hasCaughtUp: () => true, mayContinue: () => true };
  expect(await violationOf(bugs, 1)).toContain("WG-1: results");
});

it("LT-2 finds a statement that runs in the transaction of its successor", async () => {
  expect(await violationOf({ isOwner: (open) => open !== undefined }, 539)).toMatch(/WG-1|LT-3/);
});
