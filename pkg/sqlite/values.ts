import { types } from "node:util";
import { invalid } from "./errors.js";

/** A stored value. An integer is a `bigint` only beyond ±(2^53 - 1). */
export type SqlValue = null | number | bigint | string | Buffer;
export type Row = Record<string, SqlValue>;
/** As in better-sqlite3: a `number` is bound as REAL, a `bigint` as INTEGER, undefined as NULL. */
export type SqlParam = SqlValue | Uint8Array | undefined;
export type SqlParams = readonly SqlParam[] | Readonly<Record<string, SqlParam>>;

const SAFE_MAX = BigInt(Number.MAX_SAFE_INTEGER);
const SAFE_MIN = -SAFE_MAX;
const DEPTH_MAX = 100;
const LONE_SURROGATE = /\p{Surrogate}/gu;

export function narrow<T>(value: T): T | number {
  const isSafe = typeof value === "bigint" && value <= SAFE_MAX && value >= SAFE_MIN;
  return isSafe ? Number(value) : value;
}

/** better-sqlite3 12 and 13 store different bytes for a lone surrogate. */
export function wellFormed(text: string): string {
  return text.replace(LONE_SURROGATE, "\ufffd");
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
export function checkParams(params: unknown = []): SqlParams {
  if (Array.isArray(params)) return params.map(checkParam);
  if (isPlainObject(params)) return mapValues(params, checkParam);
  throw invalid("params must be an array, or an object of named parameters");
}

function checkParam(value: unknown, key: number | string): SqlParam {
  if (typeof value === "number") return value;
  if (typeof value === "string") return wellFormed(value);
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

function tagged(value: unknown, depth: number): unknown {
  if (typeof value === "string" || typeof value === "boolean" || value === null) return value;
  if (typeof value === "number") {
    if (Object.is(value, -0)) return { $: ["number", "-0"] };
    return Number.isFinite(value) ? value : { $: ["number", String(value)] };
  }
  if (depth > DEPTH_MAX) throw invalid(`a value is circular or deeper than ${DEPTH_MAX} levels`);
  if (Array.isArray(value)) return value.map((item) => tagged(item, depth + 1));
  if (typeof value === "bigint") return { $: ["bigint", String(value)] };
  if (value === undefined) return { $: ["undefined"] };
  if (types.isUint8Array(value)) {
    const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
    return { $: ["blob", bytes.toString("base64")] };
  }
  if (!isPlainObject(value)) {
    throw invalid(`type ${typeName(value)} cannot be replicated: use JSON, bigints and buffers`);
  }
  const object = mapValues(value, (item) => tagged(item, depth + 1));
  return "$" in object ? { $: ["object", Object.entries(object)] } : object;
}

export function parse(text: string): unknown {
  const value: unknown = JSON.parse(text);
  return text.includes('{"$":') ? untagged(value) : value;
}

function untagged(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(untagged);
  if (!("$" in value)) return mapValues(value, untagged);
  const [tag, content] = value.$ as [string, string];
  if (tag === "number") return Number(content);
  if (tag === "bigint") return BigInt(content);
  if (tag === "blob") return Buffer.from(content, "base64");
  return tag === "object" ? Object.fromEntries(untagged(content) as []) : undefined;
}
