import { type LoadOptions, loadConfig } from "../../pkg/config/index.js";
import { type Network, silentLogger } from "../../pkg/runtime/index.js";
import { type RunningServer, startServer } from "../../pkg/server/index.js";

/** A node that a test wants; plain data, so that it can be told to another process. */
export interface WantedNode {
  readonly settings: NonNullable<LoadOptions["overrides"]>;
  /** Restored first. */
  readonly snapshot?: string | undefined;
}

export interface ServedNode extends Pick<RunningServer, "close"> {
  readonly bolt: string;
  readonly http: string;
  readonly clusterId: string;
}

/** Serves the node in this process. */
export async function serveNode(wanted: WantedNode, network?: Network): Promise<ServedNode> {
  const settings = { "cluster.threads": "single", ...wanted.settings };
  const clusterId = wanted.snapshot && (await restore(settings, wanted.snapshot));
  const named = clusterId ? { "cluster.raft.cluster_id": clusterId } : {};
  const { config } = loadConfig({ overrides: { ...settings, ...named } });
  const { boltUrl, httpUrl, close } = await startServer(config, silentLogger, { network });
  return {
    bolt: boltUrl ?? "",
    http: httpUrl ?? "",
    clusterId: config.cluster.clusterId,
    close,
  };
}

/** @returns the name of the cluster that the snapshot is of, which the node belongs to from now on */
async function restore(settings: WantedNode["settings"], file: string): Promise<string> {
  // Few tests begin with a snapshot: the others need not load this.
  const { recover } = await import("../nornicctl/recover.js");
  const { snapshotRestore } = await import("../nornicctl/snapshot-restore.js");
  const io = { env: {}, out: () => {}, err: () => {}, progress: () => {} };
  const loaded = loadConfig({ overrides: settings });
  const { json } = await snapshotRestore({ file, loaded, force: false }, io);
  // Whatever members the snapshot tells of, they are not these.
  if (loaded.config.mode === "raft") await recover(loaded, true);
  return (json as { readonly clusterId: string }).clusterId;
}
