/** What libSQL clients can rely on when each request may reach another node. */

import { expect } from "vitest";
import { scaled } from "../../support/lane-sampling.ts";
import { execute, pipeline } from "../../support/sqlite/hrana.ts";
import { roundRobin } from "../../support/sqlite/round-robin.ts";
import type { Cluster } from "../harness/cluster.ts";
import type { Guarantee, Setup } from "../harness/guarantee.ts";
import type { TestNode } from "../harness/node.ts";

export const WITH_HRANA: Setup = { settings: { NORNICDB_HRANA_ADDR: "127.0.0.1:0" } };

const urlOf = ({ handle }: TestNode): string => handle.hranaUrl;
const clientOf = ({ members }: Cluster, headers = {}) =>
  roundRobin(() => members.map(urlOf), headers);
const insert = (key: string): string => `INSERT INTO items VALUES ('${key}', '1')`;
const statusOf = async (node: TestNode, path: string) => (await fetch(urlOf(node) + path)).status;

/** Sends statements on a stream. `outcomes` has the error code, the first value or "ok" of each. */
async function send(node: TestNode | string, baton: string | null, ...statements: string[]) {
  const requests = statements.map((sql) => execute(sql));
  const reply = await pipeline(typeof node === "string" ? node : urlOf(node), { baton, requests });
  expect(reply).toMatchObject({ status: 200 });
  const outcomes = reply.results.map(
    ({ error, response }) => error?.code ?? response.result.rows[0]?.[0].value ?? "ok",
  );
  return { baton: reply.baton as string, outcomes };
}

