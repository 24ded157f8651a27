import { crc32 } from "node:zlib";
import { toLogIndex } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import { firstRoundId } from "../../replication/attempt.ts";
import { COMMAND_DATA_BYTES_MAX, replaceCommand } from "../../replication/command-envelope.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { Entry } from "../../replication/ports/index.ts";
import type { Clock, Random } from "../../runtime/index.ts";
import { type DecodedEntry, decodeEntry } from "../../state-machine/decode-entry.ts";
import { invalid, type Rejection, sqliteCodeOf, toRejection } from "../errors.ts";
import { isDiskFull } from "../file/files.ts";
import { type Batch, ROLLED_BACK } from "../format/batch.ts";
import {
  type CommandBody,
  callerZone,
  decodeCommand,
  encodeCommand,
  HEADER_BYTES,
  narrowed,
  SEED_BYTES,
  type SqliteCommand,
} from "../format/command.ts";
import {
  type ConnectionState,
  decodeExecution,
  EXECUTE_FIRST_LEVEL,
  EXECUTED_COMMAND,
  type Execution,
  encodeExecution,
  NOT_EXECUTED,
  withoutEffect,
} from "../format/execution.ts";
import {
  type BeginRequest,
  type BeginResponse,
  type LocalBegin,
  type LocalStatement,
  lostTransaction,
  type StatementResponse,
} from "../format/gate-protocol.ts";
import { LOCAL_RULES } from "../format/local-rules.ts";
import type { TimeZone } from "../format/time-zone.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import { type Packed, pack, type SqlParams, stringify, unpack } from "../values.ts";
import { checkNoUpload } from "./adopt.ts";
import type { Applier, HeldCommand } from "./applier.ts";
import { checkDeclared, isPlainWrite, runCommand } from "./commands.ts";
import { checkResultSize, type Session } from "./executor.ts";
import { isVacuum, tryVacuum } from "./maintenance.ts";
import type { Completion } from "./messages.ts";
import { Recording, replay } from "./recording.ts";
import { FailedBatch, isPlainBatch, runBatch } from "./run-batch.ts";
import { splitTranscript } from "./transcript-parts.ts";
import { transactionTooLarge } from "./transcript-size.ts";

/** The other kinds contain no SQL of the application. */
const EXECUTED_KINDS = ["sql", "statement", "call", "migrate", "commit"];
const STORAGE_FAULT = /^SQLITE_(IOERR|CORRUPT|NOTADB|CANTOPEN|READONLY|PROTOCOL)/;
const ERROR_CHARS_MAX = 65_536;

interface Proposal {
  readonly decoded: DecodedEntry;
  readonly entry: Entry;
  readonly command: SqliteCommand;
  readonly base: number;
  readonly timeMs: number;
}

interface Executed {
  readonly entry: Entry;
  /** Present if the command has succeeded. */
  readonly held?: HeldCommand;
  readonly isIsolated?: boolean;
}

type Effects = Pick<Recording, "checksum" | "isIsolated"> &
  Partial<Pick<Recording, "transcript" | "chars">>;

interface OpenTransaction {
  readonly id: string;
  readonly recording: Recording;
  readonly commandIndex: number;
  /** Defined if its statements bypass the write gate; see `LocalBegin`. */
  readonly clockOffsetMs: number | undefined;
  /** The counters of the writes that use no connection. */
  readonly shared: Session;
}

/**
 * Executes writes on the leader before they are logged, in a transaction that stays open. If the
 * next batch begins with exactly those entries, the applier commits that transaction. Otherwise it
 * is rolled back, and the leader replays the entries like any replica. A follower only runs the
 * statements of its own interactive transactions, and hands their transcripts to the leader.
 */
export class Speculation {
  readonly #applier: Applier;
  readonly #clock: Clock;
  readonly #random: Pick<Random, "bytes">;
  /** The entries whose effects the open SQLite transaction holds. */
  #held: readonly Executed[] = [];
  #transaction: OpenTransaction | undefined;
  #parts: readonly Entry[] = [];
  #hasDeferredKeys = false;
  #mayBeStale = false;
  /** `Executor.changeCount` before the current command or interactive transaction. */
  #changeCount = 0;

  constructor(applier: Applier, clock: Clock, random: Pick<Random, "bytes">) {
    this.#applier = applier;
    this.#clock = clock;
    this.#random = random;
  }

  get isLocked(): boolean {
    return this.#transaction !== undefined;
  }

