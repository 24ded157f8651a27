import { SqlError, unsupported } from "../errors.js";
import { type Cell, type Item, packItems, unpackItems } from "./arrays.js";
import { dateText, parseTime, parseTimestamp, splitMicros, timestampText } from "./datetime.js";
import type { Encoding } from "./encodings.js";
import { intervalText, packInterval, parseInterval, timeText, unpackInterval } from "./interval.js";
import { jsonbText, parseJson } from "./json.js";
import {
  checkInteger,
  floatText,
  invalidInput,
  numericText,
  parseFloatText,
  parseInteger,
  realText,
} from "./numbers.js";
import { type BaseType, elementOf, isArray, type SqlType } from "./types.js";

export type { Cell } from "./arrays.js";

/** The session state that text conversion needs: the encoding, OID names and the current time. */
export interface TextContext {
  /** The client encoding. */
  readonly encoding: Encoding;
  nameOf(type: BaseType, oid: number): string;
  /**
   * Returns the OID of the named object, for a type such as `regclass`.
   * @throws SqlError if no object has the name
   */
  oidOf(type: BaseType, name: string): number;
  /** The current time, in microseconds since 1970. */
  readonly now: bigint;
}

/**
 * Formats a value in PostgreSQL's text format.
 * @throws SqlError `22003` if an integer has overflowed its type
 */
export function toText(cell: Exclude<Cell, null>, type: SqlType, context: TextContext): string {
  if (isArray(type)) return arrayText(cell as string, elementOf(type), context);
  switch (type) {
    case "bool":
      return Number(cell) === 0 ? "f" : "t";
    case "int2":
    case "int4":
    case "int8":
      return String(checkInteger(cell as bigint, type));
    case "float8":
      return floatText(Number(cell));
    case "float4":
      return realText(Number(cell));
    case "numeric":
      return numericText(cell as number | bigint);
    case "date":
      return dateText(Number(cell));
    case "timestamp":
      return timestampText(cell as bigint);
    case "timestamptz":
      return timestampText(cell as bigint, "+00");
    case "time":
      return timeText(cell as bigint);
    case "interval":
      return intervalText(unpackInterval(cell as string));
    case "jsonb":
      return jsonbText(parseJson(cell as string));
    case "bytea":
      return `\\x${Buffer.from(cell as Uint8Array).toString("hex")}`;
    case "regclass":
    case "regtype":
    case "regproc":
    case "regnamespace":
    case "regrole":
      return context.nameOf(type, Number(cell));
    default:
      return String(cell);
  }
}

/**
 * Parses a value in PostgreSQL's text format.
 * @throws SqlError if the string is not a valid value of the type
 */
export function fromText(text: string, type: SqlType, context: TextContext): Exclude<Cell, null> {
  if (isArray(type)) return arrayFromText(text, elementOf(type), context);
  switch (type) {
    case "bool":
      return boolFrom(text);
    case "int2":
    case "int4":
    case "int8":
      return parseInteger(text, type);
    case "float4":
    case "float8":
      return notNaN(parseFloatText(text, type === "float4" ? "real" : "double precision"));
    case "numeric":
      return numericFrom(text);
    case "date":
      return BigInt(splitMicros(parseTimestamp(text, "date", context.now).micros).days);
    case "timestamp":
      return parseTimestamp(text, "timestamp", context.now).micros;
    case "timestamptz": {
      const { micros, offsetSeconds = 0 } = parseTimestamp(text, type, context.now);
      return micros - BigInt(offsetSeconds) * 1_000_000n;
    }
    case "time":
      return parseTime(text);
    case "interval":
      return packInterval(parseInterval(text));
    case "json":
      parseJson(text);
      return text;
    case "jsonb":
      return JSON.stringify(parseJson(text));
    case "bytea":
      return bytesFrom(text);
    case "uuid":
      return uuidFrom(text);
    case "oid":
    case "regclass":
    case "regtype":
    case "regproc":
    case "regnamespace":
    case "regrole":
      return oidFrom(text, type, context);
    default:
      return text;
  }
}

