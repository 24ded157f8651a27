import { SqlError } from "../errors.ts";
import {
  dateFromBinary,
  dateToBinary,
  timeFromBinary,
  timestampFromBinary,
  timestampToBinary,
} from "../temporal/binary.ts";
import {
  DIMENSIONS_MAX,
  dimensionsOf,
  elementsOf,
  type Item,
  packItems,
  unpackItems,
} from "./arrays.ts";
import { roundNumeric } from "./decimal.ts";
import { packInterval, unpackInterval } from "./interval.ts";
import { checkInteger, floatCell } from "./numbers.ts";
import {
  INFINITY,
  NAN,
  NEGATIVE_INFINITY,
  type NumericCell,
  parseNumeric,
  SCALE_MAX,
  unpackNumeric,
  ZERO,
} from "./numeric.ts";
import { type Cell, fromText, type TextContext, toText } from "./text.ts";
import { elementOf, isArray, type SqlType, typeInfo, typeOfOid } from "./types.ts";

const sized = (bytes: number, write: (buffer: Buffer) => void): Buffer => {
  const buffer = Buffer.allocUnsafe(bytes);
  write(buffer);
  return buffer;
};

/** Encodes a value in PostgreSQL's binary format. String types use their text form. */
export function toBinary(cell: Exclude<Cell, null>, type: SqlType, context: TextContext): Buffer {
  if (isArray(type)) return arrayToBinary(cell as string, type, context);
  switch (type) {
    case "bool":
      return Buffer.of(Number(cell) === 0 ? 0 : 1);
    case "int2":
      return sized(2, (b) => b.writeInt16BE(Number(checkInteger(cell as bigint, type))));
    case "int4":
      return sized(4, (b) => b.writeInt32BE(Number(checkInteger(cell as bigint, type))));
    case "int8":
      return sized(8, (b) => b.writeBigInt64BE(checkInteger(cell as bigint, type)));
    case "float4":
      return sized(4, (b) => b.writeFloatBE(Number(cell)));
    case "float8":
      return sized(8, (b) => b.writeDoubleBE(Number(cell)));
    case "numeric":
      return numericToBinary(cell as NumericCell);
    case "date":
      return sized(4, (b) => b.writeInt32BE(dateToBinary(cell as bigint)));
    case "timestamp":
    case "timestamptz":
      return sized(8, (b) => b.writeBigInt64BE(timestampToBinary(cell as bigint)));
    case "time":
      return sized(8, (b) => b.writeBigInt64BE(cell as bigint));
    case "interval":
      return intervalToBinary(cell as string);
    case "jsonb":
      return Buffer.concat([Buffer.of(1), context.encoding.encode(toText(cell, type, context))]);
    case "bytea":
      return Buffer.from(cell as Uint8Array);
    case "uuid":
      return Buffer.from((cell as string).replaceAll("-", ""), "hex");
    case "oid":
    case "regclass":
    case "regtype":
    case "regproc":
    case "regnamespace":
    case "regrole":
      return sized(4, (b) => b.writeUInt32BE(Number(cell)));
    default:
      return context.encoding.encode(toText(cell, type, context));
  }
}

function intervalToBinary(packed: string): Buffer {
  const { months, days, micros } = unpackInterval(packed);
  return sized(16, (buffer) => {
    buffer.writeBigInt64BE(micros);
    buffer.writeInt32BE(days, 8);
    buffer.writeInt32BE(months, 12);
  });
}

const NUMERIC_NEGATIVE = 0x4000;
/** The sign field of the values that have no digits. */
const NUMERIC_SPECIALS: ReadonlyMap<NumericCell, number> = new Map([
  [NAN, 0xc000],
  [INFINITY, 0xd000],
  [NEGATIVE_INFINITY, 0xf000],
]);

/** Encodes a `numeric` as base-10000 digits; `weight` is the exponent of the first digit. */
function numericToBinary(cell: NumericCell): Buffer {
  const special = NUMERIC_SPECIALS.get(cell);
  const { isNegative, digits, point, scale } = unpackNumeric(special === undefined ? cell : ZERO);
  const weight = digits === "" ? 0 : Math.ceil(point / 4) - 1;
  const aligned = digits === "" ? "" : "0".repeat(4 * (weight + 1) - point) + digits;
  const groups = aligned.match(/.{1,4}/g) ?? [];
  return sized(8 + groups.length * 2, (buffer) => {
    buffer.writeUInt16BE(groups.length);
    buffer.writeInt16BE(weight, 2);
    buffer.writeUInt16BE(special ?? (isNegative ? NUMERIC_NEGATIVE : 0), 4);
    buffer.writeUInt16BE(scale, 6);
    for (const [at, group] of groups.entries())
      buffer.writeUInt16BE(Number(group.padEnd(4, "0")), 8 + at * 2);
  });
}