  get localId(): string | undefined {
    return this.#transaction?.clockOffsetMs === undefined ? undefined : this.#transaction.id;
  }

  /** How many entries of the last group are parts of the call that ends it, and replace no command. */
  get parts(): number {
    return this.#parts.length;
  }

  /** Whether an entry of the last group can be stale although it gets the expected index. */
  get mayBeStale(): boolean {
    return this.#mayBeStale;
  }

  /**
   * @param entries - client commands, at the indexes that they will have
   * @param transaction - the transaction that the only entry commits
   * @returns the entries to log in place of the first ones; at least one
   */
  execute(entries: readonly Entry[], transaction?: string): readonly Entry[] {
    const { metadata, connection } = this.#applier;
    this.#parts = [];
    // SA-11: the first command of a standalone log sets the level, so it cannot run before that.
    if (metadata.level < EXECUTE_FIRST_LEVEL) return entries;
    if (transaction === undefined || transaction !== this.#transaction?.id) this.#start();
    this.#hasDeferredKeys = this.#applier.executor.schema.hasDeferredKeys;
    const base = metadata.position.index;
    const endMs = this.#clock.monotonicMs() + SQLITE_LIMITS.groupMsMax;
    const group: Executed[] = [];
    const attempts = new Map<string, string>();
    for (const entry of entries) {
      const decoded = decodeEntry(entry);
      const command = decoded && decodeCommand(decoded.type, decoded.data);
      if (group.length > 0 && !this.#canFollow(command)) break;
      if (!decoded || !command || !EXECUTED_KINDS.includes(command.body[0])) return [entry];
      const requestId = firstRoundId(decoded.requestId);
      const attempt = decoded.attempt ?? decoded.requestId;
      const isRepeated = attempts.has(requestId);
      // Whether another attempt runs depends on the outcome of the first, which is not applied yet.
      if (isRepeated && attempts.get(requestId) !== attempt) break;
      if (transaction !== undefined && !this.isLocked) this.#takeOver(transaction, command);
      const isKnown = isRepeated || this.#applier.isKnown(entry.index, decoded);
      if (requestId !== "") attempts.set(requestId, attempt);
      const executed =
        isKnown || entry.index !== base + group.length + 1
          ? noEffect(entry, NOT_EXECUTED, command)
          : this.#attempt({ decoded, entry, command, base, timeMs: this.#clock.wallMs() });
      group.push(executed);
      if (executed.isIsolated || !connection.inTransaction) break;
      if (this.#clock.monotonicMs() > endMs) break;
    }
    this.#hold(group);
    const mayFollowFailedCommit = this.#hasDeferredKeys && group.length + this.parts > 1;
    this.#mayBeStale = mayFollowFailedCommit || entries[0]?.index !== base + 1;
    const logged = group.map(({ entry }) => entry);
    logged.splice(-1, 0, ...this.#parts);
    return logged;
  }

  /**
   * Call before a batch is applied.
   * @returns the commands of its first entries, if their effects are in the open transaction
   */
  handOver(entries: readonly Entry[]): readonly (HeldCommand | undefined)[] {
    const held = this.#held;
    this.#held = [];
    const isLogged = ({ entry }: Executed, at: number): boolean =>
      entries[at]?.index === entry.index &&
      Buffer.compare(entries[at].payload, entry.payload) === 0;
    if (held.length > 0 && held.every(isLogged)) return held.map((one) => one.held);
    this.#applier.rollBack();
    return [];
  }

  discard(): void {
    this.#held = [];
    this.#transaction = undefined;
    this.#applier.rollBack();
  }

  begin(request: BeginRequest): BeginResponse {
    const { requestId } = request;
    const commandIndex = this.#open(request);
    const isDuplicate =
      requestId !== null && this.#applier.wasApplied(requestId, this.#clock.wallMs());
    return { commandIndex, isDuplicate };
  }

  /** @returns the last command; undefined if the writer has other work, or other data than the leader had */
  beginLocal(request: LocalBegin): number | undefined {
    const { metadata } = this.#applier;
    const isBusy =
      this.#held.length > 0 || this.#transaction?.commandIndex === metadata.commandIndex;
    if (isBusy || !LOCAL_RULES.mayOpen(metadata, request.granted)) return undefined;
    return this.#open(request, request.clockOffsetMs);
  }

  /** Rolls the open transaction back. @returns the chunk of its commit, for `#takeOver` */
  takeTranscript(): Uint8Array {
    const open = this.#transaction;
    if (!open || !LOCAL_RULES.mayContinue(this.#applier.metadata, open.commandIndex))
      throw lostTransaction();
    this.discard();
    const { checksum, isIsolated, transcript } = open.recording;
    const isolated = isIsolated || undefined;
    const execution = { index: open.commandIndex, checksum, isolated, transcript };
    const chunk = encodeExecution(execution, Buffer.alloc(0));
    if (chunk.length > COMMAND_DATA_BYTES_MAX)
      throw transactionTooLarge("commit", "entry", chunk.length);
    return Uint8Array.from(chunk);
  }

  statement({ id, kind, sql, params, rowsMax }: LocalStatement): StatementResponse {
    const { connection } = this.#applier;
    if (!LOCAL_RULES.isOwner(this.#transaction?.id, id)) throw lostTransaction();
    const { recording, clockOffsetMs = 0 } = this.#resume();
    try {
      if (kind === "control") return stringify(recording.control(sql));
      if (kind === "describe") return stringify(recording.describe(sql));
      const timeMs = this.#clock.wallMs() + clockOffsetMs;
      return stringify(recording.run(sql, unpack(params) as SqlParams, timeMs, rowsMax));
    } catch (error) {
      const rejection = this.#toFailure(error);
      const hasEnded = !connection.inTransaction;
      if (hasEnded) this.discard();
      return { ...rejection, hasEnded };
    }
  }

  #open(
    { id, state, exactZone }: Pick<BeginRequest, "id" | "state" | "exactZone">,
    clockOffsetMs?: number,
  ): number {
    const { metadata, executor } = this.#applier;
    checkNoUpload({ ...metadata }, this.#clock.wallMs() + (clockOffsetMs ?? 0));
    this.#start();
    this.#changeCount = executor.changeCount;
    const { commandIndex } = metadata;
    const recording = this.#newRecording(exactZone, state);
    this.#transaction = { id, recording, commandIndex, clockOffsetMs, shared: executor.session };
    executor.assume(state);
    return commandIndex;
  }

  /** Makes a follower's transaction the open one. Its commit repeats the statements, in `#resume`. */
  #takeOver(id: string, { body, chunk }: SqliteCommand): void {
    const execution = body[0] === "commit" && chunk ? decodeExecution(chunk)?.execution : undefined;
    if (execution?.transcript?.state === undefined) return;
    const { executor } = this.#applier;
    this.#applier.rollBack();
    this.#changeCount = executor.changeCount;
    const recording = Recording.restore(executor, execution.transcript, execution);
    const { index: commandIndex } = execution;
    const shared = executor.session;
    this.#transaction = { id, recording, commandIndex, clockOffsetMs: undefined, shared };
  }

  #start(): void {
    this.discard();
    this.#applier.detectOtherWriters();
    this.#applier.begin();
  }

  /** An entry without a command, such as a marker, is committed in the middle of a transaction. */
  #resume(): OpenTransaction {
    const { connection, executor, metadata } = this.#applier;
    const open = this.#transaction;
    if (!open || !LOCAL_RULES.mayContinue(metadata, open.commandIndex)) throw lostTransaction();
    if (connection.inTransaction) return open;
    const { transcript, checksum } = open.recording;
    this.#applier.begin();
    executor.assume(transcript.state as ConnectionState);
    if (replay(executor, transcript) === checksum) return open;
    throw lostTransaction("its statements gave other results when they were repeated");
  }

  /** A function must not run twice, which a failed commit earlier in its group would cause. */
  #canFollow(command: SqliteCommand | undefined): boolean {
    if (command?.body[0] === "call") return !this.#hasDeferredKeys;
    return command !== undefined && changesOnlyRows(command.body);
  }

  #hold(group: readonly Executed[]): void {
    const { connection, executor } = this.#applier;
    // The commit was a duplicate. If the cached result is an error, its client sends another.
    if (this.isLocked) return;
    const hasEffects = connection.inTransaction && group.some(({ held }) => held !== undefined);
    const sharesCommit = (): boolean =>
      group.length === 1 || !(group.at(-1)?.isIsolated || executor.schema.hasDeferredKeys);
    if (hasEffects && this.parts === 0 && sharesCommit()) this.#held = group;
    else this.discard();
  }

  #attempt(proposal: Proposal): Executed {
    const { executor } = this.#applier;
    const { entry, command, base } = proposal;
    const { body } = command;
    if (!this.isLocked) this.#changeCount = executor.changeCount;
    const batch = batchOf(body);
    const recording =
      body[0] === "call" || batch
        ? this.#newRecording(batch?.zone ?? callerZone(command.data), batch?.state)
        : undefined;
    const isAlone = body[0] !== "call" && !changesOnlyRows(body);
    try {
      if (batch && recording) {
        const run = (): Executed => this.#batch(proposal, batch, recording);
        return isAlone ? run() : executor.atomically(run);
      }
      if (body[0] === "commit") return this.#commit(proposal, body[1]);
      if (recording) return executor.atomically(() => this.#call(proposal, recording));
      if (isAlone) return this.#run(proposal, true);
      return executor.atomically(() => this.#run(proposal, false));
    } catch (thrown) {
      this.#parts = [];
      const failure = thrown instanceof FailedBatch ? thrown : this.#toFailure(thrown);
      if (isAlone || recording?.isIsolated) this.discard();
      const outcome = failure instanceof FailedBatch ? toRolledBack(proposal, failure) : failure;
      if ("payload" in outcome) return { entry: outcome };
      const { code, message } = outcome;
      const error = { code, message: message.slice(0, ERROR_CHARS_MAX) };
      return noEffect(entry, { index: entry.index, base, error }, command);
    }
  }

  #run(proposal: Proposal, isIsolated: boolean): Executed {
    const { connection, executor, callbacks, metadata } = this.#applier;
    const { entry, command, timeMs } = proposal;
    const { requestId, timestampMs } = proposal.decoded;
    const { index, term } = entry;
    // The check discards an abandoned adoption, which only an applied entry may do.
    const deps = {
      connection,
      executor,
      callbacks,
      metadata: metadata.upload ? { ...metadata } : metadata,
    };
    checkNoUpload(deps.metadata, timestampMs);
    const context = {
      index,
      term,
      requestId,
      timestampMs: timeMs,
      data: command.data,
      expected: undefined,
      effects: 0,
    };
    if (isIsolated && isVacuum(command.body)) {
      this.#applier.rollBack();
      tryVacuum(connection);
      this.#applier.begin();
    }
    const result = runCommand(deps, command, context);
    return this.#succeed(proposal, result, { checksum: crc32(result), isIsolated });
  }

  #commit(proposal: Proposal, result: unknown): Executed {
    const { recording, shared } = this.#resume();
    this.#transaction = undefined;
    this.#applier.executor.session = shared;
    // The entry has the transcript once.
    const { command } = proposal;
    const logged = command.chunk ? withBody(command, command.body) : command;
    return this.#succeed({ ...proposal, command: logged }, stringify(result), recording);
  }

  #batch(proposal: Proposal, batch: Batch, recording: Recording): Executed {
    const { executor, metadata } = this.#applier;
    checkNoUpload({ ...metadata }, proposal.decoded.timestampMs);
    const outcome = runBatch(executor, recording, batch, proposal.timeMs);
    // The transcript has the statements, so the logged command does not repeat them.
    const command = withBody(proposal.command, ["commit", null]);
    return this.#succeed({ ...proposal, command }, stringify(outcome), recording);
  }

  #call(proposal: Proposal, recording: Recording): Executed {
    const { connection, metadata, callbacks } = this.#applier;
    const { entry, command, timeMs } = proposal;
    const { requestId, timestampMs } = proposal.decoded;
    const [, name, args] = command.body as readonly ["call", string, unknown];
    checkNoUpload({ ...metadata }, timestampMs);
    checkDeclared(metadata, name);
    // An error that the function cannot cancel by catching it.
    let abort: unknown;
    const execute = (statement: Packed): Completion => {
      try {
        if (abort !== undefined) throw abort;
        const [sql, params] = unpack(statement) as [string, SqlParams];
        return stringify(narrowed(recording.run(sql, params, timeMs)));
      } catch (error) {
        const rejection = toRejection(error);
        if (rejection === undefined || !connection.inTransaction) abort = error;
        return rejection ?? { code: "STORAGE_FAILED", message: String(error) };
      }
    };
    const { index, term } = entry;
    const context = { version: metadata.version, index, term, timestampMs, requestId };
    const call = { name, args: pack(args), context, expected: undefined, isOnlyRun: true };
    const completion = callbacks.callFunction(call, execute);
    if (abort !== undefined) throw abort;
    if (typeof completion !== "string") {
      const { code, message } = completion;
      throw code === "STORAGE_FAILED" ? invalid(message) : new ReplicationError(code, message);
    }
    checkResultSize(completion.length);
    return this.#succeed(proposal, completion, recording);
  }