function oidFrom(text: string, type: BaseType, context: TextContext): bigint {
  if (/^\s*\d+\s*$/.test(text)) return BigInt(text);
  if (type === "oid") throw invalidInput(text, "oid");
  return BigInt(context.oidOf(type, text));
}

/** Accepts PostgreSQL's boolean spellings and their unambiguous prefixes. */
function boolFrom(text: string): bigint {
  const input = text.trim().toLowerCase();
  if (input === "1" || input === "on") return 1n;
  if (input === "0" || input === "off" || input === "of") return 0n;
  if (input !== "" && ("true".startsWith(input) || "yes".startsWith(input))) return 1n;
  if (input !== "" && ("false".startsWith(input) || "no".startsWith(input))) return 0n;
  throw invalidInput(text, "boolean");
}

function numericFrom(text: string): bigint | number {
  const value = notNaN(parseFloatText(text, "numeric"));
  if (!/^\s*[+-]?\d+\s*$/.test(text)) return value;
  const integer = BigInt(text.trim().replace("+", ""));
  return BigInt.asIntN(64, integer) === integer ? integer : value;
}

/** Rejects NaN, which SQLite would turn into NULL. */
export function notNaN(value: number): number {
  if (Number.isNaN(value)) throw unsupported("NaN");
  return value;
}

/**
 * Parses the `bytea` escape format, where a backslash is doubled or precedes three octal digits.
 */
function escapedBytes(text: string): Uint8Array {
  const parts = text.split(/(\\\\|\\[0-3][0-7]{2})/).map((part, at) => {
    if (at % 2 === 1)
      return part === "\\\\" ? Buffer.from("\\") : Buffer.of(Number.parseInt(part.slice(1), 8));
    if (part.includes("\\")) throw new SqlError("22P02", "invalid input syntax for type bytea");
    return Buffer.from(part);
  });
  return Buffer.concat(parts);
}

function bytesFrom(text: string): Uint8Array {
  if (!text.startsWith("\\x")) return escapedBytes(text);
  if (!/^\\x([0-9a-f]{2})*$/i.test(text))
    throw new SqlError("22023", "invalid hexadecimal data for type bytea");
  return Buffer.from(text.slice(2), "hex");
}

function uuidFrom(text: string): string {
  const digits = text.trim().toLowerCase().replace(/[{}-]/g, "");
  if (!/^[0-9a-f]{32}$/.test(digits)) throw invalidInput(text, "uuid");
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, "$1-$2-$3-$4-$5");
}

function arrayText(json: string, type: BaseType, context: TextContext): string {
  const write = (item: Item): string => {
    if (item === null) return "NULL";
    if (Array.isArray(item)) return `{${item.map(write).join(",")}}`;
    const text = toText(item as string, type, context);
    const isPlain = text !== "" && !/[\s{},"\\]/.test(text) && text.toUpperCase() !== "NULL";
    return isPlain ? text : `"${text.replace(/(["\\])/g, "\\$1")}"`;
  };
  return `{${unpackItems(json, type).map(write).join(",")}}`;
}

function arrayFromText(text: string, type: BaseType, context: TextContext): string {
  const invalid = () => new SqlError("22P02", `malformed array literal: "${text}"`);
  const tokens = text.trim().match(/[{},]|"(?:\\[\s\S]|[^"\\])*"|(?:\\[\s\S]|[^{},"\\])+/g) ?? [];
  let at = 0;
  const read = (): Item => {
    const token = tokens[at]?.trim();
    at += 1;
    if (token === undefined || token === "," || token === "}") throw invalid();
    if (token === "{") return readItems();
    if (token.toUpperCase() === "NULL") return null;
    const content = token.startsWith('"') ? token.slice(1, -1) : token;
    return fromText(content.replace(/\\([\s\S])/g, "$1"), type, context);
  };
  const readItems = (): Item[] => {
    const items: Item[] = [];
    if (tokens[at] === "}") {
      at += 1;
      return items;
    }
    for (;;) {
      items.push(read());
      const next = tokens[at];
      at += 1;
      if (next === "}") return items;
      if (next !== ",") throw invalid();
    }
  };
  if (tokens[0] !== "{") throw invalid();
  const items = read();
  if (at !== tokens.length) throw invalid();
  return packItems(items as readonly Item[]);
}
