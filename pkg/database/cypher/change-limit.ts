import { CypherError } from "./errors.ts";

const IN_AUTOCOMMIT = "in autocommit mode (with a driver, session.run and not executeQuery)";

export const SMALLER_BATCHES =
  "smaller batches (IN TRANSACTIONS OF … ROWS, or a procedure's batchSize)";

/** The remedy for each kind of work that can exceed the limit. */
export const SIZE_ADVICE = {
  write: `Use CALL { … } IN TRANSACTIONS, ${IN_AUTOCOMMIT}`,
  delete: `To empty the graph, run MATCH ()-[r]->() CALL (r) { DELETE r } IN TRANSACTIONS, then MATCH (n) CALL (n) { DETACH DELETE n } IN TRANSACTIONS, ${IN_AUTOCOMMIT}`,
  batch: `Use ${SMALLER_BATCHES}, and delete the relationships of a dense node first`,
  batchAfterWrite:
    "Batches that follow a write of their statement commit with that write: run the write as a separate statement",
  batchInTransaction: `Batches in an explicit transaction or a nested statement commit with it: call the procedure directly, ${IN_AUTOCOMMIT}`,
} as const;

export class ChangeLimitError extends CypherError {
  readonly changesMax: number;

  constructor(changesMax: number, work: keyof typeof SIZE_ADVICE) {
    const message = `The transaction changes more than ${changesMax} entities, which cannot fit in one command. ${SIZE_ADVICE[work]}`;
    super("ArgumentError", "TooLarge", message, { phase: "runtime" });
    this.changesMax = changesMax;
  }
}
