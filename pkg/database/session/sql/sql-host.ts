import type { RowCommand } from "../../../storage/index.ts";
import { admitSnapshot } from "../../../storage/sqlite/connection-memory.ts";
import {
  ColumnTooNarrow,
  copyHeader,
  copyRows,
  dataRows,
  type LockTable,
  needsConversion,
  resolveLockTable,
  SqlError,
  typeInfo,
} from "../../sql/index.ts";
import { makeRoomForCommand } from "../measured-room.ts";
import { RetainedMemory } from "../retained-memory.ts";
import { CallReplay } from "./call-replay.ts";
import { Catalogs } from "./catalogs.ts";
import { ChosenRows } from "./chosen-rows.ts";
import { Cursor } from "./cursor.ts";
import { answer, ExecutionInterrupted } from "./errors.ts";
import { type ExecutedWrite, executeWrite } from "./execute-write.ts";
import { Notices } from "./notices.ts";
import { Numbers, readSequence, type SequenceState } from "./numbers.ts";
import { bind, PlanCache } from "./plan-cache.ts";
import type {
  DescribeRequest,
  OpenRequest,
  SqlAnswer,
  SqlBatch,
  SqlBegun,
  SqlStatement,
  SqlWriting,
  TransactionRef,
  WriteRequest,
} from "./protocol.ts";
import { readKeysOf } from "./read-keys.ts";
import { commandOf } from "./row-steps.ts";
import { Snapshots, writeSetBytes } from "./snapshots.ts";
import { toStatements } from "./statements.ts";
import type { SqlHostParts, View } from "./view.ts";
import { isBufferable } from "./write-buffer.ts";

interface OpenCursor extends Pick<OpenRequest, "environment" | "cancel"> {
  readonly cursor: Cursor;
  /** Undefined if all rows are buffered. */
  readonly view: View | undefined;
}

/** Row keys generated within one millisecond. */
const KEYS_MAX = 1_024;
/** A session holds a command as rows, and encoded. */
const COMMAND_COPIES = 2;

/**
 * Executes SQL on a worker thread. It is re-entrant: `parts.checkpoint` may run other calls while a
 * statement is running, so all state of a statement belongs to its `View`.
 */
export class SqlHost {
  readonly #parts: SqlHostParts;
  readonly #catalogs: Catalogs;
  readonly #plans: PlanCache;
  readonly #snapshots: Snapshots;
  readonly #cursors = new Map<number, OpenCursor>();
  /** The memory of autocommit commands that their sessions are committing, by execution. */
  readonly #commands = new Map<number, RetainedMemory>();
  readonly #sequenceBlocks = new Map<string, BigInt64Array>();
  #keys = 0;

  constructor(parts: SqlHostParts) {
    this.#parts = parts;
    this.#catalogs = new Catalogs(parts.clock, !parts.isInline);
    this.#plans = new PlanCache(this.#catalogs, parts.isInline ?? false);
    this.#snapshots = new Snapshots(parts, this.#catalogs);
  }

  /**
   * Classifies the statements of a query string, without consulting the catalog. The caller adds
   * `text`, of which a message between threads would hold a copy for each statement.
   */
  parse(text: string): SqlAnswer<readonly Omit<SqlStatement, "text">[]> {
    return answer(() => toStatements(this.#plans.commands(text), ""));
  }

  /** Adds the parameter types and result columns. */
  describe(request: DescribeRequest): SqlAnswer<SqlStatement> {
    return this.#inSnapshot(request, (view) => {
      const plan = this.#plans.planOf(view, request.statement);
      if (plan === undefined) return request.statement;
      const parameters = plan.prepared.parameters.map((type) => typeInfo(type).oid);
      return { ...request.statement, columns: plan.columns, parameters };
    });
  }

  /** The stored names of the tables of a `LOCK TABLE`. */
  tablesToLock(request: DescribeRequest): SqlAnswer<readonly string[]> {
    return this.#inSnapshot(request, (view) =>
      resolveLockTable(this.#plans.commandOf(request.statement) as LockTable, view.look().catalog),
    );
  }

