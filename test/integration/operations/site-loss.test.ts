/** The loss of the site that votes, its failover and its return, with SQLite over real sockets. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import { GatedNetwork } from "../../../cmd/testing/gated-network.ts";
import { loopbackAddresses, nodeEnvironment } from "../../../cmd/testing/launcher/index.ts";
import type { RaftReplicator } from "../../../pkg/api/index.ts";
import type { SqliteDatabase } from "../../../pkg/api/sqlite.ts";
import { sqliteFile } from "../../../pkg/data-dir/layout.ts";
import type { Network, Stream } from "../../../pkg/runtime/index.ts";
import { scriptOf } from "../../guarantees/cases/salvage.ts";
import { sqlite } from "../../guarantees/drivers/sqlite.ts";
import { TestNode } from "../../guarantees/harness/node.ts";
import { repetition } from "../../support/lane-sampling.ts";
import { run } from "../../support/nornicctl.ts";

const SCHEMA = `
  CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INTEGER);
  INSERT INTO accounts VALUES (0, 900), (1, 900), (2, 900);
  CREATE TABLE transfers (seq INTEGER PRIMARY KEY, id INTEGER, amount INTEGER);
  CREATE TRIGGER transfer AFTER INSERT ON transfers BEGIN
    UPDATE accounts SET balance = balance - new.amount WHERE id = new.id % 3;
    UPDATE accounts SET balance = balance + new.amount WHERE id = (new.id + 1) % 3;
  END`;
const TRANSFER =
  "INSERT INTO transfers (id, amount) SELECT ?, balance / 3 FROM accounts WHERE id = ? RETURNING *";

const dbOf = ({ handle }: TestNode): SqliteDatabase => handle as SqliteDatabase;
const stop = (nodes: readonly TestNode[]) => Promise.all(nodes.map((node) => node.stop()));

async function doctor(node: TestNode, ...args: string[]): Promise<string> {
  const endpoint = node.isRunning ? ["--endpoint", node.replicator.adminUrl() as string] : [];
  const env = { ...node.env, NORNICDB_HTTP_ADDR: "127.0.0.1:0", NORNICDB_BOLT_ENABLED: "false" };
  const { exit, out, err } = await run(["doctor", ...args, ...endpoint], env);
  return `exit ${exit}\n${err}${out}`;
}

/** Starts the sites eu, us and ap. `link` carries the connections between eu and the others. */
async function deploy(mode: "raft" | "multi_region", sizes: readonly number[], hasBackup = false) {
  const sites = ["eu", "us", "ap"].slice(0, sizes.length);
  const regions = Object.fromEntries(
    sites.map((site, at) => [site, [1, 2, 3].slice(0, sizes[at]).map((n) => site + n)]),
  );
  const addresses = await loopbackAddresses(Object.values(regions).flat());
  const addressOf = (id: string): string => addresses.get(id) as string;
  const home = mkdtempSync(path.join(tmpdir(), "site-loss-"));
  const topology = {
    mode,
    regions,
    voters: regions.eu,
    primaryRegion: "eu",
  } as const;
  const learner = {
    NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "false",
    NORNICDB_CLUSTER_RAFT_LEARNER: "true",
    NORNICDB_CLUSTER_RAFT_JOIN: addressOf("eu1"),
  };
  const nodes = [...addresses.keys()].map(
    (id) =>
      new TestNode(sqlite, {
        ...nodeEnvironment(topology, id, path.join(home, id), addressOf),
        ...(mode === "raft" && !regions.eu.includes(id) && learner),
        ...(hasBackup && { NORNICDB_BACKUP_URL: `file://${home}/backup` }),
        NORNICDB_CLUSTER_THREADS: "single",
        NORNICDB_ADMIN_ADDR: "127.0.0.1:0",
      }),
  );
  onTestFinished(async () => {
    await stop(nodes);
    rmSync(home, { recursive: true });
  });
  const link = new GatedNetwork();
  let unanswered: Stream[] | undefined;
  // `doctor` does not dial through `link`, so eu answers no new connection while it runs.
  const failOver = async (node: TestNode): Promise<string> => {
    unanswered = [];
    const output = await doctor(node, "--lost", "eu", "--yes");
    for (const stream of unanswered) stream.destroy();
    unanswered = undefined;
    return output;
  };
  const networkOf = ({ id, network }: TestNode): Network => ({
    listen: (address, options, accept) =>
      network.listen(address, options, (stream) =>
        unanswered && regions.eu.includes(id) ? unanswered.push(stream) : accept(stream),
      ),
    connect(address, options) {
      const isToEu = regions.eu.some((one) => addressOf(one).endsWith(`:${address.port}`));
      return (isToEu === regions.eu.includes(id) ? network : link).connect(address, options);
    },
  });
  const start = (some: readonly TestNode[]) =>
    Promise.all(
      some.map((node) =>
        node.open(
          { env: node.env },
          { logger: node.logger, network: networkOf(node), migrations: [SCHEMA] },
        ),
      ),
    );
  if (mode === "raft" && sizes[0] === 1) {
    // RA-63: a single voter adds learners only after a restart without `bootstrap`.
    const founder = nodes.slice(0, 1);
    await start(founder);
    await ready(founder);
    await stop(founder);
    for (const { env } of founder) Object.assign(env, { NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "false" });
  }
  await start(nodes);
  await ready(nodes);
  return {
    nodes,
    link,
    start,
    failOver,
    old: nodes.slice(0, sizes[0]),
    survivors: nodes.slice(sizes[0]),
  };
}

