import { describe, expect, it, onTestFinished } from "vitest";
import type { Transaction } from "../../pkg/api/sqlite.ts";
import type { AnyReplicator } from "../../pkg/replication/client/index.ts";
import { LEVEL_NEWEST } from "../../pkg/replication/ports/format-level.ts";
import { clusterEnvironments } from "../harness/embedded-cluster.ts";
import { openStateMachine } from "../harness/library.ts";
import { requires } from "../harness/prerequisites.ts";
import { importReleased } from "../harness/released.ts";
import { PREVIOUS_RELEASE, RELEASE_LEVELS } from "../harness/released-files.ts";
import { until } from "../harness/until.ts";
import { set, store } from "../support/release-cluster.ts";
import { scratchDirectory, sqlite } from "../support/sqlite/cluster.ts";

const WAIT = { timeout: 60_000, interval: 50 };

type Build = "previous" | "current";
type Environment = Record<string, string>;

interface Node {
  readonly replicator: AnyReplicator;
  add(key: string): Promise<unknown>;
  /** Sends a write that is refused under the id with which `add` sends this key. */
  refuse(key: string): Promise<unknown>;
  keys(): Promise<unknown[]>;
  close(): Promise<void>;
}

async function openDefined(build: Build, env: Environment, version = 1): Promise<Node> {
  const current = { openStateMachine };
  const library = build === "previous" ? await importReleased<typeof current>("index") : current;
  const definition = version === 1 ? store : { ...store, version, migrate: () => {} };
  const node = await library.openStateMachine(definition, { env });
  onTestFinished(() => node.close());
  return {
    replicator: node.replicator,
    add: (requestId) => node.apply(set(requestId), { requestId }),
    refuse: (requestId) => node.apply({ ...set(requestId), op: "unknown" }, { requestId }),
    keys: () => node.read(({ values }) => [...values.keys()]),
    close: () => node.close(),
  };
}

async function openSqlite(build: Build, env: Environment): Promise<Node> {
  const library = build === "previous" ? await importReleased<typeof sqlite>("sqlite") : sqlite;
  // A member that misread such a blob would fail the table's check.
  const blob = Buffer.alloc(2_000, 1);
  const add = (tx: Transaction, [key, value]: [string, Buffer]) =>
    tx.execute("INSERT INTO t VALUES (?, ?)", [key, value]);
  const db = await library.openSqlite({
    env,
    migrations: ["CREATE TABLE t (k, v NOT NULL CHECK (length(v) = 2000))"],
    transactions: { add },
  });
  onTestFinished(() => db.close());
  return {
    replicator: db.replicator,
    add: (requestId) => db.transaction("add", [requestId, blob], { requestId }),
    refuse: (requestId) => db.execute("INSERT INTO t VALUES (json('{'), ?)", [blob], { requestId }),
    keys: async () => (await db.query("SELECT k FROM t ORDER BY rowid")).map(({ k }) => k),
    close: () => db.close(),
  };
}

const statusOf = (node: Node | undefined) =>
  node?.replicator.order("upgrade status", { brief: true });

describe("an application of the previous release", requires("history"), () => {
  const level = RELEASE_LEVELS[PREVIOUS_RELEASE];
  const refusal = `has format level ${LEVEL_NEWEST}, but this program applies up to level ${level}`;

  it.each([
    { kind: "defineStateMachine", open: openDefined },
    { kind: "openSqlite", open: openSqlite },
  ])(
    "UP-1 $kind upgrades node by node, and can be downgraded until the level rises",
    async ({ open }) => {
      const environments = await clusterEnvironments("raft", {
        NORNICDB_CLUSTER_THREADS: "single",
      });
      const nodes = await Promise.all(environments.map((env) => open("previous", env)));
      const findLeader = async (): Promise<void> => {
        for (const { replicator } of nodes)
          await until("a node leads", () => replicator.read("QUORUM"));
      };
      await findLeader();
      await expect.poll(() => statusOf(nodes[0]), WAIT).toMatchObject({ level });
      const written: string[] = [];
      const deploy = async (at: number, build: Build) => {
        await nodes[at]?.close();
        nodes[at] = await open(build, { ...environments[at] });
        await findLeader();
        for (const node of nodes) {
          const key = `k${written.length}`;
          for (const other of nodes)
            await expect(other.refuse(key)).rejects.toThrow(/unknown|JSON/);
          await node.add(key);
          written.push(key);
        }
        for (const node of nodes) await expect.poll(node.keys, WAIT).toEqual(written);
      };
      for (const at of [0, 1, 2]) await deploy(at, "current");
      expect(await statusOf(nodes[0])).toMatchObject({ level, newest: LEVEL_NEWEST });
      await deploy(0, "previous");
      const { replicator } = nodes[1] as Node;
      expect(await replicator.order("verify", {}, { timeoutMs: 30_000 })).toMatchObject({
        rounds: [{ result: "equal" }],
      });

      if (level === LEVEL_NEWEST) {
        expect(await replicator.finishUpgrade()).toMatchObject({ level, raised: false });
        await deploy(2, "previous");
        return;
      }
      await expect(replicator.finishUpgrade()).rejects.toThrow("runs an older version");
      await deploy(0, "current");
      expect(await replicator.finishUpgrade()).toMatchObject({ level: LEVEL_NEWEST, raised: true });
      await expect.poll(() => statusOf(nodes[0]), WAIT).toMatchObject({ level: LEVEL_NEWEST });
      await expect(deploy(0, "previous")).rejects.toThrow(refusal);
      await deploy(0, "current");
      for (const key of written) expect(await nodes[0]?.add(key)).toMatchObject({ replayed: true });
    },
  );

  it("SM-7 stays at its level when its version rises", async () => {
    const env = { NORNICDB_DATA_DIR: scratchDirectory() };
    const written: string[] = [];
    for (const [build, version] of [
      ["previous", 1],
      ["current", 2],
      ["previous", 2],
    ] as const) {
      const node = await openDefined(build, env, version);
      expect(await node.keys()).toEqual(written);
      written.push(`k${written.length}`);
      await node.add(written.at(-1) as string);
      expect(await statusOf(node)).toMatchObject({ level, version });
      await node.close();
    }
  });

  it.each([1, 2])(
    "SA-11 opens a new store of version %i only if it knows its level, and leaves it intact",
    async (version) => {
      const env = { NORNICDB_DATA_DIR: scratchDirectory() };
      const node = await openDefined("current", env, version);
      await node.add("a");
      await node.close();
      if (level === LEVEL_NEWEST) {
        const released = await openDefined("previous", env, version);
        expect(await released.keys()).toEqual(["a"]);
        await released.close();
      } else await expect(openDefined("previous", env, version)).rejects.toThrow(refusal);
      expect(await (await openDefined("current", env, version)).keys()).toEqual(["a"]);
    },
  );
});
