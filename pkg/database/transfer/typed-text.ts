/** Property values as text with a declared type, as in CSV and GraphML. Values are in the stored form. */
import type { JsonObject, JsonValue } from "../../base/index.ts";
import { ValueError } from "../../storage/values/error.ts";
import { constructPoint } from "../../storage/values/geometry.ts";
import type { Temporal, Value } from "../../storage/values/index.ts";
import { float, integer } from "../../storage/values/numbers.ts";
import { PointValue } from "../../storage/values/point.ts";
import { fromStored, toStored } from "../../storage/values/stored.ts";
import { parseTemporal } from "../../storage/values/temporal/construct.ts";
import { withSeconds } from "../../storage/values/temporal/instants.ts";
import { TEMPORAL_KINDS } from "../../storage/values/value.ts";
import { type Decimal, NULL_MARKER, normalizeNumber, plainInteger } from "./csv/numbers.ts";
import { RecordError, shown } from "./errors.ts";

const TYPES = ["string", "long", "double", "boolean", "point", "json", ...TEMPORAL_KINDS] as const;

/** The types of `neo4j-admin`, and `json` for a value in the stored form. */
export type TextType = (typeof TYPES)[number];

const SYNONYMS: Readonly<Record<string, TextType>> = {
  int: "long",
  integer: "long",
  short: "long",
  byte: "long",
  float: "double",
  bool: "boolean",
  char: "string",
};

export function textTypeNamed(given: string): TextType | undefined {
  const name = given.toLowerCase();
  return Object.hasOwn(SYNONYMS, name) ? SYNONYMS[name] : TYPES.find((one) => one === name);
}

export const typeName = (type: string): string =>
  type === "long" ? "integer" : type === "double" ? "float" : type;

export const ASSUMED_UTC = "values without a time zone are read as UTC";

export interface TextStyle {
  readonly decimal?: Decimal | undefined;
  readonly dateOrder?: "dmy" | "mdy" | undefined;
  /** The zone of a `datetime` or `time` that has none. */
  readonly timezone?: string | undefined;
  /** Called for a value that is read as UTC, because neither it nor `timezone` names a zone. */
  readonly onAssumedUtc?: ((type: "datetime" | "time") => void) | undefined;
  readonly crs?: string | undefined;
  /** A `date` may be written as its midnight, as pandas does in JSON. */
  readonly allowsMidnight?: boolean;
}

/**
 * @returns null for a blank value or a null marker, unless the type is `string`
 * @throws RecordError
 */
export function parseText(given: string, type: TextType, style: TextStyle): JsonValue {
  if (type === "string") return given;
  const plain = type === "long" ? plainInteger(given) : undefined;
  if (plain !== undefined) return plain;
  const text = given.trim();
  if (text === "" || NULL_MARKER.test(text)) return null;
  try {
    return toStored(parseValue(text, type, style));
  } catch (error) {
    if (!(error instanceof ValueError || error instanceof SyntaxError)) throw error;
    throw new RecordError(`${shown(text)} is not a valid ${type}: ${error.message}`);
  }
}

function parseValue(text: string, type: Exclude<TextType, "string">, style: TextStyle): Value {
  if (type === "long") return parseInteger(text, style.decimal);
  if (type === "double") return parseDouble(text, style.decimal);
  if (type === "json") return fromStored(JSON.parse(text));
  if (type === "point") return parsePoint(text, style.crs);
  if (type !== "boolean") return parseInstant(text, type, style);
  if (/^(true|t|yes|y|1|false|f|no|n|0)$/i.test(text)) return /^[ty1]/i.test(text);
  throw new RecordError(`${shown(text)} is neither true nor false`);
}

function parseInteger(text: string, decimal: Decimal | undefined): Value {
  const readings = (decimal === undefined ? ([".", ","] as const) : [decimal]).flatMap(
    (one) => normalizeNumber(text, one)?.replace(/\.0+$/, "") ?? [],
  );
  if (new Set(readings).size > 1)
    throw new RecordError(`${shown(text)} is ambiguous: name the decimal separator with --decimal`);
  if (/^-?\d+$/.test(readings[0] ?? "")) return integer(BigInt(readings[0] as string));
  throw new RecordError(`${shown(text)} is not an integer`);
}

function parseDouble(text: string, decimal: Decimal = "."): Value {
  const [, sign, word] = /^([-+]?)(inf|infinity|nan)$/i.exec(text) ?? [];
  if (word !== undefined) return /nan/i.test(word) ? Number.NaN : Number(`${sign}Infinity`);
  const number = Number(normalizeNumber(text.replace(/^(-?\d+)\.$/, "$1"), decimal));
  if (Number.isFinite(number)) return float(number);
  throw new RecordError(`${shown(text)} is not a number with the decimal separator "${decimal}"`);
}

