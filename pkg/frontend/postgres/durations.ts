/** PostgreSQL's time units, largest first. */
const UNITS_MS: ReadonlyMap<string, number> = new Map([
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["min", 60_000],
  ["s", 1_000],
  ["ms", 1],
  ["us", 0.001],
]);

const DURATION_MAX_MS = 2 ** 31 - 1;

/** Parses the value of a timeout setting to milliseconds; undefined if it is invalid. */
export function parseDuration(value: string): number | undefined {
  const [, count, unit = "ms"] = /^\s*\+?(\d+(?:\.\d*)?|\.\d+)\s*([a-z]+)?\s*$/.exec(value) ?? [];
  const ms = Math.ceil(Number((Number(count) * (UNITS_MS.get(unit) ?? Number.NaN)).toFixed(3)));
  return ms <= DURATION_MAX_MS ? ms : undefined;
}

/** Uses the largest unit that divides the duration, as `SHOW` does. */
export function formatDuration(ms: number): string {
  for (const [unit, size] of UNITS_MS) if (ms > 0 && ms % size === 0) return `${ms / size}${unit}`;
  return "0";
}
