import { ValueError } from "../error.ts";
import { Float, type Integer } from "../numbers.ts";
import type { PointValue } from "../point.ts";
import { NANOS_PER_SECOND, SECONDS_PER_DAY } from "../temporal/calendar.ts";
import type { DurationValue } from "../temporal/duration.ts";
import type { DateTimeValue } from "../temporal/instants.ts";
import { utcOf } from "../temporal/zoned.ts";
import {
  type EdgeValue,
  isList,
  isMap,
  type NodeValue,
  numericId,
  type PathValue,
  type Value,
  type ValueMap,
} from "../value.ts";
import { TAGS } from "./tags.ts";

/** The PackStream details that differ between Bolt versions. */
export interface PackStreamFormat {
  /** Nodes and relationships include string element ids (Bolt 5.0 and later). */
  readonly elementIds: boolean;
  /**
   * Datetimes are encoded in UTC, not local time (Bolt 5.0 and later, or 4.4 with the `utc` patch).
   */
  readonly utc: boolean;
}

const INITIAL_BYTES = 1024;
const NEXT_BYTES_MAX = 128 * 1024;
const SHORT_STRING_MAX = 24;

/**
 * Encodes PackStream into a growable buffer. `bytes` is a view that is overwritten after `clear`;
 * to keep the data, copy it or call `take`.
 */
export class Packer {
  readonly #format: PackStreamFormat;
  #buffer = Buffer.allocUnsafe(INITIAL_BYTES);
  #at = 0;

  constructor(format: PackStreamFormat) {
    this.#format = format;
  }

