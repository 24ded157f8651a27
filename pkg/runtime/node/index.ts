export { nodeFileSystem } from "./file-system.ts";
export { nodeHttpClient } from "./http-client.ts";
export { prometheusMetrics } from "./metrics.ts";
export { nodeNetwork } from "./network.ts";
export { systemRandom } from "./random.ts";
export { systemClock, systemTimers } from "./time.ts";
export { freeBytes } from "./volume.ts";
