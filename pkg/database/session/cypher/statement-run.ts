import type { Clock } from "../../../runtime/index.ts";
import { CREATION_BATCH_MIN } from "../../../storage/graph/creation-batch.ts";
import type { GraphSnapshots, Operation } from "../../../storage/index.ts";
import type { SnapshotHolder } from "../../../storage/sqlite/connection-memory.ts";
import type { CompiledPlan, CreationColumns } from "../../cypher/index.ts";
import {
  CypherError,
  type Execution,
  type Notice,
  type PreparedQuery,
  type QueryContext,
  type SchemaCommand,
} from "../../cypher/index.ts";
import { QUERY_LIMITS } from "../limits.ts";
import { RetainedMemory, sendingBytes } from "../retained-memory.ts";
import {
  type Batch,
  type BatchFailure,
  NO_SUMMARY,
  type SchemaCounters,
  type Shown,
  type StatementContext,
  type StatementText,
  type StatementType,
  type Summary,
} from "./protocol.ts";
import { NOTHING_SHOWN, showMore, splitBatch } from "./row-batches.ts";
import { type RowWriter, rowWriter } from "./row-writer.ts";
import { schemaCounters, schemaOperations } from "./schema-operations.ts";
import { schemaRules, withPending } from "./schema-rules.ts";
import type { StatementWait } from "./statement-wait.ts";
import type { Steps } from "./steps.ts";

export type Statement = StatementText & StatementContext;

interface StatementRunDeps {
  readonly statement: Statement;
  readonly prepared: PreparedQuery;
  readonly context: QueryContext;
  readonly clock: Clock;
  /** Called when the last row has been computed. Returns the statement's warnings. */
  onFinish(columns: CreationColumns | undefined): readonly Notice[];
  /** Whether the transaction can commit a creation batch. */
  readonly allowsColumns: boolean;
  /** Undefined if the snapshot belongs to the transaction. */
  readonly snapshots: Pick<GraphSnapshots, "admit"> | undefined;
  readonly wait: StatementWait;
  /** The plan of an earlier attempt. */
  readonly plan: CompiledPlan | undefined;
  /** Schema changes of earlier statements in the transaction. */
  readonly pendingSchema: readonly Operation[];
}

/** A running statement. A write runs to its end at once, and a read as its rows are fetched. */
export class StatementRun {
  readonly statement: Statement;
  readonly #deps: StatementRunDeps;
  #execution: Execution | undefined;
  readonly #writer: RowWriter;
  /** Result batches that are buffered until the client fetches them. */
  readonly #kept: Batch[] = [];
  #keptBytes = 0;
  readonly #memory: RetainedMemory;
  #admittedAs: SnapshotHolder | undefined;
  /** The operations that create or drop the statement's indexes and constraints. */
  readonly schema: Operation[] = [];
  readonly #schemaCounters: { -readonly [name in keyof SchemaCounters]?: number } = {};
  #summary: Summary | undefined;
  /** It waits until what it has written so far is committed. */
  isBatch = false;
  #hasRow = false;

  constructor(deps: StatementRunDeps) {
    this.#deps = deps;
    this.statement = deps.statement;
    this.#writer = rowWriter(deps.statement.format);
    const { prepared, context } = deps;
    this.#memory = new RetainedMemory(context.memory?.results);
    if (!prepared.changesSchema) this.#execution = prepared.start(context, deps.plan);
    else if (prepared.command === undefined) {
      const changeSchema = (command: SchemaCommand): void => this.#changeSchema(command);
      this.#execution = prepared.start({ ...context, changeSchema }, deps.plan);
    } else {
      if (prepared.mode !== "explain")
        this.#changeSchema(prepared.commandWith(context) as SchemaCommand);
      this.#finish();
    }
    if (deps.allowsColumns) this.#execution?.allowColumns(CREATION_BATCH_MIN);
  }

