import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import pg from "pg";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { startServingNode, testDirectory } from "../../harness/access.ts";
import { healthOf, httpRequest } from "../../harness/http-request.ts";
import { RaftCluster } from "../../harness/raft-cluster.ts";
import { until } from "../../harness/until.ts";

type Run = (text: string) => Promise<unknown[]>;

/** `run` returns the first column of each row; `closed` resolves to the SQLSTATE that ended the connection. */
async function connect(url: string): Promise<{ run: Run; closed: Promise<unknown> }> {
  const client = new pg.Client(url);
  const closed = new Promise((resolve) =>
    client.on("error", (error) => resolve((error as pg.DatabaseError).code)),
  );
  await client.connect();
  onTestFinished(() => client.end());
  const run: Run = async (text) =>
    (await client.query({ text, rowMode: "array" })).rows.map(([first]) => first);
  return { run, closed };
}

const failsWith = (statement: Promise<unknown>, code: string): Promise<void> =>
  expect(statement).rejects.toMatchObject({ code });

describe("on three nodes", () => {
  const IDS = ["n1", "n2", "n3"];
  const folder = mkdtempSync(path.join(tmpdir(), "sql-locks-"));
  let cluster: RaftCluster;

  beforeAll(async () => {
    const sql = { NORNICDB_SQL_ENABLED: "true", NORNICDB_SQL_ADDR: "127.0.0.1:0" };
    cluster = await RaftCluster.make(folder, IDS, sql);
    await Promise.all(IDS.map((id) => cluster.start(id, IDS)));
  });
  afterAll(async () => {
    await cluster.close();
    rmSync(folder, { recursive: true });
  });

  async function session(id: string) {
    const address = /postgresql:\/\/(127\.0\.0\.1:\d+)/.exec(cluster.node(id).log())?.[1];
    const connection = await connect(`postgresql://me@${address}/graph`);
    await connection.run("set default_transaction_read_only = off");
    return connection;
  }

  async function leaderAndFollower(): Promise<readonly [Run, Run]> {
    const ids = [await cluster.leader(), await cluster.follower()];
    return (await Promise.all(ids.map(async (id) => (await session(id)).run))) as [Run, Run];
  }

  const moveLeader = (target: string): Promise<unknown> =>
    until(`${target} is the leader`, async () => {
      const leader = await cluster.leader();
      if (leader === target) return true;
      await httpRequest(`${cluster.node(leader).url}/admin/cluster/transfer-leadership`, "POST", {
        target,
      });
      return false;
    });

  it("FOR UPDATE excludes another node, until COMMIT or ROLLBACK is acknowledged", async () => {
    const [leader, follower] = await leaderAndFollower();
    await leader("create table jobs (id int primary key)");
    await leader("insert into jobs values (1), (2)");
    const next = "select id from jobs order by id limit 1 for update";
    for (const end of ["commit", "rollback"]) {
      await follower("begin");
      expect(await follower(next)).toEqual([1]);
      expect(await leader(`${next} skip locked`)).toEqual([2]);
      await failsWith(leader(`${next} nowait`), "55P03");
      await follower(end);
      expect(await leader(`${next} nowait`)).toEqual([1]);
    }
  });

  it("a write through a follower sees what the leader has acknowledged", async () => {
    const [leader, follower] = await leaderAndFollower();
    await leader("create table parent (id int primary key, n int)");
    await follower("create table child (id int references parent)");
    for (let id = 0; id < 20; id += 2) {
      await leader(`insert into parent values (${id})`);
      expect(await follower(`update parent set n = 1 where id = ${id} returning id`)).toEqual([id]);
      await leader(`insert into parent values (${id + 1})`);
      await follower(`insert into child values (${id + 1})`);
    }
  });

  it("SERIALIZABLE prevents write skew between two nodes", async () => {
    const both = await leaderAndFollower();
    await both[0]("create table duty (id int primary key, n int)");
    await both[0]("insert into duty values (0, 1), (1, 1)");
    for (const [id, run] of both.entries()) {
      await run("begin isolation level serializable");
      expect(await run("select sum(n)::int from duty")).toEqual([2]);
      await run(`update duty set n = 0 where id = ${id}`);
    }
    await both[0]("commit");
    await failsWith(both[1]("commit"), "40001");
  });

  it("setval and a change of leader end the sequence blocks of all nodes", async () => {
    const [leader, follower] = await leaderAndFollower();
    await leader("create table ids (id serial primary key)");
    const insert = async (run: Run) =>
      (await run("insert into ids default values returning id"))[0] as number;
    expect(await insert(follower)).toBe(1);
    await leader("insert into ids select generate_series(2, 200)");
    await leader("select setval('ids_id_seq', 200)");
    expect(await insert(leader)).toBe(201);
    const last = await insert(follower);
    expect(last).toBeGreaterThan(201);
    await moveLeader(await cluster.follower());
    expect(await insert(leader)).toBeGreaterThan(last);
  });

  it("a frozen leader that wakes after an election returns no stale row", async () => {
    const id = await cluster.leader();
    const [old, other] = [await session(id), await session(await cluster.follower())];
    await old.run("create table setting (id int primary key, n int)");
    await old.run("insert into setting values (1, 0)");
    const { process } = cluster.node(id);
    process.kill("SIGSTOP");
    try {
      const others = cluster.running().filter((one) => one !== id);
      await until("the others follow a new leader", async () => {
        const all = await Promise.all(others.map((one) => healthOf(cluster.node(one).url)));
        return all.every(({ leader_id }) => others.includes(leader_id));
      });
      await other.run("update setting set n = 1");
      // The query waits in the socket, so the old leader reads it before it hears of its successor.
      const read = old.run("select n from setting where id = 1");
      process.kill("SIGCONT");
      expect(await read).toEqual([1]);
    } finally {
      process.kill("SIGCONT");
    }
  });

  it("a change of leader fails lock holders, but not a transaction that has only read", async () => {
    const id = await cluster.leader();
    const [reader, writer, holder] = [await session(id), await session(id), await session(id)];
    await writer.run("create table rooms (id int primary key)");
    await writer.run("create table guests (id int)");
    await writer.run("insert into rooms values (1)");
    await holder.run("select pg_advisory_lock(7)");
    for (const { run } of [reader, writer]) await run("begin");
    await reader.run("select id from rooms");
    await writer.run("select id from rooms for update");
    await moveLeader(await cluster.follower());
    expect(await holder.closed).toBe("57P01");
    await failsWith(writer.run("commit"), "40001");
    expect(await reader.run("select id from rooms union all select id from guests")).toEqual([1]);
    await reader.run("commit");
  });
});

