import { ValueError } from "../error.ts";
import { Float, fraction } from "../numbers.ts";
import {
  isMap,
  kindOf,
  type Temporal,
  typeName,
  type Value,
  type ValueKind,
  type ValueMap,
} from "../value.ts";
import { checkDays, NANOS_PER_SECOND, SECONDS_PER_DAY } from "./calendar.ts";
import { DurationValue, durationOf } from "./duration.ts";
import {
  CLOCK_FIELDS,
  clockFromFields,
  DATE_FIELDS,
  dateFromFields,
  integerField,
} from "./fields.ts";
import {
  DateTimeValue,
  DateValue,
  type Instant,
  LocalDateTimeValue,
  LocalTimeValue,
  TimeValue,
} from "./instants.ts";
import {
  parseDate,
  parseDateTime,
  parseDuration,
  parseLocalDateTime,
  parseLocalTime,
  parseTime,
} from "./parse.ts";
import { offsetText } from "./zone.ts";
import { atZone, inZone, normalised, utcOf, zoneText } from "./zoned.ts";

/** Each is undefined if the type lacks it. The zone is an offset or a name. */
export interface TemporalComponents {
  readonly days: number | undefined;
  readonly nanos: number | undefined;
  readonly zone: string | undefined;
}

export function partsOf(value: Instant): TemporalComponents {
  return {
    days: "epochDays" in value ? value.epochDays : undefined,
    nanos: "nanoOfDay" in value ? value.nanoOfDay : undefined,
    zone:
      value.kind === "datetime"
        ? zoneText(value)
        : value.kind === "time"
          ? offsetText(value.offsetSeconds)
          : undefined,
  };
}

type InstantKind = Instant["kind"];

const HAS_DATE: ReadonlySet<ValueKind> = new Set(["date", "localdatetime", "datetime"]);
const HAS_CLOCK: ReadonlySet<ValueKind> = new Set([
  "time",
  "localtime",
  "localdatetime",
  "datetime",
]);
const HAS_ZONE: ReadonlySet<ValueKind> = new Set(["time", "datetime"]);

/**
 * Implements `date(…)`, `time(…)`, `localtime(…)`, `datetime(…)`, `localdatetime(…)` and
 * `duration(…)` for a string, a map of fields or another temporal value. Returns null if the
 * argument or any field is null.
 * @param now the statement's timestamp, used when the map has only a time zone
 * @throws ValueError
 */
export function constructTemporal(
  kind: Temporal["kind"],
  argument: Value,
  now: DateTimeValue,
): Temporal | null {
  if (argument === null) return null;
  if (typeof argument === "string") return parseTemporal(kind, argument);
  if (isMap(argument)) {
    for (const item of argument.values()) if (item === null) return null;
    return kind === "duration" ? durationFromFields(argument) : fromFields(kind, argument, now);
  }
  if (argument instanceof DurationValue && kind === "duration") return argument;
  if (kind !== "duration" && isInstant(argument)) return convert(kind, argument);
  throw new ValueError(
    "TYPE",
    `${kind}() takes a string, a map or a temporal value, not ${typeName(argument)}`,
  );
}

export function isInstant(value: Value): value is Instant {
  const kind: ValueKind = kindOf(value);
  return HAS_DATE.has(kind) || HAS_CLOCK.has(kind);
}

export function parseTemporal(kind: Temporal["kind"], text: string): Temporal {
  switch (kind) {
    case "date":
      return parseDate(text);
    case "time":
      return parseTime(text);
    case "localtime":
      return parseLocalTime(text);
    case "datetime":
      return parseDateTime(text);
    case "localdatetime":
      return parseLocalDateTime(text);
    case "duration":
      return parseDuration(text);
  }
}

/**
 * Converts between temporal types. A missing time defaults to midnight, and a missing zone to UTC.
 */
function convert(kind: InstantKind, value: Instant): Instant {
  if (value.kind === kind) return value;
  const { days, nanos, zone = "Z" } = partsOf(value);
  if (HAS_DATE.has(kind) && days === undefined)
    throw new ValueError("ARGUMENT", `${kind}() needs a date, and a ${typeName(value)} has none`);
  if (!HAS_DATE.has(kind) && nanos === undefined)
    throw new ValueError("ARGUMENT", `${kind}() needs a time, and a ${typeName(value)} has none`);
  if (kind === "time" && value.kind === "datetime")
    return new TimeValue(value.nanoOfDay, value.offsetSeconds);
  return assemble(kind, days ?? 0, nanos ?? 0, zone);
}

export function assemble(kind: InstantKind, days: number, nanos: number, zone: string): Instant {
  switch (kind) {
    case "date":
      return new DateValue(days);
    case "localtime":
      return new LocalTimeValue(nanos);
    case "localdatetime":
      return new LocalDateTimeValue(days, nanos);
    case "datetime":
      return atZone(days, nanos, zone);
    case "time":
      return new TimeValue(nanos, atZone(days, nanos, zone).offsetSeconds);
  }
}

/** Rejects unknown fields, so that a default cannot hide a typo. */
export function checkFields(kind: InstantKind, fields: ValueMap, more: readonly string[]): void {
  const known: string[] = [...more];
  if (HAS_DATE.has(kind)) known.push(...DATE_FIELDS);
  if (HAS_CLOCK.has(kind)) known.push(...CLOCK_FIELDS);
  if (HAS_ZONE.has(kind)) known.push("timezone");
  for (const name of fields.keys())
    if (!known.includes(name))
      throw new ValueError("ARGUMENT", `${kind} has no '${name}'; it has ${known.join(", ")}`);
}

