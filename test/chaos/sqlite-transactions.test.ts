import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { freePorts, nodeEnvironment } from "../../cmd/testing/launcher/index.ts";
import { FAST_RECONNECT } from "../harness/embedded-cluster.ts";
import { RegionProxy } from "../harness/faults/region-proxy.ts";
import { untilPeersFollow } from "../harness/readiness.ts";
import { scratchDirectory } from "../support/sqlite/cluster.ts";
import { callAny, leaderOf, SqliteProcess } from "../support/sqlite/node-process.ts";
import {
  type Client,
  HISTORY_MIGRATIONS,
  TransactionHistory,
} from "../support/sqlite/transaction-history.ts";
import { contentOf } from "../support/sqlite/workload.ts";

const TRANSACTIONS = Number(process.env.CHAOS_TRANSACTIONS ?? 20_000);
const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 18);
const CLIENTS = 6;
const OUTAGE_MS = 4_000;
const SETTINGS = {
  raft: {
    NORNICDB_CLUSTER_RAFT_TRAILING_LOGS: "20",
    NORNICDB_CLUSTER_RAFT_SNAPSHOT_THRESHOLD: "100",
  },
  ha_standby: {
    ...FAST_RECONNECT,
    NORNICDB_CLUSTER_HA_HEARTBEAT_MS: "200",
    NORNICDB_CLUSTER_HA_SYNC_MODE: "sync",
  },
};

interface Cluster {
  readonly nodes: readonly SqliteProcess[];
  readonly proxies: readonly RegionProxy[];
}

async function startCluster(mode: keyof typeof SETTINGS): Promise<Cluster> {
  const ids = mode === "raft" ? ["a", "b", "c"] : ["a", "b"];
  const ports = await freePorts(ids.length);
  const proxies = await Promise.all(ports.map((port) => RegionProxy.start(port)));
  for (const proxy of proxies) onTestFinished(() => proxy.close());
  const address = (id: string) => proxies[ids.indexOf(id)]?.address as string;
  const nodes = ids.map((id, at) => {
    const env = {
      ...nodeEnvironment({ mode, voters: ids, members: ids }, id, scratchDirectory(), address),
      ...SETTINGS[mode],
      NORNICDB_CLUSTER_BIND_ADDR: `127.0.0.1:${ports[at]}`,
      NORNICDB_CLUSTER_ADVERTISE_ADDR: address(id),
      NORNICDB_CLUSTER_VERIFY_INTERVAL: "20s",
    };
    return new SqliteProcess(env, { migrations: HISTORY_MIGRATIONS });
  });
  await Promise.all(nodes.map((node) => node.call("ready")));
  return { nodes, proxies };
}

async function roles({ nodes }: Cluster): Promise<Record<"leader" | "follower", SqliteProcess>> {
  const leader = await leaderOf(nodes);
  return { leader, follower: nodes.find((node) => node !== leader) as SqliteProcess };
}

async function restart(node: SqliteProcess): Promise<void> {
  await node.kill();
  await sleep(OUTAGE_MS / 2);
  node.start();
}

const FAULTS: readonly ((cluster: Cluster) => Promise<unknown>)[] = [
  async (cluster) => restart((await roles(cluster)).leader),
  async (cluster) => restart((await roles(cluster)).follower),
  async (cluster) => (await roles(cluster)).leader.suspend(OUTAGE_MS),
  async ({ proxies }) => {
    for (const proxy of proxies) proxy.partition();
    await sleep(OUTAGE_MS);
    for (const proxy of proxies) proxy.heal();
  },
  async (cluster) => {
    const { leader } = await roles(cluster);
    await untilPeersFollow(() => leader.call("health"));
    await leader.call("transferLeadership");
  },
  async (cluster) => {
    const { leader, follower } = await roles(cluster);
    await untilPeersFollow(() => leader.call("health"));
    await leader.call("reseed", follower.env.NORNICDB_CLUSTER_NODE_ID);
  },
];

it.each(["raft", "ha_standby"] as const)(
  `%s: ${TRANSACTIONS} concurrent transactions equal plain better-sqlite3 across kills, partitions and snapshots`,
  async (mode) => {
    const cluster = await startCluster(mode);
    const { nodes } = cluster;
    const history = new TransactionHistory(Number(process.env.SQL_SEED ?? 2));
    const through =
      (at: number): Client =>
      (plan) =>
        (nodes[at % nodes.length] as SqliteProcess).call("runPlan", plan);
    const journalOf = (node: SqliteProcess) =>
      callAny<[number][]>([node], 0, "query", "SELECT id FROM journal", [], {
        level: "QUORUM",
        rowMode: "array",
      });
    for (let round = 0; round < ROUNDS; round += 1) {
      let hasEnded = false;
      const fault = sleep(1_000)
        .then(() => FAULTS[round % FAULTS.length]?.(cluster))
        .finally(() => {
          hasEnded = true;
        });
      const clients = Array.from({ length: CLIENTS }, async (_, at) => {
        while (!hasEnded || history.committed < (TRANSACTIONS * (round + 1)) / ROUNDS)
          await history.run(through(at), through(at + 1));
      });
      await Promise.all([fault, ...clients]);
      for (const node of nodes) await journalOf(node);
      console.log(mode, `round ${round + 1}`, JSON.stringify(history.outcomes()));
    }
    const oracle = history.replay((await journalOf(await leaderOf(nodes))).flat());
    for (const node of nodes) expect(contentOf(node.file)).toEqual(contentOf(oracle.database));
    const alarms = /_differs?$|storage_(lost|damaged)|result_changed|outcome_changed|modified/;
    expect(nodes.flatMap(({ lines }) => lines).filter(({ event }) => alarms.test(event))).toEqual(
      [],
    );
  },
  3_600_000,
);
