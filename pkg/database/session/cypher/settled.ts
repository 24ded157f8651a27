import { QueryError } from "./error.ts";
import type { Answer } from "./protocol.ts";

/** @throws QueryError for a query that was refused */
export function settled<T>(answer: Answer<T>): T {
  if ("failed" in answer) throw QueryError.of(answer.failed);
  return answer.value;
}
