const RELATIVE = /^(\d{1,6}) ?(s|secs?|seconds?|m|mins?|minutes?|h|hours?|d|days?) ago$/i;
const UNIT_MS: Readonly<Record<string, number>> = { s: 1e3, m: 6e4, h: 3.6e6, d: 8.64e7 };
const ABSOLUTE =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?:(:\d\d)(?:[.,](\d{1,9}))?)? ?(?:(Z|UTC)|([+-]\d\d):?(\d\d)?)?)?$/i;

/**
 * Parses an ISO 8601 time, which is local without an offset, or a time like `10 minutes ago`.
 * @returns Unix milliseconds; undefined if the text is neither, or names a date that does not exist
 */
export function parseTime(text: string, nowMs: number): number | undefined {
  const [, amount, unit] = RELATIVE.exec(text.trim()) ?? [];
  if (unit !== undefined)
    return nowMs - Number(amount) * (UNIT_MS[unit.charAt(0).toLowerCase()] as number);
  const match = ABSOLUTE.exec(text.trim());
  if (match === null) return undefined;
  const [, date, minutes = "00:00", seconds = ":00", fraction = "", utc, hours, offset] = match;
  const clock = `${date}T${minutes}${seconds}.${fraction.padEnd(3, "0").slice(0, 3)}`;
  // `Date` would turn 30 February into a day of March.
  if (new Date(`${clock}Z`).toJSON() !== `${clock}Z`) return undefined;
  const zone = utc !== undefined ? "Z" : hours === undefined ? "" : `${hours}:${offset ?? "00"}`;
  const ms = Date.parse(clock + zone);
  return Number.isNaN(ms) ? undefined : ms;
}
