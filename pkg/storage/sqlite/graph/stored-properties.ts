import type Database from "better-sqlite3";

/**
 * The value of a `properties` column: canonical JSON, or a blob in which long runs of floats are
 * binary. The blob is a lossless encoding of the same text, so both have the same hash.
 *
 * A blob is the byte `MARKER`, then segments. A segment is a header (u32 text bytes, u16 floats,
 * u8 bytes per float), UTF-8 text, and the floats, which stand for their JSON, joined by commas.
 * Numbers are little-endian. From format level 6, `SEALED_MARKER` and a u32 checksum can precede it.
 */
export type StoredProperties = string | Uint8Array;

/** JSON never starts with these bytes. */
const MARKER = 1;
export const SEALED_MARKER = 2;
export const SEAL_BYTES = 5;
export const HEADER_BYTES = 7;

const FLOAT = String.raw`-?\d{1,17}(?:\.\d{1,24}(?:e-\d{1,3})?|e-\d{1,3})`;
/** From 16 to 4,096 floats. Integers and tagged floats such as 0.0 stay text between two runs. */
const FLOAT_RUN = new RegExp(`(?<=[[,])${FLOAT}(?:,${FLOAT}){15,4095}(?=[,\\]])`, "g");

/** A shorter text has no run of floats that is worth packing. */
export const PACKED_CHARS_MIN = 128;

/** Encodes canonical JSON for a `properties` column. */
export function storedProperties(text: string): string | Buffer {
  if (text.length < PACKED_CHARS_MIN || !text.includes("[")) return text;
  const parts: Buffer[] = [];
  let end = 0;
  for (const { 0: run, index } of text.matchAll(FLOAT_RUN)) {
    const floats = run.split(",").map(Number);
    const width = floats.every((float) => Math.fround(float) === float) ? 4 : 8;
    const isSmaller = HEADER_BYTES + floats.length * width < run.length;
    // A run inside a string need not be in canonical form.
    if (!isSmaller || floats.join(",") !== run) continue;
    parts.push(segment(text.slice(end, index), floats, width));
    end = index + run.length;
  }
  if (parts.length === 0) return text;
  return Buffer.concat([Buffer.of(MARKER), ...parts, segment(text.slice(end), [], 8)]);
}

function segment(text: string, floats: readonly number[], width: 4 | 8): Buffer {
  const textBytes = Buffer.byteLength(text);
  const bytes = Buffer.allocUnsafe(HEADER_BYTES + textBytes + floats.length * width);
  bytes.writeUInt32LE(textBytes, 0);
  bytes.writeUInt16LE(floats.length, 4);
  bytes.writeUInt8(width, 6);
  let at = HEADER_BYTES + bytes.write(text, HEADER_BYTES);
  for (const float of floats)
    at = width === 4 ? bytes.writeFloatLE(float, at) : bytes.writeDoubleLE(float, at);
  return bytes;
}

export function isPacked(bytes: Uint8Array): boolean {
  return bytes[0] === MARKER || bytes[0] === SEALED_MARKER;
}

export interface Segment {
  readonly text: string;
  readonly floats: Buffer;
  readonly width: 4 | 8;
}

/** @returns undefined if the blob is corrupt */
export function segmentsOf(bytes: Buffer): readonly Segment[] | undefined {
  const start = bytes[0] === SEALED_MARKER ? SEAL_BYTES : 0;
  if (bytes[start] !== MARKER) return undefined;
  const segments: Segment[] = [];
  for (let at = start + 1; at < bytes.length;) {
    if (at + HEADER_BYTES > bytes.length) return undefined;
    const floatsAt = at + HEADER_BYTES + bytes.readUInt32LE(at);
    const width = bytes[at + 6] === 4 ? 4 : 8;
    const end = floatsAt + bytes.readUInt16LE(at + 4) * width;
    if (end > bytes.length) return undefined;
    const text = bytes.toString("utf8", at + HEADER_BYTES, floatsAt);
    segments.push({ text, floats: bytes.subarray(floatsAt, end), width });
    at = end;
  }
  return segments;
}

export function floatsOf({ floats, width }: Segment): number[] {
  const view = new DataView(floats.buffer, floats.byteOffset, floats.length);
  const numbers = new Array<number>(floats.length / width);
  for (let at = 0; at < numbers.length; at += 1)
    numbers[at] = width === 4 ? view.getFloat32(4 * at, true) : view.getFloat64(8 * at, true);
  return numbers;
}

/**
 * The canonical JSON of a `properties` column, which the record's hash covers. A corrupt blob gives
 * a text that fails the hash, and never an exception.
 */
export function propertiesText(stored: StoredProperties): string {
  if (!(stored instanceof Uint8Array)) return stored;
  const bytes = Buffer.from(stored.buffer, stored.byteOffset, stored.length);
  if (!isPacked(bytes)) return bytes.toString();
  let text = "";
  for (const one of segmentsOf(bytes) ?? [])
    text += one.text + JSON.stringify(floatsOf(one)).slice(1, -1);
  return text;
}

/** The JSON of a `properties` column with one number in place of each packed run of floats. */
export function propertiesOutline(stored: StoredProperties): string {
  if (!(stored instanceof Uint8Array) || !isPacked(stored)) return propertiesText(stored);
  const segments = segmentsOf(Buffer.from(stored.buffer, stored.byteOffset, stored.length)) ?? [];
  return segments.map(({ text, floats }) => (floats.length > 0 ? `${text}0.5` : text)).join("");
}

/** Defines the SQL function that `propertiesSql` calls. */
export function definePropertiesText(connection: Database.Database): void {
  connection.function("properties_text", { deterministic: true }, propertiesText as never);
}

/** An SQL expression for the canonical JSON of a `properties` column. */
export const propertiesSql = (column: string): string =>
  `iif(typeof(${column}) = 'blob', properties_text(${column}), ${column})`;

/** A select list item that returns the `properties` column of the only table that has one, as JSON. */
export const PROPERTIES = `${propertiesSql("properties")} AS properties`;
