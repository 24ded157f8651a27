/** The verdicts of a cluster, and the events that they must predict. */

import { writeFileSync } from "node:fs";
import { expect, onTestFinished } from "vitest";
import type { Mode } from "../../../pkg/api/index.ts";
import { defined } from "../../guarantees/drivers/defined.ts";
import type { Content } from "../../guarantees/drivers/driver.ts";
import { Cluster } from "../../guarantees/harness/cluster.ts";
import type { TestNode } from "../../guarantees/harness/node.ts";
import { type DeployedNode, doctorOf, expectHealthy } from "../../harness/verdicts.ts";
import { run } from "../../support/nornicctl.ts";

/** A cluster with a backup, whose members have not started. */
export async function prepare(mode: Mode, more = {}): Promise<Cluster> {
  const settings = { NORNICDB_BACKUP_INTERVAL: "100ms", ...more };
  const cluster = new Cluster(defined, mode, { isUnstarted: true, hasBackup: true, settings });
  onTestFinished(() => cluster.destroy());
  await cluster.bootstrap();
  return cluster;
}

/** Gives each member its own file for each of the settings. */
export function addFiles(cluster: Cluster, contents: Record<string, string>): void {
  for (const { env } of cluster.members)
    for (const [name, text] of Object.entries(contents)) {
      env[name] = cluster.newPath();
      writeFileSync(env[name], text);
    }
}

function deployed({ env, replicator }: TestNode): DeployedNode {
  const url = replicator.adminUrl()!;
  return { url, env: { ...env, NORNICDB_ADMIN_ADDR: new URL(url).host } };
}

export const doctor = (node: TestNode): Promise<string> => doctorOf(deployed(node).env);

export async function problemsOf(...nodes: readonly TestNode[]): Promise<string> {
  const reports = await Promise.all(nodes.map(({ handle }) => handle.health()));
  return reports
    .flatMap(({ problems = [] }) => problems.map((one) => `${one.code}: ${one.cause}`))
    .join("\n");
}

export async function untilUploaded({ handle }: TestNode): Promise<void> {
  const { appliedIndex } = await handle.health();
  const uploaded = async () => {
    const { backup } = await handle.health();
    return backup?.state === "archiving" ? backup.archivedIndex : -1;
  };
  await expect.poll(uploaded).toBeGreaterThanOrEqual(appliedIndex);
}

/** Restores the backup with a member's settings. Returns its content, or the error. */
export async function restore(cluster: Cluster, { env }: TestNode): Promise<Content | string> {
  const copy = cluster.newNode();
  const access = Object.entries(env).filter(([name]) => name.startsWith("NORNICDB_BACKUP_"));
  const { exit, err } = await run(["restore"], { ...copy.env, ...Object.fromEntries(access) });
  if (exit !== 0) return err;
  await copy.start();
  await copy.handle.ready();
  return copy.read().finally(() => copy.stop());
}

/** Stops the leader without a handover. */
export async function loseLeader({ leader }: Cluster): Promise<void> {
  leader.network.cut();
  await leader.stop();
  leader.network.heal();
}

/** Requires a healthy verdict, and then that a restart of every node, a failover and a restore lose nothing. */
export async function expectSurvival(cluster: Cluster): Promise<void> {
  await cluster.converge();
  // A pending first upload becomes a problem after a while, so it could appear between two checks.
  await expect
    .poll(async () => (await cluster.leader.handle.health()).backup?.state)
    .toBe("archiving");
  await expectHealthy(cluster.members.map(deployed));
  for (const node of cluster.members) {
    await cluster.put(node);
    await node.stop();
    await cluster.converge();
  }
  const { leader } = cluster;
  await loseLeader(cluster);
  const successor = await cluster.successorOf(leader);
  await cluster.put(successor, undefined, undefined, { timeoutMs: 60_000 });
  await untilUploaded(successor);
  expect(await restore(cluster, leader)).toEqual(cluster.model);
}
