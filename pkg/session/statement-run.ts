import {
  CypherError,
  type Execution,
  type PreparedQuery,
  type QueryContext,
} from "../cypher/index.js";
import { type Clock, delay, type Timers } from "../runtime/index.js";
import type { GraphSnapshot, Operation } from "../storage/index.js";
import type { IndexWait } from "./index-wait.js";
import { QUERY_LIMITS } from "./limits.js";
import {
  type Batch,
  NO_SUMMARY,
  type PartFailure,
  type SchemaCounters,
  type Shown,
  type StatementText,
  type StatementType,
  type StatementWorld,
  type Summary,
} from "./protocol.js";
import { NOTHING_SHOWN, showMore, splitBatch } from "./row-batches.js";
import { type RowWriter, rowWriter } from "./row-writer.js";
import { schemaCounters, schemaOperations } from "./schema-operations.js";
import { schemaRules, withPending } from "./schema-rules.js";

/** How often a statement that waits for others looks again. */
const WAIT_MS = 100;

export type Statement = StatementText & StatementWorld;

interface RunParts {
  readonly statement: Statement;
  readonly prepared: PreparedQuery;
  readonly context: QueryContext;
  readonly snapshot: GraphSnapshot;
  readonly cancel: Int32Array;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly wait: IndexWait;
  /** Schema changes of earlier statements in the transaction. */
  readonly pendingSchema: readonly Operation[];
}

/** One statement under way. What writes runs to its end at once; what reads, as far as it is asked. */
export class StatementRun {
  readonly statement: Statement;
  readonly #parts: RunParts;
  readonly #execution: Execution | undefined;
  readonly #writer: RowWriter;
  /** Rows that are ready before somebody asks, in parts. */
  readonly #kept: Batch[] = [];
  #keptBytes = 0;
  /** What creates or drops the index or constraint that the statement asks for. */
  readonly schema: readonly Operation[] = [];
  readonly #schemaCounters: Partial<SchemaCounters> = {};
  #summary: Summary | undefined;
  #snapshot: GraphSnapshot;
  /** It waits until what it has written so far is committed. */
  isPart = false;
  #hasRow = false;

  constructor(parts: RunParts) {
    this.#parts = parts;
    this.statement = parts.statement;
    this.#snapshot = parts.snapshot;
    this.#writer = rowWriter(parts.statement.format);
    const { prepared, context } = parts;
    if (prepared.command === undefined) this.#execution = prepared.start(context);
    else {
      const rules = withPending(schemaRules(parts.snapshot.source), parts.pendingSchema);
      this.schema = schemaOperations(prepared.command, rules);
      this.#schemaCounters = schemaCounters(this.schema, rules);
      this.#finish();
    }
  }

  get columns(): readonly string[] {
    return this.#parts.prepared.columns;
  }

  get type(): StatementType {
    return typeOf(this.#parts.prepared);
  }

  async start(): Promise<void> {
    if (this.#parts.prepared.writes) await this.keepRest();
  }

  /** After the commit of a part, or after its failure. */
  async proceed(snapshot: GraphSnapshot, failure: PartFailure | undefined): Promise<void> {
    this.#snapshot.close();
    this.#snapshot = snapshot;
    this.isPart = false;
    if (failure !== undefined) this.#execution?.commitFailed(partFailed(failure));
    await this.keepRest();
  }

  /** Runs to the end and keeps the rows, since the next statement takes the draft over. */
  async keepRest(): Promise<void> {
    while (this.#summary === undefined && !this.isPart) {
      await this.#advance();
      this.#keptBytes += this.#writer.size;
      this.#kept.push(this.#writer.take());
      if (this.#keptBytes > QUERY_LIMITS.keptBytesMax) throw tooLarge();
    }
  }

  /** What is ready after one slice; later rows are waited for. */
  async first(): Promise<Batch> {
    if (this.#kept.length === 0) await this.#advance(true);
    return this.#take();
  }

  async next(): Promise<Batch> {
    if (this.#kept.length === 0) await this.#advance();
    return this.#take();
  }

  discard(): Batch {
    this.#kept.length = 0;
    if (this.#summary === undefined) this.#finish();
    return { rows: "", ends: [], summary: this.#summary };
  }

  /** Passes over what a client has seen of an earlier run. @returns whether it is the same here */
  async repeats(shown: Shown): Promise<boolean> {
    let same = NOTHING_SHOWN;
    while (same.rows < shown.rows || (shown.isWhole && !same.isWhole)) {
      const [seen, rest] = splitBatch(await this.next(), shown.rows - same.rows);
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
    this.#execution?.close();
    this.#snapshot.close();
  }

  #take(): Batch {
    const batch = this.#kept.shift() ?? this.#writer.take();
    return { ...batch, summary: this.#kept.length === 0 ? this.#summary : undefined };
  }

  /**
   * Writes rows until there are enough for one message, or the end; looks one ahead, so that the last
   * one is known.
   * @param isBrief - for one slice at most
   */
  async #advance(isBrief = false): Promise<void> {
    const { clock, timers, cancel, wait } = this.#parts;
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
        this.isPart = true;
        return;
      } else {
        const isWaiting = wait.isWaiting;
        if (!isWaiting && clock.monotonicMs() < sliceEndMs) continue;
        if (isBrief) return;
        await (isWaiting ? delay(timers, WAIT_MS) : new Promise<void>((go) => timers.soon(go)));
        checkCancelled(cancel);
        sliceEndMs = clock.monotonicMs() + QUERY_LIMITS.sliceMs;
      }
    }
  }

  #finish(): void {
    const { prepared, context } = this.#parts;
    const { mode } = prepared;
    this.#summary = {
      counters: this.#execution?.counters ?? { ...NO_SUMMARY.counters, ...this.#schemaCounters },
      notices: prepared.notices(context.writeSet),
      plan: mode === "run" ? undefined : this.#execution?.plan,
      mode,
    };
    this.#execution?.close();
    this.#snapshot.close();
  }
}

function typeOf({ command, writes, columns }: PreparedQuery): StatementType {
  if (command !== undefined) return "s";
  if (!writes) return "r";
  return columns.length === 0 ? "w" : "rw";
}

export function checkCancelled(cancel: Int32Array): void {
  if (Atomics.load(cancel, 0) !== 0) throw terminated();
}

export function terminated(): CypherError {
  const message = "The transaction was ended";
  return new CypherError("Cancelled", "Terminated", message, { phase: "runtime" });
}

function partFailed(failure: PartFailure): CypherError | "retry" {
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
