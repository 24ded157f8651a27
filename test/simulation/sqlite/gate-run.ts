/** One seeded run: clients of every kind on every node, faults, and a comparison with plain SQLite. */

import Database from "better-sqlite3";
import { expect } from "vitest";
import type { RaftReplicator } from "../../../pkg/replication/client/index.ts";
import { delay } from "../../../pkg/runtime/index.ts";
import type { SeededRandom } from "../../../pkg/simulation/index.ts";
import type { ModeName } from "../../../pkg/simulation/topology.ts";
import { GATE_RULES, type GateRules } from "../../../pkg/sqlite/gate/core/rules.ts";
import { ExecutionGate } from "../../../pkg/sqlite/gate/execution-gate.ts";
import * as commandRules from "../../../pkg/sqlite/replica/sqlite-command-rules.ts";
import { SQLITE_KIND } from "../../../pkg/wiring/kinds/sqlite.ts";
import type { StateKind } from "../../../pkg/wiring/kinds/state-kind.ts";
import { contentOf } from "../../support/sqlite/workload.ts";
import { taking } from "./sim-writer.ts";
import { SqliteCluster, type SqliteMember } from "./sqlite-cluster.ts";

const schemaOf = (isDeferred: boolean) => `CREATE TABLE journal (id);
  CREATE TABLE n (v); INSERT INTO n VALUES (1); CREATE TABLE p (id INTEGER PRIMARY KEY);
  CREATE TABLE c (p REFERENCES p ${isDeferred ? "DEFERRABLE INITIALLY DEFERRED" : ""})`;

/** Its first statement inserts its id into the journal, which thus gives the commit order. */
interface Transaction {
  readonly id: number;
  readonly statements: readonly string[];
  outcome: "unknown" | "refused" | "committed";
  rows?: unknown;
  /** The term that it required or began in, and the term of its entry. */
  terms?: readonly [number, number];
}

class Workload {
  readonly random: SeededRandom;
  readonly transactions: Transaction[] = [];
  /** Writes that one caller sent to one leader without waiting in between. */
  readonly pipelines: Transaction[][] = [];

  constructor(random: SeededRandom) {
    this.random = random;
  }

  async pipeline(member: SqliteMember): Promise<void> {
    const { term, isLeader } = await member.replicator.health();
    const sent: Transaction[] = [];
    if (isLeader) this.pipelines.push(sent);
    for (let left = this.random.between(6, 16); left > 0; left -= 1) {
      sent.push(
        this.#start(async (one) => {
          const receipt = await member.execute(one.statements.join(";"), isLeader ? { term } : {});
          if (isLeader) one.terms = [term, receipt.term];
          return receipt.result.map(([, , , rows = []]) => rows);
        }),
      );
      if (this.random.chance(1, 3)) await delay(member.writer.system.timers, this.random.below(9));
    }
  }

  batch(member: SqliteMember): void {
    this.#start(async ({ statements }) => {
      const { results, error } = await member.connect().batch(statements.map((sql) => ({ sql })));
      if (error) throw error;
      return results.map(({ rows }) => rows);
    });
  }

  interactive(member: SqliteMember, pauseMs = this.random.pick([0, 0, 20])): void {
    const connection = member.connect();
    const run = async (one: Transaction) => {
      const rows: unknown[] = [];
      await connection.begin("immediate");
      const { term, isLeader } = await member.replicator.health();
      for (const sql of one.statements) rows.push((await connection.execute(sql)).rows);
      await delay(member.writer.system.timers, pauseMs);
      const receipt = await connection.commit();
      if (isLeader && !receipt.replayed) one.terms = [term, receipt.term];
      return rows;
    };
    this.#start((one) => run(one).finally(() => connection.close()));
  }

  #start(run: (transaction: Transaction) => Promise<unknown>): Transaction {
    const { random } = this;
    const id = this.transactions.length;
    const key = random.below(6);
    const statements = [
      `INSERT INTO journal VALUES (${id})`,
      `UPDATE n SET v = (v * 31 + ${id}) % 1000003 RETURNING v`,
      random.pick([
        `INSERT OR ${random.pick(["ABORT", "ROLLBACK", "IGNORE"])} INTO p VALUES (${key})`,
        `INSERT INTO c VALUES (${key})`,
        "INSERT INTO c VALUES (-1)",
        `DELETE FROM p WHERE id = ${key} RETURNING id`,
        `DELETE FROM c WHERE p = ${key}`,
        "SELECT count(*) FROM c",
        random.chance(1, 4) ? `CREATE TABLE t${id} AS SELECT v FROM n` : taking(30, "SELECT 1"),
      ]),
    ];
    const transaction: Transaction = { id, statements, outcome: "unknown" };
    this.transactions.push(transaction);
    run(transaction).then(
      (rows) => Object.assign(transaction, { outcome: "committed", rows }),
      (error) => {
        if (error.outcome === undefined) throw error;
        if (error.outcome === "not_applied") transaction.outcome = "refused";
      },
    );
    return transaction;
  }
}

