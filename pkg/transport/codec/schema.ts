import { isSafeCount, type JsonValue } from "../../base/index.ts";
import type { PeerPayload } from "../../replication/ports/index.ts";
import { ByteCursor } from "./byte-cursor.ts";
import type { ByteWriter } from "./byte-writer.ts";
import { CodecError } from "./codec-error.ts";
import { MessageType, messageName } from "./codes.ts";
import { type ExactValue, parseExact } from "./exact-json.ts";
import { type Literal, literal } from "./literal.ts";
import { toSafeJson } from "./open-json.ts";

/**
 * How large integers are decoded: `safe` rejects those beyond 2^53 - 1; `exact`, for tools, returns
 * them as `bigint`.
 */
export type Integers = "safe" | "exact";
type FieldKind = "count" | "integer" | "nanoseconds" | "text" | "flag";
interface Field {
  readonly name: string;
  /** The field's name in error messages, in the form `message.field`. */
  readonly where: string;
  /**
   * The pre-encoded bytes that precede the field's value: `{"name":` for a message's first field,
   * and `,"name":` for the others. They are constant because the first field is never optional.
   */
  readonly before: Literal;
  readonly kind: FieldKind;
  readonly optional: boolean;
}

const U64_MAX = 2n ** 64n - 1n;
const I64_MIN = -(2n ** 63n);
const I64_MAX = 2n ** 63n - 1n;
const DECIMAL = /^(0|-?[1-9][0-9]{0,18})$/;
const EXTRA = literal(',"x":');
const TRUE = literal("true");
const FALSE = literal("false");
/**
 * Matches a JSON object of simple strings, small integers and log positions. `JSON.parse` reads such
 * an object losslessly, so the slower exact parser is not needed.
 */
