import { crc32 } from "node:zlib";
import type { LogIndex, Position } from "../../base/index.ts";
import { isAccepted } from "../../replication/outcomes/outcome-files.ts";
import {
  matchesOutcome,
  type OutcomeLog,
  outcomeKey,
} from "../../replication/outcomes/outcome-log.ts";
import type { ApplyResult, Entry } from "../../replication/ports/index.ts";
import { systemClock } from "../../runtime/node/time.ts";
import { malformedCommand, resultUnavailable } from "../../state-machine/check-results.ts";
import { type DecodedEntry, decodeEntry } from "../../state-machine/decode-entry.ts";
import {
  type Admission,
  Deduplicator,
  type RetryRules,
  settle,
} from "../../state-machine/deduplicate.ts";
import { readLevelEntry } from "../../state-machine/versions.ts";
import { OutcomeMismatch, type Rejection, sqliteCodeOf, toRejection } from "../errors.ts";
import { type Connection, libraryVersion, type Statement } from "../file/connection.ts";
import { isDiskFull } from "../file/files.ts";
import { formatOf, type Metadata, readMetadata } from "../file/metadata.ts";
import { CLIENT_FLAGS_LEVEL } from "../format/client-flags.ts";
import {
  type CommandBody,
  commandChecksum,
  decodeCommand,
  type SqliteCommand,
  senderVersion,
} from "../format/command.ts";
import {
  DISPLACED,
  DISPLACED_INDEX,
  EXECUTE_FIRST_LEVEL,
  type Execution,
  STALE,
} from "../format/execution.ts";
import { FILES_LEVEL, type FilesEntry } from "../format/files.ts";
import { SERVED_LISTS_LEVEL, type ServedList, withServed } from "../format/served-list.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import { FileWriter } from "./apply-files.ts";
import type { WriterCallbacks } from "./callbacks.ts";
import { type CommandContext, isPlainWrite, replayCommand, runCommand } from "./commands.ts";
import { Executor } from "./executor.ts";
import { IMPORT_LEVEL, isImportBody, mayInstall, recordWrite } from "./import.ts";
import { isVacuum } from "./maintenance.ts";
import { type Outcome, Requests } from "./requests.ts";
import { hasAllParts } from "./transcript-parts.ts";

interface Request extends CommandContext {
  readonly entry: Entry;
  readonly command: SqliteCommand;
  readonly admission: Admission | undefined;
  /** Its result, while the open transaction holds its effects from before it was logged. */
  held: string | undefined;
}

/** A command whose effects the open transaction holds from before it was logged. */
export interface HeldCommand {
  readonly decoded: DecodedEntry;
  readonly command: SqliteCommand;
  readonly result: string;
}

export interface ApplierDeps {
  readonly callbacks: WriterCallbacks;
  readonly newestVersion: number;
  readonly outcomes?: OutcomeLog | undefined;
  /** Receives each result, before its commit where possible. It may throw to prevent that commit. */
  onResult(entry: Entry, result: ApplyResult, effects?: number): void;
}

const RETRIES: RetryRules<Outcome | "evicted"> = {
  expired: {
    code: "COMMIT_UNKNOWN",
    message:
      "this request id is older than the idempotency window, so it is unknown whether it was applied; read the data, then use a new id",
  },
  isRefusal: (first) => first !== "evicted" && first.code !== null,
  // `Sender` detects a reused id. Rejecting it here would contradict the outcomes that 0.4.0 recorded.
  replay: (first, index) =>
    first === "evicted"
      ? resultUnavailable(index, "it is no longer cached", true)
      : toResult(index, first, true),
};
const DEFERRED_VIOLATION: Outcome = {
  code: "CONSTRAINT_VIOLATED",
  text: "SQLITE_CONSTRAINT_FOREIGNKEY: FOREIGN KEY constraint failed",
};
const COMMIT_MARGIN_MS = 600_000;
const MALFORMED: Outcome = { code: "INVALID", text: "the command is not one of openSqlite" };

