import { type Clock, delay, type Timers } from "../../runtime/index.js";
import type { Database, QueryRows, Statement } from "../database.js";
import { DatabaseError, TransferError } from "../errors.js";
import { InputFile, type InputOptions } from "../input-file.js";
import { TRANSFER_LIMITS } from "../limits.js";
import type { BadRow, EntityCounts, ImportOptions, ImportResult, Progress } from "../options.js";

export interface TransferDeps {
  readonly database: Database;
  readonly clock: Clock;
  readonly timers: Timers;
}

const noEntities = (): EntityCounts => ({ created: 0, unchanged: 0, kept: 0, replaced: 0 });

/** The state that the stages of one import share: counts, bad rows, progress and retries. */
export class ImportRun {
  readonly database: Database;
  readonly nodes = noEntities();
  readonly relationships = noEntities();
  schema = 0;
  statements = 0;
  rows = 0;
  badRowCount = 0;
  /** Set before the first request that may change the store. */
  mayHaveWritten = false;
  readonly #deps: TransferDeps;
  readonly #badRows: BadRow[] = [];
  readonly #warnings = new Set<string>();
  #phase = { name: "checking" as Progress["phase"], total: 0, bytes: 0, records: 0, startMs: 0 };

  constructor(
    deps: TransferDeps,
    readonly options: ImportOptions,
  ) {
    this.#deps = deps;
    this.database = deps.database;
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

  addBadRow(row: BadRow): void {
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
      "correct the input and run the import again, or pass --skip-bad-rows",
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

  /** Reads the leader's state, which includes every batch that it has acknowledged. */
  query(text: string, parameters?: Statement["parameters"]): Promise<QueryRows["rows"]> {
    return this.retry(async () => {
      const all: QueryRows["rows"][] = [];
      for await (const { rows } of this.database.read({ text, parameters }, { level: "LEADER" }))
        all.push(rows);
      return all.flat();
    });
  }

  get result(): ImportResult {
    const { nodes, relationships, schema, statements, rows, badRowCount } = this;
    return {
      dryRun: this.options.dryRun === true,
      ...{ nodes, relationships, schema, statements, rows, badRowCount },
      badRows: this.#badRows,
      warnings: [...this.#warnings],
    };
  }
}
