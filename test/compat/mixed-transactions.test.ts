import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import neo4j, { type Driver } from "neo4j-driver";
import type pg from "pg";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { httpRequest } from "../harness/http-request.ts";
import { requires } from "../harness/prerequisites.ts";
import {
  connectBolt,
  connectSql,
  isRetryable,
  QUERY_LISTENERS,
  queryPortsOf,
  runCypher,
} from "../harness/query-clients.ts";
import { RaftCluster } from "../harness/raft-cluster.ts";
import { until } from "../harness/until.ts";
import { seededRandom } from "../support/index.ts";
import { repeated, scaled } from "../support/lane-sampling.ts";
import { catchUp, PLACEMENT, startMixed } from "./mixed-cluster.ts";

const IDS = ["released", "current1", "current2"];
const ROUNDS = scaled(repeated(2, 6), 12);
const ACCOUNTS = [0, 1, 2, 3];
const ATTEMPTS_MAX = 200;

interface Client {
  readonly bolt: Driver;
  readonly sql: pg.Client;
}

let cluster: RaftCluster;
/** Two for each node, so that transactions conflict within a node as well as between nodes. */
let clients: readonly Client[] = [];

async function retry(attempt: () => Promise<unknown>): Promise<void> {
  for (let attempts = 1; ; attempts += 1) {
    try {
      await attempt();
      return;
    } catch (error) {
      if (!isRetryable(error) || attempts === ATTEMPTS_MAX) throw error;
      await sleep(Math.random() * 20 * Math.min(attempts, 10));
    }
  }
}

async function makeLeader(target: string): Promise<void> {
  const leader = await cluster.leader();
  if (leader === target) return;
  const route = `${cluster.node(leader).url}/admin/cluster/transfer-leadership`;
  expect(await httpRequest(route, "POST", { target })).toMatchObject({ status: 200 });
  await until(`${target} is the leader`, () => cluster.findLeader([target]));
  await catchUp(cluster);
}

/** Makes random transfers from all clients at once. Returns the balances that must result. */
async function transferConcurrently(
  transfer: (client: Client, changes: readonly (readonly [number, number])[]) => Promise<void>,
): Promise<readonly number[]> {
  const random = seededRandom(1);
  const balances = ACCOUNTS.map(() => 0);
  const run = async (client: Client) => {
    for (let round = 0; round < ROUNDS; round += 1) {
      const from = random.below(ACCOUNTS.length);
      const to = (from + 1 + random.below(ACCOUNTS.length - 1)) % ACCOUNTS.length;
      const amount = 1 + random.below(1_000);
      const changes = [[from, -amount] as const, [to, amount] as const];
      await retry(() => transfer(client, changes));
      for (const [id, change] of changes) balances[id] = (balances[id] as number) + change;
    }
  };
  await Promise.all(clients.map(run));
  await catchUp(cluster);
  return balances;
}

