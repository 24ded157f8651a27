import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, onTestFinished } from "vitest";
import { loopbackAddresses, nodeEnvironment } from "../../cmd/testing/launcher/index.ts";
import type { AnyReplicator, Mode } from "../../pkg/api/index.ts";
import type { SqliteStorage } from "../../pkg/storage/index.ts";
import {
  type Environment,
  FAST_RECONNECT,
  type LogLine,
  recordingLogger,
} from "./embedded-cluster.ts";
import { createReplicator, loadConfig, storage } from "./library.ts";
import { untilReplicating, untilServing } from "./readiness.ts";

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
  const addresses = await loopbackAddresses(ids);
  const opened: AnyReplicator[] = [];
  onTestFinished(async () => {
    await Promise.allSettled(opened.map((replicator) => replicator.shutdown()));
    rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  });
  const address = (id: string) => addresses.get(id) as string;
  const topology = {
    mode: mode as Mode,
    members: ids,
    // Further nodes are added by the test.
    voters: ids.slice(0, 3),
    // Each node is a region of the same name.
    regions: Object.fromEntries(ids.map((id) => [id, [id]])),
  };

  async function openStore(id: string): Promise<SqliteStorage> {
    const options = { path: path.join(home, id, "graph.db"), threads: "single" } as const;
    return mode === "multi_region"
      ? storage.openRegionStorage(options)
      : storage.openSqliteStorage(options);
  }

  async function start(id: string, settings: Environment = {}): Promise<TestNode<M>> {
    const env = {
      ...nodeEnvironment(topology, id, path.join(home, id), address),
      ...(mode === "ha_standby" && FAST_RECONNECT),
      ...(mode === "multi_region" && { NORNICDB_CLUSTER_CROSS_REGION_BATCH_TIMEOUT: "20ms" }),
      NORNICDB_CLUSTER_THREADS: "single",
      ...settings,
    };
    const store = await openStore(id);
    const lines: LogLine[] = [];
    const logger = recordingLogger(lines, id);
    const replicator = createReplicator(loadConfig({ env }).config, store, { logger });
    opened.push(replicator);
    await replicator.start();
    expect(replicator.kind).toBe(mode);
    return { replicator: replicator as TestNode<M>["replicator"], store, lines };
  }

  /** Resolves once each of the nodes has had a write acknowledged. */
  async function startAll<const Ids extends readonly string[]>(some: Ids, settings?: Environment) {
    const nodes = await Promise.all(some.map((id) => start(id, settings)));
    await untilServing(nodes);
    for (const [at, { replicator }] of nodes.entries()) {
      if (settings?.NORNICDB_CLUSTER_WRITE_CONSISTENCY) await untilReplicating(replicator);
      await replicator.apply(put(`ready-${at}`));
    }
    return nodes as { [At in keyof Ids]: TestNode<M> };
  }

  return { address, openStore, start, startAll };
}
