export { type DelaySummary, type EventLoopDelay, eventLoopDelay } from "./event-loop-delay.js";
export { nodeFileSystem } from "./file-system.js";
export { nodeHttpClient } from "./http-client.js";
export {
  type LogDestination,
  linesForPeople,
  type PinoLoggerOptions,
  pinoLogger,
} from "./logger.js";
export {
  type MetricsJson,
  mergeMetrics,
  type PrometheusMetrics,
  prometheusMetrics,
} from "./metrics.js";
export { nodeNetwork } from "./network.js";
export { systemRandom } from "./random.js";
export { syncDirectoryNow, syncFileNow } from "./sync-path.js";
export { connectionReason } from "./system-error.js";
export {
  limitGarbage,
  NODE_THREAD_LIMITS,
  THREAD_LIMITS,
  WIDE_THREAD_LIMITS,
} from "./thread-limits.js";
export { startThread, threadProgram } from "./threads.js";
export { systemClock, systemTimers, whenDone } from "./time.js";
export { freeBytes, lockObstacle, volumeBytes } from "./volume.js";
