import { fromRejection, toRejection } from "../errors.ts";
import type { Batch } from "../format/batch.ts";
import type { BatchOutcome, PackedResult } from "../format/command.ts";
import { classify } from "../sql/classify.ts";
import { stringify } from "../values.ts";
import { checkResultSize, type Executor } from "./executor.ts";
import type { Recording } from "./recording.ts";

/** A statement has failed. The client still receives the results of those before it. */
export class FailedBatch extends Error {
  readonly outcome: BatchOutcome;

  constructor(outcome: BatchOutcome) {
    super("a statement of the batch has failed");
    this.outcome = outcome;
  }
}

/** True for a batch that changes only rows, and so can share a transaction with other commands. */
export function isPlainBatch(batch: Batch): boolean {
  try {
    const { state, statements } = batch;
    return (
      state.toggled.length === 0 &&
      statements.every(([sql]) => /dml|select/.test(classify(sql).kind))
    );
  } catch {
    return false;
  }
}

/** Runs a batch in the open transaction. The caller rolls back if it throws. */
export function runBatch(
  executor: Executor,
  recording: Recording,
  { statements, state, checksum }: Batch,
  timeMs: number,
): BatchOutcome {
  const shared = executor.session;
  const results: PackedResult[] = [];
  let counters = { lastInsertRowid: state.lastInsertRowid, changes: state.changes };
  let chars = 0;
  executor.assume(state);
  for (const [sql, params] of statements) {
    try {
      const result = recording.run(sql, params, timeMs);
      const { lastInsertRowid, changes } = executor.session;
      counters = { lastInsertRowid: String(lastInsertRowid), changes };
      if (result[5] !== undefined) throw fromRejection(result[5]);
      results.push(result);
      chars += stringify(result).length;
    } catch (error) {
      const failure = toRejection(error);
      throw failure ? new FailedBatch([checksum, counters, results, failure]) : error;
    }
    checkResultSize(chars);
  }
  executor.session = shared;
  return [checksum, counters, results];
}
