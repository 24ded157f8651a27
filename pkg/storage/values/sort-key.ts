import { compareUtf8 } from "../../base/index.ts";
import { averageSeconds, TYPE_RANKS } from "./compare.ts";
import { Float, type Integer } from "./numbers.ts";
import { NANOS_PER_SECOND } from "./temporal/calendar.ts";
import { utcOf } from "./temporal/zoned.ts";
import { isList, isMap, kindOf, type Value } from "./value.ts";

/**
 * An order-preserving encoding for range indexes: keys compare bytewise as `order` compares the
 * values. The first byte is the type, so each type occupies one key range.
 */
export function sortKey(value: Value): Buffer {
  const parts: Buffer[] = [];
  write(value, parts);
  return parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts);
}

/**
 * Range indexes truncate sort keys to this many bytes, so an index scan must recheck each match
 * against the full value.
 */
export const SORT_KEY_BYTES_KEPT = 128;

/** The beginning of a value's sort key, as a string that compares like it. Statistics keep these. */
export const sampleKey = (value: Value): string =>
  sortKey(value).toString("latin1", 0, SORT_KEY_BYTES_KEPT);

/** Terminates a string or list. It sorts before any byte that could continue one. */
const END = Buffer.of(0);

function write(value: Value, parts: Buffer[]): void {
  parts.push(Buffer.of(TYPE_RANKS[kindOf(value)] + 1));
  if (value === null) return;
  if (typeof value === "string") text(value, parts);
  else if (typeof value === "boolean") parts.push(Buffer.of(value ? 1 : 0));
  else if (typeof value === "number" || typeof value === "bigint") number(value, parts);
  else if (value instanceof Float) number(value.value, parts);
  else if (value instanceof Uint8Array) parts.push(escaped(Buffer.from(value)), END, END);
  else if (isList(value)) {
    for (const item of value) write(item, parts);
    parts.push(END);
  } else if (isMap(value)) {
    const keys = [...value.keys()].sort(compareUtf8);
    parts.push(double(keys.length));
    for (const key of keys) text(key, parts);
    for (const key of keys) write(value.get(key) as Value, parts);
  } else structured(value, parts);
}

function structured(value: Exclude<Extract<Value, { kind: string }>, Float>, parts: Buffer[]) {
  switch (value.kind) {
    case "date":
      return parts.push(double(value.epochDays));
    case "localtime":
      return parts.push(double(value.nanoOfDay));
    case "localdatetime":
      return parts.push(double(value.epochDays), double(value.nanoOfDay));
    case "time": {
      const utc = value.nanoOfDay - value.offsetSeconds * NANOS_PER_SECOND;
      return parts.push(double(utc), double(value.offsetSeconds));
    }
    case "datetime": {
      const { days, nanos } = utcOf(value);
      parts.push(double(days), double(nanos), double(value.offsetSeconds));
      return text(value.zone ?? "", parts);
    }
    case "duration": {
      const { nanoseconds, months, days } = value;
      parts.push(wide(averageSeconds(value)));
      return parts.push(double(nanoseconds), double(months), double(days));
    }
    case "point":
      return parts.push(...[value.srid, value.x, value.y, value.z ?? 0].map(double));
    case "node":
    case "edge":
      return text(value.id, parts);
    case "path":
      write(value.nodes, parts);
      return write(value.edges, parts);
  }
}

/**
 * Flips the sign bit, or all bits of a negative number, so that the bytes sort numerically with NaN
 * last.
 */
function double(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(8);
  bytes.writeDoubleBE(value === 0 ? 0 : value);
  if ((bytes[0] as number) < 0x80) bytes[0] = (bytes[0] as number) | 0x80;
  else for (let at = 0; at < 8; at += 1) bytes[at] = ~(bytes[at] as number) & 0xff;
  return bytes;
}

/**
 * Encodes a number as the largest double not above it, followed by the difference. The difference
 * orders INTEGERs that are too large for a double to represent exactly.
 */
function number(value: Integer, parts: Buffer[]): void {
  let base = Number(value);
  if (typeof value === "bigint" && BigInt(base) > value) base = below(base);
  const rest = typeof value === "bigint" ? Number(value - BigInt(base)) : 0;
  const tail = Buffer.allocUnsafe(2);
  tail.writeUInt16BE(rest);
  parts.push(double(base), tail);
}

/** Returns the next smaller double. */
function below(value: number): number {
  const bits = new BigInt64Array(new Float64Array([value]).buffer);
  bits[0] = (bits[0] as bigint) + (value > 0 ? -1n : 1n);
  return new Float64Array(bits.buffer)[0] as number;
}

const BIAS = 2n ** 127n;

function wide(value: bigint): Buffer {
  return Buffer.from((value + BIAS).toString(16).padStart(32, "0"), "hex");
}

function text(value: string, parts: Buffer[]): void {
  parts.push(escaped(/[\ud800-\udfff]/.test(value) ? units(value) : Buffer.from(value)), END, END);
}

/** Escapes each zero byte as 0x00 0xff, to distinguish it from the terminator. */
function escaped(bytes: Buffer): Buffer {
  if (!bytes.includes(0)) return bytes;
  const found: number[] = [];
  for (const byte of bytes) {
    found.push(byte);
    if (byte === 0) found.push(0xff);
  }
  return Buffer.from(found);
}

/**
 * Encodes a string as UTF-8, except that each UTF-16 surrogate is encoded separately and sorts
 * above all other characters. The bytes then sort as `compareUtf8` orders strings, even with
 * unpaired surrogates.
 */
function units(value: string): Buffer {
  const parts: Buffer[] = [];
  for (const part of value.split(/([\ud800-\udfff])/)) {
    const unit = part.length === 1 ? part.charCodeAt(0) - 0xd800 : -1;
    if (unit >= 0 && unit < 0x800)
      parts.push(Buffer.of(0xf0, 0x80 | (unit >> 6), 0x80 | (unit & 0x3f)));
    else parts.push(Buffer.from(part));
  }
  return Buffer.concat(parts);
}
