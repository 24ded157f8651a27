import { NANOS_PER_SECOND, SECONDS_PER_DAY } from "./calendar.ts";
import { DateTimeValue } from "./instants.ts";
import { offsetText, parseOffset, resolveLocal, zoneName, zoneOffsetAt } from "./zone.ts";

/**
 * Creates a datetime from a local date and time in a zone.
 * @param zone an offset or a name
 * @param preferred the offset to use in a daylight saving overlap
 */
export function atZone(
  epochDays: number,
  nanoOfDay: number,
  zone: string,
  preferred?: number,
): DateTimeValue {
  const fixed = parseOffset(zone);
  if (fixed !== undefined) return new DateTimeValue(epochDays, nanoOfDay, fixed);
  const name = zoneName(zone);
  const seconds = Math.floor(nanoOfDay / NANOS_PER_SECOND);
  const { offsetSeconds, shiftSeconds } = resolveLocal(
    name,
    epochDays * SECONDS_PER_DAY + seconds,
    preferred,
  );
  const { days, nanos } = normalised(epochDays, nanoOfDay + shiftSeconds * NANOS_PER_SECOND);
  return new DateTimeValue(days, nanos, offsetSeconds, name);
}

/** Normalizes a day count and a nanosecond offset, so that the nanoseconds lie within one day. */
export function normalised(
  epochDays: number,
  nanos: number,
): { readonly days: number; readonly nanos: number } {
  const perDay = SECONDS_PER_DAY * NANOS_PER_SECOND;
  const days = Math.floor(nanos / perDay);
  return { days: epochDays + days, nanos: nanos - days * perDay };
}

/** Converts a UTC instant to a datetime in `zone`, which is an offset or a name. */
export function inZone(utcDays: number, utcNanoOfDay: number, zone: string): DateTimeValue {
  const fixed = parseOffset(zone);
  const seconds = utcDays * SECONDS_PER_DAY + Math.floor(utcNanoOfDay / NANOS_PER_SECOND);
  const name = fixed === undefined ? zoneName(zone) : null;
  const offset = fixed ?? zoneOffsetAt(name ?? zone, seconds);
  const { days, nanos } = normalised(utcDays, utcNanoOfDay + offset * NANOS_PER_SECOND);
  return new DateTimeValue(days, nanos, offset, name);
}

/** Converts a datetime to UTC, as epoch days and nanosecond of day. */
export function utcOf({ epochDays, nanoOfDay, offsetSeconds }: DateTimeValue) {
  return normalised(epochDays, nanoOfDay - offsetSeconds * NANOS_PER_SECOND);
}

/** The zone's name, or the formatted offset if it has none. */
export function zoneText({ zone, offsetSeconds }: DateTimeValue): string {
  return zone ?? offsetText(offsetSeconds);
}
