/** Unit names with their sizes, largest first. */
type Units = ReadonlyMap<string, number>;

const TIME: Units = new Map([
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["min", 60_000],
  ["s", 1_000],
  ["ms", 1],
  ["us", 0.001],
]);

const MEMORY: Units = new Map([
  ["TB", 2 ** 40],
  ["GB", 2 ** 30],
  ["MB", 2 ** 20],
  ["kB", 2 ** 10],
  ["B", 1],
]);

/** The unit of a parameter whose value is given without one. */
export type BaseUnit = "ms" | "s" | "kB" | "8kB";

const BASES: Readonly<Record<BaseUnit, readonly [units: Units, size: number]>> = {
  ms: [TIME, 1],
  s: [TIME, 1_000],
  kB: [MEMORY, 1_024],
  "8kB": [MEMORY, 8_192],
};

const QUANTITY = /^\s*\+?(\d+(?:\.\d*)?|\.\d+)\s*([a-zA-Z]+)?\s*$/;
const COUNT_MAX = 2 ** 31 - 1;

/**
 * Parses a duration or a size into base units; undefined if it is invalid. Rounds up, so that a
 * short timeout never becomes 0, which means no limit.
 */
export function parseQuantity(value: string, base: BaseUnit): number | undefined {
  const [units, baseSize] = BASES[base];
  const [, digits, unit] = QUANTITY.exec(value) ?? [];
  const size = unit === undefined ? baseSize : (units.get(unit) ?? Number.NaN);
  const count = Math.ceil(Number(((Number(digits) * size) / baseSize).toFixed(3)));
  return count <= COUNT_MAX ? count : undefined;
}

/** Uses the largest unit that divides the quantity, as `SHOW` does. */
export function formatQuantity(count: number, base: BaseUnit): string {
  const [units, baseSize] = BASES[base];
  const total = count * baseSize;
  for (const [unit, size] of units)
    if (total > 0 && total % size === 0) return `${total / size}${unit}`;
  return "0";
}

export const unitsHint = (base: BaseUnit): string =>
  `Use 0 to ${COUNT_MAX} ${base}. Valid units are ${[...BASES[base][0].keys()].reverse().join(", ")}.`;