it("users see and signal only their own sessions, and may take advisory locks without write access", async () => {
  const file = path.join(testDirectory(), "tokens");
  const token = (role: string): string => `token-of-${role}-0123456789`;
  const roles = ["read", "write", "admin"];
  writeFileSync(file, roles.map((role) => `${role} ${role} ${token(role)}\n`).join(""));
  const node = await startServingNode({ NORNICDB_AUTH_TOKENS_FILE: file });
  const as = (role: string) => connect(node.sql.replace("//", `//${role}:${token(role)}@`));
  const [reader, writer, admin] = [await as("read"), await as("write"), await as("admin")];

  expect(await reader.run("select pg_try_advisory_lock(1)")).toEqual([true]);
  expect(await writer.run("select pg_try_advisory_lock(1)")).toEqual([false]);
  await failsWith(reader.run("select pg_notify('a', 'b')"), "42501");

  const users = "select usename from pg_stat_activity order by 1";
  expect(await reader.run(users)).toEqual(["read"]);
  expect(await admin.run(users)).toEqual(["admin", "read", "write"]);
  const terminate = `select pg_terminate_backend(${await reader.run("select pg_backend_pid()")})`;
  await failsWith(writer.run(terminate), "42501");
  expect(await admin.run(terminate)).toEqual([true]);
  expect(await reader.closed).toBe("57P01");
  expect(await writer.run("select pg_try_advisory_lock(1)")).toEqual([true]);
});
