import { SqlError } from "../errors.ts";
import type { StoredLiteral } from "../parser/stored-literal.ts";
import type { TextStyle } from "../settings/text-style.ts";
import { parseDate, parseTime, parseTimestamp } from "../temporal/datetime-input.ts";
import { dateText, timestampText, timestamptzText } from "../temporal/datetime-output.ts";
import { parseInterval } from "../temporal/interval-input.ts";
import { intervalText } from "../temporal/interval-output.ts";
import { arrayText, parseArray } from "./array-text.ts";
import { type Cell, packItems, unpackItems } from "./arrays.ts";
import { toName, toSingleByte } from "./characters.ts";
import { timeText } from "./datetime.ts";
import type { Encoding } from "./encodings.ts";
import { packInterval, unpackInterval } from "./interval.ts";
import { checkEscapes, checkJson, readJson, toJsonb } from "./json.ts";
import {
  checkInteger,
  floatText,
  invalidInput,
  parseFloatText,
  parseInteger,
  realText,
} from "./numbers.ts";
import { numericText, parseNumeric } from "./numeric.ts";
import { escapedByteaText, roundedFloatText } from "./styled-text.ts";
import { type BaseType, elementOf, isArray, type SqlType } from "./types.ts";

export type { Cell } from "./arrays.ts";

/** The session state that text conversion needs: its settings, OID names and the current time. */
export interface TextContext {
  readonly encoding: Encoding;
  readonly style: TextStyle;
  /** Whether a compiled statement counts the memory of every concatenation, which slows it down. */
  readonly metersConcatenation?: boolean;
  /** Present during DDL. @returns whether the literal is new, and so is read in `style` */
  readonly observeStoredLiteral?: (literal: StoredLiteral, text: string, type: SqlType) => boolean;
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
  if (isArray(type)) {
    const element = elementOf(type);
    return arrayText(unpackItems(cell as string, element), (one) => toText(one, element, context));
  }
  switch (type) {
    case "bool":
      return Number(cell) === 0 ? "f" : "t";
    case "int2":
    case "int4":
    case "int8":
      return String(checkInteger(cell as bigint, type));
    case "float8":
    case "float4":
      return styledFloatText(Number(cell), type, context.style);
    case "numeric":
      return numericText(cell as string);
    case "date":
      return dateText(cell as bigint, context.style);
    case "timestamp":
      return timestampText(cell as bigint, context.style);
    case "timestamptz":
      return timestamptzText(cell as bigint, context.style);
    case "time":
      return timeText(cell as bigint);
    case "interval":
      return intervalText(unpackInterval(cell as string), context.style.intervalStyle);
    case "jsonb":
      return toJsonb(cell as string);
    case "bytea":
      if (context.style.byteaOutput === "escape") return escapedByteaText(cell as Uint8Array);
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

function styledFloatText(value: number, type: "float4" | "float8", style: TextStyle): string {
  const { extraFloatDigits } = style;
  if (extraFloatDigits > 0 || !Number.isFinite(value))
    return type === "float8" ? floatText(value) : realText(value);
  return type === "float8"
    ? roundedFloatText(value, 15 + extraFloatDigits)
    : roundedFloatText(Math.fround(value), 6 + extraFloatDigits);
}

/**
 * Parses a value in PostgreSQL's text format.
 * @throws SqlError if the string is not a valid value of the type
 */
export function fromText(text: string, type: SqlType, context: TextContext): Exclude<Cell, null> {
  if (isArray(type))
    return packItems(parseArray(text, (element) => fromText(element, elementOf(type), context)));
  switch (type) {
    case "bool":
      return boolFrom(text);
    case "int2":
    case "int4":
    case "int8":
      return parseInteger(text, type);
    case "float4":
    case "float8":
      return parseFloatText(text, type);
    case "numeric":
      return parseNumeric(text);
    case "date":
      return parseDate(text, context);
    case "timestamp":
    case "timestamptz":
      return parseTimestamp(text, type === "timestamptz", context);
    case "time":
      return parseTime(text, context);
    case "interval":
      return packInterval(parseInterval(text, context.style.intervalStyle));
    case "json":
      return checkJson(text);
    case "jsonb":
      // Reading checks the range of the numbers and the depth.
      readJson(checkEscapes(checkJson(text)));
      return text;
    case "name":
      return toName(text);
    case "char":
      return toSingleByte(text);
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
  if (type === "oid" && /^\s*[+-]\d+\s*$/.test(text)) return signedOid(BigInt(text.trim()));
  if (type === "oid") throw invalidInput(text, "oid");
  return BigInt(context.oidOf(type, text));
}

/** A negative `integer` is reinterpreted. */
function signedOid(value: bigint): bigint {
  if (value >= -(2n ** 31n) && value < 2n ** 32n) return BigInt.asUintN(32, value);
  throw new SqlError("22003", `value "${value}" is out of range for type oid`);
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
  if (!/^\\x(?:[0-9a-f]{2}|[ \t\r\n])*$/i.test(text))
    throw new SqlError("22023", "invalid hexadecimal data for type bytea");
  return Buffer.from(text.slice(2).replace(/\s/g, ""), "hex");
}

function uuidFrom(text: string): string {
  const inner = text.trim().replace(/^\{(.*)\}$/, "$1");
  if (!/^(?:[0-9a-f]{4}-?){7}[0-9a-f]{4}$/i.test(inner)) throw invalidInput(text, "uuid");
  const digits = inner.toLowerCase().replaceAll("-", "");
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, "$1-$2-$3-$4-$5");
}
