import { types } from "node:util";
import { asBuffer } from "../base/bytes.ts";
import { invalid } from "./errors.ts";

/** A stored value. An integer is a `bigint` only beyond ±(2^53 - 1). */
export type SqlValue = null | number | bigint | string | Buffer;
export type Row = Record<string, SqlValue>;
/** As in better-sqlite3: a `number` is bound as REAL, a `bigint` as INTEGER, undefined as NULL. */
export type SqlParam = SqlValue | Uint8Array | undefined;
export type SqlParams = readonly SqlParam[] | Readonly<Record<string, SqlParam>>;

/** JSON text, or the bytes of `pack`. */
export type Packed = string | Uint8Array;

/** The bytes of the large values that `pack` has met. */
interface Attachment {
  readonly parts: Uint8Array[];
  length: number;
}

/** The first byte of a value with an attachment. No JSON parser accepts it. */
export const PACKED_MARK = 0;
const ATTACHED_LENGTH_MIN = 1024;
const SAFE_MAX = BigInt(Number.MAX_SAFE_INTEGER);
const SAFE_MIN = -SAFE_MAX;
const DEPTH_MAX = 100;

export function narrow<T>(value: T): T | number {
  const isSafe = typeof value === "bigint" && value <= SAFE_MAX && value >= SAFE_MIN;
  return isSafe ? Number(value) : value;
}

/** The copy has its own memory. `Buffer.from` would put a small blob into a shared pool. */
export function copyBlob(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}

export function isPlainObject(value: unknown): value is Record<string, unknown> {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

function mapValues<T>(object: object, map: (value: unknown, key: string) => T): Record<string, T> {
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [key, map(value, key)]));
}

function typeName(value: unknown): string {
  return typeof value === "object" ? (value?.constructor?.name ?? "object") : typeof value;
}

/** @throws ReplicationError `INVALID` for a value that SQLite cannot bind */
export function checkParams(params: unknown = [], check = checkParam): SqlParams {
  if (Array.isArray(params)) return params.map(check);
  if (isPlainObject(params)) return mapValues(params, check);
  throw invalid("params must be an array, or an object of named parameters");
}

/**
 * Like `checkParams`, for a statement that runs later or in another thread. The caller may reuse a
 * buffer, and a message would copy the whole buffer of which a blob is a slice.
 */
export function copyParams(params: unknown): SqlParams {
  return checkParams(params, (value, key) =>
    types.isUint8Array(value) ? copyBlob(value) : checkParam(value, key),
  );
}

function checkParam(value: unknown, key: number | string): SqlParam {
  if (typeof value === "number") return value;
  // UTF-8 has no lone surrogate, so every way of logging the string must replace it alike.
  if (typeof value === "string") return value.toWellFormed();
  if (value === null || value === undefined) return null;
  if (types.isUint8Array(value)) return value;
  if (typeof value === "bigint" && BigInt.asIntN(64, value) === value) return value;
  const problem = typeof value === "bigint" ? "exceeds 64 bits" : `has type ${typeName(value)}`;
  throw invalid(
    `params[${JSON.stringify(key)}] ${problem}; SQLite binds numbers, strings, bigints, buffers and null`,
  );
}

/**
 * JSON with bigints, buffers, undefined and all numbers, each written as `{"$":[tag,value]}`.
 * @throws ReplicationError `INVALID` for any other value that JSON would change
 */
export function stringify(value: unknown): string {
  return JSON.stringify(tagged(value, 0));
}

/**
 * Like `stringify`, but blobs and texts from 1 KiB are attached as bytes, which spares them base64 and
 * escapes. If there are any, the result is `PACKED_MARK`, the JSON, a newline and the attachment.
 */
export function pack(value: unknown): string | Buffer {
  const attachment: Attachment = { parts: [], length: 0 };
  const json = JSON.stringify(tagged(value, 0, attachment));
  if (attachment.length === 0) return json;
  return Buffer.concat([Buffer.from(`\0${json}\n`), ...attachment.parts]);
}

/** Also reads plain JSON. The result shares no memory with the argument. */
export function unpack(packed: Packed): unknown {
  if (typeof packed === "string") return parse(packed);
  const bytes = asBuffer(packed);
  if (bytes[0] !== PACKED_MARK) return parse(bytes.toString());
  const end = bytes.indexOf("\n");
  return untagged(JSON.parse(bytes.toString("utf8", 1, end)), bytes.subarray(end + 1));
}

function attach(tag: "bytes" | "text", bytes: Uint8Array, attachment: Attachment): unknown {
  const start = attachment.length;
  attachment.parts.push(bytes);
  attachment.length += bytes.length;
  return { $: [tag, start, attachment.length] };
}

function tagged(value: unknown, depth: number, attachment?: Attachment): unknown {
  if (typeof value === "string") {
    // UTF-8 cannot represent a lone surrogate.
    const isAttached = attachment && value.length >= ATTACHED_LENGTH_MIN && value.isWellFormed();
    return isAttached ? attach("text", Buffer.from(value), attachment) : value;
  }
  if (typeof value === "boolean" || value === null) return value;
  if (typeof value === "number") {
    if (Object.is(value, -0)) return { $: ["number", "-0"] };
    return Number.isFinite(value) ? value : { $: ["number", String(value)] };
  }
  if (depth > DEPTH_MAX) throw invalid(`a value is circular or deeper than ${DEPTH_MAX} levels`);
  if (Array.isArray(value)) return value.map((item) => tagged(item, depth + 1, attachment));
  if (typeof value === "bigint") return { $: ["bigint", String(value)] };
  if (value === undefined) return { $: ["undefined"] };
  if (types.isUint8Array(value)) {
    if (attachment && value.length >= ATTACHED_LENGTH_MIN)
      return attach("bytes", value, attachment);
    return { $: ["blob", asBuffer(value).toString("base64")] };
  }
  if (!isPlainObject(value)) {
    throw invalid(`type ${typeName(value)} cannot be replicated: use JSON, bigints and buffers`);
  }
  const object = mapValues(value, (item) => tagged(item, depth + 1, attachment));
  return "$" in object ? { $: ["object", Object.entries(object)] } : object;
}

export function parse(text: string): unknown {
  const value: unknown = JSON.parse(text);
  return text.includes('{"$":') ? untagged(value) : value;
}

function untagged(value: unknown, attached?: Buffer): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => untagged(item, attached));
  if (!("$" in value)) return mapValues(value, (item) => untagged(item, attached));
  const [tag, content] = value.$ as [string, string];
  if (tag === "number") return Number(content);
  if (tag === "bigint") return BigInt(content);
  if (tag === "blob") return Buffer.from(content, "base64");
  if (attached && (tag === "text" || tag === "bytes")) {
    const [, start, end] = value.$ as [string, number, number];
    const bytes = attached.subarray(start, end);
    // A view would be unaligned, and would keep its neighbours alive.
    return tag === "text" ? bytes.toString() : copyBlob(bytes);
  }
  return tag === "object" ? Object.fromEntries(untagged(content, attached) as []) : undefined;
}
