import { expect, it } from "vitest";
import { fullDiskLoop } from "../harness/faults/full-disk.js";
import { requires } from "../harness/prerequisites.js";

const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 50);
/** The changes kept for consumers hold what was deleted: in the end they alone fill a small volume. */
const ROUNDS_A_VOLUME = 5;

it(
  `a disk that fills up ${ROUNDS} times costs no write and no start (FC-036)`,
  requires("namespaces"),
  async () => {
    for (let done = 0; done < ROUNDS; done += ROUNDS_A_VOLUME) {
      const report = await fullDiskLoop({ rounds: ROUNDS_A_VOLUME, log: console.log });
      expect(report.wrong).toEqual([]);
      expect(report.acknowledged).toBeGreaterThan(ROUNDS_A_VOLUME * 10);
    }
  },
);
