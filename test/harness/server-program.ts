/** What scenarios and `in-process.ts` run. It is also bundled, because worker threads cannot run the sources. */

export { checkedForStart, listeningLine, runServer } from "../../cmd/nornicd/run-server.ts";
export { startWitness } from "../../cmd/nornicd/witness.ts";
export { GatedNetwork } from "../../cmd/testing/gated-network.ts";
export { createReplicator } from "../../pkg/api/create-replicator.ts";
export { ConfigError, loadConfig } from "../../pkg/config/index.ts";
export { startServer } from "../../pkg/database/server/index.ts";
export { ReplicationError } from "../../pkg/replication/index.ts";
export { pinoLogger } from "../../pkg/runtime/node/logger.ts";
export { encodeOperations, openSqliteStorage } from "../../pkg/storage/index.ts";
export { loadSettings } from "../../pkg/wiring/settings/load-settings.ts";
