import { parseInterval } from "../temporal/interval-input.ts";
import { offsetText, type TimeZone } from "../temporal/time-zone.ts";
import { findZone } from "../temporal/zone-names.ts";
import { SECOND } from "../types/datetime.ts";
import { invalidValue } from "./parameter.ts";

const FORMATS: readonly (readonly [RegExp, string])[] = [
  [/^iso$/, "ISO"],
  [/^sql$/, "SQL"],
  [/^postgres/, "Postgres"],
  [/^german$/, "German"],
];

const ORDERS: readonly (readonly [RegExp, string])[] = [
  [/^ymd$/, "YMD"],
  [/^(dmy$|euro)/, "DMY"],
  [/^(mdy$|us$|noneuro)/, "MDY"],
];

/** A value may name the output format, the field order or both. The other one is kept. */
export function canonicalDateStyle(value: string, current: string): string {
  const words =
    value.trim() === ""
      ? []
      : value
          .toLowerCase()
          .trim()
          .split(/\s*,\s*/);
  const known = [...FORMATS, ...ORDERS, [/^default$/]] as const;
  const stray = words.find((word) => !known.some(([pattern]) => pattern.test(word)));
  if (stray !== undefined)
    throw invalidValue("DateStyle", value, `Unrecognized key word: "${stray}".`);
  const [format, order] = [FORMATS, ORDERS].map((choices) => {
    const chosen = choices.filter(([pattern]) => words.some((word) => pattern.test(word)));
    if (chosen.length > 1) throw invalidValue("DateStyle", value, "The key words conflict.");
    return chosen[0]?.[1];
  });
  const [keptFormat, keptOrder] = (words.includes("default") ? "ISO, MDY" : current).split(", ");
  return `${format ?? keptFormat}, ${order ?? (format === "German" ? "DMY" : keptOrder)}`;
}

/** The POSIX specification of a fixed offset, such as `<+02>-02`. */
function offsetZone(offset: number): TimeZone | undefined {
  const east = offsetText(offset);
  return findZone(`<${east}>${offset < 0 ? "+" : "-"}${east.slice(1)}`);
}

function zoneOfValue(value: string): TimeZone | undefined {
  const interval = /^interval\s*'([^']*)'$/i.exec(value)?.[1];
  if (interval !== undefined) {
    const { months, days, micros } = parseInterval(interval, "postgres");
    return months === 0 && days === 0 ? offsetZone(Number(micros / SECOND)) : undefined;
  }
  if (/^\s*[+-]?(\d+\.?\d*|\.\d+)$/.test(value))
    return offsetZone(Math.trunc(Number(value) * 3600));
  return findZone(/^z$/i.test(value) ? "UTC" : value);
}

/** Accepts a zone name, a POSIX specification, hours east of UTC, or `INTERVAL '…'`. */
export function canonicalTimeZone(value: string): string {
  const zone = zoneOfValue(value);
  if (zone !== undefined) return zone.name;
  throw invalidValue("TimeZone", value, "Use an IANA name such as Europe/Berlin.");
}
