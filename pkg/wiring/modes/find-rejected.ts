import {
  isAccepted,
  type OutcomeFiles,
  UNKNOWN_OUTCOME,
} from "../../replication/outcomes/outcome-files.ts";
import { outcomeKey } from "../../replication/outcomes/outcome-log.ts";
import type { Entry } from "../../replication/ports/index.ts";

/**
 * For each entry, whether this node is known to have rejected, aborted or skipped its command.
 * @param applied - the same entries, with the aborted and skipped ones replaced
 */
export function findRejected(
  entries: readonly Entry[],
  applied: readonly Entry[],
  files: OutcomeFiles | undefined,
): boolean[] {
  const outcomes = files?.lookUp(entries.map(outcomeKey));
  return entries.map((entry, at) => {
    const outcome = outcomes?.[at] ?? UNKNOWN_OUTCOME;
    return applied[at] !== entry || (outcome !== UNKNOWN_OUTCOME && !isAccepted(outcome));
  });
}
