import type { JsonObject, Position } from "../../../base/index.ts";
import type { PendingResolution, Service } from "../../service/index.ts";
import { QueryError } from "./error.ts";
import type { TransactionOptions } from "./query-transaction.ts";
import { readOnly } from "./user-changes.ts";

/** Validates the resolution of a Cypher transaction. It is a command of its own, sent at the commit. */
export async function prepareResolution(
  conflicts: Service["conflicts"],
  request: JsonObject,
  options: TransactionOptions,
): Promise<PendingResolution> {
  const { client = {}, requestId, timeoutMs, signal } = options;
  if (options.readOnly === true) throw readOnly();
  const args = requestId === undefined ? request : { ...request, requestId };
  return conflicts.prepare(client, args, { timeoutMs, signal });
}

/** @throws QueryError with the outcome `applied` if the client has received a wrong `changed` */
export async function commitResolution(
  { changed, commit }: PendingResolution,
  { timeoutMs, signal, durability, term }: TransactionOptions,
): Promise<Position> {
  const receipt = await commit({ timeoutMs, signal, durability, term });
  if (Object(receipt.result).changed !== !changed) return receipt;
  const effect = changed ? "has not changed" : "has changed";
  const message = `The conflict is resolved, but another write came first, so the resolution ${effect} the data. Check the entity`;
  throw new QueryError("Neo.ClientError.Statement.ExecutionFailed", message, undefined, "applied");
}

export function mixedResolution(): QueryError {
  const message =
    "A transaction that resolves a conflict cannot contain another resolution or write; it was rolled back. Run them in separate transactions";
  return new QueryError("Neo.ClientError.Transaction.ForbiddenDueToTransactionType", message);
}
