/**
 * The format of a command that the leader has executed before logging it. Its data is one byte that
 * says whether the `Execution` is deflated, its length in four bytes, the `Execution` as JSON, and
 * the data of the client's command.
 */

import { deflateRawSync, inflateRawSync } from "node:zlib";
import { isSafeCount } from "../base/index.js";
import { COMMAND_DATA_BYTES_MAX, replaceCommand } from "../replication/command-envelope.js";
import type { Rejection } from "./errors.js";
import type { SqlParams } from "./values.js";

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
} as const;

export type Flag = keyof typeof FLAG_DEFAULTS;

/** The part of a connection's state that a write depends on. */
export type ConnectionState = {
  readonly lastInsertRowid: string;
  readonly changes: number;
  /** The flags that differ from their defaults. */
  readonly toggled: readonly Flag[];
};

/** A statement of a transaction. `ordinal` selects its random numbers, and counts reads too. */
export type Step = readonly [sql: string, params: SqlParams, ordinal: number, timeMs: number];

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
  readonly transcript?: Transcript | undefined;
  /** The encoded return value that goes with the transcript. */
  readonly result?: string | undefined;
  /** The command failed, and replicas only record that. */
  readonly error?: Rejection;
}

/** Its result is the cached one of its request id, and otherwise `DISPLACED`. */
export const NOT_EXECUTED: Execution = { index: 0 };

export const DISPLACED: Rejection = {
  code: "OVERLOADED",
  message: "the write was not applied, because the leader's log changed while it ran: retry it",
};

export function encodeExecution(execution: Execution, data: Uint8Array): Buffer {
  const json = Buffer.from(JSON.stringify(execution));
  const isDeflated = json.length >= DEFLATE_BYTES_MIN;
  const body = isDeflated ? deflateRawSync(json, { level: 1 }) : json;
  const prefix = Buffer.allocUnsafe(PREFIX_BYTES);
  prefix.writeUInt8(Number(isDeflated));
  prefix.writeUInt32BE(body.length, 1);
  return Buffer.concat([prefix, body, data]);
}

/** @returns undefined if the data is malformed */
export function decodeExecution(data: Buffer): { execution: Execution; data: Buffer } | undefined {
  try {
    const end = PREFIX_BYTES + data.readUInt32BE(1);
    const body = data.subarray(PREFIX_BYTES, end);
    const execution: Execution = JSON.parse(String(data[0] === 1 ? inflateRawSync(body) : body));
    return isSafeCount(execution.index) ? { execution, data: data.subarray(end) } : undefined;
  } catch {
    return undefined;
  }
}

/** The payload of a command without effect. The command is kept, if it fits, for the disk rules. */
export function withoutEffect(payload: Uint8Array, execution: Execution, original: Buffer): Buffer {
  const whole = encodeExecution(execution, original);
  const fits = whole.length <= COMMAND_DATA_BYTES_MAX;
  const data = fits ? whole : whole.subarray(0, whole.length - original.length);
  return replaceCommand(payload, { type: EXECUTED_COMMAND, data });
}
