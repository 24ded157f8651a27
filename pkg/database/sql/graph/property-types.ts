import type { JsonObject, JsonValue } from "../../../base/index.ts";
import {
  type DateTimeValue,
  type DateValue,
  type DurationValue,
  fromStored,
  type LocalDateTimeValue,
  type LocalTimeValue,
  toJson,
  toNumber,
  type Value,
} from "../../../storage/values/index.ts";
import { roundEven } from "../functions/floats.ts";
import type { Cell } from "../types/arrays.ts";
import { DAY_MICROS } from "../types/datetime.ts";
import { packInterval } from "../types/interval.ts";
import type { SqlType } from "../types/types.ts";

const TAGGED: Readonly<Record<string, SqlType>> = {
  $float: "float8",
  $int: "int8",
  $date: "date",
  $time: "text",
  $localtime: "time",
  $datetime: "timestamptz",
  $localdatetime: "timestamp",
  $duration: "interval",
  $bytes: "bytea",
};

function tagOf(stored: JsonValue): string | undefined {
  if (stored === null || typeof stored !== "object" || Array.isArray(stored)) return undefined;
  const [tag, ...others] = Object.keys(stored);
  return others.length === 0 && tag !== undefined && /^\$[^$]/.test(tag) ? tag : undefined;
}

const isTexts = (stored: JsonValue) =>
  Array.isArray(stored) && stored.every((item) => typeof item === "string");

/** The SQL type of a stored property value; undefined for null. */
export function typeOfStored(stored: JsonValue): SqlType | undefined {
  if (stored === null) return undefined;
  if (typeof stored === "string") return "text";
  if (typeof stored === "boolean") return "bool";
  if (typeof stored === "number") return Number.isSafeInteger(stored) ? "int8" : "float8";
  if (isTexts(stored)) return "text[]";
  return TAGGED[tagOf(stored) ?? ""] ?? "jsonb";
}

/** The narrowest column type that can hold values of both types. */
export function widerType(a: SqlType | undefined, b: SqlType | undefined): SqlType | undefined {
  if (a === undefined || a === b) return b;
  if (b === undefined) return a;
  if (a === "jsonb" || b === "jsonb" || a === "text[]" || b === "text[]") return "jsonb";
  const isNumeric = [a, b].every((type) => type === "int8" || type === "float8");
  return isNumeric ? "float8" : "text";
}

/**
 * A property value does not fit its column's inferred type. The caller widens the column and
 * retries.
 */
export class ColumnTooNarrow extends Error {
  readonly label: string;
  readonly property: string;
  readonly type: SqlType;
  override readonly name = "ColumnTooNarrow";
  constructor(label: string, property: string, type: SqlType) {
    super(`The property ${property} of ${label} has values of several types`);
    this.label = label;
    this.property = property;
    this.type = type;
  }
}

/**
 * Converts a stored property value to an SQL value of the type.
 * @returns undefined if a column of that type cannot hold the value
 */
export function cellOfStored(stored: JsonValue, type: SqlType): Cell | undefined {
  if (stored === null) return null;
  if (type === "jsonb") return readableJson(stored);
  if (type === "text") return textOf(stored);
  if (typeof stored === "boolean") return type === "bool" ? (stored ? 1n : 0n) : undefined;
  if (typeof stored === "number") return cellOfNumber(stored, type);
  if (typeof stored === "string") return undefined;
  const own = typeOfStored(stored);
  if (own === "text[]") return type === own ? JSON.stringify(stored) : undefined;
  const value = fromStored(stored);
  if (type === "float8" && (own === "float8" || own === "int8")) {
    const number = toNumber(value as number);
    const isExact = own === "float8" || Number.isSafeInteger(number);
    return isExact && !Number.isNaN(number) ? number : undefined;
  }
  return own === type ? cellOfValue(value, type) : undefined;
}

function cellOfNumber(stored: number, type: SqlType): Cell | undefined {
  if (type === "float8") return stored;
  return type === "int8" && Number.isSafeInteger(stored) ? BigInt(stored) : undefined;
}

/** From 1970. Later timestamps would overflow 64-bit microseconds. */
const DAYS_MAX = 100_000_000;
const micros = (days: number, nanoOfDay: number) =>
  BigInt(days) * DAY_MICROS + BigInt(roundEven(nanoOfDay / 1000));

function cellOfValue(value: Value, type: SqlType): Cell | undefined {
  switch (type) {
    case "int8":
      return BigInt(value as bigint);
    case "bytea":
      return value as Uint8Array;
    case "date": {
      const { epochDays } = value as DateValue;
      return Math.abs(epochDays) < DAYS_MAX ? BigInt(epochDays) : undefined;
    }
    case "time":
      return micros(0, (value as LocalTimeValue).nanoOfDay);
    case "timestamp": {
      const { epochDays, nanoOfDay } = value as LocalDateTimeValue;
      return Math.abs(epochDays) < DAYS_MAX ? micros(epochDays, nanoOfDay) : undefined;
    }
    case "timestamptz": {
      const { epochDays, nanoOfDay, offsetSeconds } = value as DateTimeValue;
      if (Math.abs(epochDays) >= DAYS_MAX) return undefined;
      return micros(epochDays, nanoOfDay) - BigInt(offsetSeconds) * 1_000_000n;
    }
    case "interval": {
      const { months, days, seconds, nanoseconds } = value as DurationValue;
      const rest = BigInt(seconds) * 1_000_000n + BigInt(roundEven(nanoseconds / 1000));
      return packInterval({ months, days, micros: rest });
    }
    default:
      return undefined;
  }
}

function textOf(stored: JsonValue): string {
  if (typeof stored === "string") return stored;
  const shown = toJson(fromStored(stored), "readable");
  return typeof shown === "string" ? shown : JSON.stringify(shown);
}

const readableJson = (stored: JsonValue) => JSON.stringify(toJson(fromStored(stored), "readable"));

/**
 * Returns all properties of a node or edge as plain JSON without type tags, like the HTTP API's
 * `readable` format.
 */
export function readableMap(stored: JsonObject): string {
  const shown: [string, JsonValue][] = Object.entries(stored).map(([key, item]) => [
    key.startsWith("$$") ? key.slice(1) : key,
    toJson(fromStored(item as JsonValue), "readable"),
  ]);
  return JSON.stringify(Object.fromEntries(shown));
}
