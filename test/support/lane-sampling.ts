/**
 * Tests run at one of three scales, which `TEST_SCALE` selects. The default runs every behaviour
 * once. `release` adds the repetitions over seeds, placements and older releases, and `full` also
 * uses the full data sizes.
 */

import type { TestOptions } from "vitest";

const SCALE = process.env.TEST_SCALE;
if (SCALE !== undefined && SCALE !== "release" && SCALE !== "full")
  throw new Error(`TEST_SCALE is ${SCALE}, but must be release, full or unset`);

const IS_FULL_SCALE = SCALE === "full";
const SEED_DIVISOR = SCALE === undefined ? 24 : 8;

/** Selects a count, or a list of equivalent cases, that `npm run release-check` extends. */
export const repeated = <Size>(once: Size, release: Size): Size =>
  SCALE === undefined ? once : release;

/**
 * Options for an `it` or `describe` that repeats a behaviour which another test covers. It runs in
 * `npm run release-check`, and counts as skipped elsewhere.
 */
export const repetition = (isRepetition = true): Pick<TestOptions, "skip" | "meta"> =>
  repeated(isRepetition, false)
    ? { skip: true, meta: { skipReason: "a repetition: needs TEST_SCALE=release" } }
    : {};

/** Selects a size, or a list of equivalent cases, for the scale of this run. */
export const scaled = <Size>(reduced: Size, full: Size): Size => (IS_FULL_SCALE ? full : reduced);

/** Options for an `it` or `describe` that runs only at full scale, and counts as skipped elsewhere. */
export const AT_FULL_SCALE: Pick<TestOptions, "skip" | "meta"> = scaled(
  { skip: true, meta: { skipReason: "needs TEST_SCALE=full" } },
  {},
);

/** The number of simulation runs, given that of the full scale. `SIM_COUNT` overrides it. */
export const runsOf = (full: number): number =>
  Number(process.env.SIM_COUNT ?? scaled(Math.ceil(full / SEED_DIVISOR), full));

/** Splits `count` seeds, starting at `first`, into at most `parts` chunks of equal size. */
export function partsOf(
  first: number,
  count: number,
  parts: number,
): readonly { readonly from: number; readonly seeds: readonly number[] }[] {
  const all = Array.from({ length: count }, (_, at) => first + at);
  const size = Math.ceil(count / parts);
  return all
    .filter((_, at) => at % size === 0)
    .map((from) => ({ from, seeds: all.slice(from - first, from - first + size) }));
}
