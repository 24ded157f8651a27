import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { requires } from "../harness/prerequisites.ts";
import { ChaosCluster } from "./support/raft-cluster.ts";

const run = promisify(execFile);

const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 10);
const CLIENTS = 4;
/** How many times pgbench attempts a transaction that fails with a retryable error. */
const TRIES_MAX = 20;
/** Transactions between a leader's election and its kill. */
const BETWEEN = 100;
const RUN_SECONDS = 10;
const LEADER_MS_MAX = 30_000;
const VERIFY_MS_MAX = 300_000;
const ATTEMPTS_MAX = 5;

/** Totals over all pgbench runs. */
interface Report {
  runs: number;
  processed: number;
  /** Transactions that failed `TRIES_MAX` times. */
  failed: number;
  retried: number;
}

/** A multi-host connection string; libpq picks the writable node. */
const addressOf = ({ nodes }: ChaosCluster) =>
  [
    `host=${nodes.map(() => "127.0.0.1")}`,
    `port=${nodes.map(({ sqlPort }) => sqlPort)}`,
    "user=me dbname=graph target_session_attrs=read-write connect_timeout=5",
  ].join(" ");

async function ask(address: string, text: string): Promise<readonly number[]> {
  const { stdout } = await run("psql", ["-X", "-At", "-F", " ", "-c", text, address]);
  return stdout.trim().split(" ").map(Number);
}

/**
 * Initializes the pgbench tables. The load is one transaction, which fails if the leader changes.
 */
async function fill(address: string): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      await findLeader(address);
      await run("pgbench", ["-i", "-q", address]);
      return;
    } catch (error) {
      if (attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

/**
 * Restarts pgbench whenever it exits, as an application would reconnect, and cycles through the
 * query protocols.
 */
async function bench(address: string, isOver: () => boolean): Promise<Report> {
  const report: Report = { runs: 0, processed: 0, failed: 0, retried: 0 };
  while (!isOver()) {
    const mode = ["simple", "extended", "prepared"][report.runs % 3] as string;
    const size = ["-c", `${CLIENTS}`, "-T", `${RUN_SECONDS}`, `--max-tries=${TRIES_MAX}`];
    const text = await run("pgbench", ["-n", "-M", mode, ...size, address]).then(
      ({ stdout }) => stdout,
      // pgbench exits with an error when its node is killed.
      ({ stdout }: { readonly stdout: string }) => stdout,
    );
    const count = (name: string) => Number(new RegExp(`${name}: (\\d+)`).exec(text)?.[1] ?? 0);
    report.runs += 1;
    report.processed += count("transactions actually processed");
    report.failed += count("number of failed transactions");
    report.retried += count("number of transactions retried");
  }
  return report;
}

/**
 * Polls until a writable node responds.
 * @returns its port
 */
async function findLeader(address: string): Promise<number> {
  const untilMs = performance.now() + LEADER_MS_MAX;
  for (;;) {
    try {
      const { stdout } = await run("psql", ["-X", "-At", "-c", "\\echo :PORT", address]);
      return Number(stdout);
    } catch (error) {
      if (performance.now() > untilMs) throw error;
      await sleep(100);
    }
  }
}

/** Verifies the replicas, and retries while some are unreachable and the result is `unknown`. */
async function compare(cluster: ChaosCluster): Promise<unknown> {
  for (let attempt = 1; ; attempt += 1) {
    const leader = await cluster.leader();
    const { body } = await leader.post("/admin/verify", {}, VERIFY_MS_MAX);
    if (body.replicas?.result !== "unknown" || attempt === ATTEMPTS_MAX) return body;
  }
}

it(
  `${ROUNDS} x kill -9 of the leader under pgbench: all sums agree`,
  requires("pgbench", "psql"),
  async () => {
    const environment = { NORNICDB_SQL_ENABLED: "true" };
    await using cluster = await ChaosCluster.start({ nodes: 3, environment });
    const address = addressOf(cluster);
    await fill(address);
    const moved = async () =>
      (await ask(address, "SELECT count(*) FROM pgbench_history").catch(() => [0]))[0] ?? 0;

    let isOver = false;
    const benching = bench(address, () => isOver);
    for (let round = 1; round <= ROUNDS; round += 1) {
      const enough = (await moved()) + BETWEEN;
      while ((await moved()) < enough) await sleep(200);
      const leader = await cluster.leader();
      await leader.kill("SIGKILL");
      const port = await findLeader(address);
      expect(port).not.toBe(leader.sqlPort);
      expect((await cluster.leader()).sqlPort).toBe(port);
      await leader.start();
    }
    isOver = true;
    const report = await benching;
    console.log(`${ROUNDS} kills: ${JSON.stringify(report)}`);

    const sums = await ask(
      address,
      `SELECT (SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(tbalance) FROM pgbench_tellers),
              (SELECT sum(bbalance) FROM pgbench_branches), (SELECT sum(delta) FROM pgbench_history)`,
    );
    expect(new Set(sums).size).toBe(1);
    // A transaction whose node dies during COMMIT may be committed without pgbench counting it.
    const found = await moved();
    expect(found).toBeGreaterThanOrEqual(report.processed);
    expect(found).toBeLessThanOrEqual(report.processed + report.runs * CLIENTS);
    expect(report.failed).toBe(0);
    await cluster.converged();
    expect(await compare(cluster)).toMatchObject({ equal: true });
    expect(cluster.leaderships().doubled).toEqual([]);
  },
);
