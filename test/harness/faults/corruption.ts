import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { ROTS, type Rot, rot } from "../../simulation/rot.ts";
import { seededRandom } from "../../support/index.ts";
import { healthOf, httpRequest } from "../http-request.ts";
import { NORNICCTL, type Nornicd, startNornicd } from "../nornicd.ts";
import type { RaftCluster } from "../raft-cluster.ts";
import { until } from "../until.ts";

export const NODE_COUNT = 150;
const SCRUB = { NORNICDB_SCRUB_INTERVAL: "1s" };

export const commands = Array.from({ length: NODE_COUNT }, (_, i) => ({
  op: "put_node",
  id: `k${i}`,
  labels: [i % 2 === 0 ? "Even" : "Odd"],
  properties: { i, text: `text ${i} `.repeat(i % 9) },
}));

/** @returns the reads that returned wrong data; a 503 response is not counted as wrong */
async function wrongReads(url: string): Promise<readonly string[]> {
  const wrong: string[] = [];
  for (const { id, properties } of commands) {
    const { status, body } = await httpRequest(`${url}/nodes/${id}`);
    if (status === 503) continue;
    const isRight = JSON.stringify(body.properties) === JSON.stringify(properties);
    if (!isRight) wrong.push(`${id}: ${status} ${JSON.stringify(body).slice(0, 200)}`);
  }
  return wrong;
}

async function checksOf(url: string): Promise<number> {
  const { text } = await httpRequest(`${url}/metrics`);
  const lines = text.split("\n").filter((line) => line.startsWith("nornicdb_storage_checks_total"));
  return lines.reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
}

function corrupt(file: string, seed: number): string {
  const random = seededRandom(seed);
  const kind: Rot = seed % 2 === 0 ? "bit" : random.pick(ROTS.filter((one) => one !== "old"));
  const bytes = readFileSync(file);
  const done = rot(bytes, kind, random);
  writeFileSync(file, bytes);
  return done;
}

/**
 * Creates the data directory of a cleanly stopped standalone node. With `isCut`, its WAL is
 * truncated and cannot rebuild the data.
 */
export async function makeStore(folder: string, isWalTruncated: boolean): Promise<void> {
  const node = await startNornicd({ dataDir: folder });
  for (const command of commands) {
    await httpRequest(`${node.url}/commands`, "POST", { commands: [command] });
  }
  await node.kill("SIGTERM");
  if (!isWalTruncated) return;
  // After a restore, the WAL starts at the snapshot's position.
  const snapshot = `${folder}.snapshot`;
  const run = (...args: readonly string[]) =>
    execFileSync(process.execPath, [NORNICCTL, "snapshot", ...args, "--data-dir", folder]);
  run("save", "--offline", snapshot);
  run("restore", "--force", snapshot);
  rmSync(snapshot);
}

export type Outcome = "refused" | "healthy" | "known";

/**
 * Corrupts a copy of a standalone node's database and starts a server on it.
 * @throws Error if the node returns wrong data while reporting healthy after its first scrub, or
 * fails without a reason
 */
export async function corruptStandalone(store: string, seed: number): Promise<Outcome> {
  const folder = mkdtempSync(path.join(tmpdir(), "rotten-"));
  try {
    cpSync(store, folder, { recursive: true });
    const done = corrupt(path.join(folder, "graph.db"), seed);
    let node: Nornicd;
    try {
      node = await startNornicd({ dataDir: folder, environment: SCRUB });
    } catch (error) {
      if (String(error).includes("nornicctl damage")) return "refused";
      throw new Error(`seed ${seed}, ${done}: the error names no repair command`, { cause: error });
    }
    try {
      await until("a check", async () => (await checksOf(node.url)) > 0);
      const wrong = await wrongReads(node.url);
      const { replication: body } = (await httpRequest(`${node.url}/health`)).body;
      if (body.healthy === true && wrong.length > 0) {
        throw new Error(`seed ${seed}, ${done}: healthy, and ${wrong.join("; ")}`);
      }
      if (body.healthy === true) return "healthy";
      if (typeof body.reason !== "string")
        throw new Error(
          `seed ${seed}, ${done}: no reason in ${JSON.stringify(body)}\n${node.log()}`,
        );
      return "known";
    } finally {
      await node.kill("SIGTERM");
    }
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Corrupts the database of a stopped follower, and expects the cluster to repair it. */
export async function corruptFollower(
  cluster: RaftCluster,
  ids: readonly string[],
  seed: number,
): Promise<void> {
  const victim = await cluster.follower();
  await cluster.kill(victim, "SIGTERM");
  const done = corrupt(path.join(cluster.folder(victim), "graph.db"), seed);
  const { url } = await cluster.start(victim, ids);
  const leader = cluster.node(await cluster.leader()).url;
  const patch = await httpRequest(`${leader}/nodes/k${seed % NODE_COUNT}`, "PATCH", {
    properties: { seed: null },
  });
  if (patch.status !== 200) throw new Error(`seed ${seed}: ${patch.status} ${patch.text}`);
  const health = () => healthOf(url);
  const isHealthy = async () => (await checksOf(url)) > 0 && (await health()).healthy === true;
  await until(`${victim} is healthy after ${done}`, isHealthy).catch(async (cause) => {
    const log = cluster.node(victim).log().slice(-3_000);
    throw new Error(`seed ${seed}: ${JSON.stringify(await health())}\n${log}`, { cause });
  });
  const wrong = await wrongReads(url);
  if (wrong.length > 0) throw new Error(`seed ${seed}, ${done}: ${wrong.join("; ")}`);
}