const cases: readonly Omit<Guarantee, "setup">[] = [
  {
    title: "any member continues a transaction, and a stream's pragmas and counters",
    async run(cluster) {
      const { leader, follower, model } = cluster;
      const client = clientOf(cluster);
      for (const end of ["rollback", "commit"] as const) {
        const tx = await client.transaction("write");
        for (const key of "abc") await tx.execute(insert(key));
        await tx[end]();
      }
      const first = await send(
        leader,
        null,
        "PRAGMA foreign_keys = OFF",
        `${insert("d")} RETURNING rowid`,
      );
      const second = await send(
        follower,
        first.baton,
        "PRAGMA foreign_keys",
        "SELECT last_insert_rowid()",
      );
      expect(second.outcomes).toEqual(["0", first.outcomes[1]]);
      for (const key of "abcd") model[key] = "1";
    },
  },
  {
    title: "a client reads its own writes through any member",
    async run(cluster) {
      for (let round = 0; round < 20; round += 1) {
        await cluster.put(cluster.leader, "own");
        expect(await cluster.follower.read()).toEqual(cluster.model);
      }
    },
  },
  {
    title: "concurrent batches that read and then write all succeed, in a serial order",
    async run(cluster) {
      const client = clientOf(cluster);
      const numbers = Array.from({ length: scaled(24, 300) }, (_, n) => n);
      await client.execute("CREATE TABLE serial (v)");
      const batch = ["SELECT count(*) FROM serial", "INSERT INTO serial VALUES (1)"];
      const results = await Promise.all(numbers.map(() => client.batch(batch)));
      expect(results.map(([{ rows }]) => rows[0][0]).sort((a, b) => a - b)).toEqual(numbers);
      await Promise.all(
        [...numbers, ...numbers, ...numbers].map(() =>
          client.batch(["SELECT 1", "SELECT 2"], "read"),
        ),
      );
    },
  },
  {
    title: "a repeated batch, script or COMMIT is applied once, and succeeds",
    async run(cluster) {
      const batches = clientOf(cluster, { "idempotency-key": "batch" });
      const scripts = clientOf(cluster, { "idempotency-key": "script" });
      const { baton } = await send(cluster.follower, null, "BEGIN", insert("e"));
      for (const node of [...cluster.members, cluster.leader]) {
        expect((await send(node, baton, "COMMIT")).outcomes).toEqual(["ok"]);
        await batches.batch([insert("f"), insert("g")]);
        await scripts.executeMultiple(
          `${insert("h")}; BEGIN; ${insert("i")}; COMMIT; SAVEPOINT s; ${insert("j")}; RELEASE s; ${insert("n")}`,
        );
      }
      for (const key of "efghijn") cluster.model[key] = "1";
    },
  },
  {
    title: "a rebuild keeps the children across members and a restart, and nothing cascades",
    async run(cluster) {
      const client = clientOf(cluster);
      const children = async () => (await client.execute("SELECT p FROM c")).rows;
      await client.executeMultiple(`CREATE TABLE p (id INTEGER PRIMARY KEY, v);
        CREATE TABLE c (p REFERENCES p ON DELETE CASCADE ON UPDATE CASCADE);
        CREATE TABLE log (v); CREATE TRIGGER purge AFTER INSERT ON log BEGIN DELETE FROM p; END;
        INSERT INTO p VALUES (1, 0); INSERT INTO c VALUES (1)`);
      await client.execute("PRAGMA foreign_keys=OFF");
      for (const sql of [
        "DELETE FROM p",
        "UPDATE p SET v = 1, id = 2",
        "INSERT INTO log VALUES (1)",
      ])
        for (const _ of cluster.members)
          await expect(client.execute(sql)).rejects.toThrow("would cascade");
      await expect(
        client.batch([
          "DROP TRIGGER purge",
          "CREATE TEMP TRIGGER t AFTER INSERT ON log BEGIN DELETE FROM p; END",
          "INSERT INTO log VALUES (1)",
        ]),
      ).rejects.toThrow("would cascade");
      await client.batch(["UPDATE p SET v = 1 WHERE id = 1", "DROP TRIGGER purge"]);
      await client.execute("CREATE TABLE n (id INTEGER PRIMARY KEY, v DEFAULT 1)");
      await client.execute("INSERT INTO n SELECT * FROM p");
      await cluster.stop();
      await cluster.start();
      for (const sql of ["DROP TABLE p", "ALTER TABLE n RENAME TO p", "PRAGMA foreign_keys=ON"])
        await client.execute(sql);
      await client.executeMultiple(`PRAGMA foreign_keys=OFF;
        CREATE TABLE n (id INTEGER PRIMARY KEY); INSERT INTO n SELECT id FROM p`);
      await client.migrate([]);
      await client.executeMultiple(
        "DROP TABLE p; ALTER TABLE n RENAME TO p; PRAGMA foreign_keys=ON",
      );
      expect(await children()).toEqual([{ p: 1 }]);
      for (const _ of cluster.members) await client.execute("DELETE FROM p");
      expect(await children()).toEqual([]);
    },
  },
  {
    title: "a planned stop lets a transaction finish, and ROLLBACK ends one that it has lost",
    async run(cluster) {
      const { leader, follower } = cluster;
      const url = urlOf(follower);
      const other = urlOf(leader);
      const idle = await send(url, null, "BEGIN");
      const { baton } = await send(url, null, "BEGIN", insert("k"));
      const stopped = follower.stop();
      expect((await fetch(`${url}/health`)).status).toBe(503);
      expect((await send(other, baton, "COMMIT")).outcomes).toEqual(["ok"]);
      await stopped;
      if (leader === follower) await cluster.start();
      const lost = await send(leader, idle.baton, insert("lost"));
      await cluster.start();
      const ended = await send(follower, lost.baton, insert("lost"), "ROLLBACK", insert("l"));
      expect([...lost.outcomes, ...ended.outcomes]).toEqual([
        "STREAM_EXPIRED",
        "STREAM_EXPIRED",
        "ok",
        "ok",
      ]);
      for (const key of "kl") cluster.model[key] = "1";
    },
  },
  {
    title: "both listeners answer every probe alike, and a member that is cut off is not healthy",
    modes: ["ha_standby", "raft"],
    async run({ members, follower }) {
      for (const node of members)
        for (const path of ["/health", "/readyz?verbose", "/leader", "/replica", "/read-only"])
          expect(await statusOf(node, path), path).toBe(await node.httpStatus(path));
      follower.network.cut();
      await expect.poll(() => follower.httpStatus("/readyz")).toBe(503);
      expect(await statusOf(follower, "/health")).toBe(503);
      await expect.poll(() => statusOf(follower, "/read-only")).toBe(503);
    },
  },
  {
    title: "a member that is starting or has no leader makes a proxy repeat the request",
    modes: ["ha_standby", "raft"],
    async run({ follower }) {
      const url = urlOf(follower);
      const post = (sql: string, headers = {}) =>
        pipeline(url, { requests: [execute(sql)] }, headers);
      const proxied = { "idempotency-key": "repeated" };
      await follower.stop();
      follower.network.cut();
      follower.lines.length = 0;
      const started = follower.start({ NORNICDB_HRANA_ADDR: new URL(url).host });
      await expect.poll(() => follower.logged("hrana_listening")).toHaveLength(1);
      const replies = [post(insert("m"), proxied)];
      await started;
      replies.push(post(insert("m"), proxied), post(insert("m")));
      expect((await Promise.all(replies)).map(({ status }) => status)).toEqual([503, 503, 200]);
    },
  },
];

export const balancer: readonly Guarantee[] = cases.map((one) => ({ ...one, setup: WITH_HRANA }));
