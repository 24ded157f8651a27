import type { JsonValue } from "../../base/index.ts";
import type { PeerPayload } from "../../replication/ports/index.ts";
import type { ByteWriter } from "./byte-writer.ts";
import { CodecError } from "./codec-error.ts";
import { MessageType, messageName } from "./codes.ts";
import { parseOpen } from "./open-json.ts";

/*
 * Binary payloads travel in a final `data` field: base64 on the wire, a Uint8Array in memory. They
 * make up most of such a frame, so they bypass the JSON parser.
 */
const DATA = Buffer.from(',"data":"');
const QUOTE = 0x22;
const CLOSE = 0x7d;

export function hasDataField(type: number): boolean {
  return (
    type === MessageType.installSnapshot ||
    type === MessageType.fullSync ||
    type === MessageType.forward
  );
}

/** @returns the bytes of the message's `data`, if it has any */
export function dataOf(payload: PeerPayload | undefined): Uint8Array | undefined {
  if (typeof payload !== "object" || payload === null || Array.isArray(payload)) return undefined;
  const { data } = payload as { readonly data?: PeerPayload };
  return data instanceof Uint8Array ? data : undefined;
}

/** Writes a payload as JSON, with `data` in base64 as its last field. */
export function writeDataField(writer: ByteWriter, payload: PeerPayload, data: Uint8Array): void {
  const { data: _, ...rest } = payload as { readonly [key: string]: JsonValue };
  const text = JSON.stringify({ ...rest, data: "" });
  writer.text(text.slice(0, -2));
  writer.base64(data);
  writer.text('"}');
}

/**
 * Fast path that decodes a payload ending in a base64 `data` field.
 * @returns the payload, or undefined if it needs the general JSON parser
 */
export function scanDataField(bytes: Uint8Array, from: number, end: number) {
  const body = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (body[end - 1] !== CLOSE || body[end - 2] !== QUOTE) return undefined;
  const open = body.lastIndexOf(QUOTE, end - 3);
  const field = open + 1 - DATA.length;
  if (field <= from || DATA.some((byte, i) => body[field + i] !== byte)) return undefined;
  const data = fromBase64(body.toString("latin1", open + 1, end - 2));
  if (data === undefined) return undefined;
  const head = Buffer.from(body.subarray(from, field + 1));
  head[head.length - 1] = CLOSE;
  return withData(parseOpen(head), data);
}

/** Decodes the `data` field of a payload that the general parser has read. */
export function toDataField(type: number, value: JsonValue): PeerPayload {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  const { data } = value as { readonly data?: JsonValue };
  if (data === undefined) return value;
  const bytes = typeof data === "string" ? fromBase64(data) : undefined;
  if (bytes !== undefined) return withData(value, bytes);
  const where = `${messageName(type)}.data`;
  throw new CodecError("WRONG_SHAPE", `${where} must be padded base64`, where);
}

function withData(value: JsonValue, data: Uint8Array): PeerPayload {
  return { ...(value as { readonly [key: string]: JsonValue }), data };
}

/**
 * Decodes padded base64; undefined if it is invalid. Node's decoder silently skips invalid
 * characters, so the result is validated by its length.
 */
function fromBase64(text: string): Uint8Array | undefined {
  const padding = text.endsWith("==") ? 2 : text.endsWith("=") ? 1 : 0;
  const bytes = Buffer.from(text, "base64");
  const fits = text.length % 4 === 0 && bytes.length === (text.length / 4) * 3 - padding;
  return fits ? bytes : undefined;
}
