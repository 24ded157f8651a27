import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { closeInOrder } from "../base/index.js";
import { type Config, type LoadOptions, loadConfig } from "../config/index.js";
import { openQueries } from "../query/index.js";
import { type Logger, noMetrics, silentLogger } from "../runtime/index.js";
import { nodeFileSystem, systemClock, systemRandom, systemTimers } from "../runtime/node/index.js";
import { createService } from "../service/index.js";
import {
  authenticationOf,
  checkThreadPrograms,
  clientTlsOf,
  createReplicator,
  type ListeningBolt,
  listenBolt,
  openFolders,
  openStorage,
  preflight,
} from "../wiring/index.js";
import { Graph } from "./graph.js";

export interface OpenGraphOptions {
  /** Where the data lives; made if missing. Without it the graph is temporary: `close` deletes it. */
  readonly dataDir?: string | undefined;
  /** Any setting by its name, such as `{ "cluster.mode": "raft" }`. */
  readonly settings?: LoadOptions["overrides"];
  /**
   * Serves Neo4j's drivers over this graph too, at this address, such as `127.0.0.1:7687`; port 0
   * picks a free one, see `Graph.boltUrl`. The settings `auth` and `tls.…` count for it.
   */
  readonly bolt?: string | undefined;
  readonly logger?: Logger | undefined;
}

const STATUS_MS_MAX = 12_000;

/**
 * Opens a graph in this process. It is ready when the promise resolves.
 * @throws ConfigError for wrong settings; ReplicationError or StateMachineError when another process
 * has the data open, or it cannot be read
 */
export async function openGraph(options: OpenGraphOptions = {}): Promise<Graph> {
  if (options.dataDir !== undefined) return openIn(options.dataDir, options, []);
  const folder = mkdtempSync(join(tmpdir(), "nornic-"));
  const remove = () => rmSync(folder, { recursive: true, force: true });
  try {
    return await openIn(folder, options, [remove]);
  } catch (error) {
    remove();
    throw error;
  }
}

/** @param atLast - what closing ends with */
async function openIn(
  dataDir: string,
  { settings, bolt: address, logger = silentLogger }: OpenGraphOptions,
  atLast: readonly (() => void)[],
): Promise<Graph> {
  const served = address === undefined ? {} : { "bolt.addr": address };
  const loaded = loadConfig({ overrides: { data_dir: dataDir, ...settings, ...served } }).config;
  checkThreadPrograms(loaded);
  const folders = { dataDir, replicationDir: loaded.cluster.dataDir };
  const lock = await openFolders(folders, nodeFileSystem(), logger);
  const { config, storage } = await openData(loaded, address !== undefined, logger).catch(
    (error: unknown) => {
      lock.release();
      throw error;
    },
  );
  const replicator = createReplicator(config, storage, { logger });
  const world = { clock: systemClock, timers: systemTimers, logger };
  const readLevel = config.cluster.readConsistency;
  const service = createService({
    ...world,
    replicator,
    storage,
    metrics: noMetrics,
    authentication: address === undefined ? { kind: "none" } : authenticationOf(config),
    readLevel,
    // Whoever leads knows which format level is in force.
    adminActions: {
      "upgrade status": (args) =>
        replicator.order("upgrade status", args, { timeoutMs: STATUS_MS_MAX }),
    },
  });
  const queries = await openQueries({
    ...world,
    replicator,
    storage,
    service,
    readLevel,
    threads: config.cluster.threads,
    importDir: config.importDir,
    random: systemRandom,
  });
  let bolt: ListeningBolt | undefined;
  const close = () =>
    closeInOrder([
      () => bolt?.close(),
      () => queries.close(),
      () => service.close(),
      () => replicator.shutdown(),
      () => lock.release(),
      ...atLast,
    ]);
  try {
    await replicator.start();
    if (address !== undefined) {
      bolt = await listenBolt(config, { service, queries, tls: clientTlsOf(config) }, logger);
    }
    return new Graph({ service, queries, replicator, boltUrl: bolt?.url ?? null, close });
  } catch (error) {
    await close().catch(() => {});
    throw error;
  }
}

async function openData(loaded: Config, servesBolt: boolean, logger: Logger) {
  const listeners = servesBolt ? (["bolt"] as const) : undefined;
  const config = {
    ...loaded,
    nodeId: await preflight(loaded, { listeners, bindsClusterPort: true }),
  };
  return { config, storage: await openStorage(config, logger) };
}
