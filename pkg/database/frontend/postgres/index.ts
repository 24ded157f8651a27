/**
 * The PostgreSQL front end: wire protocol 3.0 with simple and extended queries, COPY,
 * LISTEN/NOTIFY, cancel requests and SCRAM authentication.
 *
 * The protocol is a generator without I/O (`protocol.ts`) that yields effects (`effects.ts`).
 * `PostgresConnection` performs them against the socket and the SQL session, so a simulation can
 * drive the same code.
 *
 * Invariants:
 * - Statements sent together without BEGIN commit atomically.
 * - An error that follows a commit says so, and does not have a retryable SQLSTATE if the committed
 *   statement caused it.
 * - Notifications are delivered only between transactions.
 */

export { PostgresConnection } from "./connection.ts";
export { POSTGRES_LIMITS } from "./limits.ts";
export { PostgresServer } from "./server.ts";
