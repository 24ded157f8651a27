/**
 * The envelope of a command, in the log and on the wire:
 * `{"Type":7,"Data":"<base64>","Timestamp":"<RFC 3339>","RequestID":"<id>"}`. The transport converts
 * what a peer sends to this canonical form, so the fields of a log entry are always in this order.
 * From format level 14, `"Attempt":"<id>"` follows a caller's request id.
 */

import { asBuffer } from "../base/bytes.ts";
import { parseRequestId } from "../base/index.ts";
import type { Command } from "./command.ts";
import { ReplicationError } from "./errors.ts";

/** Maximum size of a command's data. It affects command results, so it never changes. */
export const COMMAND_DATA_BYTES_MAX = 16 * 1024 * 1024;

/** The header common to all commands, decoded from an entry's payload. `data` is not parsed. */
export interface Envelope {
  /** The idempotency key of the request; empty if the command is not deduplicated. */
  readonly requestId: string;
  /** Identifies one call under the request id. A resent entry has the same attempt. */
  readonly attempt?: string | undefined;
  /** The leader's wall clock when it accepted the command, in milliseconds; 0 if missing. */
  readonly timestampMs: number;
  /**
   * The command type as received, without validation. A `CommandType` if the command is
   * well-formed.
   */
  readonly type: unknown;
  readonly data: Buffer;
  /** The error to return if the payload is malformed. The command must then have no effect. */
  readonly refusal?: Refusal | undefined;
}

export interface Refusal {
  readonly code: ReplicationError["code"];
  readonly message: string;
}

export type Fields = { readonly [key: string]: unknown };

const NO_DATA = Buffer.alloc(0);
const DATA_CHARS_MAX = Math.ceil(COMMAND_DATA_BYTES_MAX / 3) * 4;
const LARGE_BYTES = 128 * 1024;
/** A multiple of 4. */
const CHUNK_CHARS = 64 * 1024;
const CHUNK_BYTES = (CHUNK_CHARS / 4) * 3;
const CANONICAL_HEAD = /^\{"Type":\d+,"Data":"/;
const CANONICAL_TAIL =
  /^","Timestamp":"[^"\\]*","RequestID":"(?:[^"\\]|\\.)*"(,"Attempt":"[^"\\]*")?\}$/;
