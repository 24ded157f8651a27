/**
 * A sealed blob is a packed `properties` column with a CRC-32 of the whole record. A record's hash
 * covers the decimal text of its floats, which takes ten times as long to produce as everything else
 * that a read does. If the CRC matches, a reader needs neither. If not, it verifies the hash as for
 * any record, so the CRC never decides that a record is corrupt.
 */

import { crc32 } from "node:zlib";
import type { JsonObject, JsonValue } from "../../../base/index.ts";
import type { FloatRun } from "../../cache/cached-records.ts";
import type { EdgeRecord, NodeRecord } from "../../graph/records.ts";
import { FloatRunFinder } from "./float-run.ts";
import {
  floatsOf,
  propertiesText,
  SEAL_BYTES,
  SEALED_MARKER,
  type Segment,
  type StoredProperties,
  segmentsOf,
  storedProperties,
} from "./stored-properties.ts";

type Header = Omit<NodeRecord, "properties"> | Omit<EdgeRecord, "properties">;

function checksumOf(header: Header, blob: Uint8Array): number {
  const names = "type" in header ? `${header.from}\0${header.to}\0${header.type}` : header.labels;
  return crc32(blob, crc32(`${header.id}\0${names}\0${header.version}\0${header.hash}`));
}

/** Like `storedProperties`, but seals a blob unless a string contains one of its runs of floats. */
export function sealedProperties(record: NodeRecord | EdgeRecord): string | Buffer {
  const stored = storedProperties(record.properties);
  if (typeof stored === "string" || (segmentsOf(stored) as Segment[]).some(endsInString))
    return stored;
  const sealed = Buffer.concat([Buffer.alloc(SEAL_BYTES, SEALED_MARKER), stored]);
  sealed.writeUInt32LE(checksumOf(record, stored), 1);
  return sealed;
}

const endsInString = ({ text }: Segment): boolean =>
  text.replace(/\\./g, "").split('"').length % 2 === 0;

/** @returns undefined if the column is not sealed, or if its CRC does not match */
export function unseal(header: Header, stored: StoredProperties): PackedProperties | undefined {
  if (!Buffer.isBuffer(stored) || stored[0] !== SEALED_MARKER || stored.length <= SEAL_BYTES)
    return undefined;
  const isIntact = stored.readUInt32LE(1) === checksumOf(header, stored.subarray(SEAL_BYTES));
  return isIntact ? new PackedProperties(stored) : undefined;
}

/**
 * Like `unseal`, for a column that lies in a larger buffer.
 * @param header - the record's other fields, joined as in `checksumOf`
 * @returns the blob after the seal
 */
export function unsealAt(
  header: string,
  bytes: Buffer,
  from: number,
  to: number,
): Uint8Array | undefined {
  if (bytes[from] !== SEALED_MARKER || !(from + SEAL_BYTES < to && to <= bytes.length))
    return undefined;
  const blob = new Uint8Array(
    bytes.buffer,
    bytes.byteOffset + from + SEAL_BYTES,
    to - from - SEAL_BYTES,
  );
  return bytes.readUInt32LE(from + 1) === crc32(blob, crc32(header)) ? blob : undefined;
}

/** Reads single properties from a sealed blob, and its floats without converting them to text. */
export class PackedProperties {
  readonly #blob: Buffer;
  #text: string | undefined;
  #segments: readonly Segment[] = [];
  /** The properties, with two numbers in place of each run: Infinity, and its segment's index. */
  #outline: JsonObject | undefined;

  constructor(blob: Buffer) {
    this.#blob = blob;
  }

  get bytes(): number {
    return this.#blob.length;
  }

  /** The canonical JSON. */
  get text(): string {
    this.#text ??= propertiesText(this.#blob);
    return this.#text;
  }

  /** @param name - a stored name */
  get(name: string): JsonValue | undefined {
    if (this.#outline === undefined) {
      this.#segments = segmentsOf(this.#blob) as Segment[];
      const parts = this.#segments.map(({ text, floats }, index) =>
        floats.length === 0 ? text : `${text}1e999,${index}`,
      );
      this.#outline = JSON.parse(parts.join("")) as JsonObject;
    }
    const outline = this.#outline;
    return Object.hasOwn(outline, name) ? this.#expand(outline[name] as JsonValue) : undefined;
  }

  floatRun(name: string): FloatRun | undefined {
    return new FloatRunFinder(name).find(this.#blob.subarray(SEAL_BYTES));
  }

  #expand(value: JsonValue): JsonValue {
    if (value === null || typeof value !== "object") return value;
    if (!Array.isArray(value))
      return Object.fromEntries(
        Object.entries(value).map(([key, one]) => [key, this.#expand(one)]),
      );
    const items: JsonValue[] = [];
    for (let at = 0; at < value.length; at += 1) {
      if (value[at] !== Infinity) items.push(this.#expand(value[at]));
      else {
        const floats = floatsOf(this.#segments[value[++at]] as Segment);
        if (value.length === 2) return floats;
        items.push(...floats);
      }
    }
    return items;
  }
}
