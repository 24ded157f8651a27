import { systemClock } from "../../runtime/node/time.ts";
import type { ConnectionResult } from "../api/connection.ts";
import { SqliteError } from "../errors.ts";
import { type ColumnDefinition, type Statement, withWritableSchema } from "../file/connection.ts";
import { ownTimeZone } from "../file/time-zone.ts";
import { unwrap } from "../remote/protocol.ts";
import { NO_RESULT } from "../session/results.ts";
import { bindValues } from "../sql/parameters.ts";
import { StatementCache } from "../sql/statement-cache.ts";
import { findTableUse } from "../sql/table-uses.ts";
import { hasWritingCall } from "../sql/writing-call.ts";
import type { SqlParam } from "../values.ts";
import { vacuumInto } from "./copies.ts";
import { DRIVER_LIMITS } from "./limits.ts";
import { LocalReader } from "./local-reader.ts";
import type { DriverNode, NodeOf } from "./node.ts";
import { OwnFunctions, onlyInLocalReads } from "./own-functions.ts";
import { DirectStatements } from "./pipe/direct-statements.ts";
import type { Plan } from "./plan.ts";
import {
  call,
  type HandleOptions,
  type SessionResponse,
  type SessionState,
  type Steps,
} from "./protocol.ts";
import { mayCommit, routeOf } from "./route.ts";
import { compileWithoutSchema } from "./scratch.ts";
import { nativeArguments } from "./values.ts";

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
  readonly isReadOnly: boolean;
  readonly #handle: number;
  readonly #direct: DirectStatements;
  /** Writes, and statements that the leader has compiled, until this handle may change the schema. */
  readonly #compiled = new StatementCache<Compiled>();
  /** What the open transaction has changed, and the local reader therefore lacks. */
  #changed: "nothing" | "rows" | "schema" = "nothing";
  /** The schema was read under the write lock, so that no other connection can change it. */
  #hasLockedSchema = false;
  /** When the last `markRead`, or the barrier of BEGIN, becomes too old. */
  #markedUntilMs = 0;
  /** `ReplicaFile.writes` at the response to BEGIN, if that has passed the barrier of the first read. */
  #writesAtBarrier: number | undefined;

  private constructor(node: DriverNode, nodeOf: NodeOf, handle: number, isReadOnly: boolean) {
    this.isReadOnly = isReadOnly;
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

  get isPinned(): boolean {
    return this.reader.isPinned;
  }

  get hasFunctions(): boolean {
    return !this.functions.isEmpty;
  }

  get hasUncommittedWrites(): boolean {
    return this.#changed !== "nothing";
  }

  /** Whether the local reader can run the statement. */
  isLocal({ sql, localSql }: Plan): boolean {
    return localSql !== undefined && findTableUse(sql, this.state.droppedTemporaries) === undefined;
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
      const isCurrent =
        plan.kind !== "read" || !["none", "reading"].includes(this.state.transaction);
      yield* isCurrent ? this.node.file.enterAfterBarrier("LEADER") : this.node.file.enter();
      return this.thenLeave(prepare);
    }
  }

  *execute<T>({ plan, values, ticket, rowsMax, local, convert }: Execution<T>): Steps<T> {
    const read = this.isLocal(plan) ? local : undefined;
    const route = routeOf(plan, read !== undefined, this);
    if (route === "file" || route === "check") yield* this.node.file.enter(ticket);
    if (route === "file" || (route === "snapshot" && (yield* this.#enterSnapshot())))
      return this.thenLeave(read as () => T);
    if (route === "node" || route === "snapshot") {
      const result = yield* this.#runOnNode(plan, values, rowsMax);
      if (typeof result !== "string") return convert(result);
      const mayRead = read && this.state.transaction === "locked" && !hasWritingCall(plan.sql);
      if (mayRead && (yield* this.#enterSnapshot())) return this.thenLeave(read);
      throw onlyInLocalReads(result);
    }
    if (route === "refuse")
      throw new SqliteError("SQLITE_ERROR", "table sqlite_master may not be modified");
    if (route === "check") this.thenLeave(() => this.reader.prepare(plan.sql).run());
    else if (route === "end") this.#endRead();
    else if (route === "copy")
      yield* vacuumInto(this, plan.destination as string, nativeArguments(plan.parameters, values));
    return convert(NO_RESULT);
  }

  /** Runs `use`, and releases the file that the caller holds. */
  thenLeave<T>(use: () => T): T {
    try {
      return use();
    } finally {
      this.node.file.leave();
    }
  }

  /** Learns what a call has done whose response was not processed. */
  *resynchronize(): Steps<void> {
    const response = yield* call("settle", this.#handle);
    const { transaction } = response.state;
    // The statement may have changed the schema, and a failure in the pipe belongs to no later one.
    this.#changed = "schema";
    this.#compiled.clear();
    this.#direct.forgetFailure();
    this.#accept(response);
    if (transaction === "yieldable" || transaction === "locked") this.#changed = "nothing";
  }

  *close(): Steps<void> {
    dropped.unregister(this);
    this.reader.close();
    this.reader.state = { ...this.state, transaction: "none" };
    yield* call("close", this.#handle);
  }

  /** @returns the name of a function of the application, if the statement needs one */
  *#runOnNode(
    plan: Plan,
    values: readonly SqlParam[],
    rowsMax?: number,
  ): Steps<ConnectionResult | string> {
    const redefined = yield* this.#redefinedIn(plan);
    try {
      return redefined ?? (yield* this.#send(plan, values, rowsMax));
    } catch (error) {
      const missing = this.functions.missingIn(error);
      if (missing === undefined) throw error;
      return missing;
    }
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
    const progress = this.#direct.takeProgress();
    const options = {
      zone: ownTimeZone(),
      rowsMax,
      progress,
      mayCommit: mayCommit(plan, this.state),
    };
    const response = yield* call("execute", this.#handle, sql, params, options);
    if (plan.kind === "ddl" && response.failure === undefined) this.#changed = "schema";
    else if (plan.kind === "dml" && this.#changed === "nothing") this.#changed = "rows";
    const result = this.#accept(response);
    if (names?.length !== result.columns.length) return result;
    return { ...result, columns: names.map(({ name, type }) => ({ name, declaredType: type })) };
  }

  #accept(response: SessionResponse): ConnectionResult {
    const { file } = this.node;
    const { counters } = this.#direct;
    const { transaction, hasBarrier } = response.state;
    this.reader.state = counters ? { ...response.state, ...counters } : response.state;
    if (transaction === "none" || transaction === "written" || transaction === "lost")
      this.reader.unpin();
    // Even a failed write, a read on the leader or a grant may have seen data that this node lacks.
    if (transaction === "yieldable") file.onWrite(false);
    else if (transaction !== "locked" && transaction !== "written") {
      file.onWrite(this.#changed === "schema");
      if (this.#changed === "schema") this.#compiled.clear();
      if (transaction !== "lost") this.#changed = "nothing";
      this.#hasLockedSchema = false;
    }
    this.#writesAtBarrier = hasBarrier ? file.writes : undefined;
    if (hasBarrier) this.#markedUntilMs = systemClock.monotonicMs() + DRIVER_LIMITS.activityMs;
    return response.value ?? unwrap(response);
  }

  /**
   * The local reader keeps one snapshot until the transaction writes, also if it loses the lock.
   * @returns true if the file is held, and the reader has that snapshot
   */
  *#enterSnapshot(): Steps<boolean> {
    const { reader, node } = this;
    const nowMs = systemClock.monotonicMs();
    const isRecent = nowMs < this.#markedUntilMs;
    // Later, or after a write of this thread, the transaction may have yielded its lock.
    const hasBarrier = isRecent && this.#writesAtBarrier === node.file.writes;
    if (!(reader.isPinned || hasBarrier) || !node.file.hold())
      yield* this.state.transaction === "locked" ? node.file.enterAtLeader() : node.file.enter();
    try {
      if (reader.isPinned && isRecent) return true;
      const index = reader.pin();
      if (index !== undefined) node.markRead(this.#handle, index);
      this.#markedUntilMs = nowMs + DRIVER_LIMITS.activityMs;
      return index !== undefined;
    } finally {
      if (!reader.isPinned) node.file.leave();
    }
  }

  #endRead(): void {
    const { changes, lastInsertRowid, droppedTemporaries } = this.state;
    this.reader.unpin();
    this.reader.state = { transaction: "none", changes, lastInsertRowid, droppedTemporaries };
    this.node.endRead(this.#handle);
  }

  *#redefinedIn(plan: Plan): Steps<string | undefined> {
    const { functions, state } = this;
    if (!functions.redefinesBuiltIn || plan.kind === "control" || state.transaction === "lost")
      return undefined;
    if (!this.#hasLockedSchema || !this.node.file.hold()) yield* this.node.file.enter();
    this.thenLeave(() => functions.readSchema(this.reader.connection));
    this.#hasLockedSchema = state.transaction === "locked" || state.transaction === "written";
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
