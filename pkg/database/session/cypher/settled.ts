import { QueryError } from "./error.js";
import type { Answer } from "./protocol.js";

/** @throws QueryError for a query that was refused */
export function settled<T>(answer: Answer<T>): T {
  if ("failed" in answer) throw QueryError.of(answer.failed);
  return answer.value;
}
