import { unwrap } from "./errors.ts";
import type { SqlBatch } from "./protocol.ts";
import { readyRows } from "./ready-rows.ts";
import type { SqlPlace } from "./sql-threads.ts";

/** The rows of a result, as protocol messages. */
export interface Rows {
  /** @param rowsMax - 0 for as many as a batch holds */
  next(rowsMax: number): SqlBatch | Promise<SqlBatch>;
  /** Idempotent. */
  close(): void;
}

/** One session's results whose rows are still on a worker. */
export class OpenResults {
  readonly #open = new Set<Rows>();
  /** Wraps each fetch, to mark the session as busy and to translate errors. */
  readonly #use: <T>(work: () => Promise<T>) => Promise<T>;
  #isClosed = false;

  constructor(use: <T>(work: () => Promise<T>) => Promise<T>) {
    this.#use = use;
  }

  get size(): number {
    return this.#open.size;
  }

  /** @param whole - all rows, if the worker has returned them and keeps no cursor */
  rowsOf(worker: SqlPlace, cursor: number, whole: SqlBatch | undefined): Rows {
    if (whole !== undefined) return readyRows(whole);
    const end = (): void => {
      if (this.#open.delete(rows)) worker.held -= 1;
    };
    const rows: Rows = {
      next: (rowsMax) =>
        this.#use(async () => {
          const batch = unwrap(await worker.call("next", cursor, rowsMax));
          if (batch.isLast) end();
          return batch;
        }),
      close: () => {
        if (this.#open.has(rows)) worker.tell("close", cursor);
        end();
      },
    };
    worker.held += 1;
    this.#open.add(rows);
    // The client may have disconnected during the call.
    if (this.#isClosed) rows.close();
    return rows;
  }

  closeAll(): void {
    for (const rows of [...this.#open]) rows.close();
  }

  /** Also closes every result that arrives later. */
  close(): void {
    this.#isClosed = true;
    this.closeAll();
  }
}
