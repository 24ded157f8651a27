/** `apoc.date.convertFormat`: named ISO formats, and the numeric fields of Java's date patterns. */

import { parseTemporal, scalarToString } from "../../../storage/values/index.ts";
import { badArgument } from "./config.ts";

/** Converts from the `toString` form of a datetime, `2026-05-01T10:00:00+02:00[Europe/Paris]`. */
type Format = (text: string) => string;

const whole: Format = (text) => text;
const withoutZone: Format = (text) => text.replace(/\[.*\]$/, "");
const withoutOffset: Format = (text) => withoutZone(text).replace(/(T.*?)(Z|[+-][\d:]+)$/, "$1");
const dateOnly: Format = (text) => text.slice(0, text.indexOf("T"));

const NAMED: ReadonlyMap<string, Format> = new Map([
  ["iso_zoned_date_time", whole],
  ["iso_date_time", whole],
  ["iso_offset_date_time", withoutZone],
  ["iso_local_date_time", withoutOffset],
  ["iso_local_date", dateOnly],
  ["iso_date", dateOnly],
  ["date", dateOnly],
]);

/** Each field of a pattern is at the same offset in this template as in an ISO string. */
const TEMPLATE = "yyyy-MM-ddTHH:mm:ss.SSS";
const EPOCH = "1970-01-01T00:00:00.000";
const FIELDS = ["yyyy", "MM", "dd", "HH", "mm", "ss", "SSS"];

/** A field with its offset in the template, or literal text. */
interface Token {
  readonly text: string;
  readonly offset?: number;
}

function tokensOf(pattern: string): readonly Token[] {
  return (pattern.match(/'[^']*'|([a-zA-Z])\1*|./gs) ?? []).map((text) => {
    if (FIELDS.includes(text)) return { text, offset: TEMPLATE.indexOf(text) };
    if (text.length > 1 && text.startsWith("'")) return { text: text.slice(1, -1) || "'" };
    if (!/[a-zA-Z'[\]{}#]/.test(text)) return { text };
    const known = `${[...NAMED.keys()].join(", ")}, or a pattern of ${FIELDS.join(", ")}`;
    throw badArgument(`Unsupported format ${JSON.stringify(pattern)}: use ${known}`);
  });
}

function toIso(input: string, pattern: string): string {
  const mismatch = () =>
    badArgument(`${JSON.stringify(input)} does not have the format ${JSON.stringify(pattern)}`);
  let [iso, at] = [EPOCH, 0];
  for (const { text, offset } of tokensOf(pattern)) {
    const part = input.slice(at, at + text.length);
    at += text.length;
    if (offset === undefined ? part !== text : !/^\d+$/.test(part)) throw mismatch();
    if (offset !== undefined) iso = iso.slice(0, offset) + part + iso.slice(offset + text.length);
  }
  if (at !== input.length) throw mismatch();
  return iso;
}

function fromIso(iso: string, pattern: string): string {
  const local = withoutOffset(iso);
  if (!/^\d{4}-/.test(local)) throw badArgument("yyyy can express only the years 0 to 9999");
  const full = `${local}${local.includes(".") ? "" : "."}000`;
  return tokensOf(pattern)
    .map(({ text, offset }) =>
      offset === undefined ? text : full.slice(offset, offset + text.length),
    )
    .join("");
}

export function convertFormat(input: string, from: string, to: string): string {
  const text = NAMED.has(from.toLowerCase()) ? input : toIso(input, from);
  const iso = scalarToString(parseTemporal("datetime", text)) as string;
  return NAMED.get(to.toLowerCase())?.(iso) ?? fromIso(iso, to);
}