describe("a cluster with a member on the previous release", requires("history"), () => {
  beforeAll(async () => {
    const folder = mkdtempSync(path.join(tmpdir(), "mixed-transactions-"));
    // The long timeout keeps a loaded machine from changing the leader.
    const environment = {
      ...QUERY_LISTENERS,
      ...PLACEMENT,
      NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "3s",
    };
    cluster = await RaftCluster.make(folder, IDS, environment);
    await startMixed(cluster);
    clients = await Promise.all(
      [...IDS, ...IDS].map(async (id) => {
        const ports = queryPortsOf(cluster.node(id));
        return { bolt: connectBolt(ports), sql: await connectSql(ports) };
      }),
    );
  });

  afterAll(async () => {
    await Promise.all(clients.flatMap(({ bolt, sql }) => [bolt.close(), sql.end()]));
    await cluster?.destroy();
  });

  describe.each(["released", "current1"])("with %s as the leader", (leader) => {
    beforeAll(() => makeLeader(leader));

    it("concurrent MERGEs create each node and relationship once", async () => {
      const merge = `MERGE (t:Tag_${leader} {key: $key}) ON CREATE SET t.uses = 1
        ON MATCH SET t.uses = t.uses + 1
        MERGE (g:Group_${leader} {key: $key}) MERGE (t)-[:IN]->(g)`;
      const keys = Array.from({ length: ROUNDS }, (_, key) => key);
      for (const key of keys) {
        const parameters = { key: neo4j.int(key) };
        await Promise.all(
          clients.map(({ bolt }) => retry(() => runCypher(bolt, merge, parameters))),
        );
      }
      await catchUp(cluster);
      for (const { bolt } of clients) {
        const tags = `MATCH (t:Tag_${leader}) OPTIONAL MATCH (t)-[:IN]->(g)
          RETURN t.key, t.uses, g.key ORDER BY t.key`;
        expect(await runCypher(bolt, tags)).toEqual(keys.map((key) => [key, clients.length, key]));
        const groups = `MATCH (g:Group_${leader}) RETURN count(g)`;
        expect(await runCypher(bolt, groups)).toEqual([[ROUNDS]]);
      }
      expect(await cluster.leader()).toBe(leader);
    });

    it("a bulk load through any member reaches all of them", async () => {
      const label = `Bulk_${leader}`;
      const members = clients.slice(0, IDS.length);
      const load = `UNWIND range(1, 300) AS k CREATE (:${label} {k: k})-[:R {k: 2 * k}]->({k: -k})`;
      for (const { bolt } of members) await runCypher(bolt, load);
      await catchUp(cluster);
      const read = `MATCH (a:${label})-[r]->(b) RETURN a.k AS k, r.k, b.k, count(*) ORDER BY k`;
      const keys = Array.from({ length: 300 }, (_, at) => at + 1);
      for (const { bolt } of members)
        expect(await runCypher(bolt, read)).toEqual(keys.map((k) => [k, 2 * k, -k, IDS.length]));
    });

    it("every Cypher transfer takes effect exactly once", async () => {
      const label = `Account_${leader}`;
      const create = `UNWIND [${ACCOUNTS}] AS id CREATE (:${label} {id: id, balance: 0})`;
      await runCypher((clients[0] as Client).bolt, create);
      await catchUp(cluster);
      const balances = await transferConcurrently(async ({ bolt }, changes) => {
        const session = bolt.session();
        try {
          const transaction = await session.beginTransaction();
          for (const [id, change] of changes) {
            await transaction.run(
              `MATCH (a:${label} {id: $id}) SET a.balance = a.balance + $change`,
              { id: neo4j.int(id), change: neo4j.int(change) },
            );
          }
          await transaction.commit();
        } finally {
          await session.close();
        }
      });
      for (const { bolt } of clients) {
        const rows = await runCypher(bolt, `MATCH (a:${label}) RETURN a.balance ORDER BY a.id`);
        expect(rows.flat()).toEqual(balances);
      }
      expect(await cluster.leader()).toBe(leader);
    });

    it("every SQL transfer takes effect exactly once", async () => {
      const table = `accounts_${leader}`;
      const { sql: first } = clients[0] as Client;
      await first.query(`CREATE TABLE ${table} (id integer PRIMARY KEY, balance integer)`);
      await first.query(`INSERT INTO ${table} VALUES ${ACCOUNTS.map((id) => `(${id}, 0)`)}`);
      await catchUp(cluster);
      const balances = await transferConcurrently(async ({ sql }, changes) => {
        try {
          await sql.query("BEGIN");
          for (const change of changes) {
            await sql.query(`UPDATE ${table} SET balance = balance + $2 WHERE id = $1`, [
              ...change,
            ]);
          }
          await sql.query("COMMIT");
        } catch (error) {
          await sql.query("ROLLBACK");
          throw error;
        }
      });
      for (const { sql } of clients) {
        const { rows } = await sql.query(`SELECT balance FROM ${table} ORDER BY id`);
        expect(rows.map(({ balance }) => balance)).toEqual(balances);
      }
      expect(await cluster.leader()).toBe(leader);
    });
  });
});
