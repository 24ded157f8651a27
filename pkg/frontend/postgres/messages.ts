import { type Encoding, type SqlColumn, type SqlNotice, UTF8 } from "../../query/index.js";
import type { Failure } from "./failures.js";

/** What the server sends, as bytes: a letter, the length with itself, and the content. */
function message(type: string, ...parts: readonly (Buffer | string | number)[]): Buffer {
  const content = parts.map((part) => {
    if (typeof part === "string") return Buffer.from(`${part}\0`);
    return typeof part === "number" ? int32(part) : part;
  });
  const head = Buffer.alloc(5);
  head.write(type, "latin1");
  head.writeInt32BE(
    content.reduce((sum, part) => sum + part.length, 4),
    1,
  );
  return Buffer.concat([head, ...content]);
}

/** Names and messages must reach the client even if its encoding lacks one of their characters. */
const label = (text: string, encoding: Encoding): Buffer => encoding.encode(`${text}\0`, "?");

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value | 0);
  return bytes;
}

function int16(value: number): Buffer {
  const bytes = Buffer.alloc(2);
  bytes.writeInt16BE(value);
  return bytes;
}

export const authenticationOk = () => message("R", 0);
export const askPassword = () => message("R", 3);
export const askSasl = (...mechanisms: readonly string[]) => message("R", 10, ...mechanisms, "");
export const saslContinue = (text: string) => message("R", 11, Buffer.from(text));
export const saslFinal = (text: string) => message("R", 12, Buffer.from(text));

export const parameterStatus = (name: string, value: string, encoding: Encoding = UTF8) =>
  message("S", name, label(value, encoding));
export const backendKey = (processId: number, secret: number) => message("K", processId, secret);

/** `I`: no transaction; `T`: in one; `E`: in one that has failed. */
export type TransactionState = "I" | "T" | "E";

export const readyForQuery = (state: TransactionState) => message("Z", Buffer.from(state));

/** Says which protocol and options the server does not know. */
export const negotiateVersion = (unknown: readonly string[]) =>
  message("v", 0, unknown.length, ...unknown);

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

export const parameterDescription = (types: readonly number[]) =>
  message("t", int16(types.length), ...types);

/** @param formats - one for each column, or one for all */
export function rowDescription(
  columns: readonly SqlColumn[],
  encoding: Encoding,
  formats: readonly number[] = [],
): Buffer {
  const fields = columns.flatMap(({ name, typeOid, typeSize, typeModifier }, at) => {
    const format = formats.length === 1 ? formats[0] : formats[at];
    return [
      label(name, encoding),
      0,
      int16(0),
      typeOid,
      int16(typeSize),
      typeModifier,
      int16(format ?? 0),
    ];
  });
  return message("T", int16(columns.length), ...fields);
}

export const copyOut = (columns: number) =>
  message("H", Buffer.of(0), int16(columns), Buffer.alloc(columns * 2));

/** The client says by itself what its columns are. */
export const copyIn = () => message("G", Buffer.of(0), int16(0));

type Severity = "ERROR" | "FATAL" | "WARNING";

function fields(severity: Severity, failure: Failure, encoding: Encoding) {
  const {
    code,
    message: text,
    hint,
    detail,
    position,
    schema,
    table,
    column,
    constraint,
  } = failure;
  const all: readonly (readonly [string, string | undefined])[] = [
    ["S", severity],
    ["V", severity],
    ["C", code],
    ["M", text],
    ["D", detail],
    ["H", hint],
    ["P", position === undefined ? undefined : String(position)],
    ["s", schema],
    ["t", table],
    ["c", column],
    ["n", constraint],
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