function sourcesOf(kind: InstantKind): readonly string[] {
  if (!HAS_CLOCK.has(kind)) return ["date"];
  if (!HAS_DATE.has(kind)) return ["time"];
  const epoch = kind === "datetime" ? ["epochSeconds", "epochMillis"] : [];
  return ["date", "time", "datetime", ...epoch];
}

function fromFields(kind: InstantKind, fields: ValueMap, now: DateTimeValue): Instant {
  const onlyZone = fields.size === 1 && fields.has("timezone");
  checkFields(kind, fields, onlyZone ? ["timezone"] : sourcesOf(kind));
  const zone = zoneField(fields);
  if (onlyZone && zone !== undefined) {
    const { days, nanos } = utcOf(now);
    return convert(kind, inZone(days, nanos, zone));
  }
  const epoch = epochSource(fields);
  const whole = epoch ?? source(fields, "datetime");
  const dateSource = whole ?? source(fields, "date");
  const clockSource = whole ?? source(fields, "time");
  const days = HAS_DATE.has(kind)
    ? dateFromFields(fields, dateSource && partOf(dateSource, "days"))
    : ((clockSource && partsOf(clockSource).days) ?? 0);
  const clockBase =
    clockSource && (whole ? (partsOf(whole).nanos ?? 0) : partOf(clockSource, "nanos"));
  const nanos = HAS_CLOCK.has(kind) ? clockFromFields(fields, clockBase) : 0;
  const from = clockSource && partsOf(clockSource).zone;
  const value = assemble(kind, days, nanos, from ?? zone ?? "Z");
  return from !== undefined && zone !== undefined && HAS_ZONE.has(kind)
    ? toZone(value as TimeValue | DateTimeValue, days, zone)
    : value;
}

/** Converts to another zone, keeping the instant. */
function toZone(value: TimeValue | DateTimeValue, days: number, zone: string): Instant {
  if (value.kind === "datetime") {
    const utc = utcOf(value);
    return inZone(utc.days, utc.nanos, zone);
  }
  const utc = normalised(days, value.nanoOfDay - value.offsetSeconds * NANOS_PER_SECOND);
  const moved = inZone(utc.days, utc.nanos, zone);
  return new TimeValue(moved.nanoOfDay, moved.offsetSeconds);
}

export function zoneField(fields: ValueMap): string | undefined {
  const zone = fields.get("timezone");
  if (zone === undefined || typeof zone === "string") return zone;
  throw new ValueError("TYPE", "timezone must be a string, such as 'Europe/Stockholm' or '+01:00'");
}

function source(fields: ValueMap, name: string): Instant | undefined {
  const value = fields.get(name);
  if (value === undefined || isInstant(value)) return value;
  throw new ValueError("TYPE", `${name} must be a date or time, not ${typeName(value)}`);
}

function partOf(value: Instant, part: "days" | "nanos"): number {
  const found = partsOf(value)[part];
  if (found !== undefined) return found;
  throw new ValueError(
    "ARGUMENT",
    `a ${typeName(value)} has no ${part === "days" ? "date" : "time"}`,
  );
}

function epochSource(fields: ValueMap): DateTimeValue | undefined {
  const limit = Number.MAX_SAFE_INTEGER;
  const seconds = integerField(fields, "epochSeconds", -limit, limit);
  if (seconds !== undefined) return datetimeOfEpoch(seconds);
  const millis = integerField(fields, "epochMillis", -limit, limit);
  if (millis === undefined) return undefined;
  const whole = Math.floor(millis / 1000);
  return datetimeOfEpoch(whole, (millis - whole * 1000) * 1_000_000);
}

/** Creates a UTC datetime from seconds and nanoseconds since the Unix epoch. */
export function datetimeOfEpoch(seconds: number, nanoseconds = 0): DateTimeValue {
  const days = Math.floor(seconds / SECONDS_PER_DAY);
  const rest = (seconds - days * SECONDS_PER_DAY) * NANOS_PER_SECOND + nanoseconds;
  const at = normalised(days, rest);
  return new DateTimeValue(checkDays(at.days), at.nanos, 0);
}

/** Maps each duration field to the component it adds to and its multiplier. */
const DURATION_FIELDS: ReadonlyMap<
  string,
  readonly ["months" | "days" | "seconds" | "nanoseconds", bigint]
> = new Map([
  ["years", ["months", 12n]],
  ["quarters", ["months", 3n]],
  ["months", ["months", 1n]],
  ["weeks", ["days", 7n]],
  ["days", ["days", 1n]],
  ["hours", ["seconds", 3600n]],
  ["minutes", ["seconds", 60n]],
  ["seconds", ["seconds", 1n]],
  ["milliseconds", ["nanoseconds", 1_000_000n]],
  ["microseconds", ["nanoseconds", 1000n]],
  ["nanoseconds", ["nanoseconds", 1n]],
]);

function durationFromFields(fields: ValueMap): DurationValue {
  const parts = [...fields].map(([name, value]) => {
    const unit = DURATION_FIELDS.get(name);
    if (unit === undefined)
      throw new ValueError(
        "ARGUMENT",
        `duration has no '${name}'; it has ${[...DURATION_FIELDS.keys()].join(", ")}`,
      );
    if (typeof value !== "number" && typeof value !== "bigint" && !(value instanceof Float))
      throw new ValueError("TYPE", `${name} must be a number`);
    return { unit, size: fraction(value) };
  });
  const scale = parts.reduce(
    // biome-ignore lint/complexity/useMathMinMax: Math.max throws for a bigint
    (most, { size }) => (size.denominator > most ? size.denominator : most),
    1n,
  );
  const sums = { months: 0n, days: 0n, seconds: 0n, nanoseconds: 0n };
  for (const { unit, size } of parts)
    sums[unit[0]] += (unit[1] * size.numerator * scale) / size.denominator;
  return durationOf(sums, scale);
}
