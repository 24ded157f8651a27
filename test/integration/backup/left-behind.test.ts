import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import type { Mode } from "../../../pkg/api/index.ts";
import { sqliteFile } from "../../../pkg/data-dir/layout.ts";
import { defined } from "../../guarantees/drivers/defined.ts";
import type { Driver } from "../../guarantees/drivers/driver.ts";
import { graph } from "../../guarantees/drivers/graph.ts";
import { sqlite } from "../../guarantees/drivers/sqlite.ts";
import { Cluster } from "../../guarantees/harness/cluster.ts";
import type { TestNode } from "../../guarantees/harness/node.ts";
import { restoredContent } from "../../guarantees/harness/steps.ts";
import { run } from "../../support/nornicctl.ts";

function removeBackup({ env }: TestNode): void {
  delete env.NORNICDB_BACKUP_URL;
  delete env.NORNICDB_BACKUP_INTERVAL;
}

async function deploy(mode: Mode, driver: Driver, more = {}): Promise<Cluster> {
  const settings = { NORNICDB_BACKUP_INTERVAL: "100ms", ...more };
  const cluster = new Cluster(driver, mode, { hasBackup: true, settings });
  onTestFinished(() => cluster.destroy());
  await cluster.bootstrap();
  await cluster.put(cluster.leader);
  await cluster.converge();
  return cluster;
}

async function codesOf({ handle }: TestNode): Promise<string[]> {
  return ((await handle.health()).problems ?? []).map(({ code }) => code);
}

async function loseDiskAfterUpload(node: TestNode): Promise<void> {
  await node.stop();
  expect(node.logged("backup_incomplete")).toEqual([]);
  rmSync(node.dataDir, { recursive: true });
}

function doctor({ env }: TestNode, settings = {}, ...flags: string[]) {
  const ports = { NORNICDB_HTTP_ADDR: "127.0.0.1:0", NORNICDB_BOLT_ENABLED: "false" };
  return run(["doctor", ...flags], { ...env, ...ports, ...settings });
}

it("BK-28 the uploaded writes that a failover lost are reported until they are dismissed", async () => {
  const cluster = await deploy("ha_standby", defined, { NORNICDB_CLUSTER_HA_SYNC_MODE: "async" });
  const { leader, follower } = cluster;
  await follower.stop();
  await leader.put("lost", "1");
  await loseDiskAfterUpload(leader);
  await follower.start();
  await expect.poll(() => JSON.stringify(follower.lines)).toContain("may have newer writes");
  await follower.admin("promote", "--force");
  await cluster.converge();
  await expect.poll(() => codesOf(follower)).toContain("writes_left_behind");
  const report = await leader.admin("doctor");
  const [, timeline = ""] = /writes_left_behind.*restore --timeline (\S+)/.exec(report) ?? [];
  const restore = ["restore", "--from", leader.env.NORNICDB_BACKUP_URL!, "--timeline", timeline];
  const dismiss = (id: string) => leader.ctl("backup", "dismiss", "--timeline", id);
  await expect(dismiss("000009-00000000")).rejects.toThrow("nothing was changed");
  for (const _ of [1, 2]) await dismiss(timeline);
  expect(await restoredContent(cluster, ...restore)).toEqual({ ...cluster.model, lost: "1" });
  await expect.poll(() => codesOf(follower)).not.toContain("writes_left_behind");
  expect(await leader.admin("doctor")).not.toContain("--timeline");
});

it("BK-29 a leader without the backup's URL makes the backup fail on every member", async () => {
  const cluster = await deploy("raft", defined);
  const { leader, follower } = cluster;
  await follower.stop();
  removeBackup(follower);
  await cluster.converge();
  await expect.poll(() => codesOf(follower)).toEqual(["settings_differ"]);
  await leader.replicator.transferLeadership({ target: follower.id });
  for (const node of cluster.members)
    await expect.poll(() => codesOf(node)).toContain("backup_failing");
  await expect(leader.admin("status")).rejects.toThrow(/exit 2.*not written, because the leader/s);
  await expect(follower.admin("doctor")).rejects.toThrow(/exit 2.*has no backup.url/s);
  const metrics = await (await fetch(`${follower.replicator.adminUrl()}/metrics`)).text();
  expect(metrics).toMatch(/^nornicdb_problems\{code="backup_failing",severity="error".*\} 1/m);
  await follower.replicator.transferLeadership({ target: leader.id });
  await expect.poll(() => codesOf(follower)).toEqual(["settings_differ"]);
});

it("NC-58 doctor restores the writes that only the backup of an emptied region has", async () => {
  const cluster = await deploy("multi_region", graph);
  const { remote, members } = cluster;
  await cluster.put(remote);
  await expect.poll(() => cluster.leader.read()).toEqual(cluster.model);
  remote.network.cut();
  await cluster.put(remote);
  await loseDiskAfterUpload(remote);
  remote.network.heal();
  await expect(remote.start()).rejects.toThrow("no new database was started");
  expect(await doctor(remote)).toMatchObject({
    exit: 2,
    out: expect.stringMatching(/step 1 +nornicctl rebuild backup/),
  });
  expect(await doctor(remote, {}, "--yes")).toMatchObject({ exit: 0 });
  await cluster.start();
  await expect.poll(() => cluster.leader.read()).toEqual(cluster.model);
  await cluster.put(remote);
  await expect.poll(() => codesOf(remote)).toEqual([]);

  // The backup shows that this node had peers, although its settings name none.
  const first = cluster.leader;
  await Promise.all(members.map((node) => node.stop()));
  rmSync(first.dataDir, { recursive: true });
  const { NORNICDB_CLUSTER_RAFT_PEERS: _, ...env } = first.env;
  const alone = await doctor({ env } as TestNode, { NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true" });
  expect(alone).toMatchObject({ exit: 2, out: expect.stringContaining("--lost others") });
});

it("the checks of a single SQLite file say that they do not cover its values", async () => {
  const cluster = await deploy("standalone", sqlite);
  const { leader } = cluster;
  await leader.put("indexed-key", "plain-value");
  const flipBit = (text: string): void => {
    const bytes = readFileSync(sqliteFile(leader));
    bytes[bytes.indexOf("indexed-keyplain-") + "indexed-keyplain-value".indexOf(text)]! ^= 1;
    writeFileSync(sqliteFile(leader), bytes);
  };
  await leader.stop();
  flipBit("value");
  expect(await leader.offline("damage", "list")).toContain("values were not checked");
  await leader.start();
  expect(await leader.read()).toMatchObject({ "indexed-key": "plain-walue" });
  expect(await leader.admin("verify")).toMatch(/^valid at .*\nvalues were not checked/);
  await leader.stop();
  flipBit("key");
  removeBackup(leader);
  await leader.start();
  await expect(leader.admin("verify")).rejects.toThrow(/exit 2: different at .*index/);
});
