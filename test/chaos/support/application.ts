import neo4j, { type Driver, type ManagedTransaction, type Session } from "neo4j-driver";
import type { ChaosCluster, RaftNode } from "./raft-cluster.ts";

/** Enables Bolt on every node, at an address that stays the same across restarts. */
export const BOLT = { NORNICDB_BOLT_ENABLED: "true" };

const CONFIG = { disableLosslessIntegers: true, maxTransactionRetryTime: 120_000 };

/** A direct driver for one node. */
export function driverAt(node: RaftNode): Driver {
  return neo4j.driver(`bolt://${node.boltAddress}`, undefined, CONFIG);
}

/** A routing driver that is seeded with the addresses of all nodes. */
export function driverOf(cluster: ChaosCluster): Driver {
  return neo4j.driver("neo4j://127.0.0.1:7687", undefined, {
    ...CONFIG,
    resolver: async () => cluster.nodes.map((node) => node.boltAddress),
  });
}

export interface WritersOptions {
  readonly driver: Driver;
  readonly writers: number;
  /** Gives every transaction a request id, which makes retries idempotent. */
  readonly named: boolean;
}

const ACCOUNTS = 16;
const SUM = 1_000;
/** A writer counts one series of tasks at a time. Counting all of them would take quadratic time. */
const SERIES_LENGTH = 25;

const seriesOf = (writer: number, number: number) =>
  `${writer}-${Math.ceil(number / SERIES_LENGTH)}`;

/**
 * Each writer runs managed transactions that create a task and transfer money, and counts its
 * recent tasks. `stop` checks all of them.
 */
export class Writers {
  readonly problems: string[] = [];
  /** Transactions that took effect more than once. Set by `stop`. */
  repeated = 0;
  committed = 0;
  longestPauseMs = 0;
  readonly #options: WritersOptions;
  #lastMs = 0;
  #isStopped = false;
  #running: Promise<unknown> = Promise.resolve();

  constructor(options: WritersOptions) {
    this.#options = options;
  }

  async start(): Promise<void> {
    const { driver, writers } = this.#options;
    await driver.executeQuery("CREATE INDEX FOR (t:Task) ON (t.series)");
    await driver.executeQuery("CREATE INDEX FOR (a:Account) ON (a.number)");
    await driver.executeQuery(
      "UNWIND range(1, toInteger($accounts)) AS number CREATE (:Account {number: number, sum: $sum})",
      { accounts: ACCOUNTS, sum: SUM },
    );
    this.#lastMs = performance.now();
    this.#running = Promise.all(Array.from({ length: writers }, (_, at) => this.#write(at + 1)));
  }

  /** Waits for `count` more commits. */
  async more(count: number): Promise<void> {
    const wanted = this.committed + count;
    while (this.committed < wanted && this.problems.length === 0)
      await new Promise((resolve) => setTimeout(resolve, 10));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
    const { records } = await this.#options.driver.executeQuery(
      "MATCH (t:Task) RETURN count(t) AS tasks, count(DISTINCT [t.series, t.number]) AS different",
    );
    const { tasks, different } = records[0]?.toObject() ?? {};
    if (different !== this.committed) this.problems.push(`${different} of ${this.committed} tasks`);
    this.repeated = tasks - different;
  }

  async #write(writer: number): Promise<void> {
    const session = this.#options.driver.session();
    let tasks = 0;
    try {
      for (let number = 1; !this.#isStopped; number += 1) {
        await this.#transact(session, writer, number);
        const series = seriesOf(writer, number);
        if (series !== seriesOf(writer, number - 1)) tasks = 0;
        const found = await session.executeRead((tx) =>
          tx.run("MATCH (t:Task {series: $series}) RETURN count(t) AS count", { series }),
        );
        const count: number = found.records[0]?.get("count");
        if (count <= tasks) this.problems.push(`writer ${writer}: ${count} tasks after ${number}`);
        tasks = count;
      }
    } catch (error) {
      const { code, message } = error as { readonly code?: string; readonly message: string };
      this.problems.push(`writer ${writer}: ${code}: ${message}`);
    } finally {
      await session.close();
    }
  }

  async #transact(session: Session, writer: number, number: number): Promise<void> {
    const metadata = this.#options.named ? { requestId: `${writer}-${number}` } : {};
    const from = 1 + ((writer + number) % ACCOUNTS);
    const to = 1 + ((writer * 7 + number * 3) % ACCOUNTS);
    const work = async (tx: ManagedTransaction) => {
      const series = seriesOf(writer, number);
      await tx.run("CREATE (:Task {series: $series, number: $number})", { series, number });
      await tx.run(
        `MATCH (a:Account {number: $from}) SET a.sum = a.sum - 1
         WITH a MATCH (b:Account {number: $to}) SET b.sum = b.sum + 1`,
        { from, to },
      );
    };
    await session.executeWrite(work, { metadata });
    const nowMs = performance.now();
    this.longestPauseMs = Math.max(this.longestPauseMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
    this.committed += 1;
  }
}

/** Checks that the transfers have preserved the total balance. */
export async function checkSum(driver: Driver): Promise<string[]> {
  const { records } = await driver.executeQuery("MATCH (a:Account) RETURN sum(a.sum) AS sum");
  const sum: number = records[0]?.get("sum");
  return sum === ACCOUNTS * SUM ? [] : [`the accounts hold ${sum}, not ${ACCOUNTS * SUM}`];
}
