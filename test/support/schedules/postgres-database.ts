import {
  type Database,
  DEADLOCK,
  type PendingCall,
  type Result,
  type Schedule,
  type Step,
} from "./schedule.ts";
import { FLAG_TABLE, SQL_SCHEMA } from "./sql-families.ts";
import { SqlSession } from "./sql-session.ts";
import { within } from "./wait.ts";

/** Three transactions, each with a second attempt. */
const SESSIONS = 6;
const POLL_MS = 2;
const QUERY_CANCELED = "57014";

/**
 * PostgreSQL's deadlock detector runs on a timer, so its choice of a victim depends on timing. The
 * checker finds cycles itself instead. Index scans fix the order in which a statement locks rows.
 */
const SETTINGS = [
  "deadlock_timeout = '1h'",
  "enable_seqscan = off",
  "enable_bitmapscan = off",
  "jit = off",
];

/** The reference for SQL: a database on a real PostgreSQL server. */
export class PostgresDatabase implements Database {
  private readonly observer: SqlSession;
  private readonly sessions: readonly SqlSession[];
  private readonly pids: readonly number[];

  private constructor(
    observer: SqlSession,
    sessions: readonly SqlSession[],
    pids: readonly number[],
  ) {
    this.observer = observer;
    this.sessions = sessions;
    this.pids = pids;
  }

  static async create(port: number, name: string): Promise<PostgresDatabase> {
    const administrator = await SqlSession.open(port, "postgres");
    await administrator.query(`CREATE DATABASE ${name}`);
    await administrator.close();
    const observer = await SqlSession.open(port, name);
    for (const text of [...SQL_SCHEMA, ...FLAG_TABLE]) await observer.query(text);
    const sessions = await Promise.all(
      Array.from({ length: SESSIONS }, () => SqlSession.open(port, name, ...SETTINGS)),
    );
    const pids = await Promise.all(sessions.map((one) => one.query("SELECT pg_backend_pid()")));
    return new PostgresDatabase(observer, sessions, pids.flat(2) as number[]);
  }

  async reset(schedule: Schedule): Promise<void> {
    await this.observer.query(schedule.setup.map(({ text }) => text).join("; "));
    await Promise.all(this.sessions.map((session) => session.useLevel(schedule.level)));
  }

  async execute(transaction: number, step: Step): Promise<Result> {
    const result = await (this.sessions[transaction] as SqlSession).execute(step);
    if (result.status === "unknown") throw new Error(`PostgreSQL failed: ${result.message}`);
    return result.value === QUERY_CANCELED ? { status: "aborted", value: DEADLOCK } : result;
  }

  /** Polls the lock manager until every pending statement waits for another session. */
  async settle(pending: () => readonly PendingCall[]): Promise<void> {
    let previous = "";
    for (let calls = pending(); calls.length > 0; calls = pending()) {
      if (await within(POLL_MS, Promise.race(calls.map(({ done }) => done)))) continue;
      const blockers = await this.#blockers(calls);
      const sample = JSON.stringify([...blockers]);
      // The sessions are sampled one after another, so only a repeated sample is consistent.
      const isStable = sample === previous && pending().length === calls.length;
      previous = sample;
      if (!isStable || [...blockers.values()].some((holders) => holders.length === 0)) continue;
      const victim = calls.findLast(({ transaction }) => isInCycle(transaction, blockers));
      if (victim === undefined) return;
      await this.observer.query(`SELECT pg_cancel_backend(${this.pids[victim.transaction]})`);
      await victim.done;
    }
  }

  inspect(query: Step): Promise<Result> {
    return this.observer.execute(query);
  }

  async close(): Promise<void> {
    await Promise.all([this.observer, ...this.sessions].map((session) => session.close()));
  }

  /** The sessions that each call waits for. A wait for autovacuum ends by itself and is omitted. */
  async #blockers(calls: readonly PendingCall[]): Promise<Map<number, number[]>> {
    const columns = calls.map(({ transaction }) => `pg_blocking_pids(${this.pids[transaction]})`);
    const [row] = (await this.observer.query(`SELECT ${columns.join(", ")}`)) as [number[][]];
    return new Map(
      calls.map(({ transaction }, at) => [
        transaction,
        (row[at] as number[]).map((pid) => this.pids.indexOf(pid)).filter((one) => one >= 0),
      ]),
    );
  }
}

function isInCycle(transaction: number, blockers: ReadonlyMap<number, readonly number[]>): boolean {
  const reached = new Set(blockers.get(transaction));
  for (const holder of reached) for (const next of blockers.get(holder) ?? []) reached.add(next);
  return reached.has(transaction);
}
