import type { Config } from "../../config/index.ts";
import { type Logger, silentLogger } from "../../runtime/index.ts";
import type { SqliteStorage } from "../../storage/index.ts";
import type { NodeOptions } from "../../wiring/create-replicator.ts";
import { openNode, type Replica, withReplica } from "../../wiring/open-node.ts";
import type { ResolverOption } from "../service/resolver-option.ts";
import { GRAPH_KIND } from "./graph-kind.ts";
import { openStorage } from "./open-storage.ts";
import { checkThreadPrograms, type PreflightOptions, preflight } from "./preflight.ts";

export interface PrepareNodeOptions extends NodeOptions, ResolverOption {
  readonly listeners?: PreflightOptions["listeners"];
  readonly checkCredentials?: PreflightOptions["checkCredentials"];
  /** Adds the node id and the mode to every log line. */
  readonly labelsLog?: boolean | undefined;
}

export interface PreparedNode extends Replica {
  readonly storage: SqliteStorage;
  /** The effective configuration, including the node id. */
  readonly config: Config;
  readonly logger: Logger;
}

/**
 * Locks the data directory, runs the preflight check and opens the storage. The replicator is not
 * started, so that a server can answer health checks during recovery.
 */
export async function prepareNode(
  loaded: Config,
  {
    listeners,
    checkCredentials,
    labelsLog,
    resolver,
    logger: parent = silentLogger,
    ...options
  }: PrepareNodeOptions,
): Promise<PreparedNode> {
  checkThreadPrograms(loaded);
  return openNode(loaded, { ...options, logger: parent }, async (system, onClosed) => {
    if (loaded.backup.restoreIfEmpty === true) {
      const { restoreIfEmpty } = await import("./restore-if-empty.ts");
      await restoreIfEmpty(loaded, parent, system, options.stopping);
    }
    const bindsClusterPort = options.network === undefined;
    const nodeId = await preflight(loaded, { listeners, checkCredentials, bindsClusterPort });
    const config = { ...loaded, nodeId };
    const logger = labelsLog ? parent.child({ node: nodeId, mode: config.mode }) : parent;
    const storage = await openStorage(config, logger, resolver);
    const all = { ...options, logger, onClosed, kind: GRAPH_KIND, isRestored: true };
    return withReplica(system, config, storage, all, async (replica) => ({
      ...replica,
      storage,
      config,
      logger,
    }));
  });
}
