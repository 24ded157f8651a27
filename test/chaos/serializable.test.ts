import { setTimeout as sleep } from "node:timers/promises";
import type pg from "pg";
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { requires } from "../harness/prerequisites.ts";
import {
  connectBolt,
  connectSql,
  isRetryable,
  QUERY_LISTENERS,
  type QueryPorts,
  runCypher,
} from "../harness/query-clients.ts";
import { until } from "../harness/until.ts";
import { checkListAppend, type Verdict } from "../support/serializability/list-append.ts";
import {
  boltLists,
  type ConnectLists,
  ListAppendClients,
  sqlLists,
} from "./support/list-append-clients.ts";
import { NetworkLab } from "./support/network-lab.ts";
import { ChaosCluster, type RaftNode } from "./support/raft-cluster.ts";

const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 2);
const KEYS = 24;
const RELEASE_MS_MAX = 15_000;
const POLLS_MAX = 1_200;

let lab: NetworkLab;
let cluster: ChaosCluster;
let ports: readonly QueryPorts[];

const portsOf = (node: RaftNode) => ports[node.index] as QueryPorts;
const othersThan = (node: RaftNode) => cluster.nodes.filter((other) => other !== node);

function isolate(node: RaftNode): void {
  lab.split(
    [node.index],
    othersThan(node).map(({ index }) => index),
  );
}

async function recover(): Promise<void> {
  lab.healAll();
  for (const node of cluster.nodes) if (node.server === undefined) await node.start();
  await until(
    "all nodes follow one leader",
    async () => {
      const all = await Promise.all(cluster.nodes.map((node) => node.health(2_000)));
      return all.every((health) => health?.leader_id && health.leader_id === all[0]?.leader_id);
    },
    POLLS_MAX,
  );
}

async function nodeWithRole(role: "leader" | "follower"): Promise<RaftNode> {
  const leader = await cluster.leader();
  return role === "leader" ? leader : (othersThan(leader)[0] as RaftNode);
}

async function openSql(node: RaftNode): Promise<pg.Client> {
  const client = await connectSql(portsOf(node));
  onTestFinished(() => client.end());
  return client;
}

/** Repeats `attempt` while it fails with an error that invites a retry. */
async function retry<T>(attempt: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (!isRetryable(error)) throw error;
      await sleep(100);
    }
  }
}

/** Runs two clients per node during `faults`, and checks their history. */
async function runListAppend(
  connect: ConnectLists,
  keys: number,
  faults: (progress: (nodes: readonly RaftNode[]) => Promise<void>) => Promise<void>,
): Promise<Verdict & { readonly committedShare: number }> {
  const setup = await connect(portsOf(await cluster.leader()));
  await setup.create(keys);
  await setup.close();
  await cluster.converged();
  const clients = new ListAppendClients({ connect, keys, nodes: [...ports, ...ports] });
  try {
    await faults(async (nodes) => {
      const before = [...clients.commits];
      const hasCommitted = ({ index }: RaftNode) =>
        (clients.commits[index] as number) >= (before[index] as number) + 10;
      await until("the clients commit", async () => nodes.every(hasCommitted), POLLS_MAX);
    });
  } finally {
    await recover();
    await clients.stop();
    console.log(`${clients.history.length} attempts, errors: ${JSON.stringify(clients.errors)}`);
  }
  await cluster.converged();
  const reader = await connect(portsOf(await cluster.leader()));
  const final = new Map<number, readonly number[]>();
  await reader.begin();
  for (let key = 0; key < keys; key += 1) final.set(key, await reader.read(key));
  await reader.close();
  const { history } = clients;
  const verdict = checkListAppend(history, final);
  const committed = history.filter(({ outcome }) => outcome === "committed").length;
  console.log(`${committed} committed, dependencies: ${JSON.stringify(verdict.dependencies)}`);
  return { ...verdict, committedShare: committed / history.length };
}