function ready(nodes: readonly TestNode[]): Promise<unknown> {
  return Promise.all(nodes.map(({ handle }) => handle.ready({ timeoutMs: 60_000 })));
}

/** The clients' journal: the result of each id, or undefined if its call failed. */
class Journal {
  readonly results: unknown[] = [];

  async transfer(node: TestNode, id = this.results.push(undefined) - 1): Promise<void> {
    const { rows } = await dbOf(node).execute(TRANSFER, [id, id % 3], { requestId: `id-${id}` });
    this.results[id] ??= rows[0];
  }

  /** Writes through each node until the result is called, which returns the errors. */
  load(nodes: readonly TestNode[]): () => Promise<unknown[]> {
    const errors: unknown[] = [];
    let isRunning = true;
    const clients = nodes.map(async (node) => {
      for (; isRunning; await sleep(25))
        await this.transfer(node).catch((error) => errors.push(error));
    });
    const end = (): Promise<unknown[]> => {
      isRunning = false;
      return Promise.all(clients).then(() => errors);
    };
    onTestFinished(() => void end());
    return end;
  }

  /** Returns the acknowledged ids that a node lacks, and forgets their results. */
  async takeMissing(node: TestNode): Promise<number[]> {
    const kept = (await dbOf(node).query("SELECT id FROM transfers")).map(({ id }) => id);
    const missing = [...this.results.keys()].filter((id) => this.results[id] && !kept.includes(id));
    for (const id of missing) this.results[id] = undefined;
    return missing;
  }

  /** Retries every id. Plain SQLite must then reproduce each result, and each replica's content. */
  async verify(nodes: readonly TestNode[]): Promise<void> {
    const ids = [...this.results.keys()];
    await Promise.all(ids.map((id) => this.transfer(nodes[id % nodes.length], id)));
    const order = await dbOf(nodes[0]).query<{ id: number }>("SELECT id FROM transfers");
    expect(order.map(({ id }) => id).sort((a, b) => a - b)).toEqual(ids);
    const plain = new Database(":memory:").exec(SCHEMA);
    for (const { id } of order)
      expect(this.results[id]).toEqual(plain.prepare(TRANSFER).get(id, id % 3));
    for (const sql of ["SELECT * FROM accounts", "SELECT * FROM transfers"])
      for (const node of nodes)
        expect(await dbOf(node).query(sql)).toEqual(plain.prepare(sql).all());
    plain.close();
  }
}

async function setAsideIds(node: TestNode): Promise<unknown[]> {
  return (await node.setAside()).flatMap(({ paths: [dataDir] }) => {
    const file = new Database(sqliteFile({ dataDir }));
    const ids = file.prepare("SELECT id FROM transfers").pluck().all();
    file.close();
    return ids;
  });
}

