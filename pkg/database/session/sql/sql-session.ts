import type { Position } from "../../../base/index.ts";
import type { ReadLevel } from "../../../replication/index.ts";
import type { Cancel } from "../../../runtime/index.ts";
import { SqlError } from "../../sql/index.ts";
import {
  type CancelReason,
  NO_SNAPSHOT,
  type Propose,
  type Session,
  TransactionError,
} from "../../txn/index.ts";
import { INLINE_LIMITS } from "../inline/limits.ts";
import { StatementProfile } from "../inline/statement-profile.ts";
import { isSimpleCommand } from "./bounded-plans.ts";
import { dataRestored, toSqlError, unwrap } from "./errors.ts";
import { SQL_LIMITS } from "./limits.ts";
import { OpenResults } from "./open-results.ts";
import type { SqlArguments, SqlBegun, SqlStatement, SqlWriting } from "./protocol.ts";
import type {
  ParsedText,
  SessionContext,
  SqlClient,
  SqlSessionDeps,
  SqlWarning,
  StatementSettings,
} from "./session-context.ts";
import { type Executed, StatementRun } from "./statement-run.ts";
import { parseCommands, toStatements } from "./statements.ts";
import { type FixedSnapshot, TransactionBlock } from "./transaction-block.ts";

/** One client's statements, one call at a time. `cancel` and `close` may be called at any time. */
export class SqlSession {
  readonly #deps: SqlSessionDeps;
  readonly #session: Session;
  readonly #context: SessionContext;
  readonly #onClose: () => void;
  #warnings: SqlWarning[] = [];
  #block: TransactionBlock | undefined;
  #notified: Position | undefined;
  #interruptBarrier: ((error: Error) => void) | undefined;
  #cancelIdleSnapshot: Cancel | undefined;
  #isBusy = false;

