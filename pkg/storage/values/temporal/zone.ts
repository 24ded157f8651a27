import { ValueError } from "../error.ts";
import { SECONDS_PER_DAY } from "./calendar.ts";

const OFFSET_SECONDS_MAX = 18 * 3600;
const OFFSET = /^([+-])(\d{2}):?(?:(\d{2})(?::?(\d{2}))?)?$/;

/**
 * Parses `Z`, `+01`, `+0100`, `+01:00` or `+01:00:30` into seconds. Returns undefined for anything
 * else.
 */
export function parseOffset(text: string): number | undefined {
  if (text === "Z" || text === "z") return 0;
  const parts = OFFSET.exec(text);
  if (parts === null || text.endsWith(":")) return undefined;
  const [, sign, hours, minutes = "0", seconds = "0"] = parts;
  if (Number(minutes) > 59 || Number(seconds) > 59) return undefined;
  const size = Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds);
  if (size > OFFSET_SECONDS_MAX) return undefined;
  return sign === "-" && size > 0 ? -size : size;
}

export function offsetText(offsetSeconds: number): string {
  if (offsetSeconds === 0) return "Z";
  const size = Math.abs(offsetSeconds);
  const two = (number: number) => String(number).padStart(2, "0");
  const seconds = size % 60 === 0 ? "" : `:${two(size % 60)}`;
  return `${offsetSeconds < 0 ? "-" : "+"}${two(Math.floor(size / 3600))}:${two(Math.floor(size / 60) % 60)}${seconds}`;
}

/** The UTC offsets of one named zone. They are cached, because each lookup costs microseconds. */
class Zone {
  readonly #format: Intl.DateTimeFormat;
  readonly #cache = new Map<number, number>();

  constructor(name: string) {
    this.#format = new Intl.DateTimeFormat("en-US", {
      timeZone: name,
      timeZoneName: "longOffset",
      hour: "2-digit",
    });
  }

  offsetAt(epochSeconds: number): number {
    const at = epochSeconds < WHOLE_MINUTES ? epochSeconds : epochSeconds - (epochSeconds % 60);
    const known = this.#cache.get(at);
    if (known !== undefined) return known;
    const offset = this.#read(at);
    if (this.#cache.size >= OFFSET_CACHE_MAX) this.#cache.clear();
    this.#cache.set(at, offset);
    return offset;
  }

  #read(epochSeconds: number): number {
    const text = this.#format.format(withinDates(epochSeconds) * 1000);
    return parseOffset(text.slice(text.lastIndexOf("GMT") + 3)) ?? 0;
  }
}

/**
 * 1973-01-01 in epoch seconds. Every later change of a zone's UTC offset falls on a whole minute,
 * so offsets after this date are cached per minute.
 */
const WHOLE_MINUTES = 94_694_400;
const OFFSET_CACHE_MAX = 4096;
const ZONE_CACHE_MAX = 1024;
const SECONDS_PER_ERA = 146_097 * SECONDS_PER_DAY;
const DATE_SECONDS_MAX = 8.64e12;

/**
 * Shifts a time into the range of `Date`, which ends in the year 275760. Zone rules repeat every
 * 400 years.
 */
function withinDates(epochSeconds: number): number {
  if (Math.abs(epochSeconds) <= DATE_SECONDS_MAX) return epochSeconds;
  const excess = Math.abs(epochSeconds) - DATE_SECONDS_MAX;
  const shift = Math.ceil(excess / SECONDS_PER_ERA) * SECONDS_PER_ERA;
  return epochSeconds > 0 ? epochSeconds - shift : epochSeconds + shift;
}

const zones = new Map<string, Zone>();
let spellings: ReadonlyMap<string, string> | undefined;

/**
 * Returns the zone name in its canonical case. A space stands for an underscore.
 * @throws ValueError `ARGUMENT` for an unknown zone
 */
export function zoneName(given: string): string {
  const name = given.replaceAll(" ", "_");
  zoneOf(name);
  spellings ??= new Map(
    Intl.supportedValuesOf("timeZone").map((zone) => [zone.toLowerCase(), zone]),
  );
  return spellings.get(name.toLowerCase()) ?? name;
}

function zoneOf(name: string): Zone {
  const known = zones.get(name);
  if (known !== undefined) return known;
  let zone: Zone;
  try {
    zone = new Zone(name);
  } catch {
    throw new ValueError(
      "ARGUMENT",
      `unknown time zone '${name.slice(0, 100)}': use a name such as 'Europe/Stockholm' or an offset such as '+01:00'`,
    );
  }
  if (zones.size >= ZONE_CACHE_MAX) zones.clear();
  zones.set(name, zone);
  return zone;
}

export function zoneOffsetAt(name: string, epochSeconds: number): number {
  return zoneOf(name).offsetAt(epochSeconds);
}

/**
 * Resolves a local time in a zone. In a daylight saving overlap, the earlier instant wins unless
 * `preferred` selects the other. In a gap, the time moves forward by the length of the gap.
 * @param localSeconds the local time in epoch seconds, as if it were UTC
 * @returns the offset, and the seconds by which the local time moves
 */
export function resolveLocal(
  name: string,
  localSeconds: number,
  preferred?: number,
): { readonly offsetSeconds: number; readonly shiftSeconds: number } {
  const before = zoneOffsetAt(name, localSeconds - SECONDS_PER_DAY);
  const after = zoneOffsetAt(name, localSeconds + SECONDS_PER_DAY);
  const valid = (offset: number) => zoneOffsetAt(name, localSeconds - offset) === offset;
  if (preferred !== undefined && valid(preferred))
    return { offsetSeconds: preferred, shiftSeconds: 0 };
  if (valid(before)) return { offsetSeconds: before, shiftSeconds: 0 };
  if (valid(after)) return { offsetSeconds: after, shiftSeconds: 0 };
  const offset = zoneOffsetAt(name, localSeconds - before);
  return { offsetSeconds: offset, shiftSeconds: offset - before };
}
