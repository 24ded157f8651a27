import { ReplicationError } from "../../replication/errors.ts";
import {
  FailedStatement,
  notReplicable,
  type Rejection,
  SqliteError,
  sqliteCodeOf,
  toRejection,
} from "../errors.ts";
import {
  type Connection,
  defineRegexp,
  type Statement,
  selectColumn,
  withWritableSchema,
} from "../file/connection.ts";
import { REGEXP_LEVEL } from "../file/regexp.ts";
import { describeOrigins, describeStatement, readRows } from "../file/rows.ts";
import type { PackedResult } from "../format/command.ts";
import {
  type ConnectionState,
  EXECUTE_FIRST_LEVEL,
  FLAG_DEFAULTS,
  type Flag,
} from "../format/execution.ts";
import { ENTRY_LIMITS } from "../limits.ts";
import { callsChanges, countsChanges, needsUpgrade, type StatementInfo } from "../sql/classify.ts";
import { SCHEMA_EDIT_LEVEL } from "../sql/schema-writes.ts";
import { StatementCache } from "../sql/statement-cache.ts";
import { tokenize } from "../sql/tokens.ts";
import { checkParams, narrow, type SqlParams } from "../values.ts";
import { createClockGuards, dropClockGuards } from "./clock-guards.ts";
import { EntryFunctions } from "./entry-functions.ts";
import { optimize, publishStatistics, truncateFiles } from "./maintenance.ts";
import { createRowidGuards, dropRowidGuards, STABLE_ROWIDS_LEVEL } from "./rowid-guards.ts";
import { editSchema } from "./schema-edit.ts";
import { SchemaInfo } from "./schema-info.ts";
import {
  CLEAN_TEMPORARIES_LEVEL,
  checkDroppable,
  dropTemporaries,
  resetTemporaryDatabase,
} from "./temporaries.ts";

/** The values of `last_insert_rowid()` and `changes()`. They are replicated state. */
export interface Session {
  readonly lastInsertRowid: bigint;
  readonly changes: number;
}

/**
 * `exact` keeps every integer a `bigint`, and adds the declared types. `connection` also fails as
 * SQLite does: the counters change, and FAIL keeps the rows that precede the conflict.
 */
type ResultForm = "exact" | "connection";

interface Prepared {
  readonly statement: Statement;
  readonly checkRowids: (() => void) | undefined;
  /** A result without rows, once the statement has run. A change of the schema clears the cache. */
  description?: PackedResult;
}

const CONDITIONAL_DDL = /\bif\s+(not\s+)?exists\b/i;
const FLAGS = Object.keys(FLAG_DEFAULTS) as Flag[];

const MENTIONS_CHANGES = `SELECT sql FROM main.sqlite_schema WHERE sql LIKE '%changes%'
  UNION ALL SELECT sql FROM temp.sqlite_schema WHERE sql LIKE '%changes%'`;

/** Executes single statements so that the result does not depend on the connection's history. */
export class Executor {
  readonly functions: EntryFunctions;
  session: Session = { lastInsertRowid: 0n, changes: 0 };
  /** Consecutive attempts of `releaseFreedPages` that a reader or a full disk has prevented. */
  failedTruncations = 0;
  /** Counts the statements that may have changed the file. */
  changeCount = 0;
  readonly #connection: Connection;
  readonly #prepared = new StatementCache<Prepared>();
  readonly #savepoint: Statement;
  readonly #release: Statement;
  readonly #readRowid: Statement;
  readonly #readChanges: Statement;
  readonly #clearSession: Statement;
  readonly #writeSession: Statement;
  #schema: SchemaInfo | undefined;
  #lastSchema: SchemaInfo | undefined;
  #hasChangedSchema = false;
  #isInMemory = false;
  #hasFreedPages = false;
  #level = EXECUTE_FIRST_LEVEL;
  #hasChangedFlags = false;
  /** The value of `writable_schema`. SQLite's own flag is on only while `editSchema` needs it. */
  #isSchemaWritable = false;
  /** Defined once the current command has created a temporary object. */
  #temporaries: { readonly callsChanges: boolean } | undefined;
  /** Defined during `replaying`. */
  #unexpectedFailures: Rejection[] | undefined;
  /** It stays true, because a rollback can restore dropped guards. */
  #mayHaveClockGuards = false;

