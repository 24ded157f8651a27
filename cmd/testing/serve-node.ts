import { type LoadOptions, loadConfig } from "../../pkg/config/index.ts";
import { type RunningServer, startServer } from "../../pkg/database/server/server.ts";
import { type Network, silentLogger } from "../../pkg/runtime/index.ts";

/**
 * The options of a test node. They are serializable, so that they can be passed to a child process.
 */
export interface NodeOptions {
  readonly settings?: LoadOptions["overrides"];
  /** The environment variables to read settings from. None by default. */
  readonly env?: LoadOptions["env"];
  /** A snapshot file to restore before the start. */
  readonly snapshot?: string | undefined;
}

export interface ServedNode extends Pick<RunningServer, "close"> {
  readonly bolt: string;
  readonly http: string;
  readonly clusterId: string;
}

/** Starts a node in this process. */
export async function serveNode(options: NodeOptions, network?: Network): Promise<ServedNode> {
  const { env = {}, snapshot } = options;
  const overrides = { "cluster.threads": "single", ...options.settings };
  const clusterId = snapshot && (await restore({ env, overrides }, snapshot));
  const named = clusterId ? { "cluster.raft.cluster_id": clusterId } : {};
  const { config } = loadConfig({ env, overrides: { ...overrides, ...named } });
  const { boltUrl, httpUrl, close } = await startServer(config, silentLogger, { network });
  return {
    bolt: boltUrl ?? "",
    http: httpUrl ?? "",
    clusterId: config.cluster.clusterId,
    close,
  };
}

/** @returns the snapshot's cluster id, which the node adopts */
async function restore(sources: LoadOptions, file: string): Promise<string> {
  // Loaded on demand, because few tests start from a snapshot.
  const { forceVoter } = await import("../nornicctl/commands/recover.ts");
  const { snapshotRestore } = await import("../nornicctl/commands/snapshot/restore.ts");
  const io = { env: {}, out: () => {}, err: () => {}, progress: () => {} };
  const loaded = loadConfig(sources);
  const { json } = await snapshotRestore({ file, loaded, force: false }, io);
  // Force the restored Raft membership to contain only this node, so that it has a quorum.
  if (loaded.config.mode === "raft") await forceVoter(loaded, true);
  return (json as { readonly clusterId: string }).clusterId;
}
