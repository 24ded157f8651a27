import type { Position } from "../../../../base/index.ts";
import type { Batch, Started, StatementType, Summary } from "../protocol.ts";
import type { CommittedResult } from "../query-transaction.ts";
import { hasEnded } from "../refusals.ts";
import { splitBatch } from "../row-batches.ts";

/** The result of a read that has run to its end. It holds no snapshot, and needs no cleanup. */
export class InlineRead implements CommittedResult {
  readonly columns: readonly string[];
  readonly type: StatementType;
  readonly bookmark: Position;
  #rest: Batch | undefined;

  constructor({ columns, type, first }: Started, bookmark: Position) {
    this.columns = columns;
    this.type = type;
    this.bookmark = bookmark;
    this.#rest = first;
  }

  async ready(): Promise<void> {}

  async fetch(rowsMax: number): Promise<Batch> {
    if (this.#rest === undefined) throw hasEnded();
    const [part, rest] = splitBatch(this.#rest, rowsMax);
    this.#rest = rest;
    return part;
  }

  async discard(): Promise<Summary> {
    return (await this.fetch(-1)).summary as Summary;
  }

  withOutcome(error: unknown): unknown {
    return error;
  }
}
