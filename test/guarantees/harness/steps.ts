/** Steps and assertions that several topics use. */

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect } from "vitest";
import { freePorts, loopback } from "../../../cmd/testing/launcher/index.ts";
import type { Environment } from "../../harness/embedded-cluster.ts";
import type { Content } from "../drivers/driver.ts";
import type { Cluster } from "./cluster.ts";
import type { TestNode } from "./node.ts";

export function expectRefusal(call: Promise<unknown>, code: string, text = ""): Promise<void> {
  return expect(call).rejects.toMatchObject({
    code,
    outcome: "not_applied",
    message: expect.stringContaining(text),
  });
}

/**
 * Writes under a request id and then overwrites the value, so that applying a retry would show.
 * @returns a function that retries through a node, and requires the first result and no effect
 */
export async function writeOnce(
  cluster: Cluster,
  node: TestNode,
  options: object = { requestId: cluster.unique("request") },
): Promise<(through: TestNode) => Promise<void>> {
  const key = cluster.unique("key");
  const first = await cluster.put(node, key, "first", options);
  const second = await cluster.put(node, key, "second");
  expect(second.receipt.result).not.toEqual(first.receipt.result);
  return async (through) => {
    const { receipt } = await through.put(key, "first", options);
    expect(receipt).toMatchObject({ replayed: true, result: first.receipt.result });
    expect((await through.read())[key]).toBe("second");
  };
}

/** Writes until no member has the start of the log, so that an empty node needs a snapshot. */
export async function compactLogs(cluster: Cluster): Promise<void> {
  for (const { replicator } of cluster.members) {
    const compact = async (): Promise<number> => {
      await cluster.put(cluster.leader, "filler");
      await replicator.compact();
      return (await replicator.health()).firstIndex;
    };
    for (let writes = 0; (await compact()) <= 2; writes += 1)
      expect(writes, "writes without a compaction").toBeLessThan(5_000);
  }
}

/** The settings of a further Raft node of the cluster or its region, without any peers. */
export async function raftSettings({ mode }: Pick<Cluster, "mode">): Promise<Environment> {
  const [port] = await freePorts(1);
  return {
    NORNICDB_CLUSTER_MODE: mode,
    NORNICDB_CLUSTER_BIND_ADDR: loopback(port as number),
    ...(mode === "multi_region" && { NORNICDB_CLUSTER_REGION_ID: "eu" }),
  };
}

/** Restores with this `nornicctl` command into a new single node, and starts it. */
export async function restoredNode(
  cluster: Cluster,
  ...command: readonly (string | number)[]
): Promise<TestNode> {
  // The data of a region opens only as a region.
  const isRegion = cluster.layout === "multi_region";
  const node = cluster.newNode(isRegion ? await raftSettings(cluster) : {});
  await node.ctl(...command);
  if (isRegion) await node.ctl("recover", "--yes");
  await node.start();
  await node.handle.ready();
  return node;
}

export async function restoredContent(
  cluster: Cluster,
  ...command: readonly (string | number)[]
): Promise<Content> {
  const node = await restoredNode(cluster, ...command);
  return node.read().finally(() => node.stop());
}

const OPERATOR_FILES = [
  "nornicd.yaml",
  "graph.db.bak",
  "snapshots/monday.snapshot",
  "sqlite/export.db",
  "replication/notes.txt",
];

/**
 * Adds files whose names and places resemble those of a node.
 * @returns a function that requires them to be unchanged
 */
export function addOperatorFiles(node: TestNode): () => void {
  const pathOf = (name: string): string => path.join(node.dataDir, name);
  for (const name of OPERATOR_FILES) {
    mkdirSync(path.dirname(pathOf(name)), { recursive: true });
    writeFileSync(pathOf(name), name);
    node.operatorFiles.add(path.normalize(name));
  }
  return () => {
    for (const name of OPERATOR_FILES) expect(readFileSync(pathOf(name), "utf8")).toBe(name);
  };
}
