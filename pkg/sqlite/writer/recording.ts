import { crc32 } from "node:zlib";
import { ReplicationError } from "../../replication/errors.ts";
import { FailedStatement, invalid, toRejection } from "../errors.ts";
import type { PackedResult } from "../format/command.ts";
import {
  type ConnectionState,
  type Counters,
  type Execution,
  type Flag,
  SCHEMA_RELOAD,
  type Step,
  type Transcript,
} from "../format/execution.ts";
import { type TimeZone, UTC } from "../format/time-zone.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import { classify, classifyWrite } from "../sql/classify.ts";
import { hasWritingCall } from "../sql/writing-call.ts";
import { type Packed, pack, type SqlParams, stringify, unpack } from "../values.ts";
import type { Executor } from "./executor.ts";
import { TranscriptSize, transactionTooLarge } from "./transcript-size.ts";

/** Connections number their savepoints, so that no name collides with the writer's own. */
const SAVEPOINT = /^(SAVEPOINT|RELEASE|ROLLBACK TO) s\d+$/;
const UNWINDS = /^(RELEASE|ROLLBACK TO) /;
const SET_FLAG = /^PRAGMA (\w+) = (true|false)$/;

/**
 * A step that depends on the time zone was recorded only if its caller was in UTC. If a step fails that
 * has succeeded before, the whole transaction is rolled back, so it needs no savepoint.
 */
const REPLAY = { zone: UTC, mayFail: false };

/** Executes the statements of one transaction, and keeps what a replica needs to repeat them. */
export class Recording {
  /** Of the results of the recorded steps. */
  checksum = 0;
  /** The length of the recorded steps. */
  chars = 0;
  /** True once it has done more than change rows. */
  isIsolated: boolean;
  readonly transcript: Transcript & { readonly steps: Packed[] };
  readonly #executor: Executor;
  readonly #zone: TimeZone;
  /** Undefined for a function, whose steps can span several entries. */
  readonly #size: TranscriptSize | undefined;
  #ordinal = 0;
  /** Whether a recorded step has altered the schema in memory since the last `SCHEMA_RELOAD`. */
  #hasAlteredSchema = false;
  /** What a failed statement has left, until a recorded one takes it to the replicas. */
  #counters: Counters | undefined;

  constructor(executor: Executor, seed: string, zone: TimeZone, state?: ConnectionState) {
    this.#zone = zone;
    this.#executor = executor;
    this.#size = state && new TranscriptSize();
    this.transcript = { seed, state, steps: [] };
    this.isIsolated = state !== undefined && state.toggled.length > 0;
  }

  /** The finished recording of another node. */
  static restore(
    executor: Executor,
    { seed, state, steps }: Transcript,
    execution: Execution,
  ): Recording {
    const recording = new Recording(executor, seed, UTC, state);
    recording.checksum = execution.checksum ?? 0;
    recording.isIsolated = execution.isolated === true;
    for (const step of steps) {
      recording.transcript.steps.push(step);
      recording.chars += step.length;
    }
    return recording;
  }

