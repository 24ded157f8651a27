import type { JsonValue } from "../../base/index.ts";
import type { PeerPayload } from "../../replication/ports/index.ts";
import { FRAME_HEADER_BYTES, writeFrameHeader } from "../frame/frame-parser.ts";
import { ByteCursor } from "./byte-cursor.ts";
import { ByteWriter, quote } from "./byte-writer.ts";
import { CodecError } from "./codec-error.ts";
import { MessageType, messageName, NORNICDB_TYPE_MAX, TYPE_MAX } from "./codes.ts";
import { dataOf, hasDataField, scanDataField, toDataField, writeDataField } from "./data-field.ts";
import {
  entryBytes,
  scanAppendEntries,
  scanWALBatch,
  toAppendEntries,
  toWALBatch,
  writeAppendEntries,
  writeWALBatch,
} from "./entries.ts";
import { type ExactValue, parseExact } from "./exact-json.ts";
import { literal } from "./literal.ts";
import { parseOpen, toSafeJson } from "./open-json.ts";
import {
  foldKeys,
  fromSchema,
  hasSchema,
  type Integers,
  scanSchema,
  toCount,
  toText,
  writeCount,
  writeSchema,
} from "./schema.ts";

/** A decoded frame body. `payload` is undefined if the frame's JSON has no payload field (`p`). */
export interface Envelope {
  readonly type: number;
  readonly nodeId?: string | undefined;
  /** Correlation id, which a response copies from its request. */
  readonly id?: number | undefined;
  readonly payload?: PeerPayload | undefined;
}

const TYPE = literal('{"t":');
const NODE = literal(',"n":');
const ID = literal(',"i":');
const PAYLOAD = literal(',"p":');
const WRITER_BYTES = 512;

interface Head {
  readonly type: number;
  readonly nodeId: string | undefined;
  readonly id: number | undefined;
  readonly payloadAt: number;
}

/**
 * Decodes one frame body. The message types inherited from NornicDB, the database whose wire format
 * this transport implements, have codes 1-18. They are parsed as leniently as NornicDB parses them,
 * and validated field by field. Other types are plain JSON, with integers limited to 2^53 - 1.
 * @throws CodecError; no part of the message may be used then
 */
export function decodeEnvelope(body: Uint8Array, integers: Integers = "safe"): Envelope {
  const head = scanHead(body);
  if (head !== undefined) {
    try {
      const payload = fastPayload(head.type, body, head.payloadAt, integers);
      if (payload !== undefined) {
        return { type: head.type, nodeId: head.nodeId, id: head.id, payload };
      }
    } catch (error) {
      if (!(error instanceof CodecError) || error.code !== "MALFORMED") throw error;
    }
  }
  return slowEnvelope(parseExact(body), integers);
}

function scanHead(body: Uint8Array): Head | undefined {
  const cursor = new ByteCursor(body, 0, body.length);
  if (!cursor.literal(TYPE)) return undefined;
  const type = cursor.count();
  if (type < 0 || type > TYPE_MAX) return undefined;
  const nodeId = cursor.literal(NODE) ? cursor.plainText() : undefined;
  let id: number | undefined;
  if (cursor.literal(ID)) {
    id = cursor.count();
    if (id < 0) return undefined;
  }
  if (!cursor.literal(PAYLOAD) || body[body.length - 1] !== 0x7d) return undefined;
  return { type, nodeId, id, payloadAt: cursor.at };
}

function fastPayload(type: number, body: Uint8Array, from: number, integers: Integers) {
  const end = body.length - 1;
  if (type === MessageType.appendEntries) return scanAppendEntries(body, from, end);
  if (type === MessageType.walBatch) return scanWALBatch(body, from, end);
  const scanned = hasSchema(type) ? scanSchema(type, body, from, end) : undefined;
  if (scanned !== undefined) return scanned;
  const data = hasDataField(type) ? scanDataField(body, from, end) : undefined;
  if (data !== undefined) return data;
  const bytes = body.subarray(from, end);
  if (hasSchema(type)) return fromSchema(type, parseExact(bytes), integers);
  return type === 0 ? undefined : toOpen(type, parseOpen(bytes));
}

