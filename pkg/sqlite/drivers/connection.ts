import { systemClock } from "../../runtime/node/time.js";
import type { ConnectionResult } from "../api/connection.js";
import { SqliteError } from "../errors.js";
import { type ColumnDefinition, type Statement, withWritableSchema } from "../file/connection.js";
import { ownTimeZone } from "../file/time-zone.js";
import { unwrap } from "../remote/protocol.js";
import { bindValues } from "../sql/parameters.js";
import { StatementCache } from "../sql/statement-cache.js";
import { hasWritingCall } from "../sql/writing-call.js";
import type { SqlParam } from "../values.js";
import { vacuumInto } from "./copies.js";
import { DRIVER_LIMITS } from "./limits.js";
import { LocalReader } from "./local-reader.js";
import type { DriverNode, NodeOf } from "./node.js";
import { OwnFunctions, onlyInLocalReads } from "./own-functions.js";
import { DirectStatements } from "./pipe/direct-statements.js";
import { isConditional, type Plan } from "./plan.js";
import {
  call,
  type HandleOptions,
  type SessionResponse,
  type SessionState,
  type Steps,
} from "./protocol.js";
import { compileWithoutSchema } from "./scratch.js";
import { nativeArguments } from "./values.js";

export type Compiled = Pick<Statement, "reader" | "readonly" | "columns">;

/** One execution of a statement, in the form of a driver. */
export interface Execution<T> {
  readonly plan: Plan;
  /** By the index of their parameter. */
  readonly values: readonly SqlParam[];
  readonly ticket?: number;
  /** A read may stop after this many rows. */
  readonly rowsMax?: number | undefined;
  /** Runs the statement on the local reader. Without it, the node runs it. */
  readonly local: (() => T) | undefined;
  convert(result: ConnectionResult): T;
}

const WRITE: Compiled = { reader: false, readonly: false, columns: () => [] };
const NO_RESULT: ConnectionResult = { changes: 0, lastInsertRowid: 0n, columns: [], rows: [] };

/** Closes the connections of handles that the application has dropped, as the real drivers do. */
const dropped = new FinalizationRegistry<readonly [DriverNode, LocalReader, number]>(
  ([node, reader, handle]) => {
    reader.close();
    void node.run(call("close", handle)).catch(() => {});
  },
);

/** In the application's thread: sends each statement of a handle to the local reader or to the node. */
export class DriverConnection {
  readonly node: DriverNode;
  readonly nodeOf: NodeOf;
  readonly reader: LocalReader;
  readonly functions = new OwnFunctions();
  /** SQLite's defensive mode, in which `PRAGMA writable_schema` has no effect. */
  isDefensive = false;
  readonly #handle: number;
  readonly #isReadOnly: boolean;
  readonly #direct: DirectStatements;
  /** Writes, and statements that the leader has compiled, until this handle may change the schema. */
  readonly #compiled = new StatementCache<Compiled>();
  /** What the open transaction has changed, and the local reader therefore lacks. */
  #changed: "nothing" | "rows" | "schema" = "nothing";
  /** The schema was read under the write lock, so that no other connection can change it. */
  #hasLockedSchema = false;
  #confirmedUntilMs = 0;
  /** `DriverNode.activity` at the last response. While it is unchanged, `state` is still true. */
  #activity = Number.NaN;

  private constructor(node: DriverNode, nodeOf: NodeOf, handle: number, isReadOnly: boolean) {
    this.#isReadOnly = isReadOnly;
    this.nodeOf = nodeOf;
    this.node = node;
    this.reader = new LocalReader(node.file);
    this.#direct = new DirectStatements(this.reader);
    this.#handle = handle;
    dropped.register(this, [node, this.reader, handle], this);
  }

  static *open(node: DriverNode, nodeOf: NodeOf, options: HandleOptions): Steps<DriverConnection> {
    return new DriverConnection(node, nodeOf, yield* node.open(options), options.isReadOnly);
  }

  get state(): SessionState {
    return this.reader.state;
  }

  get isInTransaction(): boolean {
    return this.reader.state.transaction !== "none";
  }

  get hasUncommittedWrites(): boolean {
    return this.#changed !== "nothing";
  }