/** Reads `{latitude: 1.5, longitude: 2, crs: 'wgs-84'}`. */
function parsePoint(text: string, crs: string | undefined): Value {
  const fields = new Map<string, Value>();
  for (const pair of text.replace(/^\{|\}$/g, "").split(",")) {
    const [name = "", value = ""] = pair
      .split(":")
      .map((one) => one.trim().replace(/^['"]|['"]$/g, ""));
    if (name.toLowerCase() === "crs") fields.set("crs", value);
    else if (value !== "null") fields.set(name.toLowerCase(), value === "" ? value : Number(value));
  }
  if (crs !== undefined && !fields.has("crs") && !fields.has("srid")) fields.set("crs", crs);
  return constructPoint(fields);
}

function parseInstant(text: string, type: Temporal["kind"], style: TextStyle): Value {
  if (type === "duration") return parseTemporal(type, text);
  if (type === "date" && style.allowsMidnight) text = text.replace(/T00:00:00(\.0+)?Z?$/, "");
  const iso = type.includes("date")
    ? isoDate(text, style.dateOrder).replace(/^(\S+) (?=\d)/, "$1T")
    : isoTime(text);
  const hasZone = (type.includes("date") ? /[Z\]]$|T.*[-+]\d/ : /[Z\]]$|[-+]\d/).test(iso);
  const { timezone } = style;
  if (hasZone) return parseTemporal(type, iso);
  if (timezone !== undefined)
    return parseTemporal(type, /^[-+Z]/.test(timezone) ? iso + timezone : `${iso}[${timezone}]`);
  const value = parseTemporal(type, iso);
  if (type === "datetime" || type === "time") style.onAssumedUtc?.(type);
  return value;
}

/** Rewrites `9:05` and `9:05 PM` as ISO 8601. */
function isoTime(text: string): string {
  const [, hour, rest, half] = /^(0?[1-9]|1[0-2])(:[\d:.]+)\s*([ap])\.?m\.?$/i.exec(text) ?? [];
  const time =
    half === undefined ? text : `${(Number(hour) % 12) + (/p/i.test(half) ? 12 : 0)}${rest}`;
  return time.replace(/^\d:/, "0$&");
}

/**
 * Rewrites a leading date such as `31.01.2026` or `2026/1/31` as ISO 8601.
 * @throws RecordError if the order of day and month is unknown
 */
export function isoDate(text: string, order: TextStyle["dateOrder"]): string {
  const [, first = "", mark, second = "", third = "", rest] =
    /^(\d{1,2}|\d{4})([-./])(\d{1,2})\2(\d{4}|\d{1,2})((?:[ T].*)?)$/.exec(text) ?? [];
  if (rest === undefined) return text;
  const join = (year: string, month: string, day: string) =>
    `${year}-${month.padStart(2, "0")}-${day.padStart(2, "0")}${rest.slice(0, 1)}${isoTime(rest.slice(1).trim())}`;
  if (first.length === 4) return join(first, second, third);
  if (third.length < 4)
    throw new RecordError(`${shown(text)} is ambiguous: write the year with four digits`);
  const known = order ?? (mark === "." ? "dmy" : undefined);
  if (known !== undefined)
    return known === "dmy" ? join(third, second, first) : join(third, first, second);
  throw new RecordError(`${shown(text)} is ambiguous: pass --date-order dmy or --date-order mdy`);
}

/** The inverse of `parseText`. */
export function toText(value: JsonValue): readonly [type: TextType, text: string] {
  if (typeof value === "string")
    return /\p{Cs}|\0/u.test(value) ? asJson(value) : ["string", value];
  if (typeof value === "boolean") return ["boolean", String(value)];
  if (typeof value === "number")
    return [Number.isSafeInteger(value) ? "long" : "double", String(value)];
  const [[tag, content] = [], other] = Object.entries(value ?? {}) as [string, JsonValue][];
  if (Array.isArray(value) || other !== undefined) return asJson(value);
  if (tag === "$int") return ["long", String(content)];
  if (tag === "$float") return ["double", String(content).replace(/^-?\d+$/, "$&.0")];
  const point = tag === "$point" ? fromStored(value as JsonObject) : undefined;
  if (point instanceof PointValue) {
    const { x, y, z, system } = point;
    return ["point", `{x:${x},y:${y},${z === null ? "" : `z:${z},`}crs:'${system.name}'}`];
  }
  const temporal = TEMPORAL_KINDS.find((one) => tag === `$${one}`);
  return temporal === undefined ? asJson(value) : [temporal, withSeconds(String(content))];
}

export const asJson = (value: JsonValue): readonly [TextType, string] => [
  "json",
  JSON.stringify(value),
];
