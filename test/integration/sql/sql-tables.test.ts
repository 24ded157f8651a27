import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import pg from "pg";
import { afterAll, beforeAll, expect, it } from "vitest";
import { NORNICCTL, type Nornicd, startNornicd } from "../../harness/nornicd.ts";
import { RaftCluster } from "../../harness/raft-cluster.ts";
import { untilOk } from "../../harness/readiness.ts";
import { until, untilSucceeds } from "../../harness/until.ts";
import { pace } from "../../harness/workloads/pace.ts";
import { repeated } from "../../support/lane-sampling.ts";

const run = promisify(execFile);
const folder = mkdtempSync(path.join(tmpdir(), "sql-tables-"));
const SQL = { NORNICDB_SQL_ENABLED: "true", NORNICDB_SQL_ADDR: "127.0.0.1:0" };
const IDS = ["n1", "n2", "n3"];
const ACCOUNTS = 5;

let cluster: RaftCluster;
beforeAll(async () => {
  cluster = await RaftCluster.make(path.join(folder, "cluster"), IDS, SQL);
  await Promise.all(IDS.map((id) => cluster.start(id, IDS)));
});
afterAll(async () => {
  await cluster.close();
  rmSync(folder, { recursive: true });
});

async function connected(node: Nornicd): Promise<pg.Client> {
  const port = Number(/postgresql:\/\/127\.0\.0\.1:(\d+)/.exec(node.log())?.[1]);
  const client = new pg.Client({ host: "127.0.0.1", port, user: "me", database: "graph" });
  // Killing the node closes the connection; the next statement reports the error.
  client.on("error", () => {});
  await client.connect();
  return client;
}

const leading = async () => connected(cluster.node(await cluster.leader()));

const one = async (client: pg.Client, text: string) =>
  Object.values((await client.query(text)).rows[0] as Record<string, unknown>)[0];

/** A client that transfers money between accounts until stopped, across leader changes. */
class TransferClient {
  readonly #id: number;
  acknowledged = 0;
  unknown = 0;
  #client: pg.Client | undefined;

  constructor(id: number) {
    this.#id = id;
  }