  constructor(deps: SqlSessionDeps, client: SqlClient, onClose: () => void) {
    this.#deps = deps;
    this.#onClose = onClose;
    this.#session = deps.transactions.openSession({
      protocol: "sql",
      user: client.viewer.user,
      address: client.address,
      processId: client.processId,
      onCancel: () => this.#interruptBarrier?.(new TransactionError("canceled")),
      onTerminate: client.onTerminate,
    });
    this.#context = {
      deps,
      client,
      session: this.#session,
      results: new OpenResults((work) => this.#use(work)),
      barrier: (level) => this.#barrier(level),
      warn: (warning) => void this.#warnings.push(warning),
      onNotified: (receipt) => {
        this.#notified = receipt;
      },
    };
    this.setStatus("", false);
  }

  /** The log position of the last commit that sent notifications. */
  get notified(): Position | undefined {
    return this.#notified;
  }

  /** Updates the session's entry in the registry. */
  setStatus(applicationName: string, isAborted: boolean): void {
    const { user, database } = this.#context.client;
    const attributes = { user, database, application_name: applicationName };
    this.#session.attributes = isAborted ? { ...attributes, aborted: "true" } : attributes;
  }

  /** @param timeoutMs - the statement timeout; 0 for none */
  startStatement(text: string, timeoutMs: number): void {
    this.endStatement(false);
    this.#session.startStatement(text, timeoutMs);
  }

  endStatement(isFailed: boolean): void {
    this.#session.endStatement(isFailed);
    // A timeout that fired too late must not cancel the request's next statement.
    if (this.#session.cancelReason === "timeout") this.#session.clearCancel();
  }

  /** The request is complete. The session is terminated unless `resume` is called in time. */
  idle(timeoutMs: number): void {
    this.endStatement(false);
    this.#session.clearCancel();
    this.#session.idle(timeoutMs);
  }

  resume(): void {
    this.#session.resume();
  }

  /** Returns the warnings since the last call. */
  takeWarnings(): readonly SqlWarning[] {
    const warnings = this.#warnings;
    if (warnings.length > 0) this.#warnings = [];
    return warnings;
  }

  /** @throws SqlError for a syntax error or an unsupported statement */
  parse(text: string): ParsedText | Promise<ParsedText> {
    const { parsed, threads } = this.#deps;
    const remember = (
      statements: readonly SqlStatement[],
      profiles: ParsedText["profiles"] = [],
    ): ParsedText => {
      const entry = { statements, wasDescribed: false, profiles };
      parsed.set(text, entry);
      return entry;
    };
    const known = parsed.get(text);
    if (known !== undefined) return known;
    try {
      if (text.length <= INLINE_LIMITS.textCharsMax) {
        const commands = parseCommands(text);
        const profiles = commands.map((one) =>
          isSimpleCommand(one) ? new StatementProfile() : undefined,
        );
        return remember(toStatements(commands, text), profiles);
      }
    } catch (error) {
      // A worker has a larger stack for deeply nested expressions.
      if (!(error instanceof RangeError)) throw error;
    }
    return this.#use(async () => {
      const statements = unwrap(await threads.pick(this.#session.cancelFlag).call("parse", text));
      return remember(statements.map((one) => ({ ...one, text })));
    });
  }

  /** Resolves a statement's parameter types and result columns. */
  async describe(statement: SqlStatement, settings: StatementSettings): Promise<SqlStatement> {
    const described = await this.#use(() => this.#run(statement, settings).describe());
    const parsed = this.#deps.parsed.get(statement.text);
    if (parsed !== undefined) parsed.wasDescribed = true;
    return described;
  }

  open(
    statement: SqlStatement,
    given: SqlArguments,
    settings: StatementSettings,
  ): Promise<Executed<SqlBegun>> {
    return this.#use(() => this.#run(statement, settings).query(given));
  }

  /** Runs a statement that writes or locks. Outside a transaction block it is committed on return. */
  write(
    statement: SqlStatement,
    given: SqlArguments,
    settings: StatementSettings,
  ): Promise<Executed<SqlWriting>> {
    const { action } = statement;
    if (action.kind === "write" && action.needsWriteAccess) this.#context.client.authorizeWrite();
    const isCreate =
      action.kind === "write" &&
      ["create-table", "create-schema", "create-sequence"].includes(action.what);
    if (isCreate && !this.#deps.hasTables) throw tablesUnsupported();
    return this.#use(() => this.#run(statement, settings).write(given));
  }

  /** `LOCK TABLE`, in a transaction block. */
  lockTables(statement: SqlStatement, settings: StatementSettings): Promise<void> {
    const { action } = statement;
    if (action.kind === "lock-table" && action.mode !== "access share")
      this.#context.client.authorizeWrite();
    return this.#use(() => this.#run(statement, settings).lockTables(this.#inBlock()));
  }

  /** Releases the session-level advisory locks. */
  unlockAll(): Promise<void> {
    return this.#session.unlockAll();
  }

  /** Begins a READ COMMITTED transaction; see `keepSnapshot`. */
  begin(): void {
    const { nextId, clock, threads } = this.#deps;
    const pick = () => threads.pick(this.#session.cancelFlag);
    this.#block = new TransactionBlock(this.#session.begin(), nextId(), clock.wallMs(), pick);
  }

  /** The rest of the transaction reads the snapshot of its next statement. */
  keepSnapshot(isolation: FixedSnapshot): void {
    this.#inBlock().fixed = isolation;
  }

  /** Ends the transaction, whether or not it succeeds. Its locks are free on return. */
  commit(): Promise<void> {
    const block = this.#block;
    if (block === undefined || !block.needsLocks) return this.rollBack();
    return this.#use(async () => {
      try {
        const command = await block.command();
        const propose: Propose | undefined =
          command === null ? undefined : (claim) => this.#deps.replicate(command, claim);
        const execution = {
          snapshot: NO_SNAPSHOT,
          locks: {},
          commit: { propose, reads: block.reads },
        };
        const { receipt } = await block.transaction.execute({
          retry: "none",
          lockTimeoutMs: 0,
          run: async () => execution,
        });
        if (receipt !== undefined && block.hasNotices) this.#notified = receipt;
      } finally {
        await this.rollBack();
      }
    });
  }

  /** Resolves when the transaction's locks are free. */
  async rollBack(): Promise<void> {
    const block = this.#block;
    this.#block = undefined;
    this.#cancelIdleSnapshot?.();
    await block?.end();
  }

  /** A statement of the transaction block has failed: frees the locks since the last savepoint. */
  async abort(): Promise<void> {
    await this.#block?.abort();
  }

  /** @returns the savepoint's number */
  savepoint(): Promise<number> {
    return this.#use(() => this.#inBlock().savepoint());
  }

  releaseSavepoint(number: number): void {
    this.#inBlock().releaseSavepoint(number);
  }

  rollBackTo(number: number): Promise<void> {
    return this.#use(() => this.#inBlock().rollBackTo(number));
  }

  /** Interrupts the running statement. A commit in flight continues. */
  cancel(reason: CancelReason): void {
    this.#session.cancel(reason);
  }

  /** A restore is about to replace the database file, and cannot wait for a long statement. */
  onRestore(): void {
    if (this.#isBusy) this.cancel("closing");
    this.#block?.lose(dataRestored());
  }

  /** Cancels the statement, rolls back, and releases all locks. Idempotent. */
  close(): void {
    void this.#session.close();
    this.#context.results.close();
    void this.rollBack();
    this.#onClose();
  }

  #run(statement: SqlStatement, settings: StatementSettings): StatementRun {
    // Checked for each statement, because ROLLBACK TO continues a transaction after an error.
    if (this.#block?.fixed?.isSerializable && !this.#deps.hasTables) throw notSerializable();
    return new StatementRun(this.#context, this.#block, statement, settings);
  }

  #inBlock(): TransactionBlock {
    if (this.#block === undefined)
      throw new SqlError("25P01", "there is no transaction in progress");
    return this.#block;
  }

  async #use<T>(work: () => Promise<T>): Promise<T> {
    this.#cancelIdleSnapshot?.();
    this.#isBusy = true;
    try {
      return await work();
    } catch (error) {
      throw toSqlError(error, this.#session.cancelFlag);
    } finally {
      this.#isBusy = false;
      this.#limitIdleSnapshot();
    }
  }

  /** An open snapshot keeps SQLite from truncating its write-ahead log. */
  #limitIdleSnapshot(): void {
    const block = this.#block;
    const { results } = this.#context;
    if (block === undefined || (!block.isPinned && results.size === 0)) return;
    this.#cancelIdleSnapshot = this.#deps.timers.after(SQL_LIMITS.idleViewMs, () => {
      results.closeAll();
      if (block.fixed === undefined) block.rest();
      else block.lose(snapshotExpired());
    });
  }

  #barrier(level: ReadLevel): Promise<Position> {
    return new Promise((resolve, reject) => {
      this.#interruptBarrier = reject;
      this.#session.snapshot(level).then(resolve, reject);
    });
  }
}

function snapshotExpired(): SqlError {
  const message = `the transaction was idle for ${SQL_LIMITS.idleViewMs / 1000} s, and its snapshot was closed`;
  return new SqlError("25P03", message, { hint: "roll back and begin again" });
}

function notSerializable(): SqlError {
  return new SqlError("0A000", "SERIALIZABLE: not supported in active-active regions", {
    detail: "Regions commit independently, so their transactions have no common serial order.",
    hint: "use REPEATABLE READ, or a primary region",
  });
}

function tablesUnsupported(): SqlError {
  return new SqlError("0A000", "CREATE TABLE: not supported with several regions", {
    detail:
      "Regions merge concurrent writes field by field, which can violate a table's constraints.",
    hint: "use another mode, or nodes of the graph, which are written with openCypher",
  });
}