function slowEnvelope(value: ExactValue, integers: Integers): Envelope {
  if (value === null) return { type: 0 };
  const given = foldKeys(value, "the frame");
  const type = toCount(given.get("t"), "t", "safe");
  if (type > TYPE_MAX) throw new CodecError("WRONG_SHAPE", "t must be 0 to 255", "t");
  const node = toText(given.get("n"), "n");
  const id = given.has("i") ? toCount(given.get("i"), "i", "safe") : undefined;
  const payload = given.get("p");
  const read = payload === undefined ? undefined : slowPayload(type, payload, integers);
  return { type, nodeId: node === "" ? undefined : node, id, payload: read };
}

function slowPayload(type: number, value: ExactValue, integers: Integers): PeerPayload {
  if (type === MessageType.appendEntries) return toAppendEntries(value, integers);
  if (type === MessageType.walBatch) return toWALBatch(value, integers);
  if (hasSchema(type)) return fromSchema(type, value, integers);
  return toOpen(type, toSafeJson(value, "p"));
}

function toOpen(type: number, value: JsonValue): PeerPayload {
  return hasDataField(type) ? toDataField(type, value) : value;
}

/**
 * Encodes one frame. Padding before and after it lets the connection add a length prefix and a tag
 * without a copy.
 * @throws CodecError `UNENCODABLE` naming the field
 */
export function encodeFrame(message: Envelope, padding = { before: 0, after: 0 }): Buffer {
  const { type, payload } = message;
  if (!Number.isInteger(type) || type < 0 || type > TYPE_MAX) {
    throw new CodecError("UNENCODABLE", `the message type must be 0 to ${TYPE_MAX}`, "t");
  }
  const writer = new ByteWriter(WRITER_BYTES + contentBytes(type, payload));
  writer.skip(padding.before + FRAME_HEADER_BYTES);
  writeCount(writer, TYPE, type, "t");
  if (message.nodeId !== undefined) writer.text(`,"n":${quote(message.nodeId)}`);
  if (message.id !== undefined) writeCount(writer, ID, message.id, "i");
  if (payload !== undefined) {
    writer.text(',"p":');
    writePayload(writer, type, payload);
  }
  writer.text("}");
  const bodyBytes = writer.length - padding.before - FRAME_HEADER_BYTES;
  writer.skip(padding.after);
  const frame = writer.done();
  writeFrameHeader(frame, bodyBytes, padding.before);
  return frame;
}

/** Estimates the encoded size of a message's commands or data. */
function contentBytes(type: number, payload: PeerPayload | undefined): number {
  if (!hasDataField(type)) return entryBytes(type, payload);
  return Math.ceil((dataOf(payload)?.length ?? 0) / 3) * 4;
}

function writePayload(writer: ByteWriter, type: number, payload: PeerPayload): void {
  if (type === MessageType.appendEntries) writeAppendEntries(writer, payload);
  else if (type === MessageType.walBatch) writeWALBatch(writer, payload);
  else if (hasSchema(type)) writeSchema(writer, type, payload);
  else {
    const data = hasDataField(type) ? dataOf(payload) : undefined;
    if (data !== undefined) {
      writeDataField(writer, payload, data);
      return;
    }
    const text = openText(type, payload as JsonValue);
    if (type <= NORNICDB_TYPE_MAX && /[<>&]/.test(text))
      writer.text(text.replace(/[<>&]/g, goEscape));
    else writer.text(text);
  }
}

function goEscape(character: string): string {
  return `\\u00${character.charCodeAt(0).toString(16)}`;
}

function openText(type: number, payload: JsonValue): string {
  const text = JSON.stringify(payload) as string | undefined;
  if (text !== undefined) return text;
  throw new CodecError("UNENCODABLE", `the payload of ${messageName(type)} is not JSON`, "p");
}
