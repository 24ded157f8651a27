import { ValueError } from "../error.ts";
import { float, type Integer, integer, toNumber } from "../numbers.ts";
import { PointValue } from "../point.ts";
import { NANOS_PER_SECOND, SECONDS_PER_DAY } from "../temporal/calendar.ts";
import { durationOf } from "../temporal/duration.ts";
import {
  DateTimeValue,
  DateValue,
  LocalDateTimeValue,
  LocalTimeValue,
  TimeValue,
} from "../temporal/instants.ts";
import { atZone, inZone } from "../temporal/zoned.ts";
import type { Value, ValueMap } from "../value.ts";
import { TAGS } from "./tags.ts";

/** Maximum nesting depth of lists, maps and structures. */
export const UNPACK_DEPTH_MAX = 128;

const malformed = (what: string) => new ValueError("DATA", `malformed PackStream: ${what}`);

/**
 * Decodes PackStream from untrusted input. Every size is checked against the remaining bytes before
 * anything is allocated. All methods throw ValueError `DATA`, or `ARGUMENT` for an invalid value
 * such as latitude 91.
 */
export class Unpacker {
  readonly #bytes: Buffer;
  #at = 0;
  #depth = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  /** Reads a structure header. The caller then unpacks its fields. */
  structure(): { readonly tag: number; readonly fields: number } {
    const marker = this.#byte();
    if (marker >> 4 !== 0xb) throw malformed("a structure was expected");
    return { tag: this.#byte(), fields: marker & 0xf };
  }

  unpack(): Value {
    const marker = this.#byte();
    if (marker < 0x80) return marker;
    if (marker >= 0xf0) return marker - 0x100;
    switch (marker >> 4) {
      case 0x8:
        return this.#string(marker & 0xf);
      case 0x9:
        return this.#list(marker & 0xf);
      case 0xa:
        return this.#map(marker & 0xf);
      case 0xb:
        return this.#value(marker & 0xf);
    }
    return this.#marked(marker);
  }

  #marked(marker: number): Value {
    switch (marker) {
      case 0xc0:
        return null;
      case 0xc1:
        return float(this.#bytes.readDoubleBE(this.#skip(8)));
      case 0xc2:
        return false;
      case 0xc3:
        return true;
      case 0xc8:
        return this.#bytes.readInt8(this.#skip(1));
      case 0xc9:
        return this.#bytes.readInt16BE(this.#skip(2));
      case 0xca:
        return this.#bytes.readInt32BE(this.#skip(4));
      case 0xcb:
        return integer(this.#bytes.readBigInt64BE(this.#skip(8)));
      case 0xcc:
      case 0xcd:
      case 0xce:
        return this.#blob(this.#size(marker - 0xcc));
      case 0xd0:
      case 0xd1:
      case 0xd2:
        return this.#string(this.#size(marker - 0xd0));
      case 0xd4:
      case 0xd5:
      case 0xd6:
        return this.#list(this.#size(marker - 0xd4));
      case 0xd8:
      case 0xd9:
      case 0xda:
        return this.#map(this.#size(marker - 0xd8));
      default:
        throw malformed(`unknown marker 0x${marker.toString(16)}`);
    }
  }

  #byte(): number {
    return this.#bytes[this.#skip(1)] as number;
  }

  /** Consumes `size` bytes and returns their start offset. */
  #skip(size: number): number {
    const start = this.#at;
    if (size > this.#bytes.length - start) throw malformed("the message ends within a value");
    this.#at = start + size;
    return start;
  }

  #size(width: number): number {
    if (width === 0) return this.#byte();
    return width === 1
      ? this.#bytes.readUInt16BE(this.#skip(2))
      : this.#bytes.readUInt32BE(this.#skip(4));
  }

  #string(size: number): string {
    const start = this.#skip(size);
    return this.#bytes.toString("utf8", start, start + size);
  }

  #blob(size: number): Uint8Array {
    const start = this.#skip(size);
    return new Uint8Array(this.#bytes.subarray(start, start + size));
  }

  #enter(items: number): void {
    if (items > this.#bytes.length - this.#at) throw malformed("the message ends within a value");
    this.#depth += 1;
    if (this.#depth > UNPACK_DEPTH_MAX)
      throw malformed(`values are nested deeper than ${UNPACK_DEPTH_MAX}`);
  }

  #list(size: number): readonly Value[] {
    this.#enter(size);
    const list: Value[] = [];
    for (let at = 0; at < size; at += 1) list.push(this.unpack());
    this.#depth -= 1;
    return list;
  }

  #map(size: number): ValueMap {
    this.#enter(size);
    const map = new Map<string, Value>();
    for (let at = 0; at < size; at += 1) {
      const key = this.unpack();
      if (typeof key !== "string") throw malformed("a map key is not a string");
      if (map.has(key)) throw malformed(`the key '${key.slice(0, 100)}' comes twice`);
      map.set(key, this.unpack());
    }
    this.#depth -= 1;
    return map;
  }

  #value(size: number): Value {
    const tag = this.#byte();
    this.#enter(size);
    const fields: Value[] = [];
    for (let at = 0; at < size; at += 1) fields.push(this.unpack());
    this.#depth -= 1;
    return valueFrom(tag, fields);
  }
}

