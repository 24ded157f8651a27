/**
 * The Bolt front end: Neo4j's wire protocol, versions 4.4 to 5.8, over TCP, TLS and WebSocket on
 * one port.
 *
 * A request passes through `BoltServer` (protocol detection), `BoltConnection` (handshake,
 * dechunking, queueing), `BoltProtocol` (the state machine) and a `QuerySession`, which runs the
 * Cypher.
 *
 * Invariants:
 * - Responses are sent in request order. After a FAILURE, requests get IGNORED until RESET.
 * - Input and output buffers are bounded; a slow client causes backpressure.
 * - A commit with an unknown outcome is reported as retryable only if it has a request id.
 */

export { KEEP_ALIVES_PER_TIMEOUT } from "./protocol.ts";
export { QuerySessions } from "./query-sessions.ts";
export { BoltServer, type BoltServerDeps } from "./server.ts";
export type {
  QueryResult,
  QueryRunner,
  QuerySession,
  QuerySummary,
  RoutingTable,
  RowBatch,
  SessionClient,
  TransactionOptions,
} from "./session.ts";
