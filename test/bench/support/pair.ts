import { mkdirSync } from "node:fs";
import { createReplicator, loadConfig, type Replicator } from "../../../pkg/api/index.ts";
import { databaseFile } from "../../../pkg/data-dir/layout.ts";
import { encodeOperations, openSqliteStorage } from "../../../pkg/storage/index.ts";
import {
  benchCluster,
  type Environment,
  type LocalCluster,
  type Server,
  waitFor,
} from "./processes.ts";

/** A node embedded in this process. The load generator shares its main thread. */
export interface Library {
  readonly replicator: ReturnType<typeof createReplicator>;
  /** Writes one graph node of `bytes` bytes under the next key. */
  write(): Promise<void>;
  close(): Promise<void>;
}

export interface LoadShape {
  readonly bytes: number;
  /** The number of distinct keys. */
  readonly keys: number;
}

export const DEFAULT_LOAD: LoadShape = { bytes: 256, keys: 100_000 };

/** An embedded primary with a standby in a child process. */
export interface Pair extends Library {
  readonly standby: Server;
}

export function pairCluster(directory: string, more: Environment = {}): Promise<LocalCluster> {
  const members = ["primary", "standby"];
  return benchCluster(directory, members, { mode: "ha_standby", members, isAnonymous: true }, more);
}

export async function openLibrary(
  env: Environment,
  shape = DEFAULT_LOAD,
  openStorage: typeof openSqliteStorage = openSqliteStorage,
  api = { createReplicator, encodeOperations, loadConfig },
): Promise<Library> {
  const { config } = api.loadConfig({ env });
  mkdirSync(config.dataDir, { recursive: true });
  const storage = await openStorage({ path: databaseFile(config), threads: "worker" });
  const replicator = api.createReplicator(config, storage);
  await replicator.start();
  const value = "v".repeat(shape.bytes);
  let sequence = 0;
  const write = async () => {
    const number = sequence++;
    const id = `key${String((number * 7919) % shape.keys).padStart(13, "0")}`;
    const properties = { value, number };
    await replicator.apply(api.encodeOperations([{ op: "put_node", id, properties }]));
  };
  return { replicator, write, close: () => replicator.shutdown() };
}

/** Entries that the standby has not acknowledged; undefined while it is not in sync. */
export async function standbyLag(replicator: Replicator): Promise<number | undefined> {
  const { isLeader, peers } = await replicator.health();
  const standby = peers[0];
  return isLeader && standby?.role === "sync_standby" ? (standby.lag ?? undefined) : undefined;
}

/** Starts both nodes and waits until the standby is in sync and a write succeeds. */
export async function openPair(
  directory: string,
  more: Environment = {},
  ofStandby: Environment = {},
): Promise<Pair> {
  const cluster = await pairCluster(directory, more);
  const starting = cluster.launch("standby", { environment: ofStandby });
  const library = await openLibrary(cluster.environmentOf("primary"));
  const server = await starting;
  const close = async () => {
    // Stop the standby first, or the primary would hand over to it.
    await server.kill("SIGTERM");
    await library.close();
  };
  try {
    await waitFor("a standby in sync", () => standbyLag(library.replicator));
    await library.write();
    return { ...library, close, standby: server };
  } catch (error) {
    await close();
    throw error;
  }
}
