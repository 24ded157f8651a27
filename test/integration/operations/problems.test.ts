import { readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import Database from "better-sqlite3";
import { expect, it, onTestFinished, vi } from "vitest";
import { defineStateMachine, type Mode } from "../../../pkg/api/index.ts";
import { defined } from "../../guarantees/drivers/defined.ts";
import type { Driver } from "../../guarantees/drivers/driver.ts";
import { sqlite } from "../../guarantees/drivers/sqlite.ts";
import { Cluster } from "../../guarantees/harness/cluster.ts";
import { type Setup, SINGLE_THREAD } from "../../guarantees/harness/guarantee.ts";
import type { TestNode } from "../../guarantees/harness/node.ts";
import { repeated } from "../../support/lane-sampling.ts";
import { run } from "../../support/nornicctl.ts";

async function deploy(
  mode: Mode,
  setup: Setup = SINGLE_THREAD,
  driver: Driver = defined,
): Promise<Cluster> {
  const cluster = new Cluster(driver, mode, setup);
  onTestFinished(() => cluster.destroy());
  await cluster.bootstrap();
  if (!setup.isUnstarted) await cluster.put(cluster.leader);
  return cluster;
}

const otherDirectory = (cluster: Cluster): object => ({
  NORNICDB_DATA_DIR: cluster.newPath(),
  NORNICDB_CLUSTER_DATA_DIR: cluster.newPath(),
});

const urlOf = (node: TestNode): string => node.replicator.adminUrl() as string;

/** Finds the node through its settings. Returns the exit code, followed by the output. */
async function doctor(
  node: TestNode,
  args: readonly string[] = [],
  settings = {},
): Promise<string> {
  const { exit, out, err } = await run(["doctor", ...args], {
    ...node.env,
    NORNICDB_HTTP_ADDR: "127.0.0.1:0",
    NORNICDB_BOLT_ENABLED: "false",
    NORNICDB_ADMIN_ADDR: new URL(urlOf(node)).host,
    ...settings,
  });
  return `exit ${exit}\n${err}${out}`;
}

/** Waits for the problem, and requires it in every place that shows problems. */
async function expectEverywhere(
  node: TestNode,
  code: string,
  cause: RegExp,
  exits: readonly number[],
) {
  await expect.poll(async () => JSON.stringify(await node.handle.health())).toMatch(cause);
  const report = await doctor(node);
  expect(report).toMatch(cause);
  const get = async (route: string) => (await fetch(urlOf(node) + route)).text();
  for (const route of ["/health", "/cluster/status"])
    expect(await get(route)).toContain(`"code":"${code}"`);
  expect(await get("/metrics")).toContain(`nornicdb_problems{code="${code}"`);
  const status = await run(["status", "--endpoint", urlOf(node)]);
  expect(status.out + status.err).toMatch(cause);
  expect([status.exit, Number(report.split(/\s/)[1])], report).toEqual(exits);
}

it("a failing backup is found through the admin address", async () => {
  const cluster = await deploy("standalone", { ...SINGLE_THREAD, hasBackup: true });
  const { leader, home } = cluster;
  await expect.poll(async () => (await leader.handle.health()).backup?.state).toBe("archiving");
  expect(await doctor(leader)).toMatch(/^exit 0\n.*no recovery is needed/s);
  renameSync(path.join(home, "backup"), cluster.newPath());
  writeFileSync(path.join(home, "backup"), "");
  await cluster.put(leader);
  await expectEverywhere(leader, "backup_failing", /failing/, [2, 2]);
});

it.each(repeated([defined], [defined, sqlite]))(
  "a node fails when its data directory is emptied: $name",
  async (driver) => {
    const cluster = await deploy("standalone", SINGLE_THREAD, driver);
    const { leader } = cluster;
    for (const name of readdirSync(leader.dataDir))
      rmSync(path.join(leader.dataDir, name), { recursive: true });
    await expectEverywhere(leader, "node_failed", /was removed/, [2, 2]);
    await expect(leader.put("late", "1")).rejects.toMatchObject({ code: "STORAGE_FAILED" });
    expect(await doctor(leader, [], otherDirectory(cluster))).toMatch(
      /^exit 2\n.*node_failed.*no data was examined/s,
    );
    await leader.stop().catch(() => {});
  },
);

it("doctor does not pass what it has not examined", async () => {
  const cluster = await deploy("standalone");
  const hidden = { NORNICDB_ADMIN_ADDR: "127.0.0.1:0" };
  expect(await doctor(cluster.leader, [], hidden)).toMatch(/^exit 2\n.*\nunknown +diagnosis/s);
  const elsewhere = await doctor(cluster.leader, [], { ...hidden, ...otherDirectory(cluster) });
  expect(elsewhere).toMatch(/^exit 2\n.*\nunknown +node .*no data was examined/s);
  expect(elsewhere).not.toContain("no recovery is needed");
});

it("a dead witness is reported by both nodes, until it is back", async () => {
  const cluster = await deploy("ha_standby");
  await cluster.stopWitness();
  for (const node of cluster.members) {
    await expectEverywhere(node, "arbiter_unreachable", /no failover is possible/, [0, 2]);
    expect(await node.admin("status")).toMatch(/^survives +no loss of a node/m);
  }
  await cluster.start();
  const metrics = async (node: TestNode) => (await fetch(`${urlOf(node)}/metrics`)).text();
  for (const node of cluster.members)
    await expect.poll(() => metrics(node), { interval: 500 }).not.toContain("arbiter_unreachable");
  expect(await doctor(cluster.follower)).toMatch(/^exit 0\n.*no recovery is needed/s);
});

it.each(repeated<Mode[]>(["ha_standby"], ["ha_standby", "raft"]))(
  "%s: members with another secret are not lost",
  async (mode) => {
    const cluster = await deploy(mode, {
      settings: { NORNICDB_CLUSTER_SECRET: "the secret of this whole deployment" },
    });
    const { follower } = cluster;
    await follower.stop();
    await follower.start({ NORNICDB_CLUSTER_SECRET: "the secret of some other deployment" });
    await expectEverywhere(follower, "member_refused", /handshake fails.*secrets differ/, [2, 2]);
    expect(await doctor(follower)).toMatch(/\nproblem .*secrets differ.*\nnext .*cluster.secret/);
    const lost = cluster.except(follower).map(({ id }) => id);
    expect(await doctor(follower, ["--lost", lost.join(), "--yes"])).toMatch(
      /^exit 1\n.*secrets differ/,
    );
  },
);

it("a restarted standby knows the name of a primary that is configured by address", async () => {
  const cluster = await deploy("ha_standby", { isUnstarted: true });
  for (const node of cluster.members) {
    const address = cluster.except(node)[0]?.env.NORNICDB_CLUSTER_BIND_ADDR;
    Reflect.deleteProperty(node.env, "NORNICDB_CLUSTER_HA_PEERS");
    Object.assign(node.env, { NORNICDB_CLUSTER_HA_PEER_ADDR: address });
  }
  await cluster.start();
  const { leader, follower } = cluster;
  await cluster.put(leader);
  await follower.stop();
  await leader.stop();
  await follower.start();
  for (const name of [leader.id, `${leader.env.NORNICDB_CLUSTER_BIND_ADDR}`.replace(":", "_")])
    expect(await doctor(follower, ["--lost", name])).toMatch(/lost: a\nstep 1 +nornicctl promote/);
  expect(await doctor(follower, ["--lost", "nobody"])).toMatch(/^exit 64\n.*choose among a/s);
});

it("a command that threw is a warning on a follower too", async () => {
  const definition = defineStateMachine({
    initial: () => new Map<string, string>(),
    apply(state, { key, value }: { key: string; value: string }): void {
      if (key === "poison") throw new Error("a bug in the application");
      state.set(key, value);
    },
  });
  const open: Driver["open"] = (library, ...rest) => library.openStateMachine(definition, ...rest);
  const { leader, follower } = await deploy("raft", SINGLE_THREAD, { ...defined, open });
  await expect(leader.put("poison", "1")).rejects.toThrow();
  await expectEverywhere(follower, "command_failed", /the command of entry \d+ threw/, [0, 0]);
});

it.each(["abort", "stop"] as const)(
  "with onException %s, no diagnostic route reveals an exception to a caller that may not read data",
  async (onException) => {
    const definition = defineStateMachine({
      onException,
      initial: () => new Map<string, string>(),
      apply(_state, { value }: { value: string }): void {
        throw new Error(`cannot deliver to ${value}`);
      },
    });
    const open: Driver["open"] = (library, ...rest) =>
      library.openStateMachine(definition, ...rest);
    const cluster = await deploy("standalone", { isUnstarted: true }, { ...defined, open });
    const tokens = cluster.newPath();
    writeFileSync(tokens, "monitor m token-of-a-monitor\nread r token-of-a-reader");
    const node = cluster.newNode({
      NORNICDB_ADMIN_ADDR: "127.0.0.1:0",
      NORNICDB_AUTH_TOKENS_FILE: tokens,
    });
    await node.start();
    await node.handle.ready();
    await expect(node.put("a", "Elm Street")).rejects.toThrow("Elm Street");
    const get = async (route: string, token = "token-of-a-monitor") =>
      (await fetch(urlOf(node) + route, { headers: { authorization: `Bearer ${token}` } })).text();

    expect(await (await fetch(`${urlOf(node)}/health`)).text()).toMatch(/^(?!.*Elm).*entry \d/);
    const routes = Object.keys(JSON.parse(await get("/openapi.json")).paths);
    expect(routes).toContain("/admin/history");
    for (const route of [...routes, "/readyz?verbose=true"])
      expect(await get(route), route).not.toMatch(/Elm|problems\.test/);
    if (onException === "stop")
      expect(await get("/admin/history", "token-of-a-reader")).toContain("Elm Street");
  },
);

it("without a logger, each warning that needs action is emitted once", async () => {
  const emit = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => emit.mockRestore());
  const cluster = await deploy("ha_standby", { isUnstarted: true });
  const standby = cluster.members[1] as TestNode;
  const { NORNICDB_CLUSTER_HA_ARBITER, NORNICDB_CLUSTER_HA_ARBITER_ADDR, ...env } = standby.env;
  await standby.open({ env });
  await standby.stop();
  const from = cluster.newPath();
  new Database(from).exec("CREATE TABLE t (v, at DEFAULT (sqlite_version()))").close();
  const adopter = cluster.newNode({}, sqlite);
  await adopter.open({ env: adopter.env }, { from, migrations: [] });
  await adopter.stop();
  expect(emit.mock.calls.map(([, options]) => Object(options).code)).toEqual([
    "fault_tolerance_limited",
    "sqlite_table_unsupported",
  ]);
});
