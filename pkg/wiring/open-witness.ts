import { closeAllInOrder, type NodeId, parseNodeId } from "../base/index.ts";
import { once } from "../base/once.ts";
import type { Config } from "../config/index.ts";
import { FILES } from "../data-dir/layout.ts";
import { clearStartFailure } from "../data-dir/start-failure.ts";
import { ARBITER_LIMITS, LeaseRegister, witnessHandler } from "../replication/arbiter/index.ts";
import { explainAddressError } from "../replication/listen-error.ts";
import type { Address, Logger, Metrics } from "../runtime/index.ts";
import {
  nodeFileSystem,
  nodeNetwork,
  systemClock,
  systemRandom,
  systemTimers,
} from "../runtime/node/index.ts";
import { createTransport } from "../transport/index.ts";
import { lockDirectories } from "./lock-directories.ts";
import { toPeerCredentials, toPort } from "./modes/node-setup.ts";
import { nodeSystem } from "./node-system.ts";
import { checkRenewal } from "./settings/check-renewal.ts";

export interface RunningWitness {
  readonly nodeId: NodeId;
  readonly address: Address;
  /** Number of clusters for which this witness holds a lease record. */
  clusters(): number;
  /**
   * Reloads the cluster secrets and certificates.
   * @throws if they are invalid; nothing has changed then
   */
  renew(config: Config): Promise<void>;
  /** Resolves with the reason if the witness fails. */
  readonly failed: Promise<string>;
  /** Closes the connections, then flushes pending lease writes. Idempotent. */
  close(): Promise<void>;
}

/** The witness's default node id. No database node may use it. */
const DEFAULT_NAME = "witness";

/** @throws ReplicationError `INVALID` if a configured file is unreadable */
export async function openWitness(
  config: Config,
  { logger, metrics }: { readonly logger: Logger; readonly metrics: Metrics },
): Promise<RunningWitness> {
  const nodeId = parseNodeId(config.nodeId ?? DEFAULT_NAME) as NodeId;
  const fileSystem = nodeFileSystem();
  const { dataDir, lockTimeoutMs } = config;
  const lock = await lockDirectories({ dataDir }, nodeSystem(), logger, lockTimeoutMs);
  clearStartFailure(dataDir);
  const opened: (() => void | PromiseLike<void>)[] = [() => lock.release()];
  const close = once(() => closeAllInOrder(opened.toReversed()));
  const { promise: failed, resolve: fail } = Promise.withResolvers<string>();
  try {
    const ports = { clock: systemClock, timers: systemTimers, metrics };
    const register = await LeaseRegister.open({
      directory: `${config.dataDir}/${FILES.leases}`,
      fileSystem,
      onFailed: (error) => {
        logger.log("error", "witness_failed", `[witness] ${error.message}`);
        fail(error.message);
      },
      ...ports,
    });
    opened.push(() => register.close());
    const { clusterId } = config.cluster;
    const port = toPort(config);
    const transport = createTransport({
      nodeId,
      clusterId,
      everyCluster: true,
      ...port,
      limits: { connectionsMax: CONNECTIONS_MAX },
      network: nodeNetwork(),
      random: systemRandom,
      logger,
      ...ports,
    });
    opened.push(() => transport.close());
    const address = await transport
      .listen(witnessHandler(register))
      .catch(explainAddressError("witness"));
    const use = { clusterId, nodeIds: [nodeId], host: port.advertisedHost, dials: false };
    let { tls } = port;
    const renew = async (next: Config): Promise<void> => {
      const credentials = toPeerCredentials(next);
      await checkRenewal(tls, credentials.tls, use);
      await transport.updateCredentials(credentials);
      tls = credentials.tls;
    };
    return { nodeId, address, clusters: () => register.clusters, renew, failed, close };
  } catch (error) {
    await close().catch(() => {});
    throw error;
  }
}

/** Allows two connections for each node of a cluster, and some headroom. */
const CONNECTIONS_MAX = 8 * ARBITER_LIMITS.clustersMax;
