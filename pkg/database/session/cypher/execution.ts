/** Runs Cypher executions through the transaction layer. */

import { ReplicationError } from "../../../replication/index.ts";
import {
  type Attempt,
  type Execution,
  type Transaction,
  TransactionError,
} from "../../txn/index.ts";
import { QUERY_LIMITS } from "../limits.ts";
import { QueryError } from "./error.ts";
import type { BatchFailure } from "./protocol.ts";
import { toQueryError } from "./refusals.ts";

const CONFLICT_CODES: ReadonlySet<string> = new Set(["VERSION_MISMATCH", "NOT_FOUND", "CONFLICT"]);

/**
 * Executes until an execution holds its locks, and commits it if it asks to.
 * @param run - executes for the first time if `isRetry` is false, and otherwise repeats everything
 * @param retriesDeadlocks - whether the transaction may give up all its locks and start over
 */
export async function execute(
  transaction: Transaction,
  run: (attempt: Pick<Attempt, "cause"> & { readonly isRetry: boolean }) => Promise<Execution>,
  retriesDeadlocks: boolean,
): Promise<void> {
  let violations = 0;
  // A violated constraint is retried once: a MERGE may then find the concurrent write.
  const isConflict = ({ code }: ReplicationError): boolean =>
    code === "CONSTRAINT_VIOLATED" ? ++violations === 1 : CONFLICT_CODES.has(code);
  await transaction.execute({
    retry: "transaction",
    lockTimeoutMs: QUERY_LIMITS.lockWaitMs,
    run: ({ number, cause }) => run({ isRetry: number > 0, cause }),
    isConflict,
    canRestart: ({ kind }) => retriesDeadlocks && kind === "deadlock",
  });
}

/**
 * The failure of one batch of `IN TRANSACTIONS`, to which its ON ERROR clause applies.
 * @throws the error if it ends the whole statement
 */
export function toBatchFailure(error: unknown): BatchFailure {
  if (error instanceof ReplicationError && error.code === "CONSTRAINT_VIOLATED")
    return { kind: "constraint", message: error.message };
  const mapped = error instanceof TransactionError ? toQueryError(error) : undefined;
  if (mapped instanceof QueryError && mapped.isTransient)
    return { kind: "conflict", message: mapped.message };
  throw error;
}