async function salvageScript(node: TestNode): Promise<string> {
  const files = await (node.replicator as RaftReplicator).listSalvage();
  expect(files).toMatchObject([{ pending: true }]);
  expect(await doctor(node)).toContain("review nornicctl salvage script ID");
  return scriptOf(node, files[0].id);
}

async function votersOf({ id, handle }: TestNode): Promise<string[]> {
  const { peers } = await handle.health();
  return [id, ...peers.filter(({ role }) => role !== "learner").map((peer) => peer.id)].sort();
}

async function loseAndReturn(
  sizes: readonly number[],
  fate: string,
  isLossy: boolean,
): Promise<void> {
  const { nodes, old, survivors, link, start, failOver } = await deploy("multi_region", sizes);
  const [us1] = survivors;
  const journal = new Journal();
  let endLoad = journal.load(old);
  for (const node of survivors) await journal.transfer(node);
  // The command then runs on a node that lacks writes of the other survivors.
  if (survivors.length > 1) await us1.stop();
  if (!isLossy) await endLoad();
  await journal.transfer(survivors.at(-1));
  await dbOf(survivors.at(-1)).query("SELECT 1");
  link.cut();
  if (isLossy) for (const node of old) await journal.transfer(node);
  await endLoad();
  // Without its connections a leader cannot hand over, so the stop leaves the logs as a crash does.
  for (const { network } of fate === "running" ? [] : old) network.cut();
  if (fate !== "running") await stop(old);
  if (fate === "empty") for (const { dataDir } of old) rmSync(dataDir, { recursive: true });

  await us1.stop();
  expect(await failOver(us1)).toMatch(/^exit 0\n.*first contact/s);
  await start([us1]);
  await expect.poll(() => votersOf(us1)).toEqual(["us1", "us2", "us3"].slice(0, sizes[1]));
  await ready(survivors);
  const missing = await journal.takeMissing(us1);
  expect(missing.length > 0).toBe(isLossy);

  endLoad = journal.load(survivors);
  for (const { network } of old) network.heal();
  link.heal();
  if (fate !== "running") await start(old);
  if (isLossy && fate !== "empty") {
    for (const node of old) {
      await expect.poll(async () => (await node.handle.health()).reason).toContain("superseded");
      await expect(journal.transfer(node)).rejects.toMatchObject({ code: "NO_LEADER" });
      await expect(dbOf(node).query("SELECT 1")).rejects.toThrow("superseded");
      expect(await doctor(node, "--yes")).toMatch(/^exit 0\n/);
    }
    await stop(old);
    await start(old);
    expect((await Promise.all(old.map(setAsideIds))).flat()).toEqual(
      expect.arrayContaining(missing),
    );
  }
  for (const { handle } of old)
    await expect.poll(async () => (await handle.health()).leaderId).toMatch(/^us/);
  await ready(nodes);
  expect(await endLoad()).toEqual([]);
  if (isLossy && fate !== "empty") {
    const scripts = await Promise.all(old.map(salvageScript));
    for (const id of missing) expect(scripts.join()).toContain(`request id-${id}\n`);
  }
  await journal.verify(nodes);
}

for (const sizes of [
  [3, 1],
  [3, 3],
  [3, 3, 1],
])
  for (const fate of ["running", "restarted", "empty"])
    for (const isLossy of [true, false]) {
      const name = `${sizes.join(" + ")}, ${fate}, ${isLossy ? "with" : "without"} unreplicated writes`;
      const options = repetition(!name.startsWith("3 + 3, restarted, with "));
      it(`a lost primary region fails over and returns: ${name}`, options, () =>
        loseAndReturn(sizes, fate, isLossy),
      );
    }

