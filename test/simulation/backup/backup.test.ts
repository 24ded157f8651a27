import { beforeAll, describe, expect, it } from "vitest";
import { GRAPH_KIND } from "../../../pkg/database/wiring/graph-kind.ts";
import { MODES } from "../../../pkg/simulation/topology.ts";
import { preloadModes } from "../../../pkg/wiring/create-replicator.ts";
import { useSmallBackupLimits } from "../../support/backup/small-limits.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { runRounds } from "./rounds.ts";

/** `SIM_SEED` sets the first seed, and `SIM_COUNT` the number of runs in each mode. */
const FIRST = Number(process.env.SIM_SEED ?? 1);
/** A run costs more the more nodes it has. `SIM_COUNT=10` makes 200 rounds in all. */
const SEEDS = { standalone: 6, ha_standby: 5, raft: 2, multi_region: 2 };
const ROUNDS = 5;

beforeAll(async () => {
  await import("../../../pkg/database/session/cypher/local-host.ts");
  await preloadModes(GRAPH_KIND);
});

describe("continuous backup under failovers, outages of the bucket and clean stops", () => {
  useSmallBackupLimits();

  it.each(MODES)(
    "BK-1 BK-2 BK-3 BK-5 BK-7 %s: a restore to a random position equals the model",
    async (mode) => {
      const count = runsOf(SEEDS[mode]);
      const problems: string[] = [];
      const counts: Record<string, number> = {};
      for (let seed = FIRST; seed < FIRST + count; seed += 1) {
        const outcome = await runRounds(mode, seed, ROUNDS);
        problems.push(...outcome.problems.map((text) => `seed ${seed}: ${text}`));
        for (const [what, times] of Object.entries(outcome.counts))
          counts[what] = (counts[what] ?? 0) + times;
      }
      if (process.env.SIM_COUNT !== undefined)
        process.stdout.write(`${mode}: ${JSON.stringify(counts)}\n`);
      expect(problems).toEqual([]);
      expect(counts.rounds).toBe(count * ROUNDS);
      const situations = [mode === "multi_region" ? "gap" : "several snapshots"];
      if (mode === "ha_standby") situations.push("lost writes kept", "clean stop", "gap");
      const isFullRun = FIRST === 1 && count >= SEEDS[mode];
      const missed = isFullRun ? situations.filter((one) => counts[one] === undefined) : [];
      expect(missed).toEqual([]);
    },
  );
});
