/** The bounds of statements on the calling thread. A statement that exceeds one runs on a worker. */
export const INLINE_LIMITS = {
  textCharsMax: 2_000,
  /** Of a statement's parameters, and of the rows that a SQL statement reads. */
  dataCharsMax: 16 * 1024,
  /** The rows that a SQL statement reads. */
  rowsMax: 32,
  /** The memory of a Cypher statement. */
  memoryBytes: 1024 * 1024,
  /** A statement may take longer four times in a row. */
  msMax: 5,
  /** A transaction that keeps this many statements moves to a worker with its next one. */
  statementsMax: 8,
  /** So does one that has written more graph entities, each of which every statement reads again. */
  entitiesMax: 16,
  /** The approximate size of what a transaction keeps between statements. */
  stateCharsMax: 64 * 1024,
} as const;
