import { readFileSync, renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { expect, it, onTestFinished } from "vitest";
import { defineStateMachine, type Mode } from "../../../pkg/api/index.ts";
import { defined } from "../../guarantees/drivers/defined.ts";
import type { Driver } from "../../guarantees/drivers/driver.ts";
import { graph } from "../../guarantees/drivers/graph.ts";
import { own } from "../../guarantees/drivers/own.ts";
import { Cluster } from "../../guarantees/harness/cluster.ts";
import { type Setup, SINGLE_THREAD } from "../../guarantees/harness/guarantee.ts";
import type { TestNode } from "../../guarantees/harness/node.ts";
import { compactLogs } from "../../guarantees/harness/steps.ts";
import { directoryHashes } from "../../harness/directory-hashes.ts";
import { ROOT } from "../../harness/nornicd.ts";
import { run } from "../../support/nornicctl.ts";

const WITH_BACKUP: Setup = { ...SINGLE_THREAD, hasBackup: true };
const MANUAL_FAILOVER: Setup = { settings: { NORNICDB_CLUSTER_HA_AUTO_FAILOVER: "false" } };

async function deploy(mode: Mode, setup = SINGLE_THREAD, driver: Driver = graph): Promise<Cluster> {
  const cluster = new Cluster(driver, mode, setup);
  onTestFinished(() => cluster.destroy());
  await cluster.bootstrap();
  await cluster.put(cluster.leader);
  await cluster.converge();
  return cluster;
}

/** @returns the exit code, followed by the output */
async function doctor(node: TestNode, ...args: string[]): Promise<string> {
  const endpoint = node.isRunning ? ["--endpoint", node.replicator.adminUrl() as string] : [];
  const env = { ...node.env, NORNICDB_HTTP_ADDR: "127.0.0.1:0", NORNICDB_BOLT_ENABLED: "false" };
  const { exit, out, err } = await run(["doctor", ...args, ...endpoint], env);
  return `exit ${exit}\n${err}${out}`;
}

function untilSays(node: TestNode, text: string | RegExp, ...args: string[]): Promise<void> {
  return expect.poll(() => doctor(node, ...args), { interval: 500 }).toMatch(text);
}

/** Waits for a plan that begins with the command and changes no file, and then executes it. */
async function resolve(node: TestNode, command: string, ...args: string[]): Promise<void> {
  const hashes = (): unknown =>
    !node.isRunning && node.files().length > 0 && directoryHashes(node.dataDir);
  const before = hashes();
  await untilSays(node, new RegExp(`step 1 +nornicctl ${command}.*\nloses `, "s"), ...args);
  expect(hashes()).toEqual(before);
  expect(await doctor(node, ...args, "--yes")).toMatch(/^exit 0\n/);
}

async function expectNoChoice(node: TestNode): Promise<void> {
  await untilSays(node, "choose a side");
  expect(await doctor(node, "--yes")).toMatch(/^exit 2\n.*nothing was changed; choose a side/s);
  expect(await doctor(node, "--yes", "--keep", "nobody")).toMatch(/^exit 64\n.*choose among/s);
}

async function loseDisk(cluster: Cluster, node: TestNode): Promise<void> {
  await node.stop();
  renameSync(node.dataDir, cluster.newPath());
}

async function corrupt(node: TestNode, part: "log" | "state"): Promise<void> {
  await node.stop();
  const pattern = part === "log" ? /wal.*\.log$/ : /^graph\.db$/;
  const [name] = node
    .files()
    .filter((file) => pattern.test(file))
    .sort();
  const file = path.join(node.dataDir, name as string);
  const bytes = readFileSync(file);
  writeFileSync(
    file,
    part === "log" ? bytes.fill(0x55, 0, 16) : bytes.fill(0x55, bytes.length >> 2),
  );
}

async function untilBackedUp({ handle }: TestNode): Promise<void> {
  const { commitIndex } = await handle.health();
  await expect.poll(async () => (await handle.health()).backup?.archivedIndex).toBe(commitIndex);
}

/** Runs a single node with a backup on an empty disk, where it takes a write. */
async function runBesideBackup(): Promise<Cluster> {
  const cluster = await deploy("standalone", WITH_BACKUP);
  const { leader } = cluster;
  await untilBackedUp(leader);
  await loseDisk(cluster, leader);
  await leader.start({ NORNICDB_BACKUP_URL: pathToFileURL(cluster.newPath()).href });
  await leader.put("stray", "1");
  await leader.stop();
  await leader.start();
  await expectNoChoice(leader);
  return cluster;
}

/** The incidents of the recovery page. Each returns a cluster that must converge on its model. */
const INCIDENTS: Readonly<Record<string, () => Promise<Cluster>>> = {
  async "A majority of the members is lost"() {
    const cluster = await deploy("raft");
    const { leader } = cluster;
    const others = cluster.except(leader);
    const lost = ["--lost", others.map(({ id }) => id).join()];
    await leader.stop();
    expect(await doctor(leader, ...lost, "--yes")).toMatch(/^exit 1\n.*still responds/);
    for (const node of others) await loseDisk(cluster, node);
    await others[0]?.start();
    expect(await doctor(leader, "--yes")).not.toContain("step 1");
    await resolve(leader, "recover --yes", ...lost);
    return cluster;
  },
  async "A lost member returns"() {
    const cluster = await deploy("raft");
    const { leader, follower } = cluster;
    const old = cluster.except(follower);
    await follower.stop();
    await leader.put("unreplicated", "1");
    await Promise.all(old.map((node) => node.stop()));
    await resolve(follower, "recover --yes", "--lost", old.map(({ id }) => id).join());
    await Promise.all(old.map((node) => node.start()));
    await cluster.successorOf(follower);
    follower.network.cut();
    await follower.start();
    follower.network.heal();
    await expect.poll(() => cluster.leaders.map(({ id }) => id)).toEqual([follower.id]);
    await cluster.put(follower);
    await untilSays(follower, /superseded .*\nnext +on .*, run nornicctl doctor --yes/s);
    for (const node of old) {
      await untilSays(node, "a recovery has superseded this node");
      expect(await node.httpStatus("/readyz")).toBe(503);
      await expect(node.read({ level: "ONE" })).rejects.toThrow("superseded");
      await resolve(node, "rejoin");
      await node.stop();
    }
    return cluster;
  },
  async "The primary is down, and failover is off"() {
    const cluster = await deploy("ha_standby", MANUAL_FAILOVER);
    const { leader, follower } = cluster;
    leader.network.cut();
    await resolve(follower, "promote(?! --)");
    await cluster.successorOf(leader);
    return cluster;
  },
  async "The primary is lost"() {
    const cluster = await deploy("ha_standby");
    const { leader, follower } = cluster;
    expect(await doctor(follower, "--lost", leader.id, "--yes")).toContain("still responds");
    await follower.stop();
    await loseDisk(cluster, leader);
    await follower.start();
    await untilSays(follower, `doctor --lost ${leader.id}`);
    // The witness grants no lease until that of the lost primary has expired.
    await expect.poll(() => JSON.stringify(follower.lines)).toContain("may have newer writes");
    await resolve(follower, "promote --force", "--lost", leader.id);
    return cluster;
  },
  async "One member is lost"() {
    const cluster = await deploy("raft");
    const { leader, follower } = cluster;
    expect(await doctor(leader)).toMatch(/^exit 0\n.*no recovery is needed/s);
    expect(await doctor(leader, "--lost", "nobody")).toMatch(/^exit 64\n/);
    await loseDisk(cluster, follower);
    await resolve(leader, `member remove ${follower.id}`, "--lost", follower.id);
    expect((await leader.handle.health()).peers).toHaveLength(1);
    return cluster;
  },
  async "A member was removed"() {
    const cluster = await deploy("raft");
    const { leader, follower } = cluster;
    await leader.admin("member", "remove", follower.id);
    await resolve(follower, "rejoin --yes");
    await follower.stop();
    return cluster;
  },
  async "A member's log is corrupt"() {
    const cluster = await deploy("raft");
    const { follower } = cluster;
    await cluster.stop();
    await corrupt(follower, "log");
    expect(await doctor(follower, "--yes")).toMatch(/^exit 2\n.*no other node leads/s);
    for (const node of cluster.except(follower)) await node.start();
    await resolve(follower, "rejoin --yes");
    return cluster;
  },
  async "A single node's log is corrupt"() {
    const cluster = await deploy("standalone");
    const { leader } = cluster;
    await corrupt(leader, "log");
    await resolve(leader, "rebuild store");
    expect(leader.files()).not.toContain("doctor.snapshot");
    return cluster;
  },
  async "The stored data is corrupt"() {
    const cluster = await deploy("standalone", WITH_BACKUP);
    const { leader } = cluster;
    await corrupt(leader, "state");
    await resolve(leader, "damage repair");
    await cluster.converge();
    await untilBackedUp(leader);
    await compactLogs(cluster);
    await untilBackedUp(leader);
    await corrupt(leader, "state");
    await resolve(leader, "rebuild backup/snapshot");
    return cluster;
  },
  async "The application fails at one entry"() {
    const definition = defineStateMachine({
      onException: "stop",
      initial: () => new Map<string, string>(),
      apply(state, { key, value }: { key: string; value: string }): void {
        state.set(key, value);
        if (key === "poison") throw new Error("a bug in the application");
      },
    });
    const open: Driver["open"] = (library, ...rest) =>
      library.openStateMachine(definition, ...rest);
    const cluster = await deploy("standalone", SINGLE_THREAD, { ...defined, open });
    const { leader } = cluster;
    await expect(leader.put("poison", "1")).rejects.toThrow();
    await leader.stop();
    await resolve(leader, "skip-entry");
    return cluster;
  },
  async "A single node's disk is lost"() {
    const cluster = await deploy("standalone", WITH_BACKUP);
    const { leader } = cluster;
    await untilBackedUp(leader);
    await loseDisk(cluster, leader);
    await resolve(leader, "rebuild backup/snapshot");
    return cluster;
  },
  async "A failover left writes behind"() {
    const settings = { NORNICDB_CLUSTER_HA_SYNC_MODE: "async" };
    const cluster = await deploy("ha_standby", { settings });
    const { leader, follower } = cluster;
    await follower.stop();
    await cluster.put(leader);
    await leader.stop();
    await follower.start();
    await expect.poll(() => JSON.stringify(follower.lines)).toContain("may have newer writes");
    await follower.admin("promote", "--force");
    await cluster.start();
    await expectNoChoice(leader);
    await resolve(leader, "salvage replay", "--keep", "salvage");
    return cluster;
  },
  async "Two nodes have forked or foreign histories"() {
    const cluster = await deploy("raft");
    const { leader, follower } = cluster;
    await follower.stop();
    await follower.ctl("recover", "--yes");
    follower.network.cut();
    await follower.start();
    await follower.handle.ready();
    await follower.put("stray", "1");
    await cluster.put(leader);
    follower.network.heal();
    await expectNoChoice(follower);
    await expectNoChoice(leader);
    await resolve(follower, "rejoin --yes", "--keep", leader.id);
    await follower.stop();
    return cluster;
  },
  async "Replicas have diverged"() {
    const cluster = await deploy("raft", SINGLE_THREAD, own);
    const { leader } = cluster;
    for (const { id, handle } of cluster.except(leader))
      Object(handle).storage.state.items.stray = id;
    await leader.replicator.verify();
    await expectNoChoice(leader);
    await resolve(leader, "verify --keep", "--keep", leader.id);
    return cluster;
  },
  async "The backup belongs to another history"() {
    const replaced = await runBesideBackup();
    await resolve(replaced.leader, "backup replace", "--keep", replaced.leader.id);
    await untilBackedUp(replaced.leader);
    const cluster = await runBesideBackup();
    const { leader } = cluster;
    await leader.stop();
    await resolve(leader, "rebuild backup/snapshot", "--keep", "backup");
    return cluster;
  },
  async "A region has forked"() {
    const cluster = await deploy("multi_region");
    const { remote } = cluster;
    await cluster.put(remote);
    await expect.poll(() => cluster.leader.read()).toEqual(cluster.model);
    await cluster.stop();
    await loseDisk(cluster, remote);
    await remote.start();
    await remote.handle.ready();
    await remote.put("stray", "1");
    for (const node of cluster.members) await node.start();
    await expectNoChoice(remote);
    await resolve(remote, "region rejoin --from eu --yes", "--keep", "eu");
    return cluster;
  },
  async "A region is lost, or returns after it was given up"() {
    const cluster = await deploy("multi_region");
    const { follower, remote } = cluster;
    await remote.stop();
    await resolve(follower, "region give-up us", "--lost", "us");
    await cluster.put(follower);
    await remote.start();
    await remote.handle.ready();
    await cluster.put(remote);
    await untilSays(remote, "in region eu, run nornicctl doctor");
    await resolve(follower, "region readmit us");
    await expect.poll(() => follower.read()).toEqual(cluster.model);
    return cluster;
  },
};

it.each(Object.entries(INCIDENTS))("NC-56 doctor resolves: %s", async (_, stage) => {
  await (await stage()).converge();
});

it("stages every incident of the recovery pages", () => {
  const titles = ["operations/incidents.md", "reference/recovery-cases.md"].flatMap((page) =>
    readFileSync(path.join(ROOT, "docs", page), "utf8").match(/(?<=^### ).*/gm),
  );
  expect(titles.toSorted()).toEqual(Object.keys(INCIDENTS).toSorted());
});
