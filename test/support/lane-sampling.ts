/** The quick lane runs one in this many seeds and planted bugs. The slow lane runs all. */
const SAMPLE_INTERVAL = process.env.LANE === "quick" ? 8 : 1;

/** The number of simulation runs in the current lane. `SIM_COUNT` overrides it. */
export const runsOf = (all: number): number =>
  Number(process.env.SIM_COUNT ?? Math.ceil(all / SAMPLE_INTERVAL));

/** Samples equivalent test cases for the current lane. */
export const someOf = <Case>(all: readonly Case[]): readonly Case[] =>
  all.filter((_, at) => at % SAMPLE_INTERVAL === 0);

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
