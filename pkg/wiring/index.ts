/**
 * The composition root: builds a node from its configuration and assigns its components to threads.
 *
 * Startup locks the data directory, runs a read-only preflight check (identity, files, store, WAL,
 * ports), opens the storage, and then starts the replicator of the configured mode. A failed
 * preflight changes no data, and a failed start releases everything it opened.
 *
 * The replicator reaches its node through a message channel, so the same code runs in a worker
 * thread in production and in one thread in simulations.
 */

export { readText } from "../config/read-text.js";
export {
  IDENTITY_FILE,
  loadOrCreateIdentity,
  readIdentity,
  type StoredIdentity,
} from "../data-dir/identity.js";
export {
  type DataDirectories,
  databaseFile,
  openDirectories,
  walDirectory,
} from "../data-dir/layout.js";
export {
  cancelRejoin,
  clearRejoin,
  holdsState,
  pendingRejoin,
  rejoin,
  requestRejoin,
} from "../data-dir/rejoin.js";
export { RestoreTarget } from "../data-dir/restore-target.js";
export { hasRegionHistory } from "../database/wiring/check-store-mode.js";
export { openStorage, setAside } from "../database/wiring/open-storage.js";
export {
  type PreparedNode,
  prepareNode,
  type ReplicatorNode,
} from "../database/wiring/prepare-node.js";
export {
  OPEN_STORAGE,
  type RestoreSource,
  type StageOptions,
  stageNode,
} from "../database/wiring/stage-node.js";
export { expiryOf, toCertificates } from "../runtime/node/certificates.js";
export { backupUrlOf, modificationFile, toBackupAccess } from "./backup/backup-setup.js";
export { locationWarnings } from "./backup/location-warnings.js";
export { type CreateReplicatorOptions, createReplicator } from "./create-replicator.js";
export { arbiterSettings } from "./modes/arbiter-settings.js";
export { hasRunInPair } from "./modes/mode-change.js";
export { toPeerCredentials } from "./modes/node-setup.js";
export { openReplicator } from "./open-replicator.js";
export { openWitness, type RunningWitness } from "./open-witness.js";
export { runningHistoryAt, storedHistoryAt } from "./restore/snapshot-history.js";
export type { NewCluster, StagedNode } from "./restore/stage-replication.js";
export { type ConfigSources, loadSources, warn } from "./settings/config-sources.js";
export { loadSettings } from "./settings/load-settings.js";
