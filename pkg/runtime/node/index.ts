export { nodeFileSystem } from "./file-system.js";
export { nodeHttpClient } from "./http-client.js";
export { prometheusMetrics } from "./metrics.js";
export { nodeNetwork } from "./network.js";
export { systemRandom } from "./random.js";
export { systemClock, systemTimers } from "./time.js";
export { freeBytes } from "./volume.js";
