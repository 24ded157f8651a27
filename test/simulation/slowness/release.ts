/**
 * What a simulated host takes from the release that it runs. `importFromReleased` resolves these
 * paths in the previous release, so each must exist there too.
 */

export { runChecks } from "../../../pkg/admin/monitoring/health-checks.js";
export { WriteBatcher } from "../../../pkg/replication/client/write-batcher.js";
export { DEFAULT_HA_LIMITS } from "../../../pkg/replication/ha-standby/core/options.js";
export { SimWitness } from "../../../pkg/simulation/sim-witness.js";
export { LeaderTasks } from "../../../pkg/state-machine/leader-tasks.js";
export { LEVEL_NEWEST } from "../../../pkg/storage/apply/format-level.js";
export { openRegionStorage } from "../../../pkg/storage/index.js";
export { MemoryStorage } from "../../../pkg/storage/memory/memory-storage.js";
export { LOG_LIMITS } from "../../../pkg/wal/limits.js";
export { SimNode } from "../../support/sim-node.js";
export { configOf } from "./layout.js";
