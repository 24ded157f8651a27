import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import pg from "pg";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { Nornicd } from "../../harness/nornicd.ts";
import { RaftCluster } from "../../harness/raft-cluster.ts";
import { until } from "../../harness/until.ts";

const folder = mkdtempSync(path.join(tmpdir(), "sql-notices-"));
const SQL = { NORNICDB_SQL_ENABLED: "true", NORNICDB_SQL_ADDR: "127.0.0.1:0" };
const IDS = ["n1", "n2", "n3"];

let cluster: RaftCluster;
beforeAll(async () => {
  cluster = await RaftCluster.make(path.join(folder, "cluster"), IDS, SQL);
  await Promise.all(IDS.map((id) => cluster.start(id, IDS)));
});
afterAll(async () => {
  await cluster.close();
  rmSync(folder, { recursive: true });
});

/** Connects a client that records the notifications it receives. */
async function connected(node: Nornicd) {
  const port = Number(/postgresql:\/\/127\.0\.0\.1:(\d+)/.exec(node.log())?.[1]);
  const client = new pg.Client({ host: "127.0.0.1", port, user: "me", database: "graph" });
  const heard: string[] = [];
  const senders = new Set<number>();
  client.on("notification", ({ payload, processId }) => {
    heard.push(`${payload}`);
    senders.add(processId);
  });
  client.on("error", () => {});
  await client.connect();
  const { processID } = client as unknown as { readonly processID: number };
  return { client, heard, senders, processID };
}

it("PW-24 a NOTIFY on one node reaches listeners on all nodes, also after a leader change", async () => {
  const leader = await cluster.leader();
  const clients = new Map(
    await Promise.all(IDS.map(async (id) => [id, await connected(cluster.node(id))] as const)),
  );
  const all = [...clients.values()];
  for (const { client } of all) await client.query("LISTEN jobs");
  for (const [id, { client }] of clients) await client.query(`NOTIFY jobs, '${id}'`);
  await until("all have heard all", async () => all.every(({ heard }) => heard.length === 3));
  for (const { heard, senders } of all) {
    expect(heard).toEqual(IDS);
    expect([...senders]).toEqual(all.map(({ processID }) => processID));
  }

  await cluster.kill(leader, "SIGKILL");
  const next = await cluster.leader();
  const left = IDS.filter((id) => id !== leader).map((id) => clients.get(id) as (typeof all)[0]);
  await clients.get(next)?.client.query("SELECT pg_notify('jobs', 'after')");
  await until("those who are left hear it", async () =>
    left.every(({ heard }) => heard.at(-1) === "after"),
  );
  for (const { client } of left) await client.end();
});
