/**
 * The format of log entries. The data of a command is a random seed, the caller's time zone in one
 * byte, the sender's SQLite version in three, and the body as JSON. A chunk of an adopted or imported
 * file follows after a newline. So does the transcript in the commit of a follower, until the leader
 * has executed it. From format level 14, a body with the application's values may be that of `pack`.
 */

import { crc32 } from "node:zlib";
import { isSafeCount } from "../../base/index.ts";
import type { Rejection } from "../errors.ts";
import {
  narrow,
  PACKED_MARK,
  pack,
  type Row,
  type SqlParams,
  type SqlValue,
  stringify,
  unpack,
} from "../values.ts";
import type { Batch, ROLLED_BACK } from "./batch.ts";
import { type FlagChanges, isFlagChanges } from "./client-flags.ts";
import {
  type ConnectionState,
  type Counters,
  decodeExecution,
  EXECUTED_COMMAND,
  type Execution,
  SCHEMA_RELOAD,
  type Step,
} from "./execution.ts";
import { type FilesEntry, isFilesEntry } from "./files.ts";
import { isServedList, type ServedList } from "./served-list.ts";
import { type TimeZone, zoneByte } from "./time-zone.ts";

export const SQLITE_COMMAND = 129;
export const SEED_BYTES = 16;
export const HEADER_BYTES = SEED_BYTES + 4;
const COMMIT_PREFIX = '["commit"';
const CALL_PREFIX = '["call"';
const PACKED_KINDS = ["sql", "statement", "commit", "call"];

export type CommandBody =
  | readonly [kind: "sql", statements: readonly (readonly [sql: string, params: SqlParams])[]]
  | readonly [kind: "statement", sql: string, params: SqlParams, state: ConnectionState]
  | readonly [kind: "commit", result: unknown, batch?: Batch | typeof ROLLED_BACK]
  | readonly [kind: "call", name: string, args: unknown]
  | readonly [kind: "part", number: number]
  | readonly [kind: "migrate", number: number, script: string]
  | readonly [kind: "declare", version: number, functions: readonly string[], replaces: boolean]
  | readonly [kind: "flags", changes: FlagChanges]
  | readonly [kind: "chunk", checksum: string, number: number]
  | readonly [kind: "adopt", checksum: string, chunks: number]
  | readonly [kind: "stage", id: string, number: number]
  | readonly [kind: "files", entry: FilesEntry]
  | readonly [kind: "served", list: ServedList]
  | readonly [kind: "unstage", id: string]
  | readonly [kind: "import", id: string, chunks: number, since: number | null];

export interface SqliteCommand {
  readonly body: CommandBody;
  readonly data: Buffer;
  readonly chunk: Buffer | undefined;
  /** Present if the leader executed the command before it logged it. */
  readonly execution?: Execution;
}

/** The result of one statement, as it is sent and cached. */
export type PackedResult = readonly [
  changes: number,
  lastInsertRowid: number | bigint,
  columns?: readonly string[],
  rows?: SqlValue[][],
  declaredTypes?: readonly (string | null)[],
  /** The statement has failed under the FAIL resolution, which keeps its earlier changes. */
  failure?: Rejection,
];

/** The result of a batch's commit, which a retry receives too. */
export type BatchOutcome = readonly [
  checksum: number,
  counters: Counters,
  /** Null if they were too large for the log. */
  results: readonly PackedResult[] | null,
  /** The error of the next statement. The transaction was rolled back. */
  failure?: Rejection,
];

export interface StatementResult<R = Row> {
  /** The rows that the statement inserted, updated or deleted, without those of triggers. */
  readonly changes: number;
  /** The value of `last_insert_rowid()` after the statement. */
  readonly lastInsertRowid: number | bigint;
  /** The rows of `RETURNING` or `SELECT`. */
  readonly rows: R[];
}

export function unpackResult<R>(packed: PackedResult, asArrays = false): StatementResult<R> {
  const [changes, lastInsertRowid, columns = [], values = []] = packed;
  const rows = asArrays
    ? values
    : values.map((row) => Object.fromEntries(columns.map((name, at) => [name, row[at]])));
  return { changes, lastInsertRowid, rows: rows as R[] };
}

/** Converts a connection's result, in which every integer is a `bigint`. */
export function narrowed([changes, rowid, columns = [], rows = []]: PackedResult): PackedResult {
  return [changes, narrow(rowid), columns, rows.map((row) => row.map(narrow))];
}

/** @param sqliteVersion - such as `3.53.2` */
export function commandHeader(seed: Uint8Array, sqliteVersion: string): Buffer {
  const version = sqliteVersion.split(".").slice(0, 3).map(Number);
  return Buffer.from([...seed, 0, ...version]);
}

export function callerZone(data: Buffer): TimeZone {
  return data[SEED_BYTES] as TimeZone;
}

export function setCallerZone(data: Buffer, zone: TimeZone): void {
  data[SEED_BYTES] = zoneByte(zone);
}

