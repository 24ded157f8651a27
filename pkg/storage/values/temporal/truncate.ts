import { ValueError } from "../error.ts";
import type { Value, ValueMap } from "../value.ts";
import { civilOf, dayOfWeek, daysOf, weekOf, weekYearStart } from "./calendar.ts";
import { assemble, checkFields, isInstant, partsOf, zoneField } from "./construct.ts";
import { clockFromFields, dateFromFields, quarterStart } from "./fields.ts";
import type { Instant } from "./instants.ts";

const DATE_UNITS: Readonly<Record<string, (days: number) => number>> = {
  millennium: (days) => yearStart(days, 1000),
  century: (days) => yearStart(days, 100),
  decade: (days) => yearStart(days, 10),
  year: (days) => yearStart(days, 1),
  weekYear: (days) => weekYearStart(weekOf(days).weekYear),
  quarter: quarterStart,
  month: (days) => days - civilOf(days).day + 1,
  week: (days) => days - dayOfWeek(days) + 1,
  day: (days) => days,
};

const yearStart = (days: number, years: number) =>
  daysOf(Math.floor(civilOf(days).year / years) * years, 1, 1);

/** The length of each time-of-day unit, in nanoseconds. */
const CLOCK_UNITS: Readonly<Record<string, number>> = {
  hour: 3_600_000_000_000,
  minute: 60_000_000_000,
  second: 1_000_000_000,
  millisecond: 1_000_000,
  microsecond: 1000,
};

/**
 * Implements `date.truncate(unit, value, fields)` and its equivalents for the other types:
 * truncates to the unit, then sets the given fields. A `timezone` field keeps the local time and
 * changes the instant.
 * @throws ValueError
 */
export function truncateTemporal(
  kind: Instant["kind"],
  unit: string,
  value: Value,
  fields: ValueMap,
): Instant | null {
  if (value === null) return null;
  if (!isInstant(value)) throw new ValueError("TYPE", `${kind}.truncate() takes a date or time`);
  const { days, nanos, zone } = partsOf(value);
  const hasDate = kind !== "time" && kind !== "localtime";
  if (hasDate && days === undefined)
    throw new ValueError("ARGUMENT", `${kind}.truncate() takes a value with a date`);
  const truncated = truncateParts(kind, unit, days ?? 0, nanos ?? 0);
  checkFields(kind, fields, []);
  const date = hasDate ? dateFromFields(fields, truncated.days) : truncated.days;
  const clock =
    kind === "date"
      ? 0
      : clockFromFields(withCoarser(fields, unit, truncated.nanos), truncated.nanos);
  return assemble(kind, date, clock, zoneField(fields) ?? zone ?? "Z");
}

function truncateParts(kind: Instant["kind"], unit: string, days: number, nanos: number) {
  const ofDate = Object.hasOwn(DATE_UNITS, unit) ? DATE_UNITS[unit] : undefined;
  const size = Object.hasOwn(CLOCK_UNITS, unit) ? CLOCK_UNITS[unit] : undefined;
  const hasDate = kind !== "time" && kind !== "localtime";
  if (ofDate !== undefined && (hasDate || unit === "day")) return { days: ofDate(days), nanos: 0 };
  if (size !== undefined && kind !== "date") return { days, nanos: nanos - (nanos % size) };
  const units = [
    ...(hasDate ? Object.keys(DATE_UNITS) : ["day"]),
    ...(kind === "date" ? [] : Object.keys(CLOCK_UNITS)),
  ];
  throw new ValueError(
    "ARGUMENT",
    `${kind}.truncate() takes ${units.join(", ")}, not '${unit.slice(0, 40)}'`,
  );
}

/**
 * Copies the value's millisecond or microsecond component into the fields that are set after
 * truncation. Setting a finer field would otherwise reset that component to 0. For example,
 * truncating to milliseconds with `nanosecond: 2` must keep the milliseconds.
 */
function withCoarser(fields: ValueMap, unit: string, nanos: number): ValueMap {
  if (unit === "millisecond" && (fields.has("microsecond") || fields.has("nanosecond")))
    return new Map([["millisecond", Math.floor(nanos / 1_000_000) % 1000], ...fields]);
  if (unit === "microsecond" && fields.has("nanosecond"))
    return new Map([["microsecond", Math.floor(nanos / 1000) % 1_000_000], ...fields]);
  return fields;
}
