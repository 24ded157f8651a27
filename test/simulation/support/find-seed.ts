import { expect } from "vitest";

/**
 * Searches for a seed that exposes a planted bug. Any change of timing can move that seed, and each
 * one before it costs a whole run, so the output says where to begin next time.
 */
export async function findSeed(
  first: number,
  countMax: number,
  exposes: (seed: number) => Promise<boolean>,
): Promise<number> {
  for (let seed = first; seed < first + countMax; seed += 1) {
    if (!(await exposes(seed))) continue;
    if (seed > first) console.log(`Begin at seed ${seed}: ${expect.getState().currentTestName}`);
    return seed;
  }
  return expect.unreachable(`${countMax} seeds do not expose the bug`);
}
