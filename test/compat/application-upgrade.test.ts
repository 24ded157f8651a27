import { describe, expect, it, onTestFinished } from "vitest";
import type { Transaction } from "../../pkg/api/sqlite.js";
import type { AnyReplicator } from "../../pkg/replication/client/index.js";
import { clusterEnvironments } from "../harness/embedded-cluster.js";
import { openStateMachine } from "../harness/library.js";
import { requires } from "../harness/prerequisites.js";
import { importReleased } from "../harness/released.js";
import { until } from "../harness/until.js";
import { set, store } from "../support/release-cluster.js";
import { scratchDirectory, sqlite } from "../support/sqlite/cluster.js";

const RELEASE = "37652fb";
const WAIT = { timeout: 60_000, interval: 50 };
const LEVEL_REFUSAL = "has format level 10, but this program applies up to level 8";

type Build = typeof RELEASE | "current";
type Environment = Record<string, string>;

interface Node {
  readonly replicator: AnyReplicator;
  add(key: string): Promise<unknown>;
  keys(): Promise<unknown[]>;
  close(): Promise<void>;
}

async function openDefined(build: Build, env: Environment, version = 1): Promise<Node> {
  const current = { openStateMachine };
  const library =
    build === RELEASE ? await importReleased<typeof current>(build, "index") : current;
  const definition = version === 1 ? store : { ...store, version, migrate: () => {} };
  const node = await library.openStateMachine(definition, { env });
  onTestFinished(() => node.close());
  return {
    replicator: node.replicator,
    add: (requestId) => node.apply(set(requestId), { requestId }),
    keys: () => node.read(({ values }) => [...values.keys()]),
    close: () => node.close(),
  };
}

async function openSqlite(build: Build, env: Environment): Promise<Node> {
  const library = build === RELEASE ? await importReleased<typeof sqlite>(build, "sqlite") : sqlite;
  const add = (tx: Transaction, key: string) => tx.execute("INSERT INTO t VALUES (?)", [key]);
  const db = await library.openSqlite({
    env,
    migrations: ["CREATE TABLE t (k)"],
    transactions: { add },
  });
  onTestFinished(() => db.close());
  return {
    replicator: db.replicator,
    add: (requestId) => db.transaction("add", requestId, { requestId }),
    keys: async () => (await db.query("SELECT k FROM t ORDER BY rowid")).map(({ k }) => k),
    close: () => db.close(),
  };
}

const statusOf = (node: Node | undefined) =>
  node?.replicator.order("upgrade status", { brief: true });

describe(`an application of ${RELEASE}`, requires("history"), () => {
  it.each([
    { kind: "defineStateMachine", open: openDefined, newest: 10 },
    { kind: "openSqlite", open: openSqlite, newest: 10 },
  ])(
    "UP-1 $kind upgrades node by node, and can be downgraded at level 8",
    async ({ open, newest }) => {
      const environments = await clusterEnvironments("raft", {
        NORNICDB_CLUSTER_THREADS: "single",
      });
      const nodes = await Promise.all(environments.map((env) => open(RELEASE, env)));
      await until("the level is 8", async () => nodes[0]?.replicator.finishUpgrade());
      const written: string[] = [];
      const deploy = async (at: number, build: Build) => {
        await nodes[at]?.close();
        nodes[at] = await open(build, { ...environments[at] });
        for (const node of nodes) {
          const key = `k${written.length}`;
          // The stopped node may have been the leader.
          await until("a node leads", () => node.add(key));
          written.push(key);
        }
        for (const node of nodes) await expect.poll(node.keys, WAIT).toEqual(written);
      };
      for (const at of [0, 1, 2]) await deploy(at, "current");
      expect(await statusOf(nodes[0])).toMatchObject({ level: 8, newest });
      await deploy(0, RELEASE);
      const { replicator } = nodes[1] as Node;
      expect(await replicator.order("verify", {}, { timeoutMs: 30_000 })).toMatchObject({
        rounds: [{ result: "equal" }],
      });

      await expect(replicator.finishUpgrade()).rejects.toThrow("runs an older version");
      await deploy(0, "current");
      expect(await replicator.finishUpgrade()).toMatchObject({ level: 10, raised: true });
      await expect.poll(() => statusOf(nodes[0]), WAIT).toMatchObject({ level: 10 });
      await expect(deploy(0, RELEASE)).rejects.toThrow(LEVEL_REFUSAL);
      await deploy(0, "current");
    },
  );

  it("SM-7 stays at level 8 when its version rises", async () => {
    const env = { NORNICDB_DATA_DIR: scratchDirectory() };
    const written: string[] = [];
    for (const [build, version] of [
      [RELEASE, 1],
      ["current", 2],
      [RELEASE, 2],
    ] as const) {
      const node = await openDefined(build, env, version);
      expect(await node.keys()).toEqual(written);
      written.push(`k${written.length}`);
      await node.add(written.at(-1) as string);
      expect(await statusOf(node)).toMatchObject({ level: 8, version });
      await node.close();
    }
  });

  it.each([1, 2])(
    "SA-11 refuses a new store of version %i, and leaves it intact",
    async (version) => {
      const env = { NORNICDB_DATA_DIR: scratchDirectory() };
      const node = await openDefined("current", env, version);
      await node.add("a");
      await node.close();
      await expect(openDefined(RELEASE, env, version)).rejects.toThrow(LEVEL_REFUSAL);
      expect(await (await openDefined("current", env, version)).keys()).toEqual(["a"]);
    },
  );
});
