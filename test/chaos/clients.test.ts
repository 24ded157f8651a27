/**
 * Checks the table in docs/guides/failover.md. `npm run package -- --clients` runs this file against
 * an installation, named by `INSTALLED_PROJECT`.
 */

import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "@libsql/client/http";
import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { NORNICD, ROOT } from "../harness/nornicd.ts";
import { NODE_PORT } from "../harness/peers/lab-proxies.ts";
import { requires } from "../harness/prerequisites.ts";
import { until } from "../harness/until.ts";
import { startWriters, type Writer } from "./support/client-writers.ts";
import {
  BOLT_RECEIVE_TIMEOUT,
  CLIENTS,
  CREDENTIALS,
  FAILURES,
} from "./support/documented-clients.ts";
import { NetworkLab } from "./support/network-lab.ts";
import { createNodes, destroyNodes, type RaftNode } from "./support/raft-cluster.ts";

const IDS = ["n1", "n2", "n3"];
const RECOVERY_MS = 10_000;
/** A client has recovered after this many writes, which a proxy spreads over all nodes. */
const WRITES = 5;
const POLLS_MAX = 2_400;
const SERVED = ["no error", "recovers"];
const { INSTALLED_PROJECT } = process.env;
const program = INSTALLED_PROJECT
  ? path.join(INSTALLED_PROJECT, "node_modules/nornic-replication/dist/cmd/nornicd/main.js")
  : NORNICD;

const SERVERS = {
  graph: {
    args: [],
    sqlPort: 5432,
    environment: (host: string) => ({
      NORNICDB_HTTP_ADDR: `0.0.0.0:${NODE_PORT}`,
      NORNICDB_AUTH: "none",
      NORNICDB_BOLT_ENABLED: "true",
      NORNICDB_BOLT_ADDR: `${host}:7687`,
      NORNICDB_BOLT_RECEIVE_TIMEOUT: BOLT_RECEIVE_TIMEOUT,
      NORNICDB_SQL_ENABLED: "true",
      NORNICDB_SQL_ADDR: "0.0.0.0:5432",
    }),
    selectNames: 'SELECT name FROM people UNION ALL SELECT name FROM "Person"',
    async query(port: number, sql: string) {
      const client = new pg.Client(`postgresql://me@127.0.0.1:${port}`);
      await client.connect();
      return client.query(sql).finally(() => client.end());
    },
  },
  sqlite: {
    args: ["sqlite"],
    sqlPort: NODE_PORT,
    environment: () => ({
      NORNICDB_HRANA_ADDR: `0.0.0.0:${NODE_PORT}`,
      NORNICDB_AUTH: CREDENTIALS,
    }),
    selectNames: "SELECT name FROM people",
    async query(port: number, sql: string) {
      const url = `http://127.0.0.1:${port}`;
      return createClient({ url, authToken: CREDENTIALS }).execute(sql);
    },
  },
};

async function passes({ server, pool }: RaftNode, path: string): Promise<boolean> {
  if (server === undefined) return false;
  const { statusCode, body } = await pool.request({ method: "GET", path });
  await body.dump();
  return statusCode === 200;
}

function leaderOf(nodes: readonly RaftNode[]): Promise<RaftNode> {
  const find = async () =>
    nodes[(await Promise.all(nodes.map((node) => passes(node, "/leader")))).indexOf(true)];
  return until("a leader is elected", find, POLLS_MAX);
}

const callsSince = ({ calls }: Writer, sinceMs: number) =>
  calls.filter(({ endMs, isAbandoned }) => endMs > sinceMs && !isAbandoned);
const writesSince = (writer: Writer, sinceMs: number) =>
  callsSince(writer, sinceMs).filter(({ error }) => error === undefined);

/** Waits for `WRITES` writes. @returns the longest wait for one, or Infinity beyond the limit */
async function longestWaitMs(writer: Writer, sinceMs: number, limitMs: number): Promise<number> {
  for (;;) {
    const times = [sinceMs, ...writesSince(writer, sinceMs).map(({ endMs }) => endMs)];
    if (times.length > WRITES) return Math.max(...times.slice(1).map((ms, at) => ms - times[at]));
    if (performance.now() - times.at(-1) > limitMs) return Number.POSITIVE_INFINITY;
    await sleep(100);
  }
}

async function expectAllWriting(writers: readonly Writer[]): Promise<void> {
  const sinceMs = performance.now();
  for (const writer of writers) {
    const waitMs = await longestWaitMs(writer, sinceMs, 120_000);
    expect(waitMs, `${writer.title}: ${writer.calls.at(-1)?.error}`).toBeLessThan(120_000);
  }
}