  /**
   * Reports the errors that SQLite finds before a statement runs.
   * @param isRepeated - the schema is recent, because a variant of the statement has just failed
   */
  *compile(plan: Plan, isRepeated = false): Steps<Compiled> {
    if (!plan.needsSchema) return compileWithoutSchema(plan.sql);
    const known = this.#compiled.get(plan.sql);
    if (known !== undefined) return known;
    if (this.#changed === "schema")
      return this.#compiled.add(plan.sql, yield* this.#compileOnLeader(plan));
    const compiled = yield* this.#compileLocally(plan, isRepeated);
    return plan.kind === "dml" && !compiled.reader ? this.#compiled.add(plan.sql, WRITE) : compiled;
  }

  *#compileLocally(plan: Plan, isRepeated: boolean): Steps<Compiled> {
    const compile = (): Statement => this.reader.prepare(plan.localSql ?? plan.sql);
    const prepare =
      plan.schemaAccess === "write" && !this.isDefensive
        ? (): Statement => withWritableSchema(this.reader.connection, compile)
        : compile;
    yield* this.node.file.enterForSchema();
    try {
      return this.thenLeave(prepare);
    } catch (error) {
      if (isRepeated) throw error;
      // Another node may have changed the schema. A write must not fail because this one lags.
      const isCurrent = plan.kind !== "read" || this.state.transaction === "locked";
      yield* isCurrent ? this.node.file.enterAfterBarrier("LEADER") : this.node.file.enter();
      return this.thenLeave(prepare);
    }
  }