const SIMPLE_OBJECT =
  /^\{(?:"[a-z]{1,16}":(?:"[\w.-]{0,128}"|0|[1-9]\d{0,14}|\[[1-9]\d{0,14},[1-9]\d{0,14}\]|true|false|null)(?:,(?=")|(?=\}))){1,16}\}$/;

/** Parses a list of `name:kind` fields in wire order; `?` marks an optional field. */
function schema(type: number, text: string): readonly [number, readonly Field[]] {
  const fields = text.split(" ").map((item, at) => {
    const [written = "", kind = ""] = item.split(":");
    const name = written.replace("?", "");
    const where = `${messageName(type)}.${name}`;
    const before = literal(`${at === 0 ? "{" : ","}"${name}":`);
    return { name, where, before, kind: kind as FieldKind, optional: name !== written };
  });
  return [type, fields];
}

const SCHEMAS: ReadonlyMap<number, readonly Field[]> = new Map([
  schema(
    MessageType.voteRequest,
    "term:count candidate_id:text last_log_index:count last_log_term:count",
  ),
  schema(MessageType.voteResponse, "term:count vote_granted:flag voter_id:text"),
  schema(
    MessageType.appendEntriesResponse,
    "term:count success:flag match_index:count conflict_index?:count conflict_term?:count responder_id:text",
  ),
  schema(MessageType.walBatchResponse, "AckedPosition:count ReceivedPosition:count"),
  schema(MessageType.heartbeat, "NodeID:text Role:text WALPosition:count Timestamp:nanoseconds"),
  schema(MessageType.heartbeatResponse, "NodeID:text Role:text WALPosition:count Lag:integer"),
  schema(MessageType.fence, "Reason:text RequestID:text"),
  schema(MessageType.fenceResponse, "Fenced:flag"),
  schema(MessageType.promote, "Reason:text"),
  schema(MessageType.promoteResponse, "Ready:flag"),
]);

export function hasSchema(type: number): boolean {
  return SCHEMAS.has(type);
}

/**
 * Matches keys as Go's JSON decoder does: case-insensitively, in any order, the last duplicate
 * wins.
 */
export function foldKeys(value: ExactValue, where: string): Map<string, ExactValue> {
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    throw new CodecError("WRONG_SHAPE", `${where} must be an object`, where);
  }
  const folded = new Map<string, ExactValue>();
  for (const key of Object.keys(value)) folded.set(key.toLowerCase(), value[key] as ExactValue);
  return folded;
}

export function toCount(value: ExactValue | undefined, where: string, integers: Integers): number {
  if (value === undefined || value === null) return 0;
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
  if (typeof value === "bigint" && value > 0n) {
    if (integers === "exact" && value <= U64_MAX) return value as unknown as number;
    const text = `${where} is beyond 2^53 - 1: ${value}`;
    throw new CodecError("UNSAFE_INTEGER", text, where);
  }
  throw new CodecError("WRONG_SHAPE", `${where} must be a non-negative integer`, where);
}

export function toNanoseconds(value: ExactValue | undefined, where: string): string {
  if (value === undefined || value === null) return "0";
  const fits =
    (typeof value === "number" && Number.isSafeInteger(value)) ||
    (typeof value === "bigint" && value >= I64_MIN && value <= I64_MAX);
  if (fits) return String(value);
  throw new CodecError("WRONG_SHAPE", `${where} must be a 64-bit integer`, where);
}

export function toText(value: ExactValue | undefined, where: string): string {
  if (value === undefined || value === null) return "";
  if (typeof value === "string") return value;
  throw new CodecError("WRONG_SHAPE", `${where} must be a string`, where);
}

function toFlag(value: ExactValue | undefined, where: string): boolean {
  if (value === undefined || value === null) return false;
  if (typeof value === "boolean") return value;
  throw new CodecError("WRONG_SHAPE", `${where} must be true or false`, where);
}

function toInteger(value: ExactValue | undefined, where: string, integers: Integers): number {
  if (value === undefined || value === null) return 0;
  if (typeof value === "number" && Number.isSafeInteger(value)) return value;
  if (typeof value === "bigint" && value >= I64_MIN && value <= I64_MAX) {
    if (integers === "exact") return value as unknown as number;
    throw new CodecError("UNSAFE_INTEGER", `${where} is beyond 2^53 - 1: ${value}`, where);
  }
  throw new CodecError("WRONG_SHAPE", `${where} must be an integer`, where);
}

function toField(
  kind: FieldKind,
  value: ExactValue | undefined,
  where: string,
  integers: Integers,
) {
  if (kind === "count") return toCount(value, where, integers);
  if (kind === "integer") return toInteger(value, where, integers);
  if (kind === "nanoseconds") return toNanoseconds(value, where);
  return kind === "text" ? toText(value, where) : toFlag(value, where);
}

/** @throws CodecError naming the message and the field */
export function fromSchema(type: number, value: ExactValue, integers: Integers): PeerPayload {
  if (value === null) return null;
  const name = messageName(type);
  const given = foldKeys(value, name);
  const message: { [key: string]: PeerPayload } = {};
  for (const field of SCHEMAS.get(type) ?? []) {
    const found = given.get(field.name.toLowerCase());
    if (field.optional && found === undefined) continue;
    message[field.name] = toField(field.kind, found, field.where, integers);
  }
  const extra = given.get("x");
  if (extra !== undefined) message.x = toSafeJson(extra, `${name}.x`);
  return message;
}

/**
 * Fast-path equivalent of `fromSchema` for canonical JSON, the exact form that the encoder writes.
 * @returns the payload, or undefined if it needs the general JSON parser
 */
export function scanSchema(
  type: number,
  bytes: Uint8Array,
  from: number,
  end: number,
): PeerPayload | undefined {
  const cursor = new ByteCursor(bytes, from, end);
  const message: { [key: string]: PeerPayload } = {};
  for (const { name, before, kind, optional } of SCHEMAS.get(type) ?? []) {
    const isThere = cursor.literal(before);
    if (!isThere && optional) continue;
    const value = isThere ? scanField(cursor, kind) : undefined;
    if (value === undefined) return undefined;
    message[name] = value;
  }
  const x = scanExtra(cursor, `${messageName(type)}.x`);
  if (x !== undefined) message.x = x;
  return cursor.peek() === 0x7d && cursor.at + 1 === end ? message : undefined;
}

function scanField(cursor: ByteCursor, kind: FieldKind): PeerPayload | undefined {
  if (kind === "text") return cursor.plainText();
  if (kind === "nanoseconds") return cursor.decimal() || undefined;
  if (kind === "flag") return cursor.literal(TRUE) || (cursor.literal(FALSE) ? false : undefined);
  const count = cursor.count();
  return count < 0 ? undefined : count;
}

/**
 * Parses the optional field `x`, which holds extensions to the wire format and is always the last
 * field of a message.
 */
export function scanExtra(cursor: ByteCursor, where: string): JsonValue | undefined {
  if (!cursor.literal(EXTRA)) return undefined;
  const start = cursor.at;
  cursor.at = cursor.end - 1;
  return parseExtra(cursor, start, where);
}

/** Parses the value of a field `x`, which extends from `start` to the cursor. */
export function parseExtra({ bytes, at }: ByteCursor, start: number, where: string): JsonValue {
  const text = bytes.toString("latin1", start, at);
  if (SIMPLE_OBJECT.test(text)) return JSON.parse(text);
  return toSafeJson(parseExact(bytes.subarray(start, at)), where);
}

/** @throws CodecError `UNENCODABLE` naming the message and the field */
export function writeSchema(writer: ByteWriter, type: number, payload: PeerPayload): void {
  if (payload === null) {
    writer.text("null");
    return;
  }
  const name = messageName(type);
  if (typeof payload !== "object" || Array.isArray(payload) || payload instanceof Uint8Array) {
    throw new CodecError("UNENCODABLE", `${name} must be an object`, name);
  }
  const message = payload as { readonly [key: string]: PeerPayload | undefined };
  for (const field of SCHEMAS.get(type) ?? []) {
    const value = message[field.name];
    if (field.optional && value === undefined) continue;
    if (field.kind === "count") {
      writeCount(writer, field.before, value, field.where);
      continue;
    }
    writer.literal(field.before);
    if (field.kind === "text") writer.quoted(checkText(value, field.where));
    else writer.text(plainText(field.kind, value, field.where));
  }
  writeExtra(writer, message.x);
  writer.text("}");
}

export function writeExtra(writer: ByteWriter, extra: PeerPayload | undefined): void {
  if (extra === undefined) return;
  writer.literal(EXTRA);
  writer.text(JSON.stringify(extra as JsonValue));
}

/**
 * Writes a field whose value is a non-negative integer.
 * @param before - the encoded field name with its separators
 */
export function writeCount(
  writer: ByteWriter,
  before: Literal,
  value: unknown,
  where: string,
): void {
  writer.literal(before);
  if (isSafeCount(value)) writer.count(value);
  else writer.text(countText(value, where));
}

function checkText(value: PeerPayload | undefined, where: string): string {
  if (typeof value === "string") return value;
  throw new CodecError("UNENCODABLE", `${where} must be a string`, where);
}

/**
 * @returns the decimal digits of a non-negative integer; also accepts a `bigint` from `exact`
 * decoding
 */
function countText(value: unknown, where: string): string {
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return String(value);
  if (typeof value === "bigint" && value >= 0n && value <= U64_MAX) return String(value);
  throw new CodecError("UNENCODABLE", `${where} must be a non-negative safe integer`, where);
}

export function nanosecondsText(value: unknown, where: string): string {
  if (typeof value === "string" && DECIMAL.test(value)) {
    const number = value.length < 19 ? 0n : BigInt(value);
    if (number >= I64_MIN && number <= I64_MAX) return value;
  }
  throw new CodecError(
    "UNENCODABLE",
    `${where} must be the decimal digits of a 64-bit integer`,
    where,
  );
}

function plainText(kind: FieldKind, value: unknown, where: string): string {
  if (kind === "nanoseconds") return nanosecondsText(value, where);
  if (kind === "flag" && typeof value === "boolean") return String(value);
  if (kind === "integer" && (Number.isSafeInteger(value) || typeof value === "bigint")) {
    return String(value);
  }
  throw new CodecError("UNENCODABLE", `${where} has the wrong type`, where);
}
