import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, onTestFinished } from "vitest";
import { freePorts } from "../../cmd/testing/launcher/free-ports.js";
import type { AnyReplicator, Mode } from "../../pkg/api/index.js";
import type { SqliteStorage } from "../../pkg/storage/index.js";
import { type Environment, type LogLine, recordingLogger } from "./embedded-cluster.js";
import { createReplicator, loadConfig, storage } from "./library.js";

export const WAIT = { timeout: 30_000, interval: 50 };

export const put = (id: string, properties: Record<string, string> = {}) =>
  storage.encodeOperations([{ op: "put_node", id, labels: [], properties }]);

export interface TestNode<M extends Mode> {
  readonly replicator: Extract<AnyReplicator, { kind: M }>;
  readonly store: SqliteStorage;
  readonly lines: readonly LogLine[];
}

/** Nodes of one mode in this process, on loopback and SQLite. All are stopped after the test. */
export async function replicators<M extends Mode>(mode: M, ids: readonly string[]) {
  const home = mkdtempSync(path.join(tmpdir(), "replicators-"));
  const ports = await freePorts(ids.length);
  const opened: AnyReplicator[] = [];
  onTestFinished(async () => {
    await Promise.allSettled(opened.map((replicator) => replicator.shutdown()));
    rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  });
  const address = (id: string) => `127.0.0.1:${ports[ids.indexOf(id)]}`;
  const list = (some: readonly string[]) => some.map((id) => `${id}:${address(id)}`).join();
  /** In `multi_region` each node is a region of the same name. */
  const ofMode = (id: string): Environment => {
    if (mode === "standalone") return {};
    const bind = { NORNICDB_CLUSTER_BIND_ADDR: address(id) };
    if (mode === "ha_standby") {
      return {
        ...bind,
        NORNICDB_CLUSTER_HA_ROLE: id === ids[0] ? "primary" : "standby",
        NORNICDB_CLUSTER_HA_PEERS: list(ids),
        NORNICDB_CLUSTER_HA_HEARTBEAT_MS: "200",
        NORNICDB_CLUSTER_HA_RECONNECT_INTERVAL: "50ms",
        NORNICDB_CLUSTER_HA_MAX_RECONNECT_BACKOFF: "200ms",
      };
    }
    const raft = { ...bind, NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true" };
    if (mode === "raft") return { ...raft, NORNICDB_CLUSTER_RAFT_PEERS: list(ids.slice(0, 3)) };
    return {
      ...raft,
      NORNICDB_CLUSTER_REGION_ID: id,
      NORNICDB_CLUSTER_REMOTE_REGIONS: list(ids.filter((other) => other !== id)),
      NORNICDB_CLUSTER_CROSS_REGION_BATCH_TIMEOUT: "20ms",
    };
  };

  async function openStore(id: string): Promise<SqliteStorage> {
    const options = { path: path.join(home, id, "graph.db"), threads: "single" } as const;
    return mode === "multi_region"
      ? storage.openRegionStorage(options)
      : storage.openSqliteStorage(options);
  }

  async function start(id: string, settings: Environment = {}): Promise<TestNode<M>> {
    const env = {
      NORNICDB_DATA_DIR: path.join(home, id),
      NORNICDB_CLUSTER_MODE: mode,
      NORNICDB_CLUSTER_NODE_ID: id,
      NORNICDB_CLUSTER_THREADS: "single",
      ...ofMode(id),
      ...settings,
    };
    const store = await openStore(id);
    const lines: LogLine[] = [];
    const logger = recordingLogger(lines);
    const replicator = createReplicator(loadConfig({ env }).config, store, { logger });
    opened.push(replicator);
    await replicator.start();
    expect(replicator.kind).toBe(mode);
    return { replicator: replicator as TestNode<M>["replicator"], store, lines };
  }

  /** Resolves once each of the nodes has had a write acknowledged. */
  async function startAll<const Ids extends readonly string[]>(some: Ids, settings?: Environment) {
    const nodes = await Promise.all(some.map((id) => start(id, settings)));
    for (const [at, { replicator }] of nodes.entries()) {
      await expect.poll(() => replicator.apply(put(`ready-${at}`)), WAIT).toBeDefined();
    }
    return nodes as { [At in keyof Ids]: TestNode<M> };
  }

  return { address, openStore, start, startAll };
}