  #changeSchema(command: SchemaCommand): void {
    const { context, pendingSchema } = this.#deps;
    const { source } = context.writeSet;
    const rules = withPending(schemaRules(source), [...pendingSchema, ...this.schema]);
    const operations = schemaOperations(command, rules);
    this.schema.push(...operations);
    for (const name of Object.keys(schemaCounters(operations, rules)) as (keyof SchemaCounters)[])
      this.#schemaCounters[name] = (this.#schemaCounters[name] ?? 0) + 1;
  }

  get columns(): readonly string[] {
    return this.#deps.prepared.columns;
  }

  get plan(): CompiledPlan | undefined {
    return this.#execution?.compiled;
  }

  get writtenBytes(): number {
    return this.#execution?.writtenBytes ?? 0;
  }

  get type(): StatementType {
    return typeOf(this.#deps.prepared);
  }

  /** A statement with effects runs to its end at once. */
  *start(): Steps<void> {
    const { writes, listsTransactions, resolvesConflict } = this.#deps.prepared;
    if (writes || listsTransactions || resolvesConflict) yield* this.keepRest();
  }

  /** Continues after a batch has been committed, or has failed. */
  *proceed(failure: BatchFailure | undefined): Steps<void> {
    this.isBatch = false;
    if (failure !== undefined) this.#execution?.commitFailed(batchFailed(failure));
    yield* this.keepRest();
  }

  /** Runs to the end and keeps the rows, since the next statement takes over the write set. */
  *keepRest(): Steps<void> {
    while (this.#summary === undefined && !this.isBatch) {
      yield* this.#advance();
      this.#keptBytes += this.#writer.size;
      this.#reserve(this.#keptBytes + sendingBytes(this.#writer.size));
      this.#kept.push(this.#writer.take());
      if (this.#keptBytes > QUERY_LIMITS.keptBytesMax) throw tooLarge();
    }
  }

  /** What is ready after one slice; later rows are waited for. */
  *first(): Steps<Batch> {
    if (this.#kept.length === 0) yield* this.#advance(true);
    return this.#take();
  }

  *next(): Steps<Batch> {
    if (this.#kept.length === 0) yield* this.#advance();
    return this.#take();
  }

  discard(): Batch {
    this.#kept.length = 0;
    this.#memory.release();
    if (this.#summary === undefined) this.#finish();
    return { rows: "", ends: [], summary: this.#summary };
  }

  /** Skips the rows that the client has already received. @returns whether they are equal */
  *repeats(shown: Shown): Steps<boolean> {
    let same = NOTHING_SHOWN;
    while (same.rows < shown.rows || (shown.isWhole && !same.isWhole)) {
      const [seen, rest] = splitBatch(yield* this.next(), shown.rows - same.rows);
      same = showMore(same, seen);
      if (rest !== undefined) this.#kept.unshift(rest);
      if (rest !== undefined || same.isWhole) break;
    }
    return (
      same.rows === shown.rows &&
      same.checksum === shown.checksum &&
      (same.isWhole || !shown.isWhole)
    );
  }

  end(): void {
    this.#memory.release();
    this.#execution?.close();
  }

  #take(): Batch {
    const { rows, ends } = this.#kept.shift() ?? this.#writer.take();
    const bytes = sendingBytes(rows.length);
    this.#reserve(bytes);
    if (this.#summary === undefined) this.#admit(ends.length > 0 ? "result" : "statement");
    // The next fetch proves that the client has received a large batch, and frees its memory.
    const isHeld = bytes > 0 && this.#memory.isReserved;
    const summary = this.#kept.length === 0 && !isHeld ? this.#summary : undefined;
    if (summary !== undefined) this.#memory.release();
    return { rows, ends, summary };
  }

  /** A refused statement drops its row at once: its transaction's end may wait behind many others. */
  #reserve(bytes: number): void {
    try {
      this.#memory.growTo(bytes);
    } catch (error) {
      this.#execution?.close();
      this.#execution = undefined;
      this.#writer.take();
      throw error;
    }
  }

  /** Asks at most once for each holder, so that no statement is refused after its first rows. */
  #admit(holder: SnapshotHolder): void {
    if (this.#admittedAs === holder || this.#admittedAs === "result") return;
    this.#deps.snapshots?.admit(holder);
    this.#admittedAs = holder;
  }

  /**
   * Encodes the rows of one message. Reads one row ahead, to recognize the last.
   * @param isBrief - for one slice at most
   */
  *#advance(isBrief = false): Steps<void> {
    const { clock, context, wait } = this.#deps;
    let sliceEndMs = clock.monotonicMs() + QUERY_LIMITS.sliceMs;
    while (this.#summary === undefined) {
      if (this.#hasRow) {
        if (this.#writer.size >= QUERY_LIMITS.batchBytes) return;
        this.#writer.add((this.#execution as Execution).row);
        this.#hasRow = false;
      }
      const progress = (this.#execution as Execution).advance();
      if (progress === "end") this.#finish();
      else if (progress === "row") this.#hasRow = true;
      else if (progress === "commit") {
        this.#admit("statement");
        this.isBatch = true;
        return;
      } else {
        context.checkCancelled?.();
        const { waitMs } = wait;
        if (waitMs === 0 && clock.monotonicMs() < sliceEndMs) continue;
        if (isBrief) return;
        this.#admit("statement");
        // Other statements run meanwhile, and each may have encoded a large row too.
        this.#reserve(this.#keptBytes + sendingBytes(this.#writer.size));
        yield waitMs;
        context.checkCancelled?.();
        sliceEndMs = clock.monotonicMs() + QUERY_LIMITS.sliceMs;
      }
    }
  }

  #finish(): void {
    const { mode, changesSchema } = this.#deps.prepared;
    const plan = mode === "run" ? undefined : this.#execution?.plan;
    const counters = this.#execution?.counters ?? NO_SUMMARY.counters;
    this.#summary = {
      counters: changesSchema ? { ...counters, ...this.#schemaCounters } : counters,
      notices: this.#deps.onFinish(this.#execution?.takeCreations()),
      plan,
      mode,
    };
    this.#execution?.close();
  }
}

function typeOf({ changesSchema, writes, columns }: PreparedQuery): StatementType {
  if (changesSchema) return "s";
  if (!writes) return "r";
  return columns.length === 0 ? "w" : "rw";
}

export function terminated(): CypherError {
  const message = "The transaction was terminated";
  return new CypherError("Cancelled", "Terminated", message, { phase: "runtime" });
}

function batchFailed(failure: BatchFailure): CypherError | "retry" {
  if (failure.kind === "retry") return "retry";
  return failure.kind === "constraint"
    ? new CypherError("ConstraintValidationFailed", "ConstraintViolated", failure.message, RUNTIME)
    : new CypherError("Cancelled", "Outdated", failure.message, RUNTIME);
}

const RUNTIME = { phase: "runtime" } as const;

function tooLarge(): CypherError {
  const message = `The statement returns more than ${QUERY_LIMITS.keptBytesMax} bytes while it writes, or before the next statement: return less, or fetch its records first`;
  return new CypherError("ArgumentError", "TooLarge", message, { phase: "runtime" });
}
