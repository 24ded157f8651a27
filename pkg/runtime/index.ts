/**
 * The runtime ports: interfaces for clocks, timers, randomness, files, sockets, logging and
 * metrics.
 *
 * Replication and storage code reaches the machine through these ports, so the same code runs
 * deterministically in simulations. `node/` implements them with Node.js. Durations use the
 * monotonic clock, and data is durable only after an explicit sync.
 */

export type { RuntimeDeps } from "./deps.js";
export type { File, FileLock, FileSystem } from "./file-system.js";
export type { HttpClient, HttpRequest } from "./http-client.js";
export {
  type LogFields,
  type Logger,
  type LogLevel,
  silentLogger,
  toLogger,
  type WithAnyLogger,
} from "./logger.js";
export { type Counter, type Gauge, type Histogram, type Metrics, noMetrics } from "./metrics.js";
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
} from "./network.js";
export type { Random } from "./random.js";
export { type Cancel, type Clock, delay, type Timers } from "./time.js";
export { createRequestIds } from "./uuid.js";
