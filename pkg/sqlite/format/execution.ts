/**
 * The format of a command that the leader has executed before logging it. Its data is one byte that
 * says whether the rest is deflated, the length of the `Execution` in four bytes, the `Execution` as
 * JSON, and the data of the client's command.
 */

import { deflateRawSync, inflateRawSync } from "node:zlib";
import { isSafeCount } from "../../base/index.js";
import { COMMAND_DATA_BYTES_MAX, replaceCommand } from "../../replication/command-envelope.js";
import type { Rejection } from "../errors.js";
import type { SqlParams } from "../values.js";

/** The first format level with such commands, and with connections. */
export const EXECUTE_FIRST_LEVEL = 9;
export const EXECUTED_COMMAND = 130;

const PREFIX_BYTES = 5;
const DEFLATE_BYTES_MIN = 64 * 1024;

/** The pragmas that change the effect of a write, with their defaults. */
export const FLAG_DEFAULTS = {
  foreign_keys: true,
  defer_foreign_keys: false,
  legacy_alter_table: false,
  recursive_triggers: false,
  ignore_check_constraints: false,
  writable_schema: false,
} as const;

export type Flag = keyof typeof FLAG_DEFAULTS;

/** The values of `last_insert_rowid()` and `changes()`. */
export type Counters = { readonly lastInsertRowid: string; readonly changes: number };

/** The part of a connection's state that a write depends on. */
export type ConnectionState = Counters & {
  /** The flags that differ from their defaults. */
  readonly toggled: readonly Flag[];
};

/** A statement of a transaction. `ordinal` selects its random numbers, and counts reads too. */
export type Step = readonly [
  sql: string,
  params: SqlParams,
  ordinal: number,
  timeMs: number,
  afterFailure?: Counters,
];

/** Steps that make SQLite reload a schema which the transaction has altered, and do nothing else. */
export const SCHEMA_RELOAD = ["SAVEPOINT reload", "ROLLBACK TO reload", "RELEASE reload"];

/** The statements of a function or an interactive transaction, without reads and failed ones. */
export interface Transcript {
  readonly seed: string;
  readonly state?: ConnectionState | undefined;
  /** The encoded `Step`s. */
  readonly steps: readonly string[];
}

export interface Execution {
  /** The entry takes effect only at this index: elsewhere, other entries precede it. */
  readonly index: number;
  /** The last entry that was committed when the command ran. */
  readonly base?: number;
  /** The value of `'now'`. Unlike the entry's timestamp, it follows a clock that is set back. */
  readonly timeMs?: number;
  /** Of the statements' results. */
  readonly checksum?: number;
  /** The command needs its own SQLite transaction. */
  readonly isolated?: true | undefined;
  /** The command has changed nothing. Only the leader's rule for a nearly full disk reads this. */
  readonly unchanged?: true | undefined;
  readonly transcript?: Transcript | undefined;
  /** The encoded return value that goes with the transcript. */
  readonly result?: string | undefined;
  /** This many preceding entries hold the result and the steps; see `transcript-parts.ts`. */
  readonly parts?: number;
  /** The command failed, and replicas only record that. */
  readonly error?: Rejection;
}

/** No entry has this index, so its result is the cached one of its request id, or else `STALE`. */
export const NOT_EXECUTED: Execution = { index: Number.MAX_SAFE_INTEGER };

/** 0.5.0 logs this index for a command that it did not execute. Its sender must retry it. */
export const DISPLACED_INDEX = 0;

export const DISPLACED: Rejection = {
  code: "OVERLOADED",
  message: "the write was not applied, because the leader's log changed while it ran: retry it",
};

/**
 * The result of an executed command whose predecessors did not take effect as they ran. It is not
 * cached under the request id, and reaches no client: the leader's gate executes the write again.
 */
export const STALE: Rejection = {
  code: "OVERLOADED",
  message: "the write was not applied, because the entries before it changed after it ran",
};

export function encodeExecution(execution: Execution, data: Uint8Array): Buffer {
  const json = JSON.stringify(execution);
  const jsonBytes = Buffer.byteLength(json);
  const plain = Buffer.allocUnsafe(PREFIX_BYTES + jsonBytes + data.length);
  const isDeflated = jsonBytes >= DEFLATE_BYTES_MIN || plain.length > COMMAND_DATA_BYTES_MAX;
  plain[0] = Number(isDeflated);
  plain.writeUInt32BE(jsonBytes, 1);
  plain.write(json, PREFIX_BYTES);
  plain.set(data, PREFIX_BYTES + jsonBytes);
  if (!isDeflated) return plain;
  return Buffer.concat([plain.subarray(0, 1), deflateRawSync(plain.subarray(1), { level: 1 })]);
}

/** @returns undefined if the data is malformed */
export function decodeExecution(bytes: Buffer): { execution: Execution; data: Buffer } | undefined {
  try {
    const data =
      bytes[0] === 1
        ? Buffer.concat([bytes.subarray(0, 1), inflateRawSync(bytes.subarray(1))])
        : bytes;
    const end = PREFIX_BYTES + data.readUInt32BE(1);
    const execution: Execution = JSON.parse(data.toString("utf8", PREFIX_BYTES, end));
    return isSafeCount(execution.index) ? { execution, data: data.subarray(end) } : undefined;
  } catch {
    return undefined;
  }
}

/** The payload of a command without effect. The command is kept, if it fits, for the disk rules. */
export function withoutEffect(payload: Uint8Array, execution: Execution, original: Buffer): Buffer {
  const whole = encodeExecution(execution, original);
  const fits = whole.length <= COMMAND_DATA_BYTES_MAX;
  const data = fits ? whole : encodeExecution(execution, Buffer.alloc(0));
  return replaceCommand(payload, { type: EXECUTED_COMMAND, data });
}
