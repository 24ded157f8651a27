/**
 * What a simulated host takes from the release that it runs. `importFromReleased` resolves these
 * paths in the previous release, so each must exist there too.
 */

export { runChecks } from "../../../pkg/admin/monitoring/health-checks.ts";
export { WriteBatcher } from "../../../pkg/replication/client/write-batcher.ts";
export { DEFAULT_HA_LIMITS } from "../../../pkg/replication/ha-standby/core/options.ts";
export { SimWitness } from "../../../pkg/simulation/sim-witness.ts";
export { LeaderTasks } from "../../../pkg/state-machine/leader-tasks.ts";
export { LEVEL_NEWEST } from "../../../pkg/storage/apply/format-level.ts";
export { openRegionStorage } from "../../../pkg/storage/index.ts";
export { MemoryStorage } from "../../../pkg/storage/memory/memory-storage.ts";
export { LOG_LIMITS } from "../../../pkg/wal/limits.ts";
export { SimNode } from "../../support/sim-node.ts";
export { configOf } from "./layout.ts";
