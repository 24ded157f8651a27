import { invariant } from "../../../base/index.ts";
import { type Clock, delay, type Timers } from "../../../runtime/index.ts";
import type { Database, GraphWriter, QueryRows, Statement } from "../database.ts";
import { DatabaseError, TransferError } from "../errors.ts";
import { InputFile, type InputOptions } from "../input-file.ts";
import { TRANSFER_LIMITS } from "../limits.ts";
import type {
  BadRow,
  EntityCounts,
  ImportOptions,
  ImportPlan,
  ImportResult,
  Progress,
} from "../options.ts";

export interface TransferDeps {
  readonly database: Database;
  readonly clock: Clock;
  readonly timers: Timers;
}

/** An offline import writes a new store, which is discarded if the import fails. */
export type ImportDeps =
  TransferDeps | (Omit<TransferDeps, "database"> & { readonly offline: GraphWriter });

const noEntities = (): EntityCounts => ({
  created: 0,
  unchanged: 0,
  kept: 0,
  replaced: 0,
  updated: 0,
});

/** The state that the stages of one import share: counts, bad rows, progress and retries. */
export class ImportRun {
  readonly options: ImportOptions;
  readonly writer: GraphWriter;
  readonly isOffline: boolean;
  readonly nodes = noEntities();
  readonly relationships = noEntities();
  readonly records = { read: 0, created: 0, matched: 0, executed: 0, skipped: 0, rejected: 0 };
  schema = 0;
  statements = 0;
  rows = 0;
  badRowCount = 0;
  /** A further remedy for some of the bad rows. */
  badRowsHint = "";
  /** Set before the first request that may change the store. */
  mayHaveWritten = false;
  readonly #deps: ImportDeps;
  readonly #badRows: BadRow[] = [];
  readonly #plan: ImportPlan[] = [];
  readonly #warnings = new Set<string>();
  #phase = { name: "checking" as Progress["phase"], total: 0, bytes: 0, records: 0, startMs: 0 };

  constructor(deps: ImportDeps, options: ImportOptions) {
    this.options = options;
    this.#deps = deps;
    this.isOffline = "offline" in deps;
    this.writer = "offline" in deps ? deps.offline : deps.database;
  }

  get database(): Database {
    invariant("database" in this.#deps, "an offline import runs no statements");
    return this.#deps.database;
  }

  open(path: string, declared?: InputOptions["declared"]): InputFile {
    const onBytes = (count: number) => {
      this.#phase.bytes += count;
    };
    return new InputFile(path, { encoding: this.options.encoding, declared, onBytes });
  }

  /** @param total - the bytes that the phase will read */
  beginPhase(name: Progress["phase"], total: number): void {
    this.#phase = { name, total, bytes: 0, records: 0, startMs: this.#deps.clock.monotonicMs() };
  }

  /** Reports progress, and yields to the event loop, because files are read synchronously. */
  async advance(records: number): Promise<void> {
    const phase = this.#phase;
    phase.records += records;
    this.options.onProgress?.({
      phase: phase.name,
      records: phase.records,
      fraction: Math.min(1, phase.bytes / Math.max(1, phase.total)),
      elapsedMs: this.#deps.clock.monotonicMs() - phase.startMs,
    });
    await new Promise<void>((resolve) => this.#deps.timers.soon(resolve));
    this.options.signal?.throwIfAborted();
  }

  warn(message: string): void {
    this.#warnings.add(message);
  }

  addPlan(plan: ImportPlan): void {
    this.#plan.push(plan);
    this.options.onPlan?.(plan);
  }

  /** Counts records that are dropped as they are read. */
  addSkipped(count: number): void {
    this.records.read += count;
    this.records.skipped += count;
  }

  /** @param records - those that are rejected with it, such as the statements of a transaction */
  addBadRow(row: BadRow, records = 1): void {
    this.records.rejected += records;
    this.badRowCount += 1;
    if (this.#badRows.length < TRANSFER_LIMITS.listedBadRowsMax) this.#badRows.push(row);
    this.options.onBadRow?.(row);
  }

  /** @throws TransferError `BAD_ROWS` if there are any, unless the options tolerate them */
  stopAtBadRows(): void {
    const [first] = this.#badRows;
    if (first === undefined || this.options.skipBadRows || this.options.dryRun) return;
    const more = this.badRowCount > 1 ? ` (the first of ${this.badRowCount} bad rows)` : "";
    throw new TransferError(
      "BAD_ROWS",
      `${first.file}: line ${first.line}: ${first.reason}${more}`,
      `correct the input and run the import again, or pass --skip-bad-rows${this.badRowsHint && `; ${this.badRowsHint}`}`,
    );
  }

  /** Repeats idempotent work while the node is unavailable. */
  async retry<T>(work: () => Promise<T>): Promise<T> {
    const { clock, timers } = this.#deps;
    let endMs: number | undefined;
    for (let pauseMs = 50; ; pauseMs = Math.min(2 * pauseMs, 1_000)) {
      try {
        return await work();
      } catch (error) {
        if (!(error instanceof DatabaseError) || error.kind === "refused") throw error;
        endMs ??= clock.monotonicMs() + TRANSFER_LIMITS.retryMs;
        if (clock.monotonicMs() > endMs) throw error;
        await delay(timers, pauseMs, this.options.signal);
      }
    }
  }

  /**
   * Reads the leader's state, which includes every batch that it has acknowledged. An offline
   * import reads only before its first write, when nothing is stored.
   */
  query(text: string, parameters?: Statement["parameters"]): Promise<QueryRows["rows"]> {
    if (this.isOffline && !this.mayHaveWritten) return Promise.resolve([]);
    return this.retry(async () => {
      const all: QueryRows["rows"][] = [];
      for await (const { rows } of this.database.read({ text, parameters }, { level: "LEADER" }))
        all.push(rows);
      return all.flat();
    });
  }

  /** Like `query`, in bounded memory. A retry visits rows again. */
  scan(statement: Statement, visit: (row: QueryRows["rows"][number]) => void): Promise<void> {
    const { signal } = this.options;
    return this.retry(async () => {
      for await (const { rows } of this.database.read(statement, { level: "LEADER", signal }))
        for (const row of rows) visit(row);
    });
  }

  get result(): ImportResult {
    const { nodes, relationships, schema, statements, rows, badRowCount } = this;
    return {
      dryRun: this.options.dryRun === true,
      plan: this.#plan,
      records: this.records,
      ...{ nodes, relationships, schema, statements, rows, badRowCount },
      badRows: this.#badRows,
      warnings: [...this.#warnings],
    };
  }
}
