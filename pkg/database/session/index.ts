/**
 * Sessions and transactions for Cypher and SQL: the layer between the protocol front ends and the
 * query engines.
 *
 * Algorithm: a statement runs on the node that the client is connected to, over a read snapshot, and
 * buffers its writes. Its locks, and under SERIALIZABLE its read set, are derived at the storage
 * interface and passed to `pkg/database/txn`, which decides whether the execution stands. A commit proposes
 * the write set as ordinary storage operations, each guarded by the version that was read.
 *
 * Invariants:
 * - The log holds effects, never statements, so applying an entry runs no query engine.
 * - An open transaction never holds the SQLite writer.
 * - After a conflict, a Cypher transaction is retried with its original time and random seed, and
 *   fails instead if the records already returned would differ.
 *
 * Path of a request: a front end opens a transaction (`Queries`) or a SQL session (`openSql`). The
 * session waits for the requested log position, runs the statement on a worker thread or in time
 * slices on its own thread, returns rows in batches, and commits through the replicator.
 *
 * SQL sessions are exported by `sql/index.ts`, so that a node loads the SQL engine only to use it.
 */

export type { Notice } from "../cypher/index.ts";
export { createStatementOf } from "./cypher/catalog.ts";
export { type DatabaseName, databaseNamed } from "./cypher/databases.ts";
export { QueryError } from "./cypher/error.ts";
export { type Failure, toFailure } from "./cypher/neo4j-failures.ts";
export { NEO4J_VERSION } from "./cypher/neo4j-version.ts";
export { type Notification, toNotification } from "./cypher/notifications.ts";
export { openQueries } from "./cypher/open-queries.ts";
export type { Batch, RowFormat, Summary } from "./cypher/protocol.ts";
export { Queries } from "./cypher/queries.ts";
export type {
  CommittedResult,
  QueryResult,
  QueryTransaction,
  TransactionOptions,
} from "./cypher/query-transaction.ts";
export type { QueriesParts } from "./cypher/transaction.ts";
export { createQueryPool, type QueryPool } from "./query-pool.ts";
