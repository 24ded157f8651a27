import { DAY_SECONDS, floorDiv, SECOND, two } from "../types/datetime.ts";

/** Instants are seconds since 1970, and offsets are seconds east of UTC. */
export interface TimeZone {
  /** The canonical spelling, as `SHOW TimeZone` returns it. */
  readonly name: string;
  offsetAt(instant: number): number;
  abbreviationAt(instant: number): string;
  /** Of an abbreviation whose offset has changed: the zone that says when a local time was. */
  readonly definedBy?: TimeZone;
}

export const fixedZone = (name: string, offset: number, abbreviation = name): TimeZone => ({
  name,
  offsetAt: () => offset,
  abbreviationAt: () => abbreviation,
});

export const UTC: TimeZone = fixedZone("UTC", 0);

/** Formats an offset as `+02`, `+05:30` or `+00:53:28`. */
export function offsetText(offset: number, separator = ":"): string {
  const size = Math.abs(offset);
  const parts = [Math.floor(size / 3600), Math.floor(size / 60) % 60, size % 60];
  const count = size % 60 !== 0 ? 3 : size % 3600 !== 0 ? 2 : 1;
  return (offset < 0 ? "-" : "+") + parts.slice(0, count).map(two).join(separator);
}

export const secondsOf = (micros: bigint): number => Number(floorDiv(micros, SECOND));

/** Converts an instant to the zone's local time. Both are microseconds since 1970. */
export const toLocal = (instant: bigint, zone: TimeZone): bigint =>
  zone === UTC ? instant : instant + BigInt(zone.offsetAt(secondsOf(instant))) * SECOND;

/**
 * Converts a local time to an instant. As in PostgreSQL, a time that a transition skips has the
 * offset from before it, and a time that occurs twice has the offset from after it.
 */
export function toInstant(local: bigint, zone: TimeZone): bigint {
  if (zone === UTC) return local;
  if (zone.definedBy !== undefined)
    return local - BigInt(zone.offsetAt(secondsOf(toInstant(local, zone.definedBy)))) * SECOND;
  const seconds = secondsOf(local);
  const after = zone.offsetAt(seconds + DAY_SECONDS);
  const isAfter = zone.offsetAt(seconds - after) === after;
  return local - BigInt(isAfter ? after : zone.offsetAt(seconds - DAY_SECONDS)) * SECOND;
}
