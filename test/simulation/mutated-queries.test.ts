import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, it } from "vitest";
import { findCrashes } from "../support/cypher/mutated-queries.ts";
import { runsOf } from "../support/lane-sampling.ts";

/** `SIM_SEED` sets the seed, and `SIM_COUNT` the number of queries. */
const SEED = Number(process.env.SIM_SEED ?? 1);
const COUNT = runsOf(8_000);
/**
 * Heap growth allowed for JIT-compiled code between the first and second half of the run, in bytes.
 */
const GROWTH_MAX = 32 * 1024 * 1024;

setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc") as () => void;

it(`CY-23 ${COUNT} mutated queries end in a result or a CypherError, and leak no memory`, () => {
  const sizes = [0, 1].map((half) => {
    expect(findCrashes(SEED + half, Math.ceil(COUNT / 2))).toEqual([]);
    collect();
    return process.memoryUsage().heapUsed;
  });
  const [first = 0, second = 0] = sizes;
  expect(second - first).toBeLessThan(GROWTH_MAX);
});