  constructor(connection: Connection) {
    this.#connection = connection;
    this.functions = new EntryFunctions(connection);
    this.#savepoint = connection.prepare("SAVEPOINT work");
    this.#release = connection.prepare("RELEASE work");
    this.#readRowid = connection.prepare("SELECT last_insert_rowid()").pluck().safeIntegers();
    this.#readChanges = connection.prepare("SELECT changes()").pluck();
    this.#clearSession = connection.prepare("DELETE FROM _nornic_session");
    this.#writeSession = connection.prepare(
      `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?)
       REPLACE INTO _nornic_session SELECT ? FROM n`,
    );
  }

  get level(): number {
    return this.#level;
  }

  get inTransaction(): boolean {
    return this.#connection.inTransaction;
  }

  get schema(): SchemaInfo {
    if (this.#schema === undefined) {
      const schema = new SchemaInfo(this.#connection, this.#lastSchema);
      this.#lastSchema = schema;
      this.#mayHaveClockGuards ||= schema.objects.some((one) => one.clockChecks.length > 0);
      if (this.#mayHaveClockGuards) {
        dropClockGuards(this.#connection);
        createClockGuards(this.#connection, schema.objects, this.#level);
      }
      this.#schema = schema;
    }
    return this.#schema;
  }

  setLevel(level: number): void {
    if (level !== this.#level) this.invalidateSchema();
    if (level >= REGEXP_LEVEL && this.#level < REGEXP_LEVEL) defineRegexp(this.#connection);
    this.#level = level;
    this.functions.level = level;
  }

  /** Call between transactions. Repeating it after a crash changes nothing. */
  vacuum(): void {
    this.invalidateSchema();
    if (this.#level >= STABLE_ROWIDS_LEVEL) createRowidGuards(this.#connection);
    this.#connection.exec("VACUUM");
    dropRowidGuards(this.#connection);
    this.#hasFreedPages = true;
  }

  releaseFreedPages(isRequested = false): void {
    this.#hasFreedPages ||= isRequested;
    if (!this.#hasFreedPages || this.#connection.inTransaction) return;
    this.#hasFreedPages = !truncateFiles(this.#connection);
    this.failedTruncations = this.#hasFreedPages ? this.failedTruncations + 1 : 0;
  }

  invalidateSchema(): void {
    this.#schema = undefined;
    this.#prepared.clear();
    this.#hasChangedSchema = true;
  }

  reloadSchema(): void {
    this.invalidateSchema();
    this.#connection.pragma("writable_schema = RESET");
  }

  /**
   * Call between transactions. A schema that was altered in memory can have other statistics, and so
   * other query plans, than the same schema on a node that has restarted.
   */
  reloadChangedSchema(): SchemaInfo {
    if (this.#hasChangedSchema) {
      if (this.#level >= CLEAN_TEMPORARIES_LEVEL)
        resetTemporaryDatabase(this.#connection, this.#isInMemory ? "MEMORY" : "DEFAULT");
      this.reloadSchema();
      this.#hasChangedSchema = false;
    }
    return this.schema;
  }

  /** Runs `work` in a savepoint. If it throws, SQLite may have ended the whole transaction. */
  atomically<T>(work: () => T): T {
    const { hasVirtualTables } = this.schema;
    const { session } = this;
    const temporaries = this.#temporaries;
    this.#savepoint.run();
    try {
      const result = work();
      // A savepoint flushes full-text indexes, which must not fail during a later entry.
      if (hasVirtualTables) this.#connection.exec("SAVEPOINT flush");
      this.#release.run();
      return result;
    } catch (error) {
      this.session = session;
      this.#temporaries = temporaries;
      if (this.#connection.inTransaction) this.#connection.exec("ROLLBACK TO work; RELEASE work");
      throw error;
    }
  }

  /**
   * Runs logged work, in which every violation of a constraint is a result that the checksum judges.
   * After a rolled-back temporary object, releases up to 0.8.0 logged violations that had kept no rows.
   * @param failures - receives the violations that this release would not have logged
   */
  replaying<T>(failures: Rejection[], work: () => T): T {
    this.#unexpectedFailures = failures;
    try {
      return work();
    } finally {
      this.#unexpectedFailures = undefined;
    }
  }

  /**
   * SQLite reports an exhausted AUTOINCREMENT sequence as `SQLITE_FULL`. During `work`, statements
   * write nothing to disk before the commit, so that code cannot mean a full disk.
   */
  withoutDiskWrites<T>(work: () => T): T {
    this.#setInMemory(true);
    try {
      return work();
    } finally {
      if (this.#connection.inTransaction) this.#connection.exec("ROLLBACK");
      this.#setInMemory(false);
    }
  }

  #setInMemory(isInMemory: boolean): void {
    this.#isInMemory = isInMemory;
    this.#connection.pragma(`temp_store = ${isInMemory ? "MEMORY" : "DEFAULT"}`);
    this.#connection.pragma(`cache_spill = ${isInMemory ? "OFF" : "ON"}`);
    this.invalidateSchema();
  }

  /** Takes on the state of a client's connection. With flags, the transaction must be empty. */
  assume({ lastInsertRowid, changes, toggled }: ConnectionState): void {
    this.session = { changes, lastInsertRowid: BigInt(lastInsertRowid) };
    // `foreign_keys` comes first, because its commit would reset `defer_foreign_keys`.
    for (const flag of FLAGS) if (toggled.includes(flag)) this.setFlag(flag, !FLAG_DEFAULTS[flag]);
  }

  setFlag(flag: Flag, isOn: boolean): void {
    this.#hasChangedFlags = true;
    const pragma = `PRAGMA ${flag} = ${isOn}`;
    if (flag === "writable_schema") this.#isSchemaWritable = isOn;
    // SQLite ignores this pragma inside a transaction.
    else if (flag === "foreign_keys") this.#connection.exec(`COMMIT; ${pragma}; BEGIN IMMEDIATE`);
    else this.#connection.exec(pragma);
  }

  /** Call when a transaction has ended, whether or not it has committed. */
  endTransaction(): void {
    this.#temporaries = undefined;
    if (!this.#hasChangedFlags) return;
    for (const flag of FLAGS) this.#connection.exec(`PRAGMA ${flag} = ${FLAG_DEFAULTS[flag]}`);
    this.#isSchemaWritable = false;
    this.#hasChangedFlags = false;
  }

  runSavepoint(sql: string): void {
    this.#connection.exec(sql);
    if (this.#hasChangedSchema && sql.startsWith("ROLLBACK")) this.invalidateSchema();
  }

  /** Call only for a command that is not yet logged: earlier releases logged such commands. */
  checkTemporaries(): void {
    if (this.#temporaries !== undefined) checkDroppable(this.#connection);
  }

  endCommand(): void {
    if (this.#temporaries !== undefined) {
      this.invalidateSchema();
      dropTemporaries(this.#connection);
      this.#temporaries = undefined;
    }
    // A new schema that cannot be inspected must fail this entry, and not all later ones.
    void this.schema;
  }

  describe({ sql, kind, isReadOnly, writesSchema }: StatementInfo): PackedResult {
    // SQLite executes some pragmas while it compiles them.
    if (kind === "pragma" && !isReadOnly) return [0, 0];
    const describe = (): PackedResult => describeOrigins(this.#connection.prepare(sql));
    return writesSchema ? withWritableSchema(this.#connection, describe) : describe();
  }

  /** Runs a read that is not logged. */
  read(info: StatementInfo, params: SqlParams): PackedResult {
    this.functions.isLocalRead = true;
    try {
      return this.run(info, params, "exact");
    } finally {
      this.functions.isLocalRead = false;
    }
  }

  /** The caller rolls back if it throws. */
  run(info: StatementInfo, params: SqlParams, form?: ResultForm): PackedResult {
    try {
      const version = CONDITIONAL_DDL.test(info.sql) ? this.#schemaVersion() : undefined;
      const result = this.#run(info, params, form);
      if (info.createsTemporary || (info.kind === "ddl" && this.#temporaries !== undefined))
        this.#temporaries = { callsChanges: info.callsChanges || this.#temporariesCallChanges() };
      if (this.#mayHaveChanged(info, result[0], version)) this.changeCount += 1;
      return result;
    } catch (error) {
      if (!this.#isInMemory || sqliteCodeOf(error) !== "SQLITE_FULL") throw error;
      throw new SqliteError("SQLITE_FULL", "an AUTOINCREMENT sequence is exhausted");
    }
  }

  #mayHaveChanged(info: StatementInfo, changes: number, version: unknown): boolean {
    const { kind, sql, maintenance } = info;
    // `#maintain` counts it.
    if (maintenance === "optimize") return false;
    if (kind === "dml") return changes > 0 || this.schema.mayTriggerWithoutChanges(sql);
    if (kind === "ddl") return version === undefined || version !== this.#schemaVersion();
    return kind !== "select" && !this.functions.isLocalRead;
  }

  #schemaVersion(): unknown {
    return this.#connection.pragma("schema_version", { simple: true });
  }

  #run(info: StatementInfo, given: SqlParams, form: ResultForm | undefined): PackedResult {
    const params = checkParams(given);
    if (info.usesLocalTime && !this.functions.isLocalRead) this.functions.checkZone("localtime");
    if (info.schemaEdits === "end") this.#isSchemaWritable = false;
    else if (info.schemaEdits !== undefined) return this.#runSchemaPragma(info);
    const isDdl = info.kind === "ddl";
    this.#restoreSession(
      info.callsChanges ||
        (isDdl ? this.#anyObjectCallsChanges() : this.schema.callsChanges) ||
        (this.#level >= CLEAN_TEMPORARIES_LEVEL && this.#temporariesCallChanges()),
    );
    if (isDdl) {
      this.invalidateSchema();
      if (this.#mayHaveClockGuards) dropClockGuards(this.#connection);
    }
    this.functions.forbidsClock = info.forbidsClock;
    if (info.maintenance === "optimize" || info.maintenance === "incremental_vacuum")
      return this.#maintain(info);
    if (info.writesSchema && this.#isSchemaWritable)
      return this.#editSchema(() =>
        this.#step(info, this.#prepare(info), params, form !== undefined),
      );
    const prepared = this.#prepared.get(info.sql) ?? this.#prepare(info);
    try {
      return this.#step(info, prepared, params, form !== undefined);
    } catch (error) {
      if (form !== "connection" || info.kind !== "dml") throw error;
      return this.#fail(info, prepared, error);
    }
  }

  #runSchemaPragma({ sql, schemaEdits }: StatementInfo): PackedResult {
    if (this.#level < SCHEMA_EDIT_LEVEL) throw needsUpgrade(sql, SCHEMA_EDIT_LEVEL);
    if (schemaEdits === "begin") this.setFlag("writable_schema", true);
    // SQLite's procedure raises the version after an edit, which `editSchema` has already done.
    else if (!this.#isSchemaWritable)
      throw notReplicable("PRAGMA schema_version without writable_schema", "use user_version");
    return [0, narrow(this.session.lastInsertRowid)];
  }

  #editSchema(update: () => PackedResult): PackedResult {
    if (this.#level < SCHEMA_EDIT_LEVEL)
      throw needsUpgrade("an update of sqlite_schema under writable_schema", SCHEMA_EDIT_LEVEL);
    const connection = this.#connection;
    const checkDefinition = ({ usesLocalTime }: StatementInfo, table: string): void => {
      if (usesLocalTime) this.functions.checkZone("localtime");
      // `integrity_check` is next, and evaluates indexes, constraints and generated columns.
      this.functions.forbidsClock = true;
      this.schema.rowidCheck([table])();
    };
    try {
      return editSchema({ connection, checkDefinition }, update);
    } finally {
      this.invalidateSchema();
    }
  }

  /** @returns a result if SQLite may have kept changes, so that replicas repeat the statement */
  #fail(info: StatementInfo, { checkRowids }: Prepared, error: unknown): PackedResult {
    const code = sqliteCodeOf(error);
    const rejection = toRejection(error);
    if (code === undefined || rejection === undefined) throw error;
    const { message } = error as Error;
    const session = this.#counters(info);
    const mayKeep = info.usesFail || this.schema.usesFail || this.#temporaries !== undefined;
    const isResult = mayKeep || this.#unexpectedFailures !== undefined;
    if (!isResult || !code.startsWith("SQLITE_CONSTRAINT") || !this.#connection.inTransaction)
      throw new FailedStatement(code, message, { ...session, changes: 0 });
    if (!mayKeep) this.#unexpectedFailures?.push(rejection);
    checkRowids?.();
    this.session = session;
    return [session.changes, narrow(session.lastInsertRowid), [], [], [], rejection];
  }

  #step(
    info: StatementInfo,
    prepared: Prepared,
    params: SqlParams,
    isExact: boolean,
  ): PackedResult {
    const { statement, checkRowids } = prepared;
    this.functions.hasReadClock = false;
    const checkSize = this.functions.isLocalRead ? checkReadSize : checkResultSize;
    const rows = statement.reader
      ? readRows(statement, params, checkSize, info.rowsMax)
      : undefined;
    const { changes, lastInsertRowid } = rows ? this.#counters(info) : statement.run(params);
    checkRowids?.();
    if (info.maintenance === "analyze") publishStatistics(this.#connection);
    this.session = {
      lastInsertRowid: lastInsertRowid as bigint,
      changes: countsChanges(info) ? changes : this.session.changes,
    };
    if (rows === undefined) return [changes, narrow(lastInsertRowid)];
    prepared.description ??= describeStatement(statement);
    const [, , names = [], , types = []] = prepared.description;
    if (isExact) return [changes, narrow(lastInsertRowid), names, rows, types];
    return [changes, narrow(lastInsertRowid), names, rows.map((row) => row.map(narrow))];
  }

  #maintain({ sql, maintenance }: StatementInfo): PackedResult {
    if (maintenance === "optimize") this.changeCount += Number(optimize(this.#connection));
    else {
      // A prepared statement would stop after the first page.
      this.#connection.exec(sql);
      this.#hasFreedPages = true;
    }
    return [0, narrow(this.session.lastInsertRowid)];
  }

  #counters(info: StatementInfo): Session {
    const changes = countsChanges(info) ? (this.#readChanges.get() as number) : 0;
    return { changes, lastInsertRowid: this.#readRowid.get() as bigint };
  }

  #prepare({ sql, kind, targets }: StatementInfo): Prepared {
    const checkRowids = kind === "dml" ? this.schema.rowidCheck(targets) : undefined;
    this.functions.hasReadClock = false;
    const statement = this.#connection.prepare(sql).safeIntegers();
    if (statement.reader) statement.raw();
    // After ANALYZE, the planner evaluates `date('now')`: such a plan is valid for this entry only.
    const isReusable = (kind === "dml" || kind === "select") && !this.functions.hasReadClock;
    const prepared = { statement, checkRowids };
    return isReusable ? this.#prepared.add(sql, prepared) : prepared;
  }

  /** Restoring `changes()` writes that many rows. Between DDL statements, `schema` may not load. */
  #anyObjectCallsChanges(): boolean {
    if (this.#schema !== undefined && this.#temporaries === undefined)
      return this.#schema.callsChanges;
    const definitions = selectColumn<string>(this.#connection, MENTIONS_CHANGES);
    return definitions.some((sql) => callsChanges(tokenize(sql)));
  }

  #temporariesCallChanges(): boolean {
    return this.#temporaries?.callsChanges === true;
  }

  /**
   * Sets the connection's counters, which restarts and internal writes disturb, by writing to a
   * scratch table. Replacing the two functions instead would break their scoping in triggers.
   */
  #restoreSession(withChanges: boolean): void {
    const { lastInsertRowid, changes } = this.session;
    const hasChanges = !withChanges || this.#readChanges.get() === changes;
    if (hasChanges && this.#readRowid.get() === lastInsertRowid) return;
    this.#clearSession.run();
    this.#writeSession.run(withChanges ? changes : 1, lastInsertRowid);
    if (withChanges && changes === 0) this.#connection.exec("DELETE FROM _nornic_session WHERE 0");
  }
}

function checkReadSize(bytes: number): void {
  if (bytes <= ENTRY_LIMITS.resultBytesMax) return;
  throw new ReplicationError(
    "TOO_LARGE",
    `the result of a query on the leader exceeds ${ENTRY_LIMITS.resultBytesMax / 2 ** 20} MiB; its transaction is still open: add a LIMIT, or read outside the transaction`,
  );
}

export function checkResultSize(bytes: number): void {
  if (bytes <= ENTRY_LIMITS.resultBytesMax) return;
  throw new ReplicationError(
    "TOO_LARGE",
    `the result exceeds ${ENTRY_LIMITS.resultBytesMax / 2 ** 20} MiB and the write was rolled back: return fewer rows, and read the others with query()`,
  );
}