export function senderVersion(data: Buffer): string {
  return `${data[SEED_BYTES + 1]}.${data[SEED_BYTES + 2]}.${data[SEED_BYTES + 3]}`;
}

/** @param packs - large values become attachments, as a client sends them */
export function encodeCommand(
  header: Buffer,
  body: CommandBody,
  chunk?: Uint8Array,
  packs = false,
): Buffer {
  if (chunk !== undefined)
    return Buffer.concat([header, Buffer.from(`${stringify(body)}\n`), chunk]);
  const mayPack = packs && PACKED_KINDS.includes(body[0]);
  const packed = mayPack ? pack(body) : stringify(body);
  if (typeof packed !== "string") return Buffer.concat([header, packed]);
  const data = Buffer.allocUnsafe(HEADER_BYTES + Buffer.byteLength(packed));
  data.set(header);
  data.write(packed, HEADER_BYTES);
  return data;
}

export function isPackedCommand(data: Buffer): boolean {
  return data[HEADER_BYTES] === PACKED_MARK;
}

/** Equal for a retry through another node, whose header differs. */
export function commandChecksum(data: Buffer): number {
  // The retry of a transaction does not run, and so does not know its result.
  if (hasPrefix(data, COMMIT_PREFIX)) return 0;
  return crc32(data.subarray(HEADER_BYTES));
}

/** Also true for the retry of a command that was logged without attachments, below level 14. */
export function hasChecksum(data: Buffer, checksum: number): boolean {
  if (commandChecksum(data) === checksum) return true;
  const { body, chunk } = decodeCommand(SQLITE_COMMAND, data) as SqliteCommand;
  const other = encodeCommand(data.subarray(0, HEADER_BYTES), body, chunk, !isPackedCommand(data));
  return commandChecksum(other) === checksum;
}

/** Recognizes the call of a transaction function without parsing it. */
export function isCall(data: Buffer): boolean {
  return hasPrefix(data, CALL_PREFIX);
}

function hasPrefix(data: Buffer, prefix: string): boolean {
  const start = HEADER_BYTES + Number(isPackedCommand(data));
  return data.toString("latin1", start, start + prefix.length) === prefix;
}

/** @returns undefined if the command is malformed */
export function decodeCommand(type: number, data: Buffer): SqliteCommand | undefined {
  if (type === EXECUTED_COMMAND) return decodeExecuted(data);
  if (type !== SQLITE_COMMAND) return undefined;
  const end = isPackedCommand(data) ? -1 : data.indexOf(0x0a, HEADER_BYTES);
  const chunk = end < 0 ? undefined : data.subarray(end + 1);
  try {
    const body = unpack(data.subarray(HEADER_BYTES, end < 0 ? data.length : end));
    return isBody(body, chunk !== undefined) ? { body, data, chunk } : undefined;
  } catch {
    return undefined;
  }
}

function decodeExecuted(bytes: Buffer): SqliteCommand | undefined {
  const decoded = decodeExecution(bytes);
  if (decoded === undefined) return undefined;
  const { execution, data } = decoded;
  // The entry of a very large command that has failed omits the command.
  if (data.length === 0) return { body: ["sql", []], data, chunk: undefined, execution };
  const command = decodeCommand(SQLITE_COMMAND, data);
  return command && { body: command.body, data, chunk: command.chunk, execution };
}

/** The statements of a command, as far as its entry shows them. */
export function loggedStatements({
  body,
  execution,
}: SqliteCommand): readonly (readonly [sql: string, params: SqlParams, ...unknown[]])[] {
  if (body[0] === "sql") return body[1];
  if (body[0] === "statement") return [[body[1], body[2]]];
  const steps = execution?.transcript?.steps.map((step) => unpack(step) as Step) ?? [];
  return steps.filter(([sql]) => !SCHEMA_RELOAD.includes(sql));
}

function isBody(body: unknown, hasChunk: boolean): body is CommandBody {
  const [kind, first, second, third] = Array.isArray(body) ? (body as unknown[]) : [];
  switch (kind) {
    case "sql":
      return Array.isArray(first) && first.every(Array.isArray);
    case "commit":
      return true;
    case "statement":
      return typeof first === "string" && Array.isArray(Object(third).toggled);
    case "call":
      return typeof first === "string";
    case "part":
      return isSafeCount(first) && hasChunk;
    case "migrate":
      return isSafeCount(first) && first > 0 && typeof second === "string";
    case "declare":
      return isSafeCount(first) && Array.isArray(second);
    case "flags":
      return isFlagChanges(first);
    case "chunk":
    case "adopt":
      return typeof first === "string" && isSafeCount(second) && hasChunk === (kind === "chunk");
    case "stage":
      return typeof first === "string" && isSafeCount(second) && hasChunk;
    case "files":
      return isFilesEntry(first);
    case "served":
      return isServedList(first);
    case "unstage":
      return typeof first === "string";
    case "import":
      return (
        typeof first === "string" && isSafeCount(second) && (third === null || isSafeCount(third))
      );
    default:
      return false;
  }
}
