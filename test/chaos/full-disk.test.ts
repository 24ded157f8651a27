import { expect, it } from "vitest";
import { fullDiskLoop } from "../harness/faults/full-disk.ts";
import { requires } from "../harness/prerequisites.ts";

const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 50);
/** The change stream retains deleted data, and would eventually fill a small volume by itself. */
const ROUNDS_A_VOLUME = 5;

it(
  `filling the disk ${ROUNDS} times loses no write and prevents no restart (FC-036)`,
  requires("namespaces"),
  async () => {
    for (let done = 0; done < ROUNDS; done += ROUNDS_A_VOLUME) {
      const report = await fullDiskLoop({ rounds: ROUNDS_A_VOLUME, log: console.log });
      expect(report.wrong).toEqual([]);
      expect(report.acknowledged).toBeGreaterThan(ROUNDS_A_VOLUME * 10);
    }
  },
);
