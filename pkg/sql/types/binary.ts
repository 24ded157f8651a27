import { SqlError, unsupported } from "../errors.js";
import { packItems, unpackItems } from "./arrays.js";
import { packInterval, unpackInterval } from "./interval.js";
import { checkInteger, numericText, padScale } from "./numbers.js";
import { type Cell, fromText, notNaN, type TextContext, toText } from "./text.js";
import { elementOf, isArray, type SqlType, typeInfo, typeOfOid } from "./types.js";

/** PostgreSQL's binary dates and timestamps count from 2000-01-01. */
const EPOCH_DAYS = 10_957;
const EPOCH_MICROS = BigInt(EPOCH_DAYS) * 86_400_000_000n;

const sized = (bytes: number, write: (buffer: Buffer) => void): Buffer => {
  const buffer = Buffer.allocUnsafe(bytes);
  write(buffer);
  return buffer;
};

/**
 * Encodes a value in PostgreSQL's binary format. String types use their text form.
 * @param scale - the display scale of a `numeric`
 */
export function toBinary(
  cell: Exclude<Cell, null>,
  type: SqlType,
  context: TextContext,
  scale?: number,
): Buffer {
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
      return numericToBinary(padScale(numericText(cell as number | bigint), scale));
    case "date":
      return sized(4, (b) => b.writeInt32BE(Number(cell) - EPOCH_DAYS));
    case "timestamp":
    case "timestamptz":
      return sized(8, (b) => b.writeBigInt64BE((cell as bigint) - EPOCH_MICROS));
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

/** Encodes a `numeric` as base-10000 digits; `weight` is the exponent of the first digit. */
function numericToBinary(text: string): Buffer {
  if (!/^-?\d/.test(text)) throw unsupported("Infinite numerics");
  const [integer = "", fraction = ""] = text.replace("-", "").split(".");
  const left = integer.replace(/^0+/, "");
  const padded = left.padStart(Math.ceil(left.length / 4) * 4, "0");
  const digits = (padded + fraction.padEnd(Math.ceil(fraction.length / 4) * 4, "0")).match(/.{4}/g);
  const groups = (digits ?? []).map(Number);
  let weight = padded.length / 4 - 1;
  while (groups[0] === 0) {
    groups.shift();
    weight -= 1;
  }
  while (groups.at(-1) === 0) groups.pop();
  const isNegative = text.startsWith("-");
  return sized(8 + groups.length * 2, (buffer) => {
    buffer.writeInt16BE(groups.length);
    buffer.writeInt16BE(groups.length === 0 ? 0 : weight, 2);
    buffer.writeUInt16BE(isNegative ? 0x4000 : 0, 4);
    buffer.writeInt16BE(fraction.length, 6);
    for (const [at, group] of groups.entries()) buffer.writeInt16BE(group, 8 + at * 2);
  });
}

function numericFromBinary(bytes: Buffer): string {
  const count = bytes.readInt16BE(0);
  const weight = bytes.readInt16BE(2);
  const sign = bytes.readUInt16BE(4);
  if (sign !== 0 && sign !== 0x4000) throw unsupported("Infinite numerics and NaN");
  let integer = "";
  let fraction = "";
  for (let at = 0; at < count; at += 1) {
    const digits = String(bytes.readInt16BE(8 + at * 2)).padStart(4, "0");
    if (weight - at >= 0) integer += digits;
    else fraction += digits;
  }
  if (weight >= count) integer += "0000".repeat(weight - count + 1);
  if (weight < -1) fraction = "0000".repeat(-1 - weight) + fraction;
  return `${sign === 0 ? "" : "-"}${integer || "0"}.${fraction || "0"}`.replace(/\.0*$/, "");
}

function arrayToBinary(json: string, type: `${string}[]` & SqlType, context: TextContext): Buffer {
  const element = elementOf(type);
  const items = unpackItems(json, element);
  if (items.some(Array.isArray)) throw unsupported("Multidimensional arrays in the binary format");
  const parts: Buffer[] = [];
  for (const item of items) {
    const length = Buffer.alloc(4);
    const content = item === null ? undefined : toBinary(item as string, element, context);
    length.writeInt32BE(content?.length ?? -1);
    parts.push(length, content ?? Buffer.alloc(0));
  }
  const isEmpty = items.length === 0;
  const head = sized(isEmpty ? 12 : 20, (buffer) => {
    buffer.writeInt32BE(isEmpty ? 0 : 1);
    buffer.writeInt32BE(items.includes(null) ? 1 : 0, 4);
    buffer.writeUInt32BE(typeInfo(element).oid, 8);
    if (isEmpty) return;
    buffer.writeInt32BE(items.length, 12);
    buffer.writeInt32BE(1, 16);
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
    case "time":
      return bytes.readBigInt64BE();
    case "oid":
      return BigInt(bytes.readUInt32BE());
    case "float4":
      return notNaN(bytes.readFloatBE());
    case "float8":
      return notNaN(bytes.readDoubleBE());
    case "numeric":
      if (bytes.length < 8 || bytes.length !== 8 + bytes.readInt16BE(0) * 2) throw malformed();
      return fromText(numericFromBinary(bytes), type, context);
    case "date":
      return BigInt(bytes.readInt32BE() + EPOCH_DAYS);
    case "timestamp":
    case "timestamptz":
      return bytes.readBigInt64BE() + EPOCH_MICROS;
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

function arrayFromBinary(bytes: Buffer, type: SqlType, context: TextContext): string {
  if (bytes.length < 12) throw malformed();
  const dimensions = bytes.readInt32BE(0);
  const element = typeOfOid(bytes.readUInt32BE(8));
  if (dimensions === 0) return "[]";
  if (dimensions !== 1 || element !== elementOf(type) || bytes.length < 20) throw malformed();
  const items: (Cell | Uint8Array)[] = [];
  let at = 20;
  for (let left = bytes.readInt32BE(12); left > 0; left -= 1) {
    if (at + 4 > bytes.length) throw malformed();
    const size = bytes.readInt32BE(at);
    at += 4;
    if (size < 0) items.push(null);
    else {
      if (at + size > bytes.length) throw malformed();
      items.push(fromBinary(bytes.subarray(at, at + size), element, context));
      at += size;
    }
  }
  return packItems(items);
}

const malformed = () => new SqlError("22P03", "incorrect binary data format in bind parameter");
