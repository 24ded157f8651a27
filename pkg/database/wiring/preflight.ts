import nodeCluster from "node:cluster";
import { closeAllInOrder, type NodeId } from "../../base/index.ts";
import type { Config, HostPort } from "../../config/index.ts";
import { resolveIdentity } from "../../data-dir/identity.ts";
import { describeFailure, fromErrorData } from "../../replication/index.ts";
import { listenError } from "../../replication/listen-error.ts";
import { StateMachineError } from "../../replication/ports/index.ts";
import type { Listener, TlsOptions } from "../../runtime/index.ts";
import { threadProgram } from "../../runtime/node/threads.ts";
import { readLog } from "../../wal/index.ts";
import { checkStateKind } from "../../wiring/kinds/check-kind.ts";
import { toHaSetup } from "../../wiring/modes/ha-setup.ts";
import { checkKeepsPrimaryRegion, checkModeChange } from "../../wiring/modes/mode-change.ts";
import { crossRegionNodeId, type NodeSetup, toNodeSetup } from "../../wiring/modes/node-setup.ts";
import { nodeSystem } from "../../wiring/node-system.ts";
import { checkStoreMode } from "./check-store-mode.ts";
import { GRAPH_KIND } from "./graph-kind.ts";

export interface PreflightOptions {
  /** The client listeners that startup requires; undefined if no clients are served. */
  readonly listeners: readonly ("bolt" | "sql" | "http" | "admin")[] | undefined;
  /** Throws if the tokens or certificates of the client listeners are unusable. */
  readonly checkCredentials?: (() => void) | undefined;
  /**
   * Whether to check that the cluster port can be bound. False if the application supplies its own
   * network.
   */
  readonly bindsClusterPort: boolean;
}

/**
 * Checks that the script for the worker thread is installed. Call before the data directory is
 * created.
 * @throws Error if the package's worker scripts are missing
 */
export function checkThreadPrograms({ cluster }: Config): void {
  if (cluster.threads === "worker") threadProgram("node-worker", import.meta.url);
}

/**
 * WI-10: checks for conditions that would make startup fail, and writes nothing. It must run before
 * the storage or the log is opened, because opening may recover, convert or move files. The caller
 * holds the directory lock.
 * @returns the stored node id, or the one that the replicator will store when it starts
 * @throws the error that startup would have failed with
 */
export async function preflight(config: Config, options: PreflightOptions): Promise<NodeId> {
  const system = nodeSystem();
  const wanted = { nodeId: config.nodeId, clusterId: config.cluster.clusterId };
  const identity = resolveIdentity(wanted, config.cluster.dataDir, system);
  const setup =
    config.mode === "ha_standby" ? toHaSetup(config, identity) : toNodeSetup(config, identity);
  if (setup.raft?.region !== undefined) crossRegionNodeId(setup.raft.region, identity.nodeId);
  options.checkCredentials?.();
  try {
    const { fileSystem } = system;
    const log = readLog({ directory: setup.logDirectory, fileSystem }, identity.clusterId);
    checkStateKind(config, GRAPH_KIND, fileSystem);
    checkKeepsPrimaryRegion(setup, log, fileSystem);
    checkStoreMode(config, log);
    checkModeChange(setup, log, fileSystem);
  } catch (error) {
    throw error instanceof StateMachineError ? error : asStartFailure(error);
  }
  await checkPorts(config, setup, options);
  return identity.nodeId;
}

/**
 * Checks that every configured port can be bound. All are bound at the same time, which also
 * detects two listeners configured with the same address.
 */
async function checkPorts(
  config: Config,
  setup: NodeSetup,
  options: PreflightOptions,
): Promise<void> {
  const held: Listener[] = [];
  const bind = async (address: HostPort, tls?: TlsOptions) => {
    const listenOptions = { tls, handshakeTimeoutMs: 1_000 };
    held.push(
      await nodeSystem().network.listen(address, listenOptions, (stream) => stream.destroy()),
    );
  };
  try {
    // A worker of `node:cluster` moves a client listener to a free port instead of failing.
    for (const name of nodeCluster.isWorker ? [] : (options.listeners ?? [])) {
      await bind(config[name]!.address).catch((error: Error) => {
        throw listenError(name, error);
      });
    }
    const port = (setup.raft ?? setup.ha)?.port;
    if (port === undefined || !options.bindsClusterPort) return;
    await bind(port.listen, port.tls).catch((error: unknown) => {
      throw asStartFailure(error);
    });
  } finally {
    await closeAllInOrder(held.map((listener) => () => listener.close()));
  }
}

/** Converts an error to the form in which `Replicator.start` would report it. */
function asStartFailure(error: unknown): Error {
  return fromErrorData(describeFailure(error));
}