it(
  "a failover adds the backup's later writes, and a second --lost removes the region",
  repetition(),
  async () => {
    const { old, survivors, link, start, failOver } = await deploy("multi_region", [1, 3], true);
    const [us1] = survivors;
    const journal = new Journal();
    const isArchived = async ({ handle }: TestNode): Promise<boolean> => {
      const { backup, commitIndex } = await handle.health();
      return (backup?.archivedIndex ?? 0) >= commitIndex;
    };
    await journal.transfer(us1);
    link.cut();
    await journal.transfer(old[0]);
    await expect.poll(() => isArchived(old[0])).toBe(true);
    await us1.stop();
    expect(await failOver(us1)).toMatch(/^exit 0\n.*rebuild/s);
    await journal.transfer(old[0]);
    await start([us1]);
    await expect.poll(() => votersOf(us1)).toEqual(["us1", "us2", "us3"]);
    expect(await journal.takeMissing(us1)).toEqual([2]);
    expect(await doctor(survivors[1], "--lost", "eu", "--yes")).toMatch(/^exit 0\n.*remove eu1/s);
    await expect.poll(async () => (await old[0].handle.health()).backup?.state).toBe("failing");
    link.heal();
    await expect.poll(() => old[0].logged("node_superseded")).toHaveLength(1);
    await journal.verify(survivors);
    await expect.poll(() => isArchived(us1)).toBe(true);
    expect(old[0].logged("backup_reclaimed")).toEqual([]);
    expect((await old[0].handle.health()).backup?.state).toBe(
      (await survivors[1].handle.health()).backup?.state,
    );
  },
);

it("--keep undoes a mistaken failover", repetition(), async () => {
  const { nodes, old, survivors, link, start, failOver } = await deploy("multi_region", [3, 1]);
  const [[eu1], [us1]] = [old, survivors];
  const journal = new Journal();
  link.cut();
  await journal.transfer(eu1);
  await us1.stop();
  expect(await failOver(us1)).toMatch(/^exit 0\n/);
  await start([us1]);
  link.heal();
  for (const node of old) await expect.poll(() => node.logged("node_superseded")).toHaveLength(1);
  await expect.poll(() => doctor(us1, "--keep", "eu1"), { interval: 500 }).toContain("is undone");
  expect(await doctor(eu1, "--keep", "eu1")).toContain("doctor --lost us1");
  await stop([us1, eu1]);
  expect(await doctor(us1, "--keep", "eu1", "--yes")).toMatch(/^exit 0\n/);
  expect(await doctor(eu1, "--lost", "us1", "--yes")).toMatch(/^exit 0\n/);
  await start([us1, eu1]);
  await expect.poll(() => votersOf(eu1)).toEqual(["eu1", "eu2", "eu3"]);
  await ready(nodes);
  await journal.verify(nodes);
});

it("HI-16 a recovered node does not start after the lost site has returned", async () => {
  const { nodes, survivors, link, start, failOver } = await deploy("multi_region", [1, 2]);
  const [us1, us2] = survivors;
  const journal = new Journal();
  link.cut();
  await us1.stop();
  expect(await failOver(us1)).toMatch(/^exit 0\n/);
  link.heal();
  await journal.transfer(us2);
  await expect(start([us1])).rejects.toMatchObject({
    code: "CONFLICT",
    message: expect.stringContaining("eu1 was declared lost, and responds; us2 still follows eu1"),
    details: { hint: "run nornicctl doctor on this node" },
  });
  await expect(us1.ctl("recover", "--yes")).rejects.toThrow("has not yet taken effect");
  expect(await doctor(us1, "--yes")).toMatch(/^exit 0\n.*rejoin --yes\nloses +nothing/s);
  await start([us1]);
  await ready(nodes);
  expect(await journal.takeMissing(us1)).toEqual([]);
  await journal.verify(nodes);
});

it("HI-16 --keep gives up only the writes that a survivor has then", async () => {
  const { old, survivors, start } = await deploy("raft", [1, 2]);
  const [us1, us2] = survivors;
  const journal = new Journal();
  const writeDuringReturn = async (): Promise<void> => {
    await start(old);
    await journal.transfer(us2);
    await dbOf(us2).query("SELECT 1");
    await stop(old);
  };
  await stop([...old, us1]);
  await us1.ctl("recover", "--yes", "--lost", "eu1");
  for (const _ of ["before the choice", "after the choice"]) {
    await writeDuringReturn();
    await expect(start([us1])).rejects.toThrow(/us2 has writes up to entry \d+ that this node/);
    expect(await doctor(us1)).toContain("stop us2, and run there: nornicctl doctor --lost eu1");
    expect(await doctor(us1, "--keep", "us1", "--yes")).toMatch(/^exit 0\n.*--keep us1\n/s);
  }
  await start([us1]);
  await expect.poll(() => us2.logged("node_superseded")).toHaveLength(1);
  expect(await journal.takeMissing(us1)).toEqual([0, 1]);
});