/** As in PostgreSQL, digits beyond the display scale are discarded. */
function numericFromBinary(bytes: Buffer): NumericCell {
  if (bytes.length < 8 || bytes.length !== 8 + bytes.readUInt16BE(0) * 2) throw malformed();
  const [weight, sign, scale] = [
    bytes.readInt16BE(2),
    bytes.readUInt16BE(4),
    bytes.readUInt16BE(6),
  ];
  for (const [cell, special] of NUMERIC_SPECIALS) if (sign === special) return cell;
  if ((sign !== 0 && sign !== NUMERIC_NEGATIVE) || scale > SCALE_MAX) throw malformed();
  let all = "";
  for (let at = 8; at < bytes.length; at += 2) {
    if (bytes.readUInt16BE(at) > 9_999) throw malformed();
    all += String(bytes.readUInt16BE(at)).padStart(4, "0");
  }
  const point = 4 * (weight + 1);
  const shown = all.slice(0, Math.max(point + scale, 0));
  const text = shown === "" ? "0" : `${sign === 0 ? "" : "-"}.${shown}e${point}`;
  return roundNumeric(parseNumeric(text), scale);
}

function arrayToBinary(json: string, type: `${string}[]` & SqlType, context: TextContext): Buffer {
  const element = elementOf(type);
  const items = unpackItems(json, element);
  const [cells, dimensions] = [elementsOf(items), dimensionsOf(items)];
  const head = sized(12 + 8 * dimensions.length, (buffer) => {
    buffer.writeInt32BE(dimensions.length);
    buffer.writeInt32BE(cells.includes(null) ? 1 : 0, 4);
    buffer.writeUInt32BE(typeInfo(element).oid, 8);
    for (const [at, length] of dimensions.entries()) {
      buffer.writeInt32BE(length, 12 + 8 * at);
      buffer.writeInt32BE(1, 16 + 8 * at);
    }
  });
  const parts = cells.flatMap((cell) => {
    const content = cell === null ? undefined : toBinary(cell, element, context);
    const length = sized(4, (buffer) => buffer.writeInt32BE(content?.length ?? -1));
    return content === undefined ? [length] : [length, content];
  });
  return Buffer.concat([head, ...parts]);
}

const SIZES: Readonly<Partial<Record<SqlType, number>>> = {
  bool: 1,
  int2: 2,
  int4: 4,
  int8: 8,
  float4: 4,
  float8: 8,
  date: 4,
  time: 8,
  timestamp: 8,
  timestamptz: 8,
  interval: 16,
  uuid: 16,
  oid: 4,
};

/** @throws SqlError `22P03` if the bytes are not a valid value of the type */
export function fromBinary(
  bytes: Buffer,
  type: SqlType,
  context: TextContext,
): Exclude<Cell, null> {
  const size = SIZES[type];
  if (size !== undefined && size !== bytes.length) throw malformed();
  if (isArray(type)) return arrayFromBinary(bytes, type, context);
  switch (type) {
    case "bool":
      return BigInt(bytes[0] as number);
    case "int2":
      return BigInt(bytes.readInt16BE());
    case "int4":
      return BigInt(bytes.readInt32BE());
    case "int8":
      return bytes.readBigInt64BE();
    case "time":
      return timeFromBinary(bytes.readBigInt64BE());
    case "oid":
      return BigInt(bytes.readUInt32BE());
    case "float4":
      return floatCell(bytes.readFloatBE());
    case "float8":
      return floatCell(bytes.readDoubleBE());
    case "numeric":
      return numericFromBinary(bytes);
    case "date":
      return dateFromBinary(bytes.readInt32BE());
    case "timestamp":
    case "timestamptz":
      return timestampFromBinary(bytes.readBigInt64BE());
    case "interval": {
      const [days, months] = [bytes.readInt32BE(8), bytes.readInt32BE(12)];
      return packInterval({ micros: bytes.readBigInt64BE(), days, months });
    }
    case "jsonb":
      if (bytes[0] !== 1) throw malformed();
      return fromText(context.encoding.decode(bytes.subarray(1)), type, context);
    case "bytea":
      return bytes;
    case "uuid":
      return fromText(bytes.toString("hex"), type, context);
    default:
      return fromText(context.encoding.decode(bytes), type, context);
  }
}

/** Lower bounds are ignored: some drivers send 0 for an ordinary array. */
function arrayFromBinary(bytes: Buffer, type: SqlType, context: TextContext): string {
  if (bytes.length < 12) throw malformed();
  const dimensions = bytes.readUInt32BE(0);
  const element = typeOfOid(bytes.readUInt32BE(8));
  if (dimensions === 0) return "[]";
  let at = 12 + 8 * dimensions;
  if (dimensions > DIMENSIONS_MAX || element !== elementOf(type) || bytes.length < at)
    throw malformed();
  const lengths = Array.from({ length: dimensions }, (_, one) => bytes.readUInt32BE(12 + 8 * one));
  if (lengths.includes(0)) return "[]";
  const read = (depth: number): Item => {
    const length = lengths[depth];
    if (at + 4 * (length ?? 1) > bytes.length) throw malformed();
    if (length !== undefined) return Array.from({ length }, () => read(depth + 1));
    const size = bytes.readInt32BE(at);
    at += 4 + Math.max(size, 0);
    if (at > bytes.length) throw malformed();
    return size < 0 ? null : fromBinary(bytes.subarray(at - size, at), element, context);
  };
  return packItems(read(0) as Item[]);
}

const malformed = () => new SqlError("22P03", "incorrect binary data format in bind parameter");
