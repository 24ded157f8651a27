import { ValueError, zoneOffsetAt } from "../../../storage/values/index.ts";
import { SqlError } from "../errors.ts";
import { DAY_SECONDS } from "../types/datetime.ts";
import { parsePosixZone } from "./posix-zone.ts";
import { offsetText, type TimeZone, UTC } from "./time-zone.ts";
import { ZONE_TABLE } from "./zone-table.ts";

/** An abbreviation stands for an offset from `start` on. */
interface AbbreviationUse {
  readonly name: string;
  readonly offset: number;
  readonly start: number;
}

let table: ReadonlyMap<string, readonly [name: string, line: string]> | undefined;

function tableEntry(name: string): readonly [name: string, line: string] | undefined {
  table ??= new Map(
    ZONE_TABLE.split("\n").flatMap((line) =>
      (line.split(" ")[0] as string).split("|").map((one) => [one.toLowerCase(), [one, line]]),
    ),
  );
  return table.get(name.toLowerCase());
}

export function abbreviationUses(zone: string): readonly AbbreviationUse[] {
  const uses = tableEntry(zone)?.[1].split(" ").slice(1) ?? [];
  return uses.map((use) => {
    const [name = "", offset, start = Number.NEGATIVE_INFINITY] = use.split(",");
    return { name, offset: Number(offset), start: Number(start) };
  });
}

function databaseZone(given: string): TimeZone | undefined {
  const known = tableEntry(given)?.[0];
  // Node.js may know newer zones than the table. Its names without a slash, such as BST for Dhaka,
  // are not in the IANA database.
  if (known === undefined && !/^[a-z]+\/[\w/+-]+$/i.test(given)) return undefined;
  const name = known ?? given;
  try {
    zoneOffsetAt(name, 0);
  } catch (error) {
    if (error instanceof ValueError) return undefined;
    throw error;
  }
  const uses = abbreviationUses(name);
  const offsetAt = (instant: number): number => {
    // Lookups are expensive and cached, so ask for the bounds of the day first.
    const midnight = Math.floor(instant / DAY_SECONDS) * DAY_SECONDS;
    const offset = zoneOffsetAt(name, midnight);
    return offset === zoneOffsetAt(name, midnight + DAY_SECONDS)
      ? offset
      : zoneOffsetAt(name, instant);
  };
  const abbreviationAt = (instant: number): string => {
    const offset = offsetAt(instant);
    const use = uses.findLast((one) => one.offset === offset && one.start <= instant);
    return use?.name || (offset % 60 === 0 ? offsetText(offset, "") : "LMT");
  };
  return { name, offsetAt, abbreviationAt };
}

const ZONES_CACHED_MAX = 1_024;
const ZONE_NAME_CHARS_MAX = 255;
const zones = new Map<string, TimeZone>();

/** Finds a zone by its IANA name or POSIX specification, in any case. */
export function findZone(name: string): TimeZone | undefined {
  if (name === "UTC") return UTC;
  if (name.length > ZONE_NAME_CHARS_MAX) return undefined;
  const zone = zones.get(name) ?? databaseZone(name) ?? parsePosixZone(name.toUpperCase());
  if (zones.size >= ZONES_CACHED_MAX) zones.clear();
  if (zone !== undefined) zones.set(name, zone);
  return zone;
}

export const unknownZone = (name: string): SqlError =>
  new SqlError("22023", `time zone "${name}" not recognized`, {
    hint: "use an IANA name such as Europe/Berlin",
  });