it("HI-16 a survivor that is lost after the plan can be declared lost too", async () => {
  const { old, survivors, start } = await deploy("raft", [1, 2]);
  const [us1, us2] = survivors;
  const journal = new Journal();
  await journal.transfer(us1);
  await dbOf(us1).query("SELECT 1");
  await stop([...old, ...survivors]);
  await us1.ctl("recover", "--yes", "--lost", "eu1");
  expect(await doctor(us1)).toMatch(/^exit 2\n.*start us2, .*doctor --lost eu1,us2/s);
  expect(await doctor(us1, "--lost", "eu1,us2", "--yes")).toMatch(/^exit 0\n/);
  await start([us1]);
  await start([us2]);
  await ready(survivors);
  await journal.verify(survivors);
});

it("a learner follows the one that was recovered, or learns from doctor that it was dropped", async () => {
  const { old, survivors, start } = await deploy("raft", [1, 2]);
  const [us1, us2] = survivors;
  const journal = new Journal();
  await journal.transfer(us2);
  await stop([...old, us1]);
  await expect(us1.ctl("recover", "--yes", "--lost", "eu")).rejects.toThrow("choose among");
  await expect(us1.ctl("recover", "--yes", "--from", "us2")).rejects.toThrow("requires --lost");
  expect(await doctor(us1, "--lost", "eu1", "--yes")).toMatch(/^exit 0\n/);
  await start([us1]);
  await expect.poll(async () => (await us2.handle.health()).leaderId).toBe("us1");
  await journal.transfer(us2);
  expect(await votersOf(us1)).toEqual(["us1"]);

  await stop(survivors);
  await us1.ctl("recover", "--yes");
  await start([us1]);
  await ready([us1]);
  const [, command] = /run on us1: nornicctl (.* --learner)/.exec(await doctor(us2));
  await start([us2]);
  await us1.admin(...command.split(" "));
  await ready(survivors);
  await journal.verify(survivors);
});

it("LW-7 a salvage file names the superseded entries that its log had compacted", async () => {
  const { nodes, old, survivors, start } = await deploy("raft", [1, 1]);
  const [[eu1], [us1]] = [old, survivors];
  const journal = new Journal();
  await us1.stop();
  await eu1.stop();
  const env = { ...eu1.env, NORNICDB_CLUSTER_RAFT_TRAILING_LOGS: "0" };
  await eu1.open({ env }, { migrations: [SCHEMA], limits: { segmentEntries: 4 } });
  await ready([eu1]);
  // A leader retains the entries that a member lacks.
  await (eu1.replicator as RaftReplicator).removeMember("us1");
  for (let count = 0; count < 20; count += 1) await journal.transfer(eu1);
  await eu1.replicator.compact();
  await journal.transfer(eu1);
  await eu1.stop();
  await us1.ctl("recover", "--yes", "--lost", "eu1");
  await start([us1]);
  await start([eu1]);
  await expect.poll(() => eu1.logged("node_superseded")).toHaveLength(1);
  await eu1.stop();
  const [, id] = /salvage show (\S+)/.exec(await eu1.ctl("rejoin", "--yes"));
  await start([eu1]);
  await ready(nodes);
  const gap = /lacks the writes in \d+ earlier entries.*set-aside list/;
  await expect(eu1.admin("salvage", "list")).rejects.toThrow(gap);
  await expect(scriptOf(eu1, id)).rejects.toThrow(gap);
  expect(await eu1.admin("salvage", "show", id)).toContain("id-20");
  expect(await setAsideIds(eu1)).toHaveLength(21);
});
