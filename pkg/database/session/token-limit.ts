import { measureRoom } from "../../admin/memory/process-budget.ts";
import type { MemoryPlan } from "../../base/index.ts";
import { processMemoryPlan } from "../../runtime/node/process-memory.ts";
import { heapLimitBytes } from "../../runtime/node/thread-limits.ts";

/** The heap that a token takes, with its share of the syntax tree and the plan. */
const TOKEN_BYTES = 512;
/** The growth of the process for each token of SQL, which SQLite compiles outside the heap. */
const SQL_TOKEN_BYTES = 384;

/**
 * The tokens of the longest Cypher or SQL text that this thread parses for a client. Stored
 * definitions have no such limit, because every node must be able to read them.
 */
export const TOKENS_MAX = Math.floor(heapLimitBytes() / TOKEN_BYTES);

/**
 * Returns the token limit for a SQL text of this length. Under a small budget, the heap admits more
 * tokens than the share of a request can hold. Such a text must also fit into the measured memory.
 */
export function sqlTokensMax(
  length: number,
  plan: MemoryPlan | undefined = processMemoryPlan(),
  freeBytes: (wantedBytes: number) => number = measureRoom,
): number {
  const wantedBytes = SQL_TOKEN_BYTES * Math.min(length, TOKENS_MAX);
  if (plan === undefined || wantedBytes <= plan.requestsBytes) return TOKENS_MAX;
  const bytes = Math.max(plan.requestsBytes, freeBytes(wantedBytes));
  return Math.min(TOKENS_MAX, Math.floor(bytes / SQL_TOKEN_BYTES));
}