  open(request: OpenRequest): SqlAnswer<SqlBegun> {
    return this.#inSnapshot(request, (view) =>
      this.#widening(view, () => this.#open(view, request)),
    );
  }

  /** Computes a statement's writes. Outside a transaction they are returned as a command. */
  write(request: WriteRequest): SqlAnswer<SqlWriting> {
    return this.#inSnapshot(request, (view) => {
      const { summary, writes, messages } = this.#widening(view, () => this.#write(view, request));
      const { transaction, cursor: id, environment, cancel } = request;
      const { isInBlock = transaction !== undefined } = request;
      if (transaction !== undefined) this.#snapshots.propose(transaction, id, writes);
      const cursor = new Cursor(messages);
      const command = (!isInBlock && commandOf(writes)) || null;
      const bytes = command === null ? 0 : writeSetBytes(writes);
      const memory = new RetainedMemory(this.#parts.memory?.writeSets);
      try {
        memory.growTo(COMMAND_COPIES * bytes);
        if (!cursor.isSmall) cursor.retain(this.#parts.memory?.results);
      } catch (error) {
        memory.release();
        throw error;
      }
      if (memory.isReserved) {
        this.#commands.set(id, memory);
        makeRoomForCommand(bytes);
      }
      if (!cursor.isSmall) this.#cursors.set(id, { cursor, view: undefined, environment, cancel });
      return {
        ...summary,
        whole: cursor.isSmall ? cursor.take(0) : undefined,
        command,
        isReserved: memory.isReserved,
        writes: isInBlock && isBufferable(writes) ? writes : undefined,
      };
    });
  }

  releaseCommand(id: number): void {
    this.#commands.get(id)?.release();
    this.#commands.delete(id);
  }

  sequence(name: string): SqlAnswer<SequenceState> {
    return answer(() => {
      const view = this.#snapshots.enter(undefined);
      try {
        return readSequence(view.reader.rows, name);
      } finally {
        this.#snapshots.leave(view);
      }
    });
  }

  /** Whether the format level has exact numerics, and a table has not been converted to them. */
  hasTablesToConvert(): boolean {
    const view = this.#snapshots.enter(undefined);
    try {
      return this.#catalogs.of(view.reader).tables.some(needsConversion);
    } finally {
      this.#snapshots.leave(view);
    }
  }

  /** The transaction's whole write set; null if it is empty. */
  changes(transaction: TransactionRef): SqlAnswer<RowCommand | null> {
    return answer(() => commandOf(this.#snapshots.writesToCommit(transaction)) ?? null);
  }

  /** @param number - unique within the transaction */
  savepoint(transaction: TransactionRef, number: number): SqlAnswer<void> {
    return answer(() => this.#snapshots.overlayOf(transaction).savepoint(number));
  }

  releaseSavepoint(transaction: TransactionRef, number: number): SqlAnswer<void> {
    return answer(() => this.#snapshots.releaseSavepoint(transaction, number));
  }

  rollBackTo(transaction: TransactionRef, number: number): SqlAnswer<void> {
    return answer(() => this.#snapshots.rollBackTo(transaction, number));
  }

  /** @param rowsMax - 0 for as many as a batch holds */
  next(id: number, rowsMax: number): SqlAnswer<SqlBatch> {
    return answer(() => {
      const open = this.#cursors.get(id);
      if (open === undefined) throw new SqlError("34000", "the statement has ended");
      try {
        open.view?.enter(open.environment, open.cancel);
        const batch = open.cursor.take(rowsMax);
        if (batch.isLast) this.close(id);
        return batch;
      } catch (error) {
        this.close(id);
        if (!(error instanceof ColumnTooNarrow)) throw error;
        this.#catalogs.columns.widen(error);
        const hint = "run the statement again: from now on the column holds them";
        throw new SqlError("40001", error.message, { hint });
      } finally {
        open.view?.memory.releaseAll();
      }
    });
  }

  close(id: number): void {
    const open = this.#cursors.get(id);
    if (open === undefined) return;
    this.#cursors.delete(id);
    open.cursor.close();
    if (open.view !== undefined) this.#snapshots.leave(open.view);
  }

  /** Closes an idle transaction's snapshot, but keeps its writes. */
  rest(transaction: number): void {
    this.#snapshots.rest(transaction);
  }

  end(transaction: number): void {
    this.#snapshots.end(transaction);
  }

  /** Closes the file, which is about to be replaced. Cursors and transactions fail at their next call. */
  release(): void {
    for (const id of [...this.#cursors.keys()]) this.close(id);
    this.#snapshots.release();
    this.#plans.clear();
    this.#catalogs.forget();
  }

  #inSnapshot<T>(request: DescribeRequest, run: (view: View) => T): SqlAnswer<T> {
    return answer(() => {
      const view = this.#snapshots.enter(request.transaction);
      try {
        view.enter(request.environment, request.cancel);
        return run(view);
      } finally {
        view.memory.releaseAll();
        this.#snapshots.leave(view);
      }
    });
  }

  /** Repeats an execution until no graph property is wider than its column. No row was sent yet. */
  #widening<T>(view: View, execute: () => T): T {
    for (;;) {
      try {
        return execute();
      } catch (error) {
        if (!(error instanceof ColumnTooNarrow) || !this.#catalogs.columns.widen(error))
          throw error;
        view.memory.releaseAll();
      }
    }
  }

  #write(view: View, request: WriteRequest): ExecutedWrite {
    const numbers = new Numbers(this.#sequenceBlocks, request.drawn, request.numbers);
    const effects = { numbers, notices: new Notices(), chosen: new ChosenRows(request.busy) };
    view.effects = effects;
    view.replay = new CallReplay(request.recorded);
    try {
      try {
        return executeWrite({ view, effects, plans: this.#plans, newName: this.#newName }, request);
      } finally {
        numbers.validate(view.reader.rows);
      }
    } catch (error) {
      if (!(error instanceof ExecutionInterrupted)) throw error;
      error.drawn = numbers.drawn;
      if (error.need.kind === "sequence") {
        const command = this.#plans.commandOf(request.statement);
        if (command.kind === "insert" && command.rows?.body.kind === "values")
          error.need = { ...error.need, rows: command.rows.body.rows.length };
      }
      throw error;
    }
  }

  /** Generated keys ascend, so that rows keep their insertion order. */
  readonly #newName = (kind: string): string => {
    const { clock, random } = this.#parts;
    this.#keys = (this.#keys + 1) % KEYS_MAX;
    const order = clock.wallMs() * KEYS_MAX + this.#keys;
    const unique = Buffer.from(random.bytes(5)).toString("hex");
    return kind + order.toString(36).padStart(11, "0") + unique;
  };

  /** A cursor in a block may idle as long as its transaction. A pinned one was admitted with it. */
  #admit(cursor: Cursor, { transaction, isInBlock }: OpenRequest): void {
    const { connections, memory } = this.#parts;
    if (transaction === undefined) admitSnapshot(connections, isInBlock ? "transaction" : "result");
    cursor.retain(memory?.results);
  }

  #open(view: View, request: OpenRequest): SqlBegun {
    const { statement, given, environment, cancel } = request;
    const { context } = view;
    view.replay = new CallReplay(request.recorded);
    const plan = this.#plans.planOf(view, statement);
    if (plan === undefined || "write" in plan.prepared)
      throw new SqlError("XX000", "the statement is not a query");
    const { sql, columns } = plan.prepared;
    const bound = bind(plan, statement, given, context);
    const reads = request.tracksReads ? readKeysOf(view, plan, bound) : undefined;
    const copy = plan.command.kind === "copy" ? plan.command.options : undefined;
    const head = copy?.header ? copyHeader(columns, copy, context) : undefined;
    const encode = copy
      ? copyRows(columns, copy, context)
      : dataRows(columns, bound.formats, context);
    const cursor = view.isInline
      ? new Cursor(view.reader.all(sql, bound.parameters).map(encode))
      : new Cursor([], { rows: view.reader.query(sql, bound.parameters), encode });
    const settingChanges = view.withSettingChanges((changes) => {
      try {
        // A statement that changes settings runs to its end, so that the session gets all changes.
        cursor.fill(
          () => changes.length > 0,
          (message) => view.holdMessage(message),
        );
        if (!cursor.isSmall) this.#admit(cursor, request);
        return changes;
      } catch (error) {
        cursor.close();
        throw error;
      }
    });
    const whole = cursor.isSmall ? cursor.take(0) : undefined;
    if (whole === undefined) {
      view.users += 1;
      this.#cursors.set(request.cursor, { cursor, view, environment, cancel });
    }
    const { snapshot } = view;
    const { tablesRead } = plan;
    return {
      snapshot,
      tablesRead,
      reads,
      whole,
      columns: plan.columns ?? [],
      head,
      settingChanges,
    };
  }
}
