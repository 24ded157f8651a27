/** `npm run release-check` sets `TEST_SCALE=full`. Other runs use fewer seeds and less data. */
const IS_FULL_SCALE = process.env.TEST_SCALE === "full";
const SEED_DIVISOR = 8;

/** Selects a size, or a list of equivalent cases, for the scale of this run. */
export const scaled = <Size>(reduced: Size, full: Size): Size => (IS_FULL_SCALE ? full : reduced);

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