  get length(): number {
    return this.#at;
  }

  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.#at);
  }

  /** Truncates the output to `length` bytes. */
  clear(length = 0): void {
    this.#at = length;
  }

  /** Returns the output and starts a new buffer of about the same size. */
  take(): Buffer {
    const bytes = this.bytes;
    this.#buffer = Buffer.allocUnsafe(Math.min(Math.max(INITIAL_BYTES, this.#at), NEXT_BYTES_MAX));
    this.#at = 0;
    return bytes;
  }

  /** Writes a structure header. The caller then packs its `fields` values. */
  structure(tag: number, fields: number): void {
    this.#ensureCapacity(2);
    this.#buffer[this.#at++] = 0xb0 | fields;
    this.#buffer[this.#at++] = tag;
  }

  /** Writes a list header. The caller then packs its `size` values. */
  list(size: number): void {
    this.#header(0x90, 0xd4, size);
  }

  /** Appends a raw big-endian 16-bit integer, or overwrites one at offset `at`. */
  uint16(value: number, at?: number): void {
    if (at === undefined) this.#ensureCapacity(2);
    this.#buffer.writeUInt16BE(value, at ?? this.#at);
    if (at === undefined) this.#at += 2;
  }

  /** Appends bytes that are already encoded. */
  raw(bytes: Uint8Array): void {
    this.#ensureCapacity(bytes.length);
    this.#buffer.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  pack(value: Value) {
    switch (typeof value) {
      case "string":
        return this.#string(value);
      case "number":
        return Number.isSafeInteger(value) ? this.#integer(value) : this.#float(value);
      case "boolean":
        return this.#byte(value ? 0xc3 : 0xc2);
      case "bigint":
        return this.#int64(value);
    }
    if (value === null) return this.#byte(0xc0);
    if (isList(value)) {
      this.list(value.length);
      for (const item of value) this.pack(item);
    } else if (isMap(value)) this.#map(value);
    else if (value instanceof Float) this.#float(value.value);
    else if (value instanceof Uint8Array) this.#bytes(value);
    else this.#structured(value);
  }

  #structured(value: Exclude<Extract<Value, { kind: string }>, Float>) {
    switch (value.kind) {
      case "node":
        return this.#node(value);
      case "edge":
        return this.#edge(value);
      case "path":
        return this.#path(value);
      case "date":
        return this.#fields(TAGS.date, [value.epochDays]);
      case "time":
        return this.#fields(TAGS.time, [value.nanoOfDay, value.offsetSeconds]);
      case "localtime":
        return this.#fields(TAGS.localTime, [value.nanoOfDay]);
      case "localdatetime":
        return this.#fields(TAGS.localDateTime, secondsAndNanos(value.epochDays, value.nanoOfDay));
      case "datetime":
        return this.#dateTime(value);
      case "duration":
        return this.#duration(value);
      case "point":
        return this.#point(value);
    }
  }

  #fields(tag: number, fields: readonly Value[]): void {
    this.structure(tag, fields.length);
    for (const field of fields) this.pack(field);
  }

  #node(node: NodeValue): void {
    const { elementIds } = this.#format;
    this.structure(TAGS.node, elementIds ? 4 : 3);
    this.#integer(numericId(node.id));
    this.pack(node.labels);
    this.#map(node.properties);
    if (elementIds) this.#string(node.id);
  }

  #edge(edge: EdgeValue): void {
    const { elementIds } = this.#format;
    this.structure(TAGS.relationship, elementIds ? 8 : 5);
    this.#integer(numericId(edge.id));
    this.#integer(numericId(edge.from));
    this.#integer(numericId(edge.to));
    this.#string(edge.type);
    this.#map(edge.properties);
    if (!elementIds) return;
    this.#string(edge.id);
    this.#string(edge.from);
    this.#string(edge.to);
  }

  /**
   * A path is its distinct nodes and relationships, followed by index pairs: a 1-based relationship
   * index, negative if traversed backwards, and the 0-based index of the next node.
   */
  #path({ nodes, edges }: PathValue): void {
    const nodeAt = new Map<string, number>();
    const edgeAt = new Map<string, number>();
    for (const { id } of nodes) if (!nodeAt.has(id)) nodeAt.set(id, nodeAt.size);
    for (const { id } of edges) if (!edgeAt.has(id)) edgeAt.set(id, edgeAt.size + 1);
    this.structure(TAGS.path, 3);
    this.list(nodeAt.size);
    const seen = new Set<string>();
    for (const node of nodes) if (isNew(seen, node.id)) this.#node(node);
    seen.clear();
    this.list(edgeAt.size);
    for (const edge of edges) if (isNew(seen, edge.id)) this.#unboundEdge(edge);
    this.list(edges.length * 2);
    for (const [at, edge] of edges.entries()) {
      const number = edgeAt.get(edge.id) as number;
      this.#integer(edge.from === nodes[at]?.id ? number : -number);
      this.#integer(nodeAt.get(nodes[at + 1]?.id as string) as number);
    }
  }

  #unboundEdge(edge: EdgeValue): void {
    const { elementIds } = this.#format;
    this.structure(TAGS.unboundRelationship, elementIds ? 4 : 3);
    this.#integer(numericId(edge.id));
    this.#string(edge.type);
    this.#map(edge.properties);
    if (elementIds) this.#string(edge.id);
  }

  #dateTime(value: DateTimeValue): void {
    const at = this.#format.utc ? utcOf(value) : { days: value.epochDays, nanos: value.nanoOfDay };
    const [seconds, nanos] = secondsAndNanos(at.days, at.nanos);
    const tag = this.#format.utc
      ? value.zone === null
        ? TAGS.dateTime
        : TAGS.dateTimeWithZone
      : value.zone === null
        ? TAGS.legacyDateTime
        : TAGS.legacyDateTimeWithZone;
    this.#fields(tag, [seconds, nanos, value.zone ?? value.offsetSeconds]);
  }

  #duration({ months, days, seconds, nanoseconds }: DurationValue): void {
    this.#fields(TAGS.duration, [months, days, seconds, nanoseconds]);
  }

  #point({ srid, x, y, z }: PointValue): void {
    this.structure(z === null ? TAGS.point2d : TAGS.point3d, z === null ? 3 : 4);
    this.#integer(srid);
    this.#float(x);
    this.#float(y);
    if (z !== null) this.#float(z);
  }

  #map(map: ValueMap): void {
    this.#header(0xa0, 0xd8, map.size);
    for (const [key, item] of map) {
      this.#string(key);
      this.pack(item);
    }
  }

  #string(text: string): void {
    if (text.length <= SHORT_STRING_MAX && this.#shortAscii(text)) return;
    const size = Buffer.byteLength(text);
    this.#ensureCapacity(5 + size);
    this.#header(0x80, 0xd0, size);
    this.#at += this.#buffer.write(text, this.#at, "utf8");
  }

  /**
   * Writes a short ASCII string in a loop, which is cheaper than a native call. Returns false and
   * writes nothing if the string is not ASCII.
   */
  #shortAscii(text: string): boolean {
    this.#ensureCapacity(2 + SHORT_STRING_MAX);
    const start = this.#at;
    this.#header(0x80, 0xd0, text.length);
    for (let at = 0; at < text.length; at += 1) {
      const unit = text.charCodeAt(at);
      if (unit > 0x7f) {
        this.#at = start;
        return false;
      }
      this.#buffer[this.#at++] = unit;
    }
    return true;
  }

  #bytes(bytes: Uint8Array): void {
    this.#ensureCapacity(5 + bytes.length);
    this.#sized(0xcc, bytes.length);
    this.#buffer.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  /** A size below 16 goes in the low bits of the marker byte; a larger size follows it. */
  #header(small: number, marker: number, size: number): void {
    if (size < 16) this.#byte(small | size);
    else this.#sized(marker, size);
  }

  #sized(marker: number, size: number): void {
    this.#ensureCapacity(5);
    if (size < 0x100) {
      this.#buffer[this.#at++] = marker;
      this.#buffer[this.#at++] = size;
    } else if (size < 0x10000) {
      this.#buffer[this.#at++] = marker + 1;
      this.#at = this.#buffer.writeUInt16BE(size, this.#at);
    } else {
      this.#buffer[this.#at++] = marker + 2;
      this.#at = this.#buffer.writeUInt32BE(size, this.#at);
    }
  }

  #byte(byte: number): void {
    this.#ensureCapacity(1);
    this.#buffer[this.#at++] = byte;
  }

  #integer(value: number): void {
    this.#ensureCapacity(9);
    if (value >= -16 && value < 128) this.#buffer[this.#at++] = value & 0xff;
    else if (value >= -0x80 && value < 0x80) {
      this.#buffer[this.#at++] = 0xc8;
      this.#buffer[this.#at++] = value & 0xff;
    } else if (value >= -0x8000 && value < 0x8000) {
      this.#buffer[this.#at++] = 0xc9;
      this.#at = this.#buffer.writeInt16BE(value, this.#at);
    } else if (value >= -0x80000000 && value < 0x80000000) {
      this.#buffer[this.#at++] = 0xca;
      this.#at = this.#buffer.writeInt32BE(value, this.#at);
    } else this.#int64(BigInt(value));
  }

  #int64(value: bigint): void {
    this.#ensureCapacity(9);
    this.#buffer[this.#at++] = 0xcb;
    this.#at = this.#buffer.writeBigInt64BE(value, this.#at);
  }

  #float(value: number): void {
    this.#ensureCapacity(9);
    this.#buffer[this.#at++] = 0xc1;
    this.#at = this.#buffer.writeDoubleBE(value, this.#at);
  }

  #ensureCapacity(bytes: number): void {
    const needed = this.#at + bytes;
    if (needed <= this.#buffer.length) return;
    if (needed > PACKED_BYTES_MAX)
      throw new ValueError("ARGUMENT", `a value is larger than ${PACKED_BYTES_MAX} bytes`);
    const grown = Buffer.allocUnsafe(Math.max(needed, this.#buffer.length * 2));
    this.#buffer.copy(grown, 0, 0, this.#at);
    this.#buffer = grown;
  }
}

/** Maximum size of the output buffer, and therefore of a single record. */
export const PACKED_BYTES_MAX = 536_870_912;

function isNew(seen: Set<string>, id: string): boolean {
  if (seen.has(id)) return false;
  seen.add(id);
  return true;
}

/** Splits a datetime into epoch seconds and nanoseconds. Distant years need a `bigint`. */
function secondsAndNanos(days: number, nanoOfDay: number): readonly [Integer, number] {
  const ofDay = Math.floor(nanoOfDay / NANOS_PER_SECOND);
  const seconds = days * SECONDS_PER_DAY + ofDay;
  return [
    Number.isSafeInteger(seconds)
      ? seconds
      : BigInt(days) * BigInt(SECONDS_PER_DAY) + BigInt(ofDay),
    nanoOfDay - ofDay * NANOS_PER_SECOND,
  ];
}
