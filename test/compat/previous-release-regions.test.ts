/** Applies the logs of simulated regions with the previous release, and compares the outcomes. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import type * as Storage from "../../pkg/api/storage.ts";
import { LEVEL_FLOOR } from "../../pkg/storage/apply/format-level.ts";
import { importReleased } from "../harness/released.ts";
import { CommandSimulation } from "../simulation/regions/command-simulation.ts";
import { runsOf } from "../support/lane-sampling.ts";

const folder = mkdtempSync(join(tmpdir(), "previous-regions-"));
let previous: typeof Storage;

beforeAll(async () => {
  previous = await importReleased<typeof Storage>("storage");
}, 600_000);
afterAll(() => rmSync(folder, { recursive: true }));

const asJson = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

it("MR-8 under manual, a region of either release reaches the same state before upgrade finish", async () => {
  for (let run = 0; run < runsOf(100); run += 1) {
    const seed = `previous/${run}`;
    const levels = [LEVEL_FLOOR, LEVEL_FLOOR] as const;
    const simulation = new CommandSimulation({ seed, strategy: "manual", steps: 90, levels });
    expect(simulation.run(), seed).toEqual([]);
    for (const { id, log, machine } of simulation.regions) {
      const storage = await previous.openRegionStorage({ path: join(folder, `${run}-${id}.db`) });
      try {
        const results = storage.applyBatch(log.map(({ entry }) => entry));
        expect(asJson(results), seed).toEqual(asJson(log.flatMap(({ result }) => result ?? [])));
        expect(asJson(storage.conflicts("", 1_000).conflicts)).toEqual(asJson(machine.conflicts()));
        expect(asJson(storage.digest())).toEqual(asJson(machine.digest()));
      } finally {
        await storage.close();
      }
    }
  }
});
