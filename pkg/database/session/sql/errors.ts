import { ReplicationError } from "../../../replication/errors.ts";
import { SqlError } from "../../sql/index.ts";
import { CANCEL, TransactionError } from "../../txn/errors.ts";
import type { Drawn, SqlAnswer, SqlFailure, SqlNeed } from "./protocol.ts";
import { fromSqliteError } from "./sqlite-failures.ts";

const RETRY_HINT = "the transaction was not committed; run it again";

/** Abandons an execution on a worker, so that the session can meet the need. */
export class ExecutionInterrupted extends Error {
  need: SqlNeed;
  override readonly name = "ExecutionInterrupted";
  /** The sequence values that the next execution reuses. */
  drawn: Drawn = {};

  constructor(need: SqlNeed) {
    super(`the statement needs its session: ${need.kind}`);
    this.need = need;
  }
}

/** @param flag - the value of the session's cancel flag */
export function canceled(flag: number): SqlError {
  const reason = flag === CANCEL.timeout ? "statement timeout" : "user request";
  return new SqlError("57014", `canceling statement due to ${reason}`);
}

export const dataRestored = (): SqlError =>
  new SqlError("40001", "the data was restored from a snapshot during the transaction", {
    hint: RETRY_HINT,
  });

export const workerLost = (): SqlError =>
  new SqlError("40001", "the transaction's worker thread has ended", { hint: RETRY_HINT });

/** Gives a failure of concurrency control its SQLSTATE. Other errors are returned unchanged. */
export function toSqlError(error: unknown, cancelFlag: Int32Array): unknown {
  if (!(error instanceof TransactionError)) return error;
  const details = { detail: error.cause?.message, hint: RETRY_HINT };
  switch (error.kind) {
    case "conflict":
      return new SqlError("40001", "could not serialize access due to concurrent update", details);
    case "serialization":
      return new SqlError(
        "40001",
        "could not serialize access due to read/write dependencies among transactions",
        details,
      );
    case "lock_lost":
      return new SqlError("40001", error.message, details);
    case "deadlock":
      return new SqlError("40P01", "deadlock detected", details);
    case "lock_timeout":
      return new SqlError("55P03", "canceling statement due to lock timeout");
    case "canceled":
      return canceled(Atomics.load(cancelFlag, 0));
  }
}

export const toFailure = ({ code, message, details }: SqlError): SqlFailure => ({
  code,
  message,
  details,
});

export const fromFailure = ({ code, message, details }: SqlFailure): SqlError =>
  new SqlError(code, message, details);

/** Runs a worker's call. SQL errors are returned as data; any other error is thrown. */
export function answer<T>(run: () => T): SqlAnswer<T> {
  try {
    return { value: run() };
  } catch (error) {
    if (error instanceof ExecutionInterrupted) return { need: error.need, drawn: error.drawn };
    if (error instanceof SqlError) return { failed: toFailure(error) };
    const failed = fromSqliteError(error);
    if (failed === undefined || error instanceof ReplicationError) throw error;
    return { failed: toFailure(failed) };
  }
}

/** @throws SqlError */
export function unwrap<T>(response: SqlAnswer<T>): T {
  if ("value" in response) return response.value;
  if ("failed" in response) throw fromFailure(response.failed);
  throw new SqlError("XX000", `unexpected request from a worker: ${response.need.kind}`);
}