  /** A statement that throws is undone, and is not recorded. */
  run(sql: string, params: SqlParams, timeMs: number, rowsMax?: number): PackedResult {
    const executor = this.#executor;
    const info = classify(sql);
    this.#ordinal += 1;
    const plain = [sql, params, this.#ordinal, timeMs] as const;
    const step: Step = this.#counters ? [...plain, this.#counters] : plain;
    if (info.isReadOnly && !hasWritingCall(sql)) {
      beginStep(executor, this.transcript.seed, step, this.#zone);
      try {
        return executor.read(rowsMax === undefined ? info : { ...info, rowsMax }, params);
      } finally {
        if (info.mayDefineIndex) this.#reloadSchema();
      }
    }
    this.isIsolated ||= info.kind !== "dml";
    try {
      const result = this.#record(step, this.#admit(step));
      this.#counters = undefined;
      this.#hasAlteredSchema ||= info.kind === "ddl";
      return result;
    } catch (error) {
      if (error instanceof FailedStatement)
        this.#counters = {
          ...error.session,
          lastInsertRowid: String(error.session.lastInsertRowid),
        };
      const mayDiffer = this.#hasAlteredSchema || info.kind === "ddl";
      if (mayDiffer && toRejection(error) !== undefined) this.#reloadSchema();
      throw error;
    }
  }

  describe(sql: string): PackedResult {
    const info = classify(sql);
    try {
      return this.#executor.describe(info);
    } finally {
      if (info.mayDefineIndex) this.#reloadSchema();
    }
  }

  control(sql: string): PackedResult {
    if (!SAVEPOINT.test(sql) && !SET_FLAG.test(sql)) throw invalid(`${sql} is no control step`);
    this.isIsolated ||= SET_FLAG.test(sql);
    const step = controlStep(sql);
    if (!UNWINDS.test(sql)) return this.#record(step, this.#admit(step));
    // No limit applies, or a caller that catches the error could commit what it meant to undo.
    // A repeated ROLLBACK TO has no effect, so the excess is bounded by the number of savepoints.
    const text = stringify(step);
    const isRepeated = sql.startsWith("ROLLBACK") && text === this.transcript.steps.at(-1);
    return isRepeated ? [0, 0] : this.#record(step, text);
  }

  /**
   * Call after a statement that is not recorded may have changed the schema in memory, on which
   * query plans depend. This node and every replica then continue with the schema of the file.
   */
  #reloadSchema(): void {
    if (!this.#executor.inTransaction) return;
    this.#executor.reloadSchema();
    if (this.#hasAlteredSchema) for (const sql of SCHEMA_RELOAD) this.#record(controlStep(sql));
    this.#hasAlteredSchema = false;
  }

  /** @returns the encoded step, if the limits leave room for it */
  #admit(step: Step): Packed {
    const packed = pack(step);
    const chars = this.chars + packed.length;
    if (this.#size !== undefined && chars > SQLITE_LIMITS.transcriptCharsMax)
      throw transactionTooLarge("statement", "text", chars);
    if (chars > SQLITE_LIMITS.functionCharsMax) {
      throw new ReplicationError(
        "TOO_LARGE",
        "the statement was not run: the statements and parameters of one function are limited to 1 GiB; split the call",
      );
    }
    this.#size?.check(packed);
    return packed;
  }

  #record(step: Step, packed: Packed = stringify(step)): PackedResult {
    const result = runStep(this.#executor, this.transcript, step, {
      zone: this.#zone,
      mayFail: true,
    });
    this.chars += packed.length;
    this.#size?.add(packed);
    this.transcript.steps.push(packed);
    this.checksum = crc32(stringify(result), this.checksum);
    return result;
  }
}

/** Repeats the steps in the open transaction. @returns the checksum of their results */
export function replay(executor: Executor, transcript: Transcript): number {
  let checksum = 0;
  for (const step of transcript.steps)
    checksum = crc32(
      stringify(runStep(executor, transcript, unpack(step) as Step, REPLAY)),
      checksum,
    );
  return checksum;
}

function controlStep(sql: string): Step {
  return [sql, [], 0, 0];
}

function runStep(
  executor: Executor,
  { seed, state }: Transcript,
  step: Step,
  { zone, mayFail }: typeof REPLAY,
): PackedResult {
  const [sql, params, ordinal] = step;
  if (ordinal === 0) {
    const [, flag, value] = SET_FLAG.exec(sql) ?? [];
    if (flag === undefined) executor.runSavepoint(sql);
    else executor.setFlag(flag as Flag, value === "true");
    return [0, 0];
  }
  beginStep(executor, seed, step, zone);
  const run = (): PackedResult =>
    executor.run(classifyWrite(sql), params, state ? "connection" : "exact");
  // A savepoint also flushes full-text indexes, which must happen at the same points everywhere.
  return mayFail || executor.schema.hasVirtualTables ? executor.atomically(run) : run();
}

/** Each statement has its own random numbers, so that those which are not recorded use up none. */
function beginStep(
  executor: Executor,
  seed: string,
  [, , index, timestampMs, counters]: Step,
  zone: TimeZone,
): void {
  if (counters) executor.assume({ ...counters, toggled: [] });
  const data = Buffer.from(seed, "base64");
  executor.functions.begin({ index, term: 0, timestampMs, requestId: "", data }, zone);
}
