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

export { arbiterSettings } from "./arbiter-settings.js";
export { authenticationOf } from "./authentication.js";
export { expiryOf, toCertificates } from "./certificates.js";
export { hasRegionHistory } from "./check-store-mode.js";
export { clientTlsOf } from "./client-tls.js";
export { type ConfigSources, loadSources, warn } from "./config-sources.js";
export { type CreateReplicatorOptions, createReplicator } from "./create-replicator.js";
export {
  type DataDirectories,
  databaseFile,
  openDirectories,
  walDirectory,
} from "./data-layout.js";
export { type BoltDeps, type ListeningBolt, listenBolt } from "./listen-bolt.js";
export { type ListeningSql, listenSql, type SqlListenerDeps } from "./listen-sql.js";
export { loadSettings } from "./load-settings.js";
export { loadOrCreateIdentity, type StoredIdentity } from "./node-identity.js";
export { toPeerCredentials } from "./node-setup.js";
export {
  openReplicator,
  type PreparedNode,
  prepareNode,
  type ReplicatorNode,
} from "./open-replicator.js";
export { openStorage, setAside } from "./open-storage.js";
export { openWitness, type RunningWitness } from "./open-witness.js";
export { originPolicyOf } from "./origin-policy.js";
export { readText } from "./read-text.js";
