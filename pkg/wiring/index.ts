export { arbiterSettings } from "./arbiter-settings.js";
export { authenticationOf } from "./authentication.js";
export { endOf, toCertificates } from "./certificates.js";
export { hasRegionHistory } from "./check-store-mode.js";
export { clientTlsOf } from "./client-tls.js";
export { type ConfigSources, loadSources, warn } from "./config-sources.js";
export { type CreateReplicatorOptions, createReplicator } from "./create-replicator.js";
export { type DataFolders, databaseFile, logFolder, openFolders } from "./data-layout.js";
export { type BoltParts, type ListeningBolt, listenBolt } from "./listen-bolt.js";
export { type ListeningSql, listenSql, type SqlParts } from "./listen-sql.js";
export { loadSettings } from "./load-settings.js";
export { type StoredIdentity, settleIdentity } from "./node-identity.js";
export { toPeerProof } from "./node-setup.js";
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
