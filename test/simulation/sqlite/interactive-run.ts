/**
 * One seeded run: interactive transactions that a fault interrupts at a chosen point, beside others,
 * compared with plain SQLite in commit order.
 */

import Database from "better-sqlite3";
import { expect } from "vitest";
import type { RaftReplicator } from "../../../pkg/replication/client/index.ts";
import { COORDINATE_ACTION } from "../../../pkg/replication/mode/write-gate.ts";
import { delay } from "../../../pkg/runtime/index.ts";
import type { SeededRandom } from "../../../pkg/simulation/index.ts";
import { contentOf } from "../../support/sqlite/workload.ts";
import { SqliteCluster, type SqliteMember } from "./sqlite-cluster.ts";

export const LAYOUTS = {
  raft: ["raft", {}],
  pair: ["ha_standby", {}],
  "primary region": ["multi_region", { NORNICDB_CLUSTER_PRIMARY_REGION: "eu" }],
} as const;

const FAULTS = [
  "crash of its node",
  "crash of the leader",
  "partition of the leader",
  "change of leader",
  "snapshot",
  "loss of the lock",
] as const;
/** Before BEGIN, each of the six statements and COMMIT, and after COMMIT. */
const POINTS = 9;
export const CASES = FAULTS.length * POINTS;

/** Without rowids, the results of a write do not reveal that it ran on old data. */
const SCHEMA = `CREATE TABLE journal (position PRIMARY KEY, id) WITHOUT ROWID;
  CREATE TABLE n AS SELECT 1 AS v; CREATE TABLE u (k PRIMARY KEY) WITHOUT ROWID`;

interface Transaction {
  readonly id: number;
  /** The transactions that were acknowledged before it began. */
  readonly follows: readonly number[];
  readonly isReadOnly: boolean;
  readonly history: [sql: string, result: unknown][];
  outcome: "unknown" | "refused" | "committed";
}

class Run {
  readonly cluster: SqliteCluster;
  readonly transactions: Transaction[] = [];
  readonly random: SeededRandom;
  /** For each transaction that has not ended, whether its process still runs. */
  readonly open = new Map<number, () => boolean>();

  constructor(cluster: SqliteCluster) {
    this.cluster = cluster;
    this.random = cluster.world.random.fork("workload");
  }

  anyMember(): SqliteMember {
    return this.random.pick(this.cluster.members.filter(({ system }) => system !== undefined));
  }

  /** What it writes depends on what it has read, which no result of a write shows. */
  async transact(member: SqliteMember, at = async (_point: number) => {}, isReadOnly = false) {
    const { transactions, random } = this;
    const id = transactions.length;
    const follows = transactions.filter((one) => one.outcome === "committed").map((one) => one.id);
    const transaction: Transaction = { id, follows, isReadOnly, history: [], outcome: "refused" };
    transactions.push(transaction);
    const { system } = member;
    this.open.set(id, () => member.system === system);
    const connection = member.connect();
    let point = 0;
    const execute = async (sql: string) => {
      await at(point++);
      const result = await connection.execute(sql).then(
        ({ rows }) => rows.flat().map(Number),
        (error) =>
          error.code === "SQLITE_CONSTRAINT_PRIMARYKEY" ? error.code : Promise.reject(error),
      );
      transaction.history.push([sql, result]);
      return result;
    };
    try {
      await at(point++);
      const yieldable = { isOptional: false, onRequest: () => void connection.yieldLock() };
      await (random.chance(1, 2)
        ? connection.beginYieldable(yieldable)
        : connection.begin("immediate"));
      const [v] = await execute("SELECT v FROM n");
      const writes = [
        `INSERT INTO journal SELECT count(*), ${id} FROM journal`,
        "SAVEPOINT s",
        random.pick([`INSERT INTO u VALUES (${random.below(3)})`, `CREATE TABLE t${id} (x)`]),
        random.pick(["RELEASE s", "ROLLBACK TO s"]),
        `UPDATE n SET v = ${(v * 31 + id) % 1_000_003}`,
      ];
      for (const sql of writes) await execute(isReadOnly ? "SELECT count(*) FROM journal" : sql);
      await at(point++);
      transaction.outcome = "unknown";
      const commit = connection.commit();
      await Promise.all([
        commit,
        commit.then(
          () => at(point),
          () => {},
        ),
      ]);
      transaction.outcome = "committed";
    } catch (error) {
      if (error.outcome === undefined) throw error;
      if (error.outcome === "not_applied") transaction.outcome = "refused";
    } finally {
      await connection.close();
      this.open.delete(id);
    }
    return transaction;
  }

  async inject(fault: (typeof FAULTS)[number], own: SqliteMember): Promise<void> {
    const { cluster, random } = this;
    const leader = cluster.leader ?? own;
    const admin = leader.replicator as RaftReplicator;
    const pause = () => delay(cluster.time, random.pick([50, 50, 2_500]));
    if (fault === "crash of its node" || fault === "crash of the leader") {
      const victim = fault === "crash of its node" ? own : leader;
      victim.kill();
      await pause();
      await victim.start();
    } else if (fault === "partition of the leader") {
      cluster.isolate(leader, true);
      await pause();
      cluster.isolate(leader, false);
    } else if (fault === "change of leader") await Promise.allSettled([admin.transferLeadership()]);
    else if (fault === "snapshot") {
      // Only the members of its own region know a node.
      const { replicator, name, writer } = own === leader ? cluster.follower : own;
      // The primary region serves before the other members have a configuration to find it by.
      await this.until(() => writer.getWALPosition().index > 0);
      await (replicator as RaftReplicator).reseed(name);
    } else {
      const toGate = (request) => admin.order(COORDINATE_ACTION, { request, timeoutMs: 1_000 });
      const { holder } = await toGate({ kind: "status" });
      if (holder) await toGate({ kind: "rollback", id: holder.id });
    }
  }

