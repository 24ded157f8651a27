import { closeAllInOrder } from "../../base/index.js";
import type { Config } from "../../config/index.js";
import { openDirectories } from "../../data-dir/layout.js";
import { rejoinIfPending } from "../../data-dir/rejoin.js";
import type { AnyReplicator } from "../../replication/client/index.js";
import { type Logger, silentLogger } from "../../runtime/index.js";
import { nodeFileSystem } from "../../runtime/node/file-system.js";
import type { SqliteStorage } from "../../storage/index.js";
import { createReplicatorOn, type NodeOptions } from "../../wiring/create-replicator.js";
import { nodeSystem } from "../../wiring/node-system.js";
import { GRAPH_KIND } from "../graph-kind.js";
import { openStorage } from "./open-storage.js";
import { checkThreadPrograms, type PreflightOptions, preflight } from "./preflight.js";

/** One node of the replicated graph, without front ends. */
export interface ReplicatorNode extends AsyncDisposable {
  /** Accepts writes and enforces the consistency level of reads. */
  readonly replicator: AnyReplicator;
  /** This node's replica. Read it at the position that `replicator.read` returns. */
  readonly storage: SqliteStorage;
  /** The effective configuration, including the node id. */
  readonly config: Config;
  /** Shuts the replicator down, closes the storage and unlocks the data directory. Idempotent. */
  close(): Promise<void>;
}

export interface PrepareNodeOptions extends NodeOptions {
  readonly listeners?: PreflightOptions["listeners"];
  readonly checkCredentials?: PreflightOptions["checkCredentials"];
  /** Adds the node id and the mode to every log line. */
  readonly labelsLog?: boolean | undefined;
}

export interface PreparedNode extends Omit<ReplicatorNode, keyof AsyncDisposable> {
  readonly logger: Logger;
  start(): Promise<void>;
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
    logger: parent = silentLogger,
    ...options
  }: PrepareNodeOptions,
): Promise<PreparedNode> {
  checkThreadPrograms(loaded);
  const directories = { dataDir: loaded.dataDir, replicationDir: loaded.cluster.dataDir };
  const lock = await openDirectories(directories, nodeFileSystem(), parent);
  let closeStorage = (): void | PromiseLike<void> => {};
  let closing: Promise<void> | undefined;
  const close = () => {
    closing ??= closeAllInOrder([() => closeStorage(), () => lock.release()]);
    return closing;
  };
  try {
    await rejoinIfPending(directories, nodeSystem(), parent);
    if (loaded.backup.restoreIfEmpty === true)
      await (await import("./restore-if-empty.js")).restoreIfEmpty(loaded, parent);
    const bindsClusterPort = options.network === undefined;
    const nodeId = await preflight(loaded, { listeners, checkCredentials, bindsClusterPort });
    const config = { ...loaded, nodeId };
    const logger = labelsLog ? parent.child({ node: nodeId, mode: config.mode }) : parent;
    const storage = await openStorage(config, logger);
    closeStorage = () => storage.close();
    const restored = { ...config, backup: { ...config.backup, restoreIfEmpty: false } };
    const system = { ...nodeSystem(), ...(options.network && { network: options.network }) };
    const replicator = createReplicatorOn(system, restored, storage, {
      ...options,
      logger,
      kind: GRAPH_KIND,
    });
    const start = () => {
      // Once started, the replicator owns the storage and closes it on shutdown.
      closeStorage = () => replicator.shutdown();
      return replicator.start();
    };
    return { replicator, storage, config, logger, start, close };
  } catch (error) {
    await close().catch(() => {});
    throw error;
  }
}
