import {
  asText,
  envelopeHead,
  envelopeTail,
  parseAttempt,
} from "../../replication/command-envelope.ts";
import type { ByteCursor } from "./byte-cursor.ts";
import { quote } from "./byte-writer.ts";
import { CodecError } from "./codec-error.ts";
import { type ExactValue, parseExact } from "./exact-json.ts";
import { literal } from "./literal.ts";
import { foldKeys, toCount, toText } from "./schema.ts";
import { canonicalTime, isCanonicalTime, ZERO_TIME } from "./timestamp.ts";

/**
 * A replicated command in NornicDB's wire format, which distinguishes a null `data` from an empty
 * one.
 */
export interface WireCommand {
  readonly type: number;
  readonly data: Uint8Array | null;
  /** The command's timestamp, in RFC 3339 format. */
  readonly timestamp: string;
  readonly requestId: string;
  readonly attempt?: string | undefined;
}

const TYPE = literal('{"Type":');
const DATA = literal(',"Data":');
const NULL = literal("null");
const TIMESTAMP = literal(',"Timestamp":"');
const REQUEST_ID = literal(',"RequestID":"');
const ATTEMPT = literal(',"Attempt":"');
const BASE64_TEXT = /^[A-Za-z0-9+/]*={0,2}$/;
const ALPHABET = Buffer.from("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/");

/** Maps a byte to its base64 value, or to 64 if it is not in the standard alphabet. */
const BASE64 = new Uint8Array(256).fill(64);
for (const [i, byte] of ALPHABET.entries()) BASE64[byte] = i;

/** Maps two bytes, read as one 16-bit integer, to 1 if both are in the base64 alphabet. */
const BASE64_PAIRS = new Uint8Array(65_536);
for (const high of ALPHABET) for (const low of ALPHABET) BASE64_PAIRS[(high << 8) | low] = 1;

/** @throws CodecError `UNENCODABLE` */
export function encodeCommand(command: WireCommand): Uint8Array {
  if (!Number.isInteger(command.type) || command.type < 0 || command.type > 255) {
    throw new CodecError("UNENCODABLE", "Command.Type must be 0 to 255", "Command.Type");
  }
  const time = canonicalTime(command.timestamp);
  if (time === undefined) {
    throw new CodecError("UNENCODABLE", "Command.Timestamp must be RFC 3339", "Command.Timestamp");
  }
  const data = command.data === null ? "null" : `"${Buffer.from(command.data).toString("base64")}"`;
  return Buffer.from(
    envelopeHead(command.type) +
      data +
      envelopeTail(time, quote(command.requestId), command.attempt),
  );
}

/** @throws CodecError naming the field */
export function decodeCommand(bytes: Uint8Array): WireCommand {
  return toCommand(parseExact(bytes));
}

/** Re-encodes a parsed command in canonical form, the exact JSON that the encoder writes. */
export function canonicalCommand(value: ExactValue): Uint8Array {
  return encodeCommand(toCommand(value));
}

function toCommand(value: ExactValue): WireCommand {
  const given = foldKeys(value, "Command");
  const type = toCount(given.get("type"), "Command.Type", "safe");
  if (type > 255)
    throw new CodecError("WRONG_SHAPE", "Command.Type must be 0 to 255", "Command.Type");
  const time = toText(given.get("timestamp") ?? ZERO_TIME, "Command.Timestamp");
  const timestamp = canonicalTime(time);
  if (timestamp === undefined) {
    throw new CodecError("WRONG_SHAPE", "Command.Timestamp must be RFC 3339", "Command.Timestamp");
  }
  const requestId = toText(given.get("requestid"), "Command.RequestID");
  const attempt = parseAttempt(given.get("attempt"));
  return { type, data: toData(given.get("data")), timestamp, requestId, attempt };
}

function toData(value: ExactValue | undefined): Uint8Array | null {
  if (value === undefined || value === null) return null;
  if (typeof value === "string") {
    const text = value.replace(/[\r\n]/g, "");
    if (text.length % 4 === 0 && BASE64_TEXT.test(text)) return Buffer.from(text, "base64");
  } else if (Array.isArray(value) && value.every(isByte)) return Uint8Array.from(value as number[]);
  throw new CodecError("WRONG_SHAPE", "Command.Data must be padded base64", "Command.Data");
}

function isByte(value: ExactValue): boolean {
  return typeof value === "number" && Number.isInteger(value) && value >= 0 && value <= 255;
}

/**
 * Advances the cursor past a valid command in canonical form.
 * @returns false if there is none; the general JSON parser then decides whether the input is
 * invalid or only non-canonical
 */
export function skipCanonicalCommand(cursor: ByteCursor): boolean {
  if (!cursor.literal(TYPE)) return false;
  const type = cursor.count();
  if (type < 0 || type > 255 || !cursor.literal(DATA)) return false;
  if (!cursor.literal(NULL) && !skipBase64(cursor)) return false;
  if (!skipToRequestId(cursor) || cursor.plainString() < 0) return false;
  if (cursor.peek() !== 0x7d && !skipAttempt(cursor)) return false;
  cursor.at += 1;
  return true;
}

/** Stops at the closing brace. */
function skipAttempt(cursor: ByteCursor): boolean {
  if (!cursor.literal(ATTEMPT)) return false;
  const start = cursor.at;
  const close = cursor.plainString();
  if (close < 0 || cursor.peek() !== 0x7d) return false;
  return parseAttempt(asText(cursor.bytes.subarray(start, close))) !== undefined;
}

/** The commands of a batch mostly have the same timestamp, which is then validated once. */
function skipToRequestId(cursor: ByteCursor): boolean {
  if (cursor.skipRepetition()) return true;
  const start = cursor.at;
  if (!cursor.literal(TIMESTAMP)) return false;
  const close = cursor.plainString();
  if (close < 0 || !isCanonicalTime(cursor.bytes, start + TIMESTAMP.length, close)) return false;
  if (!cursor.literal(REQUEST_ID)) return false;
  cursor.remember(start);
  return true;
}

/** Returns the offset of the first block of 16 bytes that is not entirely in the alphabet. */
function skipBlocks(view: DataView, start: number, end: number): number {
  const pairs = BASE64_PAIRS;
  let at = start;
  for (; at + 16 <= end; at += 16) {
    const a = view.getInt32(at, true);
    const b = view.getInt32(at + 4, true);
    const c = view.getInt32(at + 8, true);
    const d = view.getInt32(at + 12, true);
    const low = pairs[a & 0xffff]! & pairs[b & 0xffff]! & pairs[c & 0xffff]! & pairs[d & 0xffff]!;
    const high = pairs[a >>> 16]! & pairs[b >>> 16]! & pairs[c >>> 16]! & pairs[d >>> 16]!;
    if ((low & high) === 0) break;
  }
  return at;
}

function skipBase64(cursor: ByteCursor): boolean {
  if (cursor.peek() !== 0x22) return false;
  const { bytes, end, view } = cursor;
  const start = cursor.at + 1;
  let at = skipBlocks(view, start, end);
  while (at < end && BASE64[bytes[at] as number] !== 64) at += 1;
  const last = at === start ? 0 : (BASE64[bytes[at - 1] as number] as number);
  let padding = 0;
  while (at < end && bytes[at] === 0x3d && padding < 2) {
    at += 1;
    padding += 1;
  }
  if (at >= end || bytes[at] !== 0x22 || (at - start) % 4 !== 0) return false;
  if (padding === 1 && (last & 3) !== 0) return false;
  if (padding === 2 && (last & 15) !== 0) return false;
  cursor.at = at + 1;
  return true;
}