const isInteger = (field: Value | undefined): field is Integer =>
  typeof field === "bigint" || Number.isSafeInteger(field);

function integerFields(fields: readonly Value[], count: number): readonly Integer[] {
  if (fields.length !== count || !fields.every(isInteger))
    throw malformed(`expected ${count} integer fields in a structure`);
  return fields;
}

function safeIntegerFields(fields: readonly Value[], count: number): readonly number[] {
  return integerFields(fields, count).map((field) => {
    if (typeof field === "bigint") throw new ValueError("ARGUMENT", `${field} is out of range`);
    return field;
  });
}

function valueFrom(tag: number, fields: readonly Value[]): Value {
  switch (tag) {
    case TAGS.date:
      return new DateValue(safeIntegerFields(fields, 1)[0] as number);
    case TAGS.time: {
      const [nanos, offset] = safeIntegerFields(fields, 2) as [number, number];
      return new TimeValue(nanos, offset);
    }
    case TAGS.localTime:
      return new LocalTimeValue(safeIntegerFields(fields, 1)[0] as number);
    case TAGS.localDateTime: {
      const { days, nanos } = split(integerFields(fields, 2));
      return new LocalDateTimeValue(days, nanos);
    }
    case TAGS.dateTime:
    case TAGS.legacyDateTime:
    case TAGS.dateTimeWithZone:
    case TAGS.legacyDateTimeWithZone:
      return dateTimeOf(tag, fields);
    case TAGS.duration: {
      const [months, days, seconds, nanoseconds] = integerFields(fields, 4).map(BigInt) as bigint[];
      return durationOf({ months, days, seconds, nanoseconds } as Record<string, bigint>);
    }
    case TAGS.point2d:
    case TAGS.point3d:
      return pointOf(fields, tag === TAGS.point2d ? 3 : 4);
    case TAGS.node:
    case TAGS.relationship:
    case TAGS.unboundRelationship:
    case TAGS.path:
      throw new ValueError(
        "TYPE",
        "a parameter cannot be a node, relationship or path; pass its id",
      );
    default:
      throw malformed(`unknown structure 0x${tag.toString(16)}`);
  }
}

/** Converts epoch seconds and nanoseconds to epoch days and nanosecond of day. */
function split([seconds, nanos]: readonly Integer[]): { days: number; nanos: number } {
  if (typeof nanos !== "number" || nanos < 0 || nanos >= NANOS_PER_SECOND)
    throw new ValueError("ARGUMENT", `nanosecond ${nanos} is out of range for a second`);
  const perDay = BigInt(SECONDS_PER_DAY);
  const all = BigInt(seconds as Integer);
  const rest = ((all % perDay) + perDay) % perDay;
  return { days: Number((all - rest) / perDay), nanos: Number(rest) * NANOS_PER_SECOND + nanos };
}

function dateTimeOf(tag: number, fields: readonly Value[]): Value {
  const zone = fields[2];
  const { days, nanos } = split(integerFields(fields.slice(0, 2), 2));
  const isUtc = tag === TAGS.dateTime || tag === TAGS.dateTimeWithZone;
  if (tag === TAGS.dateTimeWithZone || tag === TAGS.legacyDateTimeWithZone) {
    if (typeof zone !== "string" || fields.length !== 3)
      throw malformed("a time zone is not a string");
    return isUtc ? inZone(days, nanos, zone) : atZone(days, nanos, zone);
  }
  const offset = safeIntegerFields(fields.slice(2), 1)[0] as number;
  if (!isUtc) return new DateTimeValue(days, nanos, offset);
  const perDay = SECONDS_PER_DAY * NANOS_PER_SECOND;
  const local = nanos + offset * NANOS_PER_SECOND;
  const shift = Math.floor(local / perDay);
  return new DateTimeValue(days + shift, local - shift * perDay, offset);
}

function pointOf(fields: readonly Value[], count: number): PointValue {
  const [srid, ...coordinates] = fields;
  if (fields.length !== count || typeof srid !== "number" || !coordinates.every(isNumber))
    throw malformed("a point needs an integer SRID and numeric coordinates");
  const [x, y, z = null] = coordinates.map((field) => toNumber(field as number));
  return new PointValue(srid, x as number, y as number, z);
}

const isNumber = (value: Value) =>
  typeof value === "number" ||
  (value !== null && typeof value === "object" && "kind" in value && value.kind === "float");
