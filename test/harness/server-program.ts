/** What scenarios run. It is also bundled, because worker threads cannot run the sources. */

export { startWitness } from "../../cmd/nornicd/witness.js";
export { createReplicator } from "../../pkg/api/create-replicator.js";
export { ConfigError, loadConfig } from "../../pkg/config/index.js";
export { startServer } from "../../pkg/database/server/index.js";
export { ReplicationError } from "../../pkg/replication/index.js";
export { encodeOperations, openSqliteStorage } from "../../pkg/storage/index.js";
