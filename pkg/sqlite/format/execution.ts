/**
 * The format of a command that the leader has executed before logging it. Its data is one byte that
 * says whether the rest is deflated, the length of the `Execution` in four bytes, the `Execution` as
 * JSON, and the data of the client's command. If a step has an attachment, the JSON has only the size
 * of the steps, which follow it; see `joinSteps`.
 */

import { deflateRawSync, inflateRawSync } from "node:zlib";
import { isSafeCount } from "../../base/index.ts";
import { COMMAND_DATA_BYTES_MAX, replaceCommand } from "../../replication/command-envelope.ts";
import type { Rejection } from "../errors.ts";
import type { Packed, SqlParams } from "../values.ts";

/** The first format level with such commands, and with connections. */
export const EXECUTE_FIRST_LEVEL = 9;
export const EXECUTED_COMMAND = 130;
const PREFIX_BYTES = 5;
const DEFLATE_BYTES_MIN = 64 * 1024;
const NEWLINE = 0x0a;
const SAMPLES = 32;
const SAMPLE_BYTES_MAX = 1024;
const PROBE_BYTES = 32;
/** The distance up to which deflate finds a repetition. */
export const WINDOW_BYTES = 32 * 1024;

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
  readonly steps: readonly Packed[];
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
  const { transcript } = execution;
  const parts = transcript?.steps.some(hasAttachment) ? joinSteps(transcript.steps) : [];
  const steps = parts.reduce((sum, { length }) => sum + length, 0);
  const json = JSON.stringify(
    steps === 0 ? execution : { ...execution, transcript: { ...transcript, steps } },
  );
  const jsonBytes = Buffer.byteLength(json);
  let used = PREFIX_BYTES + jsonBytes;
  const plain = Buffer.allocUnsafe(used + steps + data.length);
  plain.writeUInt32BE(jsonBytes, 1);
  plain.write(json, PREFIX_BYTES);
  for (const part of [...parts, data]) {
    plain.set(part, used);
    used += part.length;
  }
  // The same values take up to twice as much as JSON.
  const isLarge = jsonBytes + 2 * steps >= DEFLATE_BYTES_MIN;
  const isDeflated =
    plain.length > COMMAND_DATA_BYTES_MAX || (isLarge && isCompressible(plain.subarray(1)));
  plain[0] = Number(isDeflated);
  if (!isDeflated) return plain;
  return Buffer.concat([plain.subarray(0, 1), deflateRawSync(plain.subarray(1), { level: 1 })]);
}

/** Estimates from samples whether a tenth is saved. Deflate is slowest where it saves least. */
export function isCompressible(bytes: Buffer): boolean {
  const stride = Math.floor(bytes.length / SAMPLES);
  const length = Math.min(SAMPLE_BYTES_MAX, stride >> 3);
  // At equal distances, all samples could fall into the same column of equal rows.
  const starts = Array.from({ length: SAMPLES }, (_, at) =>
    Math.floor(at * stride + ((at * Math.SQRT2) % 1) * (stride - length)),
  );
  // A repeated value shrinks although no sample of it does.
  const repeated = starts.filter((at) =>
    bytes.subarray(at + 1, at + WINDOW_BYTES).includes(bytes.subarray(at, at + PROBE_BYTES)),
  );
  if (repeated.length > 0.1 * SAMPLES) return true;
  const samples = Buffer.concat(starts.map((at) => bytes.subarray(at, at + length)));
  return deflateRawSync(samples, { level: 1 }).length < 0.9 * samples.length;
}

export function hasAttachment(step: Packed): boolean {
  return typeof step !== "string";
}

/** A step in JSON is a line. One with an attachment follows a line with `#` and its size. */
export function joinSteps(steps: readonly Packed[]): Uint8Array[] {
  return steps.flatMap((step) =>
    typeof step === "string" ? Buffer.from(`${step}\n`) : [Buffer.from(`#${step.length}\n`), step],
  );
}

export function splitSteps(bytes: Buffer): Packed[] {
  const steps: Packed[] = [];
  let start = 0;
  for (let end = bytes.indexOf(NEWLINE); end >= 0; end = bytes.indexOf(NEWLINE, start)) {
    const line = bytes.toString("utf8", start, end);
    const size = /^#\d+$/.test(line) ? Number(line.slice(1)) : 0;
    start = end + 1 + size;
    steps.push(size === 0 ? line : bytes.subarray(end + 1, start));
  }
  return steps;
}

/** @returns undefined if the data is malformed */
export function decodeExecution(bytes: Buffer): { execution: Execution; data: Buffer } | undefined {
  try {
    const data = bytes[0] === 1 ? inflateRawSync(bytes.subarray(1)) : bytes.subarray(1);
    const start = PREFIX_BYTES - 1;
    let end = start + data.readUInt32BE();
    const execution = JSON.parse(data.toString("utf8", start, end));
    const steps: unknown = execution.transcript?.steps;
    if (isSafeCount(steps)) {
      execution.transcript.steps = splitSteps(data.subarray(end, end + steps));
      end += steps;
    }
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