/** Checks one cell, from the moment at which the cluster has recovered. */
async function checkCell(writer: Writer, failure: string, failedMs: number) {
  const waitMs = await longestWaitMs(writer, performance.now(), RECOVERY_MS);
  const errors = callsSince(writer, failedMs).flatMap(({ error }) => error ?? []);
  const cell = writer.expected[failure];
  const what = `${writer.title}, ${failure}; last error: ${errors.at(-1)}`;
  if (SERVED.includes(cell)) expect.soft(waitMs, what).toBeLessThan(RECOVERY_MS);
  if (cell === "no error") expect.soft(errors.length, what).toBe(0);
  // A restart reaches every node, so there the worst case is certain.
  if (cell === "reopen" && failure.includes("restart"))
    expect.soft(waitMs, what).toBe(Number.POSITIVE_INFINITY);
  return { client: writer.title, cell, waitMs: Math.round(waitMs), errors: errors.length };
}

it("the table has every proxy file, and recommends only clients that always recover", () => {
  for (const file of readdirSync(path.join(ROOT, "examples/proxies")))
    expect(CLIENTS.map(({ proxy }) => proxy)).toContain(`examples/proxies/${file}`);
  for (const { expected, isRecommended } of CLIENTS)
    for (const cell of Object.values(expected))
      expect(isRecommended ? SERVED : [...SERVED, "stalls", "reopen"]).toContain(cell);
});

it.for(["examples/proxies/haproxy.cfg", "examples/proxies/sqlite-haproxy.cfg"])(
  "%s sets tcp-ut on each server, because HAProxy 2.6 does not inherit it",
  (file) => {
    const servers = readFileSync(path.join(ROOT, file), "utf8").match(/^ +server n\d .*/gm);
    expect(servers.filter((line) => !line.includes(" tcp-ut "))).toEqual([]);
  },
);

it.for(["graph", "sqlite"] as const)(
  "%s: each client recovers as the table says, and no write is lost or repeated",
  requires("nginx", "haproxy", "ip", "namespaces"),
  async (kind) => {
    const { args, environment, query, selectNames, sqlPort } = SERVERS[kind];
    await using lab = await NetworkLab.create(4);
    const { launcher, nodes } = await createNodes(
      IDS,
      { mode: "raft", voters: IDS },
      { lab, environment: { NORNICDB_CLUSTER_SECRET: "a-cluster-secret-for-the-client-tests" } },
    );
    onTestFinished(() => destroyNodes({ launcher, nodes }));
    const ports = await Promise.all(nodes.map(({ index }) => lab.forward(index, sqlPort)));
    const onLeader = async (sql: string) => query(ports[(await leaderOf(nodes)).index], sql);
    const start = ({ id, index }: RaftNode) => {
      const { wrapper, address } = lab.hosts[index];
      // PATH selects the installation's version of Node.js.
      return launcher.launch(id, {
        program,
        runtime: "node",
        args,
        wrapper,
        environment: environment(address),
      });
    };
    const restore = async () => {
      lab.healAll();
      await Promise.all(nodes.filter(({ server }) => server === undefined).map(start));
      for (const node of nodes)
        await until(`${node.id} is ready`, () => passes(node, "/readyz"), POLLS_MAX);
    };
    const inject: Record<string, (leader: RaftNode) => Promise<unknown>> = {
      "leader killed": (leader) => leader.kill(),
      async "rolling restart"() {
        for (const node of nodes) await node.kill("SIGTERM").then(restore);
      },
      "leader's machine lost"(leader) {
        lab.split(
          [leader.index],
          [...lab.hosts.keys()].filter((at) => at !== leader.index),
        );
        return leader.kill();
      },
      async "cluster restarted"() {
        await Promise.all(nodes.map((node) => node.kill()));
        // The outage must outlast the retries of the proxies.
        await sleep(5_000);
        await Promise.all(nodes.map(start));
      },
    };
    expect(FAILURES).toEqual(Object.keys(inject));

    await restore();
    await onLeader("CREATE TABLE people (name text)");
    const first = await leaderOf(nodes);
    const clients = CLIENTS.filter(({ server }) => server === kind);
    const writers = await startWriters(lab, clients, `${lab.hosts[first.index].address}:7687`);
    await expectAllWriting(writers);
    for (const failure of FAILURES) {
      const failedMs = performance.now();
      await inject[failure](await leaderOf(nodes));
      await leaderOf(nodes);
      const results = await Promise.all(
        writers.map((writer) => checkCell(writer, failure, failedMs)),
      );
      console.log(failure);
      console.table(results);
      await restore();
      for (const [at, { waitMs }] of results.entries())
        if (waitMs > RECOVERY_MS) writers[at].open();
      await expectAllWriting(writers);
    }

    const ended = writers.map((writer) => ({ ...writer, calls: [...writer.calls] }));
    const { rows } = await onLeader(selectNames);
    const copies = new Map<string, number>();
    for (const { name } of rows) copies.set(name, (copies.get(name) ?? 0) + 1);
    for (const { title, calls, mayRepeat } of ended) {
      const lost = calls.filter(({ name, error }) => error === undefined && !copies.has(name));
      const repeated = calls.filter(({ name }) => !mayRepeat && copies.get(name) > 1);
      expect.soft({ lost, repeated }, title).toEqual({ lost: [], repeated: [] });
    }
    console.log(`${rows.length} writes are stored`);
  },
);