/** The parts around the data of an envelope that is valid and has no escapes. */
const PLAIN_HEAD = /^\{"Type":(0|[1-9]\d{0,2}),"Data":"/;
const PLAIN_MIDDLE = /","Timestamp":"([\w:.+-]*)","RequestID":"/y;
const PLAIN_ID = /^[ !#-[\]-~]*$/;
const ID_CHARS_MAX = 128;
const ATTEMPT = /^[\w-]{1,64}(@\d{1,15})?$/;

/** The text before the value of `Data`. */
export function envelopeHead(type: number): string {
  return `{"Type":${type},"Data":`;
}

/** The text after the value of `Data`. `quotedId` is the request id as a JSON string. */
export function envelopeTail(timestamp: string, quotedId: string, attempt?: string): string {
  const last = attempt === undefined ? "" : `,"Attempt":"${attempt}"`;
  return `,"Timestamp":"${timestamp}","RequestID":${quotedId}${last}}`;
}

/** A malformed `Attempt` is ignored, like any unknown field. */
export function parseAttempt(value: unknown): string | undefined {
  return typeof value === "string" && ATTEMPT.test(value) ? value : undefined;
}

/** Returns a payload with another type and data, and the same timestamp and ids. */
export function replaceCommand(payload: Uint8Array, { type, data }: Command): Buffer {
  // Replacing text keeps the exact encoding of the other fields.
  const [given, bytes] = [asBuffer(payload), asBuffer(data)];
  const head = canonicalHead(given);
  if (head === "") {
    const text = asText(given)
      .replace(/("Type"\s*:\s*)\d+/, (_, key: string) => `${key}${type}`)
      .replace(/("Data"\s*:\s*)("[^"]*"|null)/, `$1"${bytes.toString("base64")}"`);
    return Buffer.from(text);
  }
  const before = `${envelopeHead(type)}"`;
  const tail = given.subarray(given.indexOf(QUOTE, head.length));
  const out = Buffer.allocUnsafe(before.length + Math.ceil(bytes.length / 3) * 4 + tail.length);
  let used = out.write(before, "latin1");
  for (let at = 0; at < bytes.length; at += CHUNK_BYTES)
    used += out.write(bytes.toString("base64", at, at + CHUNK_BYTES), used, "latin1");
  out.set(tail, used);
  return out;
}

/** The text before the data; empty if the payload is not canonical. */
function canonicalHead(payload: Buffer): string {
  return CANONICAL_HEAD.exec(payload.toString("latin1", 0, 32))?.[0] ?? "";
}

const TIMESTAMP_KEY = Buffer.from(',"Timestamp":"');
const COMMA = 0x2c;
const QUOTE = 0x22;
const CLOSING_BRACE = 0x7d;

/**
 * Returns copies of the payloads with another timestamp, because the originals may be in the log
 * from an earlier attempt. A payload that is not in canonical form is returned unchanged.
 * @returns also the former timestamp of the first payload; 0 if it had none
 */
export function replaceTimestamps(
  given: readonly Uint8Array[],
  timestamp: string,
): { readonly payloads: readonly Uint8Array[]; readonly firstMs: number } {
  const text = Buffer.from(timestamp, "latin1");
  const size = given.reduce((sum, { length }) => sum + length + text.length, 0);
  const { buffer, byteOffset } = Buffer.allocUnsafe(size);
  const bytes = new Uint8Array(buffer, byteOffset, size);
  let used = 0;
  let firstMs = 0;
  let tailBytes = 0;
  const payloads = given.map((payload) => {
    // The payloads of a batch mostly have request ids of one length.
    let start = payload.length - tailBytes;
    if (!isTimestampAt(payload, start)) {
      // Base64 has no comma, so the second one precedes the timestamp.
      start = payload.indexOf(COMMA, payload.indexOf(COMMA) + 1) + TIMESTAMP_KEY.length;
      if (!isTimestampAt(payload, start)) return payload;
      tailBytes = payload.length - start;
    }
    let end = start;
    while (end < payload.length && payload[end] !== QUOTE) end += 1;
    const at = used;
    if (at === 0) firstMs = parseTimestamp(asText(payload.subarray(start, end)));
    const growth = start + text.length - end;
    bytes.set(payload, at);
    if (growth !== 0) bytes.copyWithin(at + end + growth, at + end, at + payload.length);
    bytes.set(text, at + start);
    used += payload.length + growth;
    return new Uint8Array(buffer, byteOffset + at, used - at);
  });
  return { payloads, firstMs };
}

function isTimestampAt(payload: Uint8Array, start: number): boolean {
  for (let at = 0; at < TIMESTAMP_KEY.length; at += 1) {
    if (payload[start - TIMESTAMP_KEY.length + at] !== TIMESTAMP_KEY[at]) return false;
  }
  return true;
}

/** The fields as they were written, without validation; undefined unless they form a JSON object. */
export function envelopeFields(payload: Uint8Array): Fields | undefined {
  return parseObject(asText(payload));
}

/**
 * Decodes the command header from a log entry's payload. Never throws: a malformed payload yields
 * an error result that is identical on every replica.
 */
export function decodeEnvelope(payload: Uint8Array): Envelope {
  const isLarge = payload.length >= LARGE_BYTES;
  const plain = isLarge ? undefined : matchPlain(payload);
  if (plain !== undefined) return plain;
  const large = isLarge ? splitLarge(asBuffer(payload)) : undefined;
  const envelope = large?.fields ?? envelopeFields(payload);
  if (envelope === undefined) return refused("", 0, invalid("the entry is not a JSON object"));
  const timestampMs = parseTimestamp(envelope.Timestamp);
  const requestId = envelope.RequestID ?? "";
  if (
    typeof requestId !== "string" ||
    (requestId !== "" && parseRequestId(requestId) === undefined)
  ) {
    return refused("", timestampMs, invalid("RequestID must be 1-128 printable characters"));
  }
  const data = large?.data ?? decodeBase64(envelope.Data ?? "");
  if (data instanceof ReplicationError) return refused(requestId, timestampMs, data);
  const attempt = parseAttempt(envelope.Attempt);
  return { requestId, attempt, timestampMs, type: envelope.Type, data };
}

/**
 * Parses a command's data as a JSON object.
 * @throws ReplicationError `INVALID` if the data is anything else
 */
export function toObject(data: Buffer): Fields {
  const object = parseObject(asText(data));
  if (object === undefined) throw invalid("the command's data is not a JSON object");
  return object;
}

export function asText(bytes: Uint8Array): string {
  return asBuffer(bytes).toString("utf8");
}

export function invalid(message: string): ReplicationError {
  return new ReplicationError("INVALID", message);
}

function parseTimestamp(text: unknown): number {
  const ms = typeof text === "string" ? Date.parse(text) : 0;
  return Number.isNaN(ms) ? 0 : Math.max(ms, 0);
}

/** The parts that were last parsed. The commands of a batch repeat them. */
let lastHead = { text: '{"Type":0,"Data":"', type: 0 };
let lastMiddle = { text: '","Timestamp":"","RequestID":"', timestampMs: 0 };
/** Copying a small payload here is cheaper than wrapping it in a `Buffer`. */
const scratch = Buffer.allocUnsafeSlow(2048);

/**
 * Spares the JSON parser's pass over the data, and its copy of it. The base64 decoder rejects every
 * character to which JSON gives a meaning, so the result is the same.
 * @returns undefined unless the envelope is canonical and valid, without escapes or an attempt
 */
function matchPlain(payload: Uint8Array): Envelope | undefined {
  const bytes = payload.length <= scratch.length ? scratch : asBuffer(payload);
  if (bytes === scratch) scratch.set(payload);
  const text = bytes.toString("latin1", 0, payload.length);
  if (text.indexOf(lastHead.text) !== 0) {
    const head = PLAIN_HEAD.exec(text);
    if (head === null) return undefined;
    lastHead = { text: head[0], type: Number(head[1]) };
  }
  const end = text.indexOf('"', lastHead.text.length);
  if (end < 0) return undefined;
  if (text.indexOf(lastMiddle.text, end) !== end) {
    PLAIN_MIDDLE.lastIndex = end;
    const middle = PLAIN_MIDDLE.exec(text);
    if (middle === null) return undefined;
    lastMiddle = { text: middle[0], timestampMs: parseTimestamp(middle[1]) };
  }
  const idStart = end + lastMiddle.text.length;
  const idEnd = text.length - 2;
  if (idEnd < idStart || idEnd > idStart + ID_CHARS_MAX) return undefined;
  if (payload[idEnd] !== QUOTE || payload[idEnd + 1] !== CLOSING_BRACE) return undefined;
  // A substring would keep the whole payload alive in the idempotency cache.
  const requestId = bytes.toString("latin1", idStart, idEnd);
  if (!PLAIN_ID.test(requestId)) return undefined;
  const data = decodeBase64(text.slice(lastHead.text.length, end));
  if (data instanceof ReplicationError) return undefined;
  const { timestampMs } = lastMiddle;
  return { requestId, attempt: undefined, timestampMs, type: lastHead.type, data };
}

/**
 * Decodes the data of a payload in chunks, which spares two strings of the payload's size.
 * @returns undefined unless the payload is canonical and its data is within the limit
 */
function splitLarge(
  payload: Buffer,
): { readonly fields: Fields; readonly data: Buffer } | undefined {
  const head = canonicalHead(payload);
  const end = payload.indexOf(QUOTE, head.length);
  const chars = end - head.length;
  if (head === "" || end < 0 || chars > DATA_CHARS_MAX || payload.length - end > CHUNK_CHARS)
    return undefined;
  const tail = payload.toString("utf8", end);
  const fields = CANONICAL_TAIL.test(tail) ? parseObject(head + tail) : undefined;
  if (fields === undefined) return undefined;
  const data = Buffer.allocUnsafeSlow(Math.ceil(chars / 4) * 3);
  let used = 0;
  for (let at = head.length; at < end; at += CHUNK_CHARS) {
    const chunk = payload.toString("latin1", at, Math.min(at + CHUNK_CHARS, end));
    used += data.write(chunk, used, "base64");
  }
  if (used !== decodedLength(chars, payload.toString("latin1", end - 2, end))) return undefined;
  return { fields, data: data.subarray(0, used) };
}

function decodeBase64(text: unknown): Buffer | ReplicationError {
  if (typeof text !== "string") return invalid("Data must be a base64 text");
  if (text.length > DATA_CHARS_MAX) {
    return new ReplicationError("TOO_LARGE", "Data is larger than a command may be");
  }
  const data = Buffer.from(text, "base64");
  const isValid = data.length === decodedLength(text.length, text);
  return isValid ? data : invalid("Data must be padded base64");
}

/** The decoder skips invalid characters and stops at padding, so a shorter result reveals both. */
function decodedLength(chars: number, ending: string): number | undefined {
  const padding = ending[ending.length - 1] !== "=" ? 0 : ending[ending.length - 2] === "=" ? 2 : 1;
  return chars % 4 === 0 ? (chars / 4) * 3 - padding : undefined;
}

export function parseObject(text: string): Fields | undefined {
  try {
    const value: unknown = JSON.parse(text);
    const isObject = typeof value === "object" && value !== null && !Array.isArray(value);
    return isObject ? (value as Fields) : undefined;
  } catch {
    return undefined;
  }
}

function refused(requestId: string, timestampMs: number, problem: ReplicationError): Envelope {
  const refusal = { code: problem.code, message: problem.message };
  return { requestId, timestampMs, type: undefined, data: NO_DATA, refusal };
}
