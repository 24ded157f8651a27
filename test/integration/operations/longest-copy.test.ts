import { cpSync, renameSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { defineStateMachine, type Mode } from "../../../pkg/api/index.ts";
import { findFiles } from "../../../pkg/data-dir/node-files.ts";
import { nodeFileSystem } from "../../../pkg/runtime/node/file-system.ts";
import { defined } from "../../guarantees/drivers/defined.ts";
import type { Driver } from "../../guarantees/drivers/driver.ts";
import { graph } from "../../guarantees/drivers/graph.ts";
import { ledger, own } from "../../guarantees/drivers/own.ts";
import { sqlite } from "../../guarantees/drivers/sqlite.ts";
import { Cluster } from "../../guarantees/harness/cluster.ts";
import type { TestNode } from "../../guarantees/harness/node.ts";
import { restoredContent, writeOnce } from "../../guarantees/harness/steps.ts";
import { corruptFile, corruptRecord } from "../../harness/corrupt-files.ts";
import { repeated, repetition } from "../../support/lane-sampling.ts";
import { run } from "../../support/nornicctl.ts";

type Three = [TestNode, TestNode, TestNode];
const NO_PORTS = { NORNICDB_HTTP_ADDR: "127.0.0.1:0", NORNICDB_BOLT_ENABLED: "false" };

async function deploy(mode: Mode, driver: Driver = defined, more = {}): Promise<Cluster> {
  const settings = { NORNICDB_BACKUP_INTERVAL: "100ms", ...more };
  const cluster = new Cluster(driver, mode, { hasBackup: true, settings });
  onTestFinished(() => cluster.destroy());
  await cluster.bootstrap();
  await writeAndArchive(cluster);
  return cluster;
}

/** @returns the request id of the first of five writes */
async function writeAndArchive(cluster: Cluster): Promise<string> {
  const { leader } = cluster;
  const first = cluster.unique("first");
  await cluster.put(leader, first, "1", { requestId: first });
  for (let count = 0; count < 4; count += 1) await cluster.put(leader);
  const { commitIndex } = await leader.handle.health();
  await expect
    .poll(async () => (await leader.handle.health()).backup?.archivedIndex)
    .toBeGreaterThanOrEqual(commitIndex);
  return first;
}

/** @returns the exit code, followed by the output */
async function doctor(node: TestNode, flags = "", settings = {}): Promise<string> {
  const endpoint = node.isRunning ? ["--endpoint", node.replicator.adminUrl() as string] : [];
  const args = [...(flags.match(/\S+/g) ?? []), ...endpoint, ...(node.driver.offlineFlags ?? [])];
  const { exit, out, err } = await run(["doctor", ...args], {
    ...node.env,
    ...NO_PORTS,
    ...settings,
  });
  return `exit ${exit}\n${err}${out}`;
}

async function loseDisks(nodes: readonly TestNode[]): Promise<void> {
  await Promise.all(nodes.map((node) => node.stop()));
  for (const { dataDir, driver } of nodes) {
    rmSync(dataDir, { recursive: true });
    driver.removeUndeclaredFiles?.(dataDir);
  }
}

/** Every node has every acknowledged write, and so has a plain restore. */
async function expectComplete(cluster: Cluster): Promise<void> {
  await cluster.converge();
  await writeAndArchive(cluster);
  const url = (await cluster.leader.handle.health()).backup?.url as string;
  expect(await restoredContent(cluster, "restore", "--from", url)).toEqual(cluster.model);
}

/** Leaves one stopped member, which lacks the last writes. Returns it with the flag `--lost`. */
async function loseAllButLaggard(cluster: Cluster): Promise<[TestNode, string]> {
  const { follower } = cluster;
  const others = cluster.except(follower);
  await follower.stop();
  await writeAndArchive(cluster);
  await loseDisks(others);
  return [follower, `--lost ${others.map(({ id }) => id).join()}`];
}

/** Puts a directory back to its present contents when the result is called. */
function remember(cluster: Cluster, directory: string): () => void {
  const copy = cluster.newPath();
  cpSync(directory, copy, { recursive: true, filter: (file) => !file.endsWith(".partial") });
  return () => {
    rmSync(directory, { recursive: true, force: true });
    renameSync(copy, directory);
  };
}

const backupOf = ({ home }: Cluster): string => path.join(home, "backup");

for (const [mode, driver] of [
  ["raft", graph],
  ["raft", sqlite],
  ["raft", own],
  ["multi_region", graph],
] as const)
  it(
    `NC-58 doctor continues a lagging survivor from the backup: ${mode}, ${driver.name}`,
    repetition(mode !== "raft" || driver !== graph),
    async () => {
      const cluster = await deploy(mode, driver);
      const [survivor, lost] = await loseAllButLaggard(cluster);
      expect(await doctor(survivor, `${lost} --yes`)).toMatch(/^exit 0\n/);
      driver.removeUndeclaredFiles?.(survivor.dataDir);
      await expectComplete(cluster);
    },
  );

it("NC-58 recover continues from the backup, and refuses while it cannot read it", async () => {
  const cluster = await deploy("raft");
  const [survivor] = await loseAllButLaggard(cluster);
  const absent = { ...survivor.env, NORNICDB_BACKUP_URL: `file://${cluster.newPath()}/backup` };
  expect((await run(["recover", "--yes"], absent)).err).toMatch(
    /nothing was changed: the backup cannot be read.*--keep/s,
  );
  expect(await survivor.ctl("recover", "--yes")).toMatch(/continues from .*backup\/log/);
  await expectComplete(cluster);
});

it("NC-58 doctor does not promote a standby over a longer backup", async () => {
  const cluster = await deploy("ha_standby", defined, { NORNICDB_CLUSTER_HA_SYNC_MODE: "async" });
  const [survivor, lost] = await loseAllButLaggard(cluster);
  await survivor.start();
  await expect.poll(() => JSON.stringify(survivor.lines)).toContain("may have newer writes");
  expect(await doctor(survivor, `${lost} --yes`)).toMatch(
    /^exit 2\n.*a promotion would discard the writes in \d+ entries of backup/s,
  );
  await survivor.stop();
  expect(await doctor(survivor, `${lost} --yes`)).toMatch(/^exit 0\n/);
  survivor.lines.length = 0;
  await survivor.start();
  await expect.poll(() => JSON.stringify(survivor.lines)).toContain("may have newer writes");
  expect(await doctor(survivor, `${lost} --yes`)).toMatch(/^exit 0\n/);
  await expectComplete(cluster);
});

it.each(repeated<Driver[]>([graph], [graph, sqlite, ledger]))(
  "replays the log after an older backup when the store is unusable: $name",
  async (driver) => {
    const limits = { segmentEntries: 4, trailingEntries: 0 };
    const open: Driver["open"] = (library, source, options) =>
      driver.open(library, source, { ...options, limits });
    const cluster = await deploy("standalone", { ...driver, open });
    const { leader } = cluster;
    for (let rounds = 0; (await leader.handle.health()).firstIndex <= 2; rounds += 1) {
      expect(rounds, "rounds without a compaction").toBeLessThan(30);
      await writeAndArchive(cluster);
      await leader.replicator.compact();
    }
    await leader.stop();
    const rollBack = remember(cluster, backupOf(cluster));
    await cluster.start();
    const retry = await writeOnce(cluster, leader);
    await leader.stop();
    rollBack();
    expect(await doctor(leader)).toContain("no recovery is needed");
    for (const name of findFiles(nodeFileSystem(), leader.dataDir, driver.kind.files))
      if (driver === ledger) rmSync(path.join(leader.dataDir, name), { recursive: true });
      else corruptFile(path.join(leader.dataDir, name));
    expect(await doctor(leader, "--yes")).toMatch(/^exit 0\n.*\nloses +nothing\n/s);
    await expectComplete(cluster);
    await retry(leader);
  },
);

it("waits for an absent backup, and then fills a corrupt record from it", async () => {
  const definition = defineStateMachine({
    initial: () => new Map<string, string>(),
    apply(state, { key, value }: { key: string; value: string }): void {
      state.set(key, value);
      if (key === "aborted") throw new Error("a bug in the application");
    },
  });
  const open: Driver["open"] = (library, ...rest) => library.openStateMachine(definition, ...rest);
  const cluster = await deploy("standalone", { ...defined, open });
  const { leader } = cluster;
  await leader.stop();
  await cluster.start();
  const requestId = await writeAndArchive(cluster);
  const remount = remember(cluster, backupOf(cluster));
  const rollBackState = remember(cluster, path.join(leader.dataDir, "snapshots"));
  await expect(leader.put("aborted", "1")).rejects.toThrow("a bug");
  await cluster.put(leader);
  await cluster.crash();
  rollBackState();
  corruptRecord(leader.dataDir, requestId);
  rmSync(backupOf(cluster), { recursive: true });
  expect(await doctor(leader, "--yes")).toMatch(
    /^exit 2\n.*the backup cannot be read.*--keep a +loses the writes in \d+ entries/s,
  );
  remount();
  expect(await doctor(leader, "--yes")).toMatch(
    /^exit 0\n.*rebuild .*backup\/\w+:\d+ log:\d+\nloses +nothing\n/s,
  );
  await expectComplete(cluster);
});

it("restores a killed state machine whose log was deleted", async () => {
  const cluster = await deploy("standalone");
  const { leader } = cluster;
  await cluster.crash();
  rmSync(path.join(leader.dataDir, "replication/wal"), { recursive: true });
  expect(await doctor(leader)).toMatch(/^exit 2\n.*the log is missing/s);
  await expect(leader.ctl("rebuild", "backup/log:999")).rejects.toThrow("nothing was changed");
  expect(await doctor(leader, "--yes")).toMatch(/^exit 0\n/);
  expect(await doctor(leader)).toContain("no recovery is needed");
  await expectComplete(cluster);
});

it("recovers a cluster whose logs are all corrupt, also with settings that name no peers", async () => {
  const cluster = await deploy("raft");
  const [a, ...others] = cluster.members as Three;
  const requestId = await writeAndArchive(cluster);
  const { commitIndex } = await cluster.leader.handle.health();
  for (const { handle } of cluster.members)
    await expect
      .poll(async () => (await handle.health()).durableIndex)
      .toBeGreaterThanOrEqual(commitIndex);
  await cluster.crash();
  for (const { dataDir } of cluster.members) corruptRecord(dataDir, requestId);
  const job = { NORNICDB_CLUSTER_RAFT_PEERS: "", NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "false" };
  expect(await doctor(a, "--yes", job)).toMatch(
    /^exit 2\n.*--keep a .*--keep backup .*--lost b,c/s,
  );
  expect(await doctor(a, "--keep backup --yes", job)).toMatch(/^exit 0\n/);
  await a.start();
  await a.handle.ready();
  for (const node of others)
    expect(await doctor(node, "--yes", job)).toMatch(/^exit 0\n.*rejoin --yes/s);
  await expectComplete(cluster);
});

it("recovers an emptied cluster from its backup, or from set-aside data that is longer", async () => {
  const cluster = await deploy("raft");
  const { leader, follower } = cluster;
  const others = cluster.except(leader);
  const rollBack = remember(cluster, backupOf(cluster));
  await writeAndArchive(cluster);
  await cluster.stop();
  await loseDisks(others);
  await leader.rejoin();
  rollBack();
  expect(await doctor(follower, "--yes")).toMatch(/^exit 2\n.*is empty, but backup has writes/s);
  for (const node of others) await node.start();
  expect(await doctor(leader, "--yes")).toMatch(/^exit 0\n.*rebuild rejoin-/s);
  await expectComplete(cluster);
});

it("NC-57 names a wrong cluster secret, and does not take the refusing peers for lost", async () => {
  const cluster = await deploy("raft", defined, { NORNICDB_CLUSTER_SECRET: "right".repeat(8) });
  const [a, b, c] = cluster.members as Three;
  await c.stop();
  expect(await doctor(c)).toContain("no recovery is needed");
  const wrong = { NORNICDB_CLUSTER_SECRET: "wrong".repeat(8) };
  expect(await doctor(c, "", wrong)).toMatch(/^exit 2\n.*the cluster secrets differ/s);
  await c.start(wrong);
  for (const { lines } of [a, b])
    await expect.poll(() => JSON.stringify(lines)).toContain("too_many_failures");
  await c.stop();
  expect(await doctor(c, "--lost a,b --yes", wrong)).toMatch(
    /^exit 1\n.*a and b, which still responds.*secret/s,
  );
});

const JOINS = { NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "false" };

async function emptiedCluster(driver: Driver = defined): Promise<[Cluster, ...Three]> {
  const cluster = await deploy("raft", driver, { NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true" });
  await loseDisks(cluster.members);
  for (const { lines } of cluster.members) lines.length = 0;
  return [cluster, ...(cluster.members as Three)];
}

it.each(repeated<Driver[]>([defined], [defined, graph]))(
  "BK-20 the only member that bootstraps restores, although a lower id starts after it: $name",
  async (driver) => {
    const [cluster, a, b, c] = await emptiedCluster(driver);
    await Promise.all([
      b.start(),
      ...[a, c].map((node) => sleep(8_000).then(() => node.start(JOINS))),
    ]);
    expect(b.logged("backup_restoring")).toHaveLength(1);
    await expectComplete(cluster);
  },
);

it("BK-20 a member does not wait for a lower id that waits to restore", async () => {
  const [cluster, a, b, c] = await emptiedCluster();
  const founder = a.start();
  await expect.poll(() => a.logged("cluster_awaited")).not.toEqual([]);
  await b.start();
  expect(b.logged("cluster_awaited").join()).not.toContain("restores the backup");
  await Promise.all([c.start(), founder]);
  expect(cluster.members.map((node) => node.logged("backup_restoring").length)).toEqual([1, 0, 0]);
  await expectComplete(cluster);
});

it.each(repeated<Driver[]>([defined], [defined, graph]))(
  "BK-20 a founder that has stopped waiting for a lower id restores at its next start: $name",
  async (driver) => {
    const [cluster, a, b, c] = await emptiedCluster(driver);
    await b.start();
    for (const node of [a, c]) await node.start(JOINS);
    await expect.poll(async () => (await b.handle.health()).reason).toContain("restart it");
    await b.stop();
    await expectComplete(cluster);
  },
);

for (const [mode, driver, files] of [
  ["standalone", sqlite, ["node.json"]],
  ["standalone", defined, ["history.json"]],
  ["standalone", graph, ["node.json", "history.json"]],
  ["standalone", own, ["node.json", "history.json"]],
  ["raft", defined, ["node.json", "history.json"]],
  ["ha_standby", graph, ["node.json", "history.json"]],
] as const)
  it(
    `keeps the data beside an emptied ${files.join(" and ")}: ${mode}, ${driver.name}`,
    repetition(files.length > 1),
    async () => {
      const cluster = await deploy(mode, driver);
      const node = cluster.follower;
      await node.stop();
      for (const file of files) writeFileSync(path.join(node.dataDir, "replication", file), "");
      expect(await doctor(node)).toMatch(/^exit 2\n.*damage repair-identity.*\nloses +nothing/s);
      expect(await doctor(node, "--yes")).toMatch(/^exit 0\n/);
      expect(await doctor(node)).toContain("no recovery is needed");
      await expectComplete(cluster);
      expect(await node.setAside()).toEqual([]);
    },
  );

it("does not take the history of another database's backup", async () => {
  const { leader } = await deploy("standalone");
  const { NORNICDB_BACKUP_URL } = (await deploy("standalone")).leader.env;
  await leader.stop();
  writeFileSync(path.join(leader.dataDir, "replication/history.json"), "");
  expect(await doctor(leader, "--yes", { NORNICDB_BACKUP_URL })).toContain("history.json: reset");
});

it("names a rollback on the members that missed it, and offers their rejoin", async () => {
  const cluster = await deploy("raft");
  const [a, b, c] = cluster.members as Three;
  const file = cluster.newPath();
  await cluster.leader.saveSnapshot(file);
  await a.put("mistake", "1");
  for (const node of [b, c]) await node.read();
  await cluster.stop();
  await a.ctl("snapshot", "restore", file, "--force");
  await a.ctl("recover", "--yes");
  await a.start();
  await a.handle.ready();
  expect(await doctor(b, "--yes")).toMatch(
    /^exit 2\n.*a leads after a restore.*--keep a .*rejoin/s,
  );
  await c.start();
  await expect.poll(() => doctor(a), { interval: 500 }).toMatch(/--keep c +loses the restore/);
  await c.stop();
  for (const node of [b, c])
    expect(await doctor(node, "--keep a --yes")).toMatch(/^exit 0\n.*rejoin --yes/s);
  await expectComplete(cluster);
});