/**
 * Applies log entries. Consecutive entries share a transaction, but every result is that of a
 * separate transaction. After an exception, the applier must be discarded.
 */
export class Applier {
  readonly connection: Connection;
  readonly callbacks: WriterCallbacks;
  readonly executor: Executor;
  readonly metadata: Metadata;
  committed: Position;
  readonly #deps: ApplierDeps;
  readonly #requests: Requests;
  readonly #duplicates: Deduplicator<Outcome | "evicted">;
  readonly #files: FileWriter;
  readonly #statements: Record<"begin" | "commit" | "save" | "dataVersion", Statement>;
  readonly #sqliteVersions: Set<string>;
  /** The successful requests of the open transaction. */
  #uncommitted: Request[] = [];
  #hasUncommittedFiles = false;
  #dataVersion: unknown;

  constructor(connection: Connection, deps: ApplierDeps) {
    this.connection = connection;
    this.callbacks = deps.callbacks;
    this.metadata = readMetadata(connection);
    this.executor = new Executor(connection);
    this.executor.setLevel(this.metadata.level);
    this.committed = this.metadata.position;
    this.#deps = deps;
    this.#requests = new Requests(connection, this.metadata);
    this.#duplicates = new Deduplicator(this.#requests, RETRIES, this.#requests.archive);
    this.#files = new FileWriter(connection, this.metadata);
    this.#statements = {
      begin: connection.prepare("BEGIN IMMEDIATE"),
      commit: connection.prepare("COMMIT"),
      save: connection.prepare("UPDATE _nornic_state SET json = ?"),
      dataVersion: connection.prepare("PRAGMA data_version").pluck(),
    };
    this.#dataVersion = this.#statements.dataVersion.get();
    this.#sqliteVersions = new Set([libraryVersion()]);
    this.rollBack();
  }

  /** A corrupt replica opens, so that its node can start and get a snapshot. */
  get corruption(): Error | undefined {
    return this.#requests.corruption;
  }

  /** @returns the command, with nothing applied, if the file that it names must be installed first */
  apply(logged: Entry, held?: HeldCommand): CommandBody | undefined {
    const entry = logged.kind === "level" ? this.#raiseVersion(logged) : logged;
    const decoded = held?.decoded ?? decodeEntry(entry);
    if (decoded === undefined) {
      if (entry.kind === "command") this.#deps.onResult(entry, malformedCommand(entry));
      this.#skip(entry);
      return undefined;
    }
    const { index, term } = entry;
    const { requestId, timestampMs } = decoded;
    const command = held?.command ?? this.#decode(decoded);
    const execution = command?.execution;
    if (command?.body[0] === "files") {
      this.#applyFiles(entry, command.body[1], command.chunk);
      return undefined;
    }
    if (this.#hasUncommittedFiles) this.commit();
    if (command?.body[0] === "served") return void this.#applyServed(entry, command.body[1]);
    const isExecuted = execution?.index === index;
    const verdict = this.#duplicates.check(index, decoded, this.metadata.level, isExecuted);
    const isKnown = verdict !== undefined && "ok" in verdict;
    if (isKnown || command === undefined) {
      this.#deps.onResult(entry, isKnown ? verdict : toResult(index, MALFORMED));
      this.#skip(entry);
      return undefined;
    }
    const [kind, checksum, chunks] = command.body;
    const { upload } = this.metadata;
    const adopts = kind === "adopt" && upload?.checksum === checksum && upload.chunks === chunks;
    if (!verdict?.refusal && (adopts || mayInstall(this.metadata, command.body)))
      return command.body;
    const { data } = command;
    const expected =
      kind === "call" && !execution ? this.#deps.outcomes?.expected(entry) : undefined;
    const request = {
      entry,
      command,
      admission: verdict,
      index,
      term,
      data,
      requestId,
      timestampMs,
      expected,
      effects: 0,
      held: held?.result,
    };
    const failure = verdict?.refusal ?? (execution && this.#failureOf(execution, index));
    if (failure === STALE) Object.assign(request, { requestId: "", admission: undefined });
    if (failure !== undefined) this.#finish(request, { code: failure.code, text: failure.message });
    else {
      this.#checkSqliteVersion(data);
      this.#execute(request);
    }
    return undefined;
  }

  /** Whether the request id decides the result of a command at `index`. */
  isKnown(index: LogIndex, request: DecodedEntry): boolean {
    const verdict = this.#duplicates.check(index, request, this.metadata.level);
    return verdict !== undefined && ("ok" in verdict || verdict.refusal !== undefined);
  }

  /** @param nowMs - an archived id counts only if it will outlast the commit that looks it up */
  wasApplied(requestId: string, nowMs: number): boolean {
    const { first } = this.#duplicates.findApplied(requestId, this.metadata.position.index + 1);
    return first !== undefined || this.#requests.archive.has(requestId, nowMs + COMMIT_MARGIN_MS);
  }

  commit(): void {
    if (!this.connection.inTransaction && this.committed === this.metadata.position) return;
    this.begin();
    this.#requests.write();
    const { changes, lastInsertRowid } = this.executor.session;
    const session = { changes, lastInsertRowid: String(lastInsertRowid) };
    this.#statements.save.run(JSON.stringify({ ...this.metadata, ...session }));
    this.#statements.commit.run();
    Object.assign(this.metadata, session);
    this.#requests.onCommitted();
    this.#uncommitted = [];
    this.#hasUncommittedFiles = false;
    this.committed = this.metadata.position;
  }

  /** Call between transactions. */
  detectOtherWriters(): void {
    const dataVersion = this.#statements.dataVersion.get();
    if (dataVersion === this.#dataVersion) return;
    this.#dataVersion = dataVersion;
    this.executor.invalidateSchema();
    this.callbacks.onModified();
  }

  #decode({ type, data }: DecodedEntry): SqliteCommand | undefined {
    const command = decodeCommand(type, data);
    if (command?.body[0] === "flags" && this.metadata.level < CLIENT_FLAGS_LEVEL) return undefined;
    if (command?.body[0] === "files" && (command.execution || this.metadata.level < FILES_LEVEL))
      return undefined;
    const mayServe = !command?.execution && this.metadata.level >= SERVED_LISTS_LEVEL;
    if (command?.body[0] === "served" && !mayServe) return undefined;
    if (command && isImportBody(command.body) && this.metadata.level < IMPORT_LEVEL)
      return undefined;
    if (command?.execution) return this.metadata.level < EXECUTE_FIRST_LEVEL ? undefined : command;
    const kind = command?.body[0];
    return kind === "statement" || kind === "commit" || kind === "part" ? undefined : command;
  }

  /** What the leader saw holds only if the earlier commands of its group took effect as they ran. */
  #failureOf(execution: Execution, actualIndex: number): Rejection | undefined {
    const { index, base = 0, error } = execution;
    if (index === DISPLACED_INDEX) return DISPLACED;
    const { failedCommitIndex = 0 } = this.metadata;
    const isInPlace = index === actualIndex && failedCommitIndex <= base;
    return isInPlace && hasAllParts(this.connection, execution) ? error : STALE;
  }

  /**
   * Like a marker, it is no command of the database, so an open transaction continues after it. It
   * commits before the next command, whose `OR ROLLBACK` would undo it. Only patches share a
   * transaction: a busy database logs one for each response, and they rewrite the same pages.
   */
  #applyFiles(entry: Entry, files: FilesEntry, bytes: Buffer | undefined): void {
    this.begin();
    if (this.#files.changesSchema) this.executor.invalidateSchema();
    const text = `[0,${JSON.stringify(this.#files.apply(files, bytes, entry.index))}]`;
    this.#deps.onResult(entry, toResult(entry.index, { code: null, text }));
    this.#skip(entry);
    this.#hasUncommittedFiles = true;
    if (files.chunks.length > 0 || bytes === undefined) this.commit();
  }

  /** See `#applyFiles`. */
  #applyServed(entry: Entry, list: ServedList): void {
    this.metadata.servedLists = withServed(list, this.metadata.servedLists);
    this.#deps.onResult(entry, toResult(entry.index, { code: null, text: "[0,null]" }));
    this.#skip(entry);
    this.commit();
  }

  #raiseVersion(entry: Entry): Entry {
    const before = formatOf(this.metadata, this.#deps.newestVersion);
    const { format, command = entry } = readLevelEntry(entry, before);
    // A level's rules for the connection take effect when the next transaction begins.
    if (format.level !== before.level || this.#hasUncommittedFiles) this.commit();
    this.metadata.level = format.level;
    this.executor.setLevel(format.level);
    this.metadata.version = format.version;
    return command;
  }

  #execute(request: Request): void {
    if (request.command.execution?.isolated && isVacuum(request.command.body)) {
      this.commit();
      this.executor.vacuum();
    }
    this.begin();
    const { hasDeferredKeys, hasAutoincrement } = this.executor.schema;
    const { execution, body } = request.command;
    const isIsolated = execution ? execution.isolated : !isPlainWrite(body);
    const startMs = systemClock.monotonicMs();
    try {
      if (hasDeferredKeys || isIsolated) this.#executeSeparately(request);
      else this.#executeInSavepoint(request);
    } catch (error) {
      const isFull = sqliteCodeOf(error) === "SQLITE_FULL";
      const isInCommit = this.metadata.position.index === request.index;
      const mayBeSequence = hasAutoincrement || /autoincrement/i.test(request.data.toString());
      if (!isFull || isInCommit || !mayBeSequence || isDiskFull(this.connection.name)) throw error;
      if (systemClock.monotonicMs() - startMs > SQLITE_LIMITS.inMemoryRetryMsMax) throw error;
      this.#commitEarlierRequests();
      this.executor.withoutDiskWrites(() => this.#executeSeparately(request));
    }
  }

  #executeInSavepoint(request: Request): void {
    const run = (): string => this.#run(request);
    // If a command fails that has succeeded on the leader, the whole transaction is rolled back.
    const needsSavepoint = !request.command.execution || this.executor.schema.hasVirtualTables;
    const outcome = attempt(
      needsSavepoint && request.held === undefined ? () => this.executor.atomically(run) : run,
    );
    if (outcome.code === null) this.#uncommitted.push(request);
    else if (!this.connection.inTransaction) this.#commitEarlierRequests();
    this.#finish(request, outcome);
  }

  #finish(request: Request, outcome: Outcome): void {
    this.#record(request, outcome);
    this.#deps.onResult(request.entry, toResult(request.entry.index, outcome));
  }

  /** Only a commit checks deferred foreign keys, and resets the state that DDL and pragmas leave. */
  #executeSeparately(request: Request): void {
    if (this.committed !== this.metadata.position) this.commit();
    this.begin();
    let outcome = attempt(() => this.#run(request));
    const { index, expected } = request;
    // A call that was rejected with this code may have failed only at its commit.
    const mustFail =
      expected !== undefined && matchesOutcome(expected, toResult(index, DEFERRED_VIOLATION));
    if (!mustFail) this.#checkOutcome(request, outcome);
    this.#record(request, outcome);
    if (outcome.code === null) {
      const { text } = outcome;
      outcome = mustFail
        ? DEFERRED_VIOLATION
        : attempt(() => {
            this.commit();
            return text;
          });
      if (outcome.code !== null) this.#requests.reject(index, outcome, request.admission);
      if (outcome.code !== null && request.command.execution)
        this.metadata.failedCommitIndex = index;
    }
    this.rollBack();
    this.#deps.onResult(request.entry, toResult(index, outcome), request.effects);
  }

  /** A function is the application's code, and may depend on more than its arguments. */
  #checkOutcome({ entry, index, expected, effects }: Request, outcome: Outcome): void {
    if (!expected || matchesOutcome(expected, toResult(index, outcome), effects)) return;
    if (!isAccepted(expected) && outcome.code !== null) return;
    // The next start may apply the entry before it can reach a peer.
    this.#deps.outcomes?.set(...outcomeKey(entry), expected);
    this.#deps.outcomes?.write();
    if (!isAccepted(expected)) throw new OutcomeMismatch(index, "was rejected, but succeeds here");
    const here =
      outcome.code === null
        ? "has other writes or another result here"
        : `fails here (${outcome.text})`;
    throw new OutcomeMismatch(index, `was acknowledged, but ${here}`);
  }

  /** `OR ROLLBACK` and `RAISE(ROLLBACK)` also undo the other requests of the transaction. */
  #commitEarlierRequests(): void {
    this.rollBack();
    this.begin();
    for (const request of this.#uncommitted) this.executor.atomically(() => this.#run(request));
    this.commit();
  }

  /** The result includes the command's checksum, by which a sender detects a reused request id. */
  #run(request: Request): string {
    const { command, held } = request;
    request.held = undefined;
    // The leader has found that no adoption is in progress.
    if (command.execution) this.metadata.upload = null;
    const result = held ?? (command.execution ? replayCommand : runCommand)(this, command, request);
    this.executor.endCommand();
    return `[${commandChecksum(request.data)},${result}]`;
  }

  #record(request: Request, outcome: Outcome): void {
    const { entry, command, index, requestId, timestampMs, admission } = request;
    const key = admission ? settle(admission, outcome.code === null) : requestId;
    this.#requests.add(index, key, timestampMs, outcome);
    this.metadata.trace = crc32(outcome.code ?? outcome.text, this.metadata.trace);
    recordWrite(this.metadata, command, { index, hasSucceeded: outcome.code === null });
    this.metadata.commandIndex = index;
    this.metadata.timestampMs = timestampMs;
    this.metadata.position = { index: entry.index, term: entry.term };
  }

  #skip({ index, term, kind }: Entry): void {
    if (kind === "marker") {
      this.metadata.markedTrace = this.metadata.trace;
      this.metadata.trace = 0;
    }
    this.#requests.skip(index);
    this.metadata.position = { index, term };
  }

  /** Waits while another program holds the write lock. The node reports that as a stall. */
  begin(): void {
    while (!this.connection.inTransaction) {
      try {
        this.executor.reloadChangedSchema();
        this.#statements.begin.run();
      } catch (error) {
        if (!sqliteCodeOf(error)?.startsWith("SQLITE_BUSY")) throw error;
        const text = `[sqlite] Writes wait, because another program has locked ${this.connection.name}`;
        this.callbacks.logger.log("warn", "sqlite_locked", text);
      }
    }
  }

  rollBack(): void {
    if (this.connection.inTransaction) this.connection.exec("ROLLBACK");
    this.executor.endTransaction();
    const { changes, lastInsertRowid } = this.metadata;
    this.executor.session = { changes, lastInsertRowid: BigInt(lastInsertRowid) };
  }

  #checkSqliteVersion(data: Buffer): void {
    const version = senderVersion(data);
    if (this.#sqliteVersions.has(version)) return;
    const [own] = this.#sqliteVersions.add(version);
    const text = `[sqlite] A write came from a node with SQLite ${version}, and this node has ${own}`;
    const hint = "use only features of the older version until all nodes have the same one";
    this.callbacks.logger.log("warn", "sqlite_versions_differ", text, { hint });
  }
}

/** Turns an error into an outcome only if every replica gives that error. */
function attempt(work: () => string): Outcome {
  try {
    return { code: null, text: work() };
  } catch (error) {
    const rejection = toRejection(error);
    if (rejection === undefined) throw error;
    return { code: rejection.code, text: rejection.message };
  }
}

function toResult(index: LogIndex, { code, text }: Outcome, replayed = false): ApplyResult {
  if (code === null) return { index, replayed, ok: true, value: text };
  return { index, replayed, ok: false, code, message: text };
}
