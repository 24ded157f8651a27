import { crc32 } from "node:zlib";
import { sh } from "../../base/shell.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { invalid, OutcomeMismatch, type Rejection, toRejection } from "../errors.ts";
import type { Connection } from "../file/connection.ts";
import type { Metadata } from "../file/metadata.ts";
import { changeFlags } from "../format/client-flags.ts";
import { type CommandBody, callerZone, type SqliteCommand } from "../format/command.ts";
import type { ConnectionState, Execution } from "../format/execution.ts";
import { EXECUTE_FIRST_LEVEL } from "../format/execution.ts";
import { classifyAtLevel8 } from "../migrations/level-8.ts";
import { classifyWrite } from "../sql/classify.ts";
import { narrow, type Packed, type SqlParams, stringify, unpack } from "../values.ts";
import { addChunk, checkNoUpload } from "./adopt.ts";
import type { WriterCallbacks } from "./callbacks.ts";
import type { EntryContext } from "./entry-functions.ts";
import { checkResultSize, type Executor } from "./executor.ts";
import { isImportBody, runImportStep } from "./import.ts";
import { isVacuum } from "./maintenance.ts";
import type { Completion } from "./messages.ts";
import { migrate } from "./migrate.ts";
import { replay } from "./recording.ts";
import { joinTranscript, storePart } from "./transcript-parts.ts";

export interface CommandDeps {
  readonly connection: Connection;
  readonly executor: Executor;
  readonly metadata: Metadata;
  readonly callbacks: WriterCallbacks;
}

export interface CommandContext extends EntryContext {
  /** For a call, see `OutcomeLog.expected`. */
  readonly expected: number | undefined;
  /** A call sets it to a checksum of its writing statements. */
  effects: number;
}

/** True for a command that changes only rows, and so can share a transaction with others. */
export function isPlainWrite(body: CommandBody): boolean {
  try {
    if (body[0] === "statement")
      return body[3].toggled.length === 0 && classifyWrite(body[1]).kind === "dml";
    return (
      body[0] === "sql" && body[1].every(([sql]) => /dml|select/.test(classifyWrite(sql).kind))
    );
  } catch {
    return false;
  }
}

/**
 * Runs a command in the open transaction. The caller rolls back if it throws.
 * @returns the encoded result
 */
export function runCommand(
  deps: CommandDeps,
  { body, chunk }: SqliteCommand,
  entry: CommandContext,
): string {
  const { connection, executor, metadata } = deps;
  executor.functions.begin(entry, callerZone(entry.data));
  if (body[0] === "declare") {
    const [, version, names, replaces] = body;
    const { functions } = metadata;
    metadata.functions = replaces
      ? { ...functions, [version]: names }
      : { [version]: names, ...functions };
    return "null";
  }
  if (body[0] === "flags") {
    metadata.clientFlags = changeFlags(metadata.clientFlags ?? [], body[1], entry.timestampMs);
    return "null";
  }
  if (body[0] === "chunk" || body[0] === "adopt") {
    const part = { checksum: body[1], number: body[2], bytes: chunk, atMs: entry.timestampMs };
    return stringify(addChunk(connection, metadata, part));
  }
  checkNoUpload(metadata, entry.timestampMs);
  if (isImportBody(body))
    return stringify(runImportStep(connection, metadata, body, { index: entry.index, chunk }));
  if (body[0] === "migrate")
    return stringify(migrate(connection, executor, body[1], body[2], metadata.level));
  if (body[0] === "call") return callFunction(deps, body[1], body[2], entry);
  if (body[0] === "commit" || body[0] === "part" || body[0] === "files" || body[0] === "served")
    throw invalid(`a ${body[0]} has no statements of its own`);
  // The applier runs it outside the transaction.
  if (metadata.level >= EXECUTE_FIRST_LEVEL && isVacuum(body)) {
    const { lastInsertRowid } = body[0] === "statement" ? body[3] : executor.session;
    return stringify([[0, narrow(BigInt(lastInsertRowid))]]);
  }
  if (body[0] === "statement") {
    const [, sql, params, state] = body;
    return asConnection(executor, state, () =>
      stringify([executor.run(classifyWrite(sql), params, "connection")]),
    );
  }
  let results = "";
  for (const [sql, params] of body[1]) {
    results +=
      (results && ",") + stringify(executor.run(classifyWrite(sql, metadata.level), params));
    checkResultSize(results.length);
  }
  return `[${results}]`;
}

