/** What scenarios run. It is also bundled, because worker threads cannot run the sources. */

export { startWitness } from "../../cmd/nornicd/witness.ts";
export { createReplicator } from "../../pkg/api/create-replicator.ts";
export { ConfigError, loadConfig } from "../../pkg/config/index.ts";
export { startServer } from "../../pkg/database/server/index.ts";
export { ReplicationError } from "../../pkg/replication/index.ts";
export { encodeOperations, openSqliteStorage } from "../../pkg/storage/index.ts";