  /** The fault begins at the point. The transaction continues a little later, or after the fault. */
  async interrupt(fault: (typeof FAULTS)[number], point: number): Promise<void> {
    const { cluster, random } = this;
    const own = random.chance(1, 3) ? cluster.leader : this.anyMember();
    const pause = (...choices: number[]) => delay(cluster.time, random.pick(choices));
    const rival = async (member = random.chance(1, 2) && own.system ? own : this.anyMember()) =>
      void this.transact(member, () => pause(0, 0, 15), random.chance(1, 4));
    let injected: Promise<void> | undefined;
    const at = async (reached: number) => {
      if (reached !== point) return;
      // Without a wait, the fault meets the next statement in flight.
      injected = pause(0, 2, 5, 9).then(() => this.inject(fault, own));
      const settled = injected.then(() => rival());
      if (random.chance(2, 3))
        await Promise.race([settled.then(() => pause(0, 25)), pause(60, 3_000)]);
    };
    await rival();
    const done = this.transact(own, at, random.chance(1, 6));
    await rival();
    // The calls of a killed node never settle.
    await Promise.race([done, this.until(() => injected !== undefined)]);
    await injected;
  }

  async until(isDone: () => boolean): Promise<void> {
    for (let ms = 0; ms < 10_000 && !isDone(); ms += 20) await delay(this.cluster.time, 20);
  }

  /** Every member must commit again, soon after the fault. */
  async expectService(): Promise<void> {
    const deadlineMs = this.cluster.time.monotonicMs() + 15_000;
    for (const member of [this.anyMember(), this.anyMember()])
      while ((await this.transact(member)).outcome !== "committed") {
        expect(this.cluster.time.monotonicMs(), "LT-3: no service").toBeLessThan(deadlineMs);
        await delay(this.cluster.time, 100);
      }
  }
}

function check({ transactions }: Run, order: number[], files: string[]): void {
  const plain = new Database(":memory:").exec(SCHEMA);
  const run = (sql: string) => {
    try {
      const statement = plain.prepare(sql);
      return statement.reader ? statement.raw().all().flat() : statement.run() && [];
    } catch (error) {
      return error.code;
    }
  };
  const replay = ({ history }: Transaction) => history.map(([sql]) => [sql, run(sql)]);
  const unplaced = new Set(
    transactions.filter((one) => one.isReadOnly && one.outcome === "committed"),
  );
  const isApplied = (id: number, count: number) =>
    transactions[id].isReadOnly || order.slice(0, count).includes(id);
  const placeReaders = (count: number) => {
    for (const one of unplaced) {
      const isRecent = one.follows.every((id) => isApplied(id, count));
      if (isRecent && String(replay(one)) === String(one.history)) unplaced.delete(one);
    }
  };
  placeReaders(0);
  expect(order, "WG-1: applied twice").toEqual([...new Set(order)]);
  for (const [at, id] of order.entries()) {
    const one = transactions[id];
    expect(one.outcome, `WG-1: outcome of ${id}`).not.toBe("refused");
    expect(one.history, `WG-1: results of ${id}`).toEqual(plain.transaction(replay)(one));
    placeReaders(at + 1);
  }
  expect([...unplaced], "WG-11: read no recent state").toEqual([]);
  for (const { id, outcome, isReadOnly } of transactions)
    if (outcome === "committed" && !isReadOnly) expect(order, "WG-1: lost").toContain(id);
  for (const file of files) expect(contentOf(file), "WG-1: content").toEqual(contentOf(plain));
  plain.close();
}

/** Any `CASES` consecutive seeds have every fault at every point. */
export async function runInteractive(layout: keyof typeof LAYOUTS, seed: number) {
  const [mode, settings] = LAYOUTS[layout];
  const cluster = await SqliteCluster.start(mode, SCHEMA, { seed, settings });
  try {
    const run = new Run(cluster);
    // The counts have the common factor 3, so a quotient selects the point.
    const point = (seed + Math.floor((seed % CASES) / 18)) % POINTS;
    await cluster.run(run.interrupt(FAULTS[seed % FAULTS.length], point));
    await cluster.run(run.expectService());
    // A transaction that waits on a former leader could otherwise commit after the order is read.
    await cluster.run(run.until(() => ![...run.open.values()].some((isAlive) => isAlive())));
    await cluster.time.advance(500);
    const after = await cluster.run(
      cluster.leader.execute("SELECT id FROM journal ORDER BY position"),
    );
    for (const { replicator } of cluster.members)
      await cluster.run(replicator.read("ONE", { after }));
    const files = cluster.members.map(({ file }) => file);
    check(run, after.result[0][3]?.flat() as number[], files);
    return { restores: cluster.members.reduce((sum, { writer }) => sum + writer.restores, 0) };
  } finally {
    cluster.destroy();
  }
}