  #succeed(proposal: Proposal, result: string, effects: Effects): Executed {
    const { entry, decoded, command, base, timeMs } = proposal;
    const { checksum, isIsolated, transcript, chars = 0 } = effects;
    const { executor } = this.#applier;
    executor.checkTemporaries();
    executor.endCommand();
    const isUnchanged = executor.changeCount === this.#changeCount && command.body[0] !== "migrate";
    const execution: Execution = {
      index: entry.index,
      base,
      timeMs,
      checksum,
      isolated: isIsolated || undefined,
      // VACUUM runs only when its entry is applied.
      unchanged: (isUnchanged && !isVacuum(command.body)) || undefined,
      transcript,
      result: transcript && result,
    };
    const { body, data, chunk } = command;
    // An interactive transaction is not split, because `watch` reads its statements from its entry.
    const isCall = body[0] === "call";
    if (isCall && chars > SQLITE_LIMITS.transcriptCharsMax) return this.#split(proposal, execution);
    const logged = toEntry(entry, execution, data);
    if (logged instanceof ReplicationError) {
      if (isCall) return this.#split(proposal, execution);
      throw logged;
    }
    const held = { decoded, command: { body, data, chunk, execution }, result };
    return { entry: logged, held, isIsolated };
  }

  #split({ entry, decoded, command }: Proposal, whole: Execution): Executed {
    const { parts, execution } = splitTranscript(whole, decoded);
    const logged = toEntry(entry, execution, command.data);
    if (logged instanceof ReplicationError) throw logged;
    this.#parts = parts.map((payload, at) => ({
      ...entry,
      index: toLogIndex(entry.index + at),
      payload,
    }));
    return { entry: logged, isIsolated: true };
  }

  /** No replica repeats a failed command, so every error but a fault of the storage is a result. */
  #toFailure(error: unknown): Rejection {
    const rejection = toRejection(error);
    if (rejection !== undefined) return rejection;
    const code = sqliteCodeOf(error);
    if (STORAGE_FAULT.test(code ?? "")) throw error;
    if (code === "SQLITE_FULL" && isDiskFull(this.#applier.connection.name)) throw error;
    // It is not known how much SQLite has undone.
    this.#applier.rollBack();
    return { code: "INVALID", message: `${code ?? "SQLITE_ERROR"}: ${messageOf(error)}` };
  }

  #newRecording(zone: TimeZone, state?: ConnectionState): Recording {
    const seed = Buffer.from(this.#random.bytes(SEED_BYTES)).toString("base64");
    return new Recording(this.#applier.executor, seed, zone, state);
  }
}

function batchOf(body: CommandBody): Batch | undefined {
  return body[0] === "commit" && body[2] !== ROLLED_BACK ? body[2] : undefined;
}

function changesOnlyRows(body: CommandBody): boolean {
  const batch = batchOf(body);
  return batch ? isPlainBatch(batch) : isPlainWrite(body);
}

function withBody({ data }: SqliteCommand, body: CommandBody): SqliteCommand {
  return { body, data: encodeCommand(data.subarray(0, HEADER_BYTES), body), chunk: undefined };
}

/** A rejection cannot carry results, so a failed batch is logged as an empty transaction. */
function toRolledBack(
  { entry, command, base }: Proposal,
  { outcome }: FailedBatch,
): Entry | ReplicationError {
  const transcript = { seed: "", steps: [] };
  const execution = {
    index: entry.index,
    base,
    checksum: 0,
    unchanged: true as const,
    transcript,
    result: stringify(outcome),
  };
  return toEntry(entry, execution, withBody(command, ["commit", null, ROLLED_BACK]).data);
}

/** @returns an error if the entry would be too large */
function toEntry(
  { term, kind, payload }: Entry,
  execution: Execution,
  command: Buffer,
): Entry | ReplicationError {
  const data = encodeExecution(execution, command);
  if (data.length > COMMAND_DATA_BYTES_MAX)
    return transactionTooLarge("commit", "entry", data.length);
  const index = toLogIndex(execution.index);
  return { index, term, kind, payload: replaceCommand(payload, { type: EXECUTED_COMMAND, data }) };
}

function noEffect(entry: Entry, execution: Execution, { data }: SqliteCommand): Executed {
  return { entry: { ...entry, payload: withoutEffect(entry.payload, execution, data) } };
}
