import { Writer } from "pg-protocol/dist/buffer-writer.js";
import { type Encoding, type SqlColumn, type SqlNotice, UTF8 } from "../../session/sql/index.ts";
import type { Failure } from "./failures.ts";

/** All connections can share it, because each message is encoded in one synchronous call. */
const writer = new Writer(64);

/** @param parts - raw bytes, null-terminated UTF-8 strings, and 32-bit integers */
function message(type: string, ...parts: readonly (Buffer | string | number)[]): Buffer {
  writer.clear();
  for (const part of parts) {
    if (typeof part === "string") writer.addCString(part);
    else if (typeof part === "number") writer.addInt32(part);
    else writer.add(part);
  }
  return flush(type);
}

const flush = (type: string): Buffer => writer.flush(type.charCodeAt(0));

/**
 * Encodes a name or message as a null-terminated string. A character that the client's encoding
 * lacks becomes `?`, so that the text still reaches the client.
 */
const label = (text: string, encoding: Encoding): Buffer => encoding.encode(`${text}\0`, "?");

export const authenticationOk = () => message("R", 0);
export const authenticationCleartextPassword = () => message("R", 3);
export const authenticationSasl = (...mechanisms: readonly string[]) =>
  message("R", 10, ...mechanisms, "");
export const saslContinue = (text: string) => message("R", 11, Buffer.from(text));
export const saslFinal = (text: string) => message("R", 12, Buffer.from(text));

export const parameterStatus = (name: string, value: string, encoding: Encoding = UTF8) =>
  message("S", name, label(value, encoding));
export const backendKey = (processId: number, secret: number) => message("K", processId, secret);

/** `I`: idle; `T`: in a transaction block; `E`: in an aborted transaction block. */
export type TransactionState = "I" | "T" | "E";

export const readyForQuery = (state: TransactionState) => message("Z", Buffer.from(state));

const PROTOCOL_3_0 = 0x0003_0000;

/**
 * NegotiateProtocolVersion: reports the newest supported version and the unrecognized options. libpq
 * expects the major version too, although the protocol's documentation names only the minor one.
 */
export const negotiateVersion = (unknown: readonly string[]) =>
  message("v", PROTOCOL_3_0, unknown.length, ...unknown);

export const parseComplete = () => message("1");
export const bindComplete = () => message("2");
export const closeComplete = () => message("3");
export const noData = () => message("n");
export const emptyQuery = () => message("I");
export const portalSuspended = () => message("s");
export const copyDone = () => message("c");
export const commandComplete = (tag: string) => message("C", tag);

/** @throws SqlError `22P05` for a character that the encoding lacks */
export const notification = ({ channel, payload, processId }: SqlNotice, encoding: Encoding) =>
  message("A", processId, encoding.encode(`${channel}\0${payload}\0`));

export function parameterDescription(types: readonly number[]): Buffer {
  writer.clear();
  writer.addInt16(types.length);
  for (const type of types) writer.addInt32(type);
  return flush("t");
}

/** @param formats - one format code per column, or a single one for all columns */
export function rowDescription(
  columns: readonly SqlColumn[],
  encoding: Encoding,
  formats: readonly number[] = [],
): Buffer {
  writer.clear();
  writer.addInt16(columns.length);
  for (const [at, { name, typeOid, typeSize, typeModifier, origin }] of columns.entries()) {
    const format = formats.length === 1 ? formats[0] : formats[at];
    writer
      .add(label(name, encoding))
      .addInt32(origin?.[0] ?? 0)
      .addInt16(origin?.[1] ?? 0);
    writer.addInt32(typeOid).addInt16(typeSize).addInt32(typeModifier);
    writer.addInt16(format ?? 0);
  }
  return flush("T");
}

function textCopy(type: "G" | "H", columns: number): Buffer {
  writer.clear();
  writer.add(Buffer.of(0)).addInt16(columns);
  writer.add(Buffer.alloc(columns * 2));
  return flush(type);
}

export const copyOut = (columns: number) => textCopy("H", columns);

/** CopyInResponse with a column count of 0, which clients do not need for text formats. */
export const copyIn = () => textCopy("G", 0);

type Severity = "ERROR" | "FATAL" | "WARNING";

function fields(severity: Severity, failure: Failure, encoding: Encoding) {
  const all: readonly (readonly [string, string | undefined])[] = [
    ["S", severity],
    ["V", severity],
    ["C", failure.code],
    ["M", failure.message],
    ["D", failure.detail],
    ["H", failure.hint],
    ["P", failure.position?.toString()],
    ["W", failure.context],
    ["s", failure.schema],
    ["t", failure.table],
    ["c", failure.column],
    ["n", failure.constraint],
  ];
  const given = all.filter(([, value]) => value !== undefined);
  return [
    ...given.map(([letter, value]) => label(`${letter}${value}`.replaceAll("\0", ""), encoding)),
    Buffer.of(0),
  ];
}

export const errorResponse = (
  failure: Failure,
  severity: "ERROR" | "FATAL" = "ERROR",
  encoding: Encoding = UTF8,
) => message("E", ...fields(severity, failure, encoding));

export const warning = (failure: Failure, encoding: Encoding) =>
  message("N", ...fields("WARNING", failure, encoding));
