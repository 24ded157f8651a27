export { type DelaySummary, type EventLoopDelay, eventLoopDelay } from "./event-loop-delay.js";
export { nodeFileSystem } from "./file-system.js";
export { nodeHttpClient } from "./http-client.js";
export {
  type LogDestination,
  type PinoLoggerOptions,
  pinoLogger,
  prettyFormat,
} from "./logger.js";
export {
  type MetricsJson,
  mergeMetrics,
  type PrometheusMetrics,
  prometheusMetrics,
} from "./metrics.js";
export { nodeNetwork } from "./network.js";
export { systemRandom } from "./random.js";
export { checkSqliteBinary } from "./sqlite.js";
export { syncDirectoryNow, syncFileNow } from "./sync-path.js";
export { connectionReason } from "./system-error.js";
export {
  heapLimitBytes,
  MERGE_THREAD_LIMITS,
  THREAD_LIMITS,
  tuneV8,
  WIDE_THREAD_LIMITS,
} from "./thread-limits.js";
export { isWatchMessage, startThread, threadProgram } from "./threads.js";
export { nextTick, systemClock, systemTimers } from "./time.js";
export { freeBytes, lockObstacle, volumeBytes } from "./volume.js";
