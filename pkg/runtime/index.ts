/**
 * The runtime ports: interfaces for clocks, timers, randomness, files, sockets, logging and
 * metrics.
 *
 * Replication and storage code reaches the machine through these ports, so the same code runs
 * deterministically in simulations. `node/` implements them with Node.js. Durations use the
 * monotonic clock, and data is durable only after an explicit sync.
 */

export type { RuntimeDeps } from "./deps.ts";
export type { File, FileLock, FileSystem } from "./file-system.ts";
export type { HttpClient, HttpRequest } from "./http-client.ts";
export {
  type LogFields,
  type Logger,
  type LogLevel,
  silentLogger,
  toLogger,
  type WithAnyLogger,
} from "./logger.ts";
export { type Counter, type Gauge, type Histogram, type Metrics, noMetrics } from "./metrics.ts";
export type {
  Address,
  ConnectOptions,
  Listener,
  ListenOptions,
  Network,
  PeerUser,
  Stream,
  StreamHandlers,
  TlsOptions,
} from "./network.ts";
export type { Random } from "./random.ts";
export { type Cancel, type Clock, delay, type Timers } from "./time.ts";
export { createRequestIds } from "./uuid.ts";
