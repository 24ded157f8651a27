const UNIT_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
};
const PART = "([0-9]+(?:\\.[0-9]*)?|\\.[0-9]+)(ns|us|µs|ms|s|m|h)";
/** A duration as a regular expression, for schemas. */
export const DURATION_PATTERN = `^(${PART})+$`;
const DURATION = new RegExp(DURATION_PATTERN);
const PARTS = new RegExp(PART, "g");

/**
 * Parses a duration in Go syntax: `250ms`, `1.5s`, `1m30s`.
 * @returns milliseconds; undefined if the string is not a duration
 */
export function parseDurationMs(text: string): number | undefined {
  if (!DURATION.test(text)) return undefined;
  let totalMs = 0;
  for (const [, amount, unit] of text.matchAll(PARTS)) totalMs += Number(amount) * UNIT_MS[unit!]!;
  return totalMs;
}