async function injectFault(cluster: SqliteCluster, workload: Workload): Promise<void> {
  const { random } = workload;
  const victim = (random.chance(3, 4) && cluster.leader) || random.pick(cluster.members);
  const admin = (member = victim) => member.replicator as RaftReplicator;
  const pause = () => delay(cluster.time, random.pick([100, 2_500]));
  const fault = random.pick(["kill", "partition", "round trip", "round trip", "verify"]);
  // The fault finds writes that either wait for the lock or are in flight.
  if (random.chance(1, 2)) {
    workload.interactive(victim, 900);
    await delay(cluster.time, 100);
  }
  await workload.pipeline(victim);
  if (fault === "kill") {
    victim.kill();
    await pause();
    await victim.start();
  } else if (fault === "partition") {
    cluster.isolate(victim, true);
    await pause();
    cluster.isolate(victim, false);
  } else if (fault === "verify") await Promise.allSettled([admin().verify()]);
  else {
    await Promise.allSettled([admin().transferLeadership()]);
    await delay(cluster.time, 50);
    await Promise.allSettled([admin(cluster.leader).transferLeadership({ target: victim.name })]);
  }
}

/** A write whose outcome stays unknown gets the whole time, because it may still take effect. */
async function settle(cluster: SqliteCluster, { transactions }: Workload): Promise<void> {
  for (let ms = 0; ms < 7_000; ms += 500) {
    const health = await cluster.run(
      Promise.all(cluster.members.map((one) => one.replicator.health())),
    );
    const isSettled =
      health.every(({ healthy }) => healthy) &&
      transactions.every(({ outcome }) => outcome !== "unknown");
    await cluster.time.advance(500);
    if (isSettled) return;
  }
}

function kindWith(rules: GateRules): StateKind {
  const openWriterGate: typeof commandRules.openWriterGate = (host, deps) =>
    new ExecutionGate(host, deps, rules);
  const load = async () => ({ ...commandRules, openWriterGate });
  return { ...SQLITE_KIND, commandRules: { ...SQLITE_KIND.commandRules!, load } };
}

const textOf = (rows: unknown) =>
  JSON.stringify(rows, (_, value) => (typeof value === "bigint" ? Number(value) : value));

function check(schema: string, workload: Workload, order: number[], files: string[]): void {
  const { transactions, pipelines } = workload;
  const plain = new Database(":memory:").exec(schema);
  const run = (sql: string) => {
    const statement = plain.prepare(sql);
    return statement.reader ? statement.raw().all() : statement.run() && [];
  };
  expect(order, "WG-1: applied twice").toEqual([...new Set(order)]);
  for (const id of order) {
    const { statements, outcome, rows } = transactions[id];
    const expected = plain.transaction(() => statements.map(run))();
    expect(outcome, `WG-1: outcome of ${id}`).not.toBe("refused");
    if (outcome === "committed") expect(textOf(rows), `WG-1: rows of ${id}`).toBe(textOf(expected));
  }
  for (const { id, outcome, terms } of transactions) {
    if (outcome === "committed") expect(order, "WG-1: lost").toContain(id);
    expect(terms?.[1], `WG-3: term of ${id}`).toBe(terms?.[0]);
  }
  for (const file of files) expect(contentOf(file), "WG-1: content").toEqual(contentOf(plain));
  for (const sent of pipelines) {
    const places = sent.map(({ id }) => order.indexOf(id)).filter((at) => at >= 0);
    expect(places, "WG-2: call order").toEqual(places.toSorted((a, b) => a - b));
  }
  plain.close();
}

/** @returns how many transactions were acknowledged */
export async function runGate(mode: ModeName, seed: number, bugs: Partial<GateRules> = {}) {
  const schema = schemaOf(seed % 2 === 1);
  const kind = kindWith({ ...GATE_RULES, ...bugs });
  const cluster = await SqliteCluster.start(mode, schema, { seed, kind });
  try {
    const random = cluster.world.random.fork("workload");
    const workload = new Workload(random);
    let faults = Promise.resolve();
    for (let round = 1; round <= 10; round += 1) {
      const running = cluster.members.filter(({ system }) => system !== undefined);
      const member = (random.chance(1, 2) && cluster.leader) || random.pick(running);
      void workload[random.pick(["pipeline", "pipeline", "batch", "interactive"] as const)](member);
      await cluster.time.advance(random.pick([0, 4, 12, 250]));
      if (round % 4 === 0) faults = faults.then(() => injectFault(cluster, workload));
    }
    await cluster.run(faults);
    await settle(cluster, workload);
    const after = await cluster.run(cluster.follower.execute("SELECT id FROM journal"));
    for (const { replicator } of cluster.members)
      await cluster.run(replicator.read("ONE", { after }));
    const files = cluster.members.map(({ file }) => file);
    check(schema, workload, after.result[0][3]?.flat() as number[], files);
    return workload.transactions.filter(({ outcome }) => outcome === "committed").length;
  } finally {
    cluster.destroy();
  }
}
