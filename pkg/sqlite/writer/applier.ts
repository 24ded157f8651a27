import { crc32 } from "node:zlib";
import type { LogIndex, Position } from "../../base/index.js";
import { isAccepted } from "../../replication/outcomes/outcome-files.js";
import {
  matchesOutcome,
  type OutcomeLog,
  outcomeKey,
} from "../../replication/outcomes/outcome-log.js";
import type { ApplyResult, Entry } from "../../replication/ports/index.js";
import { systemClock } from "../../runtime/node/time.js";
import { malformedCommand, resultUnavailable } from "../../state-machine/check-results.js";
import { decodeEntry } from "../../state-machine/decode-entry.js";
import { deduplicate, type RetryRules } from "../../state-machine/deduplicate.js";
import { readLevelEntry } from "../../state-machine/versions.js";
import { commandChecksum, decodeCommand, type SqliteCommand, senderVersion } from "../command.js";
import { type Connection, libraryVersion, type Statement } from "../connection.js";
import { OutcomeMismatch, sqliteCodeOf, toRejection } from "../errors.js";
import { isDiskFull } from "../files.js";
import { SQLITE_LIMITS } from "../limits.js";
import { formatOf, type Metadata, readMetadata } from "../metadata.js";
import type { WriterCallbacks } from "./callbacks.js";
import { type CommandContext, isPlainWrite, runCommand } from "./commands.js";
import { Executor } from "./executor.js";
import { resetMigrationPragmas } from "./migrate.js";
import { type Outcome, Requests } from "./requests.js";

interface Request extends CommandContext {
  readonly entry: Entry;
  readonly command: SqliteCommand;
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
const MALFORMED: Outcome = { code: "INVALID", text: "the command is not one of openSqlite" };

/**
 * Applies log entries. Consecutive entries share a transaction, each in its own savepoint, but every
 * result is that of a separate transaction. After an exception, the applier must be discarded.
 */
export class Applier {
  readonly connection: Connection;
  readonly callbacks: WriterCallbacks;
  readonly executor: Executor;
  readonly metadata: Metadata;
  committed: Position;
  readonly #deps: ApplierDeps;
  readonly #requests: Requests;
  readonly #statements: Record<"begin" | "commit" | "save" | "dataVersion", Statement>;
  readonly #sqliteVersions: Set<string>;
  /** The successful requests of the open transaction. */
  #uncommitted: Request[] = [];
  #dataVersion: unknown;

  constructor(connection: Connection, deps: ApplierDeps) {
    this.connection = connection;
    this.callbacks = deps.callbacks;
    this.metadata = readMetadata(connection);
    this.executor = new Executor(connection);
    this.committed = this.metadata.position;
    this.#deps = deps;
    this.#requests = new Requests(connection, this.metadata);
    this.#statements = {
      begin: connection.prepare("BEGIN IMMEDIATE"),
      commit: connection.prepare("COMMIT"),
      save: connection.prepare("UPDATE _nornic_state SET json = ?"),
      dataVersion: connection.prepare("PRAGMA data_version").pluck(),
    };
    this.#dataVersion = this.#statements.dataVersion.get();
    this.#sqliteVersions = new Set([libraryVersion()]);
    this.#rollBack();
  }

  /** @returns false, with nothing applied, if the uploaded file must be installed first */
  apply(logged: Entry): boolean {
    const entry = logged.kind === "level" ? this.#raiseVersion(logged) : logged;
    const decoded = decodeEntry(entry);
    if (decoded === undefined) {
      if (entry.kind === "command") this.#deps.onResult(entry, malformedCommand(entry));
      this.#skip(entry);
      return true;
    }
    const { index, term } = entry;
    const { type, data, requestId, timestampMs } = decoded;
    const command = decodeCommand(type, data);
    const known = deduplicate(this.#requests, RETRIES, index, decoded);
    if (known !== undefined || command === undefined) {
      this.#deps.onResult(entry, known ?? toResult(index, MALFORMED));
      this.#skip(entry);
      return true;
    }
    const [kind, checksum, chunks] = command.body;
    const { upload } = this.metadata;
    if (kind === "adopt" && upload?.checksum === checksum && upload.chunks === chunks) return false;
    this.#checkSqliteVersion(data);
    const expected = kind === "call" ? this.#deps.outcomes?.expected(entry) : undefined;
    this.#execute({
      entry,
      command,
      index,
      term,
      data,
      requestId,
      timestampMs,
      expected,
      effects: 0,
    });
    return true;
  }

  commit(): void {
    if (!this.connection.inTransaction && this.committed === this.metadata.position) return;
    this.#begin();
    this.#requests.write();
    const { changes, lastInsertRowid } = this.executor.session;
    const session = { changes, lastInsertRowid: String(lastInsertRowid) };
    this.#statements.save.run(JSON.stringify({ ...this.metadata, ...session }));
    this.#statements.commit.run();
    Object.assign(this.metadata, session);
    this.#requests.onCommitted();
    this.#uncommitted = [];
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

  #raiseVersion(entry: Entry): Entry {
    const before = formatOf(this.metadata, this.#deps.newestVersion);
    const { format, command = entry } = readLevelEntry(entry, before);
    this.metadata.level = format.level;
    this.metadata.version = format.version;
    return command;
  }

  #execute(request: Request): void {
    this.#begin();
    const { hasDeferredKeys, hasAutoincrement } = this.executor.schema;
    const startMs = systemClock.monotonicMs();
    try {
      if (hasDeferredKeys || !isPlainWrite(request.command.body)) this.#executeSeparately(request);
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
    const outcome = attempt(() => this.executor.atomically(() => this.#run(request)));
    if (outcome.code === null) this.#uncommitted.push(request);
    else if (!this.connection.inTransaction) this.#commitEarlierRequests();
    this.#record(request, outcome);
    this.#deps.onResult(request.entry, toResult(request.entry.index, outcome));
  }

  /** Only a commit checks deferred foreign keys, and resets the state that DDL and pragmas leave. */
  #executeSeparately(request: Request): void {
    if (this.committed !== this.metadata.position) this.commit();
    this.#begin();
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
      if (outcome.code !== null) this.#requests.reject(request.index, outcome);
    }
    this.#rollBack();
    if (request.command.body[0] === "migrate") resetMigrationPragmas(this.connection);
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
    this.#rollBack();
    this.#begin();
    for (const request of this.#uncommitted) this.executor.atomically(() => this.#run(request));
    this.commit();
  }

  /** The result includes the command's checksum, by which a sender detects a reused request id. */
  #run(request: Request): string {
    const result = runCommand(this, request.command, request);
    // A new schema that cannot be inspected must fail this entry, and not all later ones.
    void this.executor.schema;
    return `[${commandChecksum(request.data)},${result}]`;
  }

  #record({ entry, index, requestId, timestampMs }: Request, outcome: Outcome): void {
    this.#requests.add(index, requestId, timestampMs, outcome);
    this.metadata.trace = crc32(outcome.code ?? outcome.text, this.metadata.trace);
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
  #begin(): void {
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

  #rollBack(): void {
    if (this.connection.inTransaction) this.connection.exec("ROLLBACK");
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
