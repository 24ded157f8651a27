/** Limits of the Cypher engine. None is configurable; each error suggests a workaround. */
export const CYPHER_LIMITS = {
  /** Maximum nesting depth of brackets and subqueries. */
  syntaxDepthMax: 200,
  /** Maximum length of a list that a function such as `range` creates. */
  listItemsMax: 10_000_000,
  /** Maximum estimated steps of a regular expression match that runs without a timeout. */
  matchStepsMax: 10_000_000,
  /**
   * Timeout in milliseconds for a regular expression match estimated above `matchStepsMax`. A match
   * that times out is retried once.
   */
  matchMs: 500,
  /** Capacity of the prepared query cache. */
  preparedQueriesMax: 500,
  /**
   * Number of steps, such as rows processed or relationships traversed, after which a running query
   * yields so that it can be cancelled.
   */
  stepsPerPause: 1_000,
  /** Size of a scan's first page. It is small, so that a query that stops early reads little. */
  firstPageSize: 16,
  /** Maximum entities fetched per page of a scan. */
  pageSize: 512,
  /** Maximum size of a transaction's read set. */
  readSetMax: 100_000,
  /**
   * Maximum number of graph entities that are scanned to warn about unknown properties. Larger
   * graphs get no such warnings.
   */
  nameCheckEntitiesMax: 10_000,
} as const;