  *execute<T>({ plan, values, ticket, rowsMax, local, convert }: Execution<T>): Steps<T> {
    if (plan.destination !== undefined) {
      yield* vacuumInto(this, plan.destination, nativeArguments(plan.parameters, values));
      return convert(NO_RESULT);
    }
    if (this.isDefensive && plan.schemaAccess === "write")
      throw new SqliteError("SQLITE_ERROR", "table sqlite_master may not be modified");
    if (this.isDefensive && plan.schemaAccess === "enable") return convert(NO_RESULT);
    // SQLite accepts this on a read-only connection if the object exists.
    if (this.#isReadOnly && plan.kind === "ddl" && isConditional(plan)) {
      yield* this.node.file.enter(ticket);
      this.thenLeave(() => this.reader.prepare(plan.sql).run());
      return convert(NO_RESULT);
    }
    if (plan.endsTransaction && this.reader.isPinned && this.state.isYieldable) {
      this.#endRead();
      return convert(NO_RESULT);
    }
    const read = plan.localSql === undefined ? undefined : local;
    if (read !== undefined && !this.isInTransaction) {
      yield* this.node.file.enter(ticket);
      return this.thenLeave(read);
    }
    // BEGIN IMMEDIATE reads on the writer, where a long query does not count as idle time.
    const mayReadLocally = read !== undefined && !hasWritingCall(plan.sql);
    const prefersLocal = mayReadLocally && (this.state.isYieldable || this.reader.isPinned);
    if (prefersLocal && (yield* this.#enterUnderLock())) return this.thenLeave(read);
    let own = yield* this.#redefinedIn(plan);
    try {
      if (own === undefined) return convert(yield* this.#send(plan, values, rowsMax));
    } catch (error) {
      own = this.functions.missingIn(error);
      if (own === undefined) throw error;
    }
    if (mayReadLocally && (yield* this.#enterUnderLock())) return this.thenLeave(read);
    throw onlyInLocalReads(own);
  }

  /** Runs `use`, and releases the file that the caller holds. */
  thenLeave<T>(use: () => T): T {
    try {
      return use();
    } finally {
      this.node.file.leave();
    }
  }

  *close(): Steps<void> {
    dropped.unregister(this);
    this.reader.close();
    this.reader.state = { ...this.state, transaction: "none" };
    yield* call("close", this.#handle);
  }

  *#send(plan: Plan, values: readonly SqlParam[], rowsMax?: number): Steps<ConnectionResult> {
    const [sql, params] = bindValues(plan.sql, plan.parameters, values);
    const text = sql === plan.sql ? this.#direct.textOf(plan) : undefined;
    const pipe = text === undefined ? undefined : this.node.writerPipe();
    const direct = pipe && this.#direct.run(pipe, text as string, params, rowsMax);
    if (direct !== undefined) return direct;
    const original = sql === plan.sql ? undefined : yield* this.compile(plan);
    const names = original?.reader ? original.columns() : undefined;
    if (plan.kind === "ddl" || plan.kind === "control") this.#compiled.clear();
    this.reader.unpin();
    const progress = this.#direct.takeProgress();
    const zone = ownTimeZone();
    const response = yield* call("execute", this.#handle, sql, params, zone, rowsMax, progress);
    if (plan.kind === "ddl" && response.failure === undefined) this.#changed = "schema";
    else if (plan.kind === "dml" && this.#changed === "nothing") this.#changed = "rows";
    const result = this.#accept(response);
    if (names?.length !== result.columns.length) return result;
    return { ...result, columns: names.map(({ name, type }) => ({ name, declaredType: type })) };
  }

  #accept(response: SessionResponse): ConnectionResult {
    const { counters } = this.#direct;
    this.#activity = this.node.activity;
    this.reader.state = counters ? { ...response.state, ...counters } : response.state;
    if (response.state.transaction === "failed") this.reader.unpin();
    if (response.state.transaction !== "locked") {
      // Even a failed write, or a read on the leader, may have seen data that this node lacks.
      this.node.file.onWrite(this.#changed === "schema");
      if (this.#changed === "schema") this.#compiled.clear();
      if (response.state.transaction !== "failed") this.#changed = "nothing";
      this.#hasLockedSchema = false;
    }
    return response.value ?? unwrap(response);
  }

  /**
   * While a transaction holds the lock and has not written, it sees this node's file as of the grant.
   * The local reader keeps that snapshot, even if the lock is yielded or lost.
   * @returns true if the file is held, and the reader has that snapshot
   */
  *#enterUnderLock(): Steps<boolean> {
    const { reader, node } = this;
    if (!reader.isPinned && this.state.lockIndex === undefined) return false;
    const nowMs = systemClock.monotonicMs();
    const isDue = !reader.isPinned || nowMs >= this.#confirmedUntilMs;
    if (isDue) this.#confirmedUntilMs = nowMs + DRIVER_LIMITS.activityMs;
    if (!reader.isPinned && node.file.isBlocking && this.#activity === node.activity) {
      if (!this.#pinAfterEarlyBarrier()) yield* node.file.enterAtLeader();
      node.markRead(this.#handle);
    } else {
      if (isDue) this.#accept(yield* call("confirm", this.#handle));
      if (!node.file.hold()) yield* node.file.enterAfterBarrier();
    }
    const { lockIndex } = this.state;
    try {
      if (!reader.isPinned && lockIndex !== undefined) reader.pin(lockIndex);
      return reader.isPinned;
    } finally {
      if (!reader.isPinned) node.file.leave();
    }
  }

  /** @returns true with the file held; false also if a write has come between that barrier and the grant */
  #pinAfterEarlyBarrier(): boolean {
    const { reader, node } = this;
    const { hasBarrier, lockIndex } = this.state;
    if (!hasBarrier || lockIndex === undefined || !node.file.hold()) return false;
    try {
      reader.pin(lockIndex);
      return reader.isPinned;
    } finally {
      if (!reader.isPinned) node.file.leave();
    }
  }

  /** WG-11: the snapshot was the latest state at a barrier, so its commit needs no response. */
  #endRead(): void {
    const { changes, lastInsertRowid } = this.state;
    this.reader.unpin();
    this.reader.state = { transaction: "none", changes, lastInsertRowid };
    this.#hasLockedSchema = false;
    this.node.endRead(this.#handle);
  }

  *#redefinedIn(plan: Plan): Steps<string | undefined> {
    const { functions, state } = this;
    if (!functions.redefinesBuiltIn || plan.kind === "control" || state.transaction === "failed")
      return undefined;
    if (!this.#hasLockedSchema || !this.node.file.hold()) yield* this.node.file.enter();
    this.thenLeave(() => functions.readSchema(this.reader.connection));
    this.#hasLockedSchema = state.transaction === "locked";
    return functions.redefinedIn(plan);
  }

  *#compileOnLeader({ sql, kind }: Plan): Steps<Compiled> {
    try {
      const { columns, rows } = this.#accept(yield* call("describe", this.#handle, sql));
      const definitions = columns.map(({ name, declaredType: type }, at) => {
        const [column, table, database] = rows[at] ?? [];
        return { name, column, table, database, type } as ColumnDefinition;
      });
      return { reader: columns.length > 0, readonly: kind === "read", columns: () => definitions };
    } catch (error) {
      const own = this.functions.missingIn(error);
      throw own === undefined ? error : onlyInLocalReads(own);
    }
  }
}