describe("transactions under leader kills and partitions", requires("namespaces", "ip"), () => {
  beforeAll(async () => {
    lab = await NetworkLab.create(3);
    const environment = {
      ...QUERY_LISTENERS,
      NORNICDB_CLUSTER_SECRET: "a secret of the chaos lane",
    };
    cluster = await ChaosCluster.start({ nodes: 3, lab, environment });
    ports = await Promise.all(
      cluster.nodes.map(async ({ index, boltAddress, sqlPort }) => ({
        bolt: await lab.forward(index, Number(boltAddress.split(":")[1])),
        sql: await lab.forward(index, sqlPort),
      })),
    );
  });

  afterEach(recover);

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
    await lab?.[Symbol.asyncDispose]();
  });

  it("the checker finds write skew under REPEATABLE READ", async () => {
    const connect = sqlLists("snapshots", "REPEATABLE READ");
    const { anomalies, cycle } = await runListAppend(connect, 8, async (progress) => {
      for (let round = 0; round < 4; round += 1) await progress(cluster.nodes);
    });
    expect(anomalies).toEqual([]);
    // Snapshot isolation permits only cycles with two consecutive anti-dependencies.
    const kinds = cycle.map(({ kind }) => kind);
    expect([...kinds, kinds[0]].join(" ")).toContain("rw rw");
  });

  it.each([
    { language: "SQL", connect: sqlLists("lists", "SERIALIZABLE") },
    { language: "Cypher", connect: boltLists("List") },
  ])("serializable histories in $language have no dependency cycle", async ({ connect }) => {
    const faults = [
      { role: "leader", inject: (node: RaftNode) => node.kill() },
      { role: "leader", inject: isolate },
      { role: "follower", inject: isolate },
    ] as const;
    const verdict = await runListAppend(connect, KEYS, async (progress) => {
      await progress(cluster.nodes);
      for (let round = 0; round < ROUNDS; round += 1) {
        for (const { role, inject } of faults) {
          const node = await nodeWithRole(role);
          await inject(node);
          await progress(othersThan(node));
          await recover();
          await progress(cluster.nodes);
        }
      }
    });
    expect(verdict).toMatchObject({ anomalies: [], cycle: [] });
    expect(Math.min(...Object.values(verdict.dependencies))).toBeGreaterThan(0);
    expect(verdict.committedShare).toBeGreaterThanOrEqual(0.5);
    expect(cluster.leaderships().doubled).toEqual([]);
  });

  it.each([
    { fault: "killed", role: "follower" },
    { fault: "killed", role: "leader" },
    { fault: "partitioned", role: "follower" },
    { fault: "partitioned", role: "leader" },
  ] as const)("the locks held on a $fault $role are free within 15 s", async ({ fault, role }) => {
    const name = `${fault}_${role}`;
    const node = await nodeWithRole(role);
    const other = othersThan(node)[0] as RaftNode;
    const [holder, waiter] = [await openSql(node), await openSql(other)];
    const [holderDriver, waiterDriver] = [connectBolt(portsOf(node)), connectBolt(portsOf(other))];
    onTestFinished(
      async () => void (await Promise.all([holderDriver.close(), waiterDriver.close()])),
    );
    const addSql = (amount: number) => `UPDATE ${name} SET n = n + ${amount} WHERE id = 1`;
    const addCypher = (amount: number) => `MATCH (c:${name}) SET c.n = c.n + ${amount} RETURN c.n`;
    await holder.query(`CREATE TABLE ${name} (id integer PRIMARY KEY, n integer)`);
    await holder.query(`INSERT INTO ${name} VALUES (1, 0)`);
    await runCypher(holderDriver, `CREATE (:${name} {n: 0})`);
    await cluster.converged();
    await holder.query(`BEGIN; ${addSql(1)}`);
    const transaction = await holderDriver.session().beginTransaction();
    await transaction.run(addCypher(1));
    const probe = waiter.query(`SELECT n FROM ${name} WHERE id = 1 FOR UPDATE NOWAIT`);
    await expect(probe).rejects.toMatchObject({ code: "55P03" });

    const timed = (write: () => Promise<unknown>) => retry(write).then(() => performance.now());
    const writes = [
      timed(() => waiter.query(addSql(10))),
      timed(() => runCypher(waiterDriver, addCypher(10))),
    ];
    await sleep(1_000);
    const faultMs = performance.now();
    if (fault === "killed") await node.kill();
    else isolate(node);
    const waitsMs = (await Promise.all(writes)).map((doneMs) => Math.round(doneMs - faultMs));
    console.log(`${fault} ${role}: free after ${waitsMs.join(" and ")} ms`);
    expect(Math.min(...waitsMs)).toBeGreaterThan(0);
    expect(Math.max(...waitsMs)).toBeLessThan(RELEASE_MS_MAX);

    await recover();
    await expect(holder.query("COMMIT")).rejects.toThrow();
    await expect(transaction.commit()).rejects.toThrow();
    expect((await waiter.query(`SELECT n FROM ${name}`)).rows).toEqual([{ n: 10 }]);
    expect(await runCypher(waiterDriver, `MATCH (c:${name}) RETURN c.n`)).toEqual([[10]]);
  });

  it.each([
    { key: 1, role: "follower", fault: "partition" },
    { key: 2, role: "leader", fault: "partition" },
    { key: 3, role: "follower", fault: "leadership transfer" },
    { key: 4, role: "follower", fault: "leader kill" },
  ] as const)(
    "after a $fault, an advisory lock's holder on a $role is disconnected before the next grant",
    async ({ key, role, fault }) => {
      const leader = await cluster.leader();
      const node = await nodeWithRole(role);
      const other = othersThan(node).find((one) => one !== leader) as RaftNode;
      const [holder, contender] = [await openSql(node), await openSql(other)];
      let disconnectedMs = Number.POSITIVE_INFINITY;
      holder.once("end", () => {
        disconnectedMs = performance.now();
      });
      await holder.query(`SELECT pg_advisory_lock(${key})`);
      const { rows } = await contender.query(`SELECT pg_try_advisory_lock(${key}) AS granted`);
      expect(rows).toEqual([{ granted: false }]);

      const granted = retry(() => contender.query(`SELECT pg_advisory_lock(${key})`));
      const faultMs = performance.now();
      if (fault === "partition") isolate(node);
      else if (fault === "leader kill") await leader.kill();
      else await leader.post("/admin/cluster/transfer-leadership", { target: other.id });
      await granted;
      const grantedMs = performance.now();
      const since = (ms: number) => `${Math.round(ms - faultMs)} ms`;
      console.log(`disconnected after ${since(disconnectedMs)}, granted after ${since(grantedMs)}`);
      expect(disconnectedMs).toBeLessThan(grantedMs);
      expect(grantedMs - faultMs).toBeLessThan(RELEASE_MS_MAX);
    },
  );
});