/**
 * Repeats a command that has succeeded on the leader. No code of the application runs.
 * @throws OutcomeMismatch if it fails here, or gives other results
 */
export function replayCommand(
  deps: CommandDeps,
  command: SqliteCommand,
  entry: CommandContext,
): string {
  const { connection, executor } = deps;
  const { index, term, requestId, data } = entry;
  if (command.body[0] === "part") {
    storePart(connection, index, command.body[1], command.chunk as Buffer);
    return "null";
  }
  const execution = joinTranscript(connection, command.execution as Execution);
  const { timeMs: timestampMs = 0, checksum, transcript, result = "" } = execution;
  const context = { index, term, requestId, timestampMs, data, expected: undefined, effects: 0 };
  const failures: Rejection[] = [];
  try {
    if (transcript === undefined) {
      const own = executor.replaying(failures, () => runCommand(deps, command, context));
      if (crc32(own) === checksum) return own;
    } else {
      const run = (): number => executor.replaying(failures, () => replay(executor, transcript));
      if (asConnection(executor, transcript.state, run) === checksum) return result;
    }
  } catch (error) {
    const rejection = toRejection(error);
    if (rejection === undefined) throw error;
    failures.push(rejection);
  }
  const problem = failures[0] ? `fails here (${failures[0].message})` : "gives other results here";
  throw new OutcomeMismatch(entry.index, `succeeded on the leader, but ${problem}`, "statements");
}

function asConnection<T>(executor: Executor, state: ConnectionState | undefined, work: () => T): T {
  if (state === undefined) return work();
  const shared = executor.session;
  executor.assume(state);
  const result = work();
  executor.session = shared;
  return result;
}

export function checkDeclared({ version, functions }: Metadata, name: string): void {
  if (functions[version]?.includes(name) === true) return;
  throw invalid(
    `transaction function ${name} does not exist in version ${version}, which is in force, and was not run: raise the option "version" and deploy that release to every member`,
  );
}

/** Runs a call that was logged before it ran, as below format level 9. */
function callFunction(
  deps: CommandDeps,
  name: string,
  args: unknown,
  entry: CommandContext,
): string {
  const { connection, executor, metadata, callbacks } = deps;
  const { version } = metadata;
  checkDeclared(metadata, name);
  // Not 0, which would make a call without writes look like a record of 0.4.0.
  entry.effects = 1;
  // An error that the function cannot cancel by catching it.
  let abort: unknown;
  const execute = (statement: Packed): Completion => {
    try {
      if (abort !== undefined) throw abort;
      metadata.trace = crc32(statement, metadata.trace);
      const [sql, params] = unpack(statement) as [string, SqlParams];
      const classified = classifyAtLevel8(sql);
      if (classified.kind !== "select") entry.effects = crc32(statement, entry.effects);
      return executor.atomically(() => stringify(executor.run(classified, params)));
    } catch (error) {
      const rejection = toRejection(error);
      if (rejection === undefined || !connection.inTransaction) abort = error;
      return rejection ?? { code: "STORAGE_FAILED", message: String(error) };
    }
  };
  const { index, term, timestampMs, requestId, expected } = entry;
  const context = { version, index, term, timestampMs, requestId };
  const call = { name, args: stringify(args), context, expected };
  const completion = callbacks.callFunction(call, execute);
  if (abort !== undefined) throw abort;
  if (typeof completion !== "string") {
    const hint = `fix the program and restart the node, or run ${sh`nornicctl skip-entry ${index}`}`;
    throw new ReplicationError(completion.code, completion.message, { index, hint });
  }
  checkResultSize(completion.length);
  return completion;
}