  async move(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      let isCommitting = false;
      try {
        this.#client ??= await leading();
        const from = 1 + ((this.#id + this.acknowledged) % ACCOUNTS);
        const to = 1 + (from % ACCOUNTS);
        await this.#client.query("BEGIN");
        const take = "UPDATE accounts SET balance = balance - 1 WHERE id = $1";
        await this.#client.query(take, [from]);
        await this.#client.query("UPDATE accounts SET balance = balance + 1 WHERE id = $1", [to]);
        await this.#client.query("UPDATE moves SET n = n + 1 WHERE mover = $1", [this.#id]);
        isCommitting = true;
        await this.#client.query("COMMIT");
        this.acknowledged += 1;
        await pace();
      } catch (error) {
        // These codes guarantee that the transaction was not applied.
        const isRefused = ["40001", "40P01", "25006"].includes(
          `${(error as { code?: string }).code}`,
        );
        if (isCommitting && !isRefused) this.unknown += 1;
        await this.#client?.end().catch(() => {});
        this.#client = undefined;
      }
    }
    await this.#client?.end();
  }
}

it("SQ-12 SQ-14 SQ-15 transfers stay atomic while leaders are killed, and survive a backup and restore", async () => {
  const setup = await leading();
  await setup.query("CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL)");
  await setup.query("CREATE TABLE moves (mover int PRIMARY KEY, n int NOT NULL DEFAULT 0)");
  await setup.query(`INSERT INTO accounts SELECT n, 100 FROM generate_series(1, ${ACCOUNTS}) n`);
  const transferClients = [1, 2, 3].map((id) => new TransferClient(id));
  for (const id of [1, 2, 3]) await setup.query("INSERT INTO moves (mover) VALUES ($1)", [id]);
  await setup.end();

  let isOver = false;
  const moving = Promise.all(transferClients.map((mover) => mover.move(() => isOver)));
  const moved = () => transferClients.reduce((sum, { acknowledged }) => sum + acknowledged, 0);
  for (let kill = 1; kill <= repeated(1, 2); kill += 1) {
    const before = moved();
    await until("money moves", async () => moved() >= before + 20);
    const leader = await cluster.leader();
    await cluster.kill(leader, "SIGKILL");
    await cluster.start(leader, IDS);
  }
  const before = moved();
  await until("money moves again", async () => moved() >= before + 20);
  isOver = true;
  await moving;

  const client = await leading();
  expect(await one(client, "SELECT sum(balance)::int FROM accounts")).toBe(ACCOUNTS * 100);
  for (const [at, { acknowledged, unknown }] of transferClients.entries()) {
    const counted = await one(client, `SELECT n FROM moves WHERE mover = ${at + 1}`);
    expect(counted).toBeGreaterThanOrEqual(acknowledged);
    expect(counted).toBeLessThanOrEqual(acknowledged + unknown);
  }
  const balances = (await client.query("SELECT * FROM accounts ORDER BY id")).rows;
  await client.end();

  const { url } = cluster.node(await cluster.leader());
  const ctl = (...args: readonly string[]) => run(process.execPath, [NORNICCTL, ...args]);
  for (const id of IDS) await untilOk(`${cluster.node(id).url}/readyz`);
  const { stdout: compared } = await ctl("--endpoint", url, "verify");
  expect(compared).toContain("replicas: equal");
  expect(compared).toMatch(/^equal at /);
  const file = path.join(folder, "copy");
  await ctl("--endpoint", url, "snapshot", "save", file);
  const dataDir = path.join(folder, "restored");
  await ctl("snapshot", "restore", file, "--data-dir", dataDir);
  const restored = await startNornicd({
    dataDir,
    environment: SQL,
  });
  const other = await connected(restored);
  expect((await other.query("SELECT * FROM accounts ORDER BY id")).rows).toEqual(balances);
  await other.query("INSERT INTO accounts VALUES (99, 0)");
  await other.end();
  await restored.kill("SIGTERM");
});

it("SQ-12 loses no increment of one row by clients on all nodes", async () => {
  const setup = await leading();
  await setup.query("CREATE TABLE counter (id int PRIMARY KEY, n int NOT NULL)");
  await setup.query("INSERT INTO counter VALUES (1, 0)");
  const clients = await Promise.all(IDS.map((id) => connected(cluster.node(id))));
  await Promise.all(
    clients.map(async (client) => {
      await client.query("SET default_transaction_read_only = off");
      await untilSucceeds(
        "the row is here",
        async () => (await client.query("SELECT n FROM counter")).rowCount === 1,
      );
      for (let time = 0; time < 10; time += 1)
        await client.query("UPDATE counter SET n = n + 1 WHERE id = 1");
    }),
  );
  expect(await one(setup, "SELECT n FROM counter")).toBe(30);
  await Promise.all([setup, ...clients].map((client) => client.end()));
});

it("SQ-13 does not delete a row while another client inserts a reference to it", async () => {
  const setup = await leading();
  await setup.query("CREATE TABLE owners (id int PRIMARY KEY)");
  await setup.query("CREATE TABLE things (owner int REFERENCES owners)");
  const [one, other] = await Promise.all([leading(), leading()]);
  const codes = new Set<string>();
  const code = (error: { code: string }) => void codes.add(error.code);
  for (let id = 0; id < 15; id += 1) {
    await setup.query("INSERT INTO owners VALUES ($1)", [id]);
    await Promise.all([
      one.query("INSERT INTO things VALUES ($1)", [id]).catch(code),
      other.query("DELETE FROM owners WHERE id = $1", [id]).catch(code),
    ]);
  }
  const lost = "SELECT count(*)::int AS n FROM things WHERE owner NOT IN (SELECT id FROM owners)";
  expect((await setup.query(lost)).rows).toEqual([{ n: 0 }]);
  expect([...codes]).toEqual(["23503"]);
  await Promise.all([setup, one, other].map((client) => client.end()));
});

it("SQ-13 exactly one of several concurrent inserts of the same key succeeds", async () => {
  const setup = await leading();
  await setup.query("CREATE TABLE names (id int, name text UNIQUE)");
  const clients = await Promise.all([1, 2, 3, 4].map(leading));
  const insert = "INSERT INTO names VALUES ($1, 'one')";
  const outcomes = await Promise.allSettled(
    clients.map((client, at) => client.query(insert, [at])),
  );
  const refused = outcomes.flatMap((one) => (one.status === "rejected" ? [one.reason.code] : []));
  expect(refused).toEqual(["23505", "23505", "23505"]);
  expect(await one(setup, "SELECT count(*)::int FROM names")).toBe(1);
  await Promise.all([setup, ...clients].map((client) => client.end()));
});
