import neo4j, { type Driver } from "neo4j-driver";
import { httpRequest } from "../../harness/http-request.ts";
import { BoltSession } from "./bolt-session.ts";
import { type Mode, ScheduleCluster } from "./cluster.ts";
import { CYPHER_SCHEMA } from "./cypher-graph.ts";
import {
  CONSTRAINT_VIOLATION,
  type Command,
  type Database,
  type History,
  type Language,
  OK,
  type PendingCall,
  type Result,
  type Schedule,
  type Step,
} from "./schedule.ts";
import { SQL_SCHEMA } from "./sql-families.ts";
import { SqlSession } from "./sql-session.ts";
import { within } from "./wait.ts";

/**
 * How long the runner waits for a response before it sends the next step: briefly if the statement
 * blocks in the reference, and longer otherwise. Neither limit enters a verdict.
 */
const EXPECTED_WAIT_MS = 100;
const UNEXPECTED_WAIT_MS = 750;

/** The session that runs setup and inspection statements. */
const OBSERVER = -1;

type Session = SqlSession | BoltSession;

/** The system under test. One cluster serves any number of schedules, one at a time. */
export class ClusterDatabase implements Database {
  /** The reference's history of the next schedule, which predicts the statements that block. */
  forecast: History | undefined;
  readonly #cluster: ScheduleCluster;
  readonly #drivers = new Map<string, Driver>();
  readonly #connections = new Map<string, SqlSession>();
  readonly #schemas = new Set<Language>();
  #schedule!: Schedule;
  #nodes!: readonly [string, string];
  #sessions: Session[] = [];

  private constructor(cluster: ScheduleCluster) {
    this.#cluster = cluster;
  }

  static async start(mode: Mode, program?: string): Promise<ClusterDatabase> {
    return new ClusterDatabase(await ScheduleCluster.start(mode, program));
  }

  async reset(schedule: Schedule): Promise<void> {
    for (const session of this.#sessions) if (session instanceof BoltSession) await session.close();
    this.#schedule = schedule;
    this.#nodes = await this.#cluster.roles();
    const { language, setup, transactions } = schedule;
    if (!this.#schemas.has(language)) {
      for (const text of language === "sql" ? SQL_SCHEMA : CYPHER_SCHEMA)
        await this.#observe({ kind: "statement", text }, this.#nodes[0]);
      this.#schemas.add(language);
    }
    for (const step of setup) await this.#observe(step, this.#nodes[0]);
    await this.#cluster.catchUp(this.#nodes[1]);
    this.#sessions = await Promise.all(
      transactions.map((_, transaction) => this.#open(transaction, this.#nodeOf(transaction))),
    );
  }

  /** A plain read may be stale on a follower. Statements that write or lock get no such help. */
  async prepare(transaction: number, step: Step): Promise<void> {
    const { topology } = this.#schedule;
    if (step.isReadOnly && (topology === "two-nodes" || topology === "leader-change"))
      await this.#cluster.catchUp(this.#nodeOf(transaction));
  }

  execute(transaction: number, step: Step): Promise<Result> {
    if (step.commands !== undefined) return this.#post(this.#nodeOf(transaction), step.commands);
    return (this.#sessions[transaction] as Session).execute(step);
  }

  async settle(pending: () => readonly PendingCall[]): Promise<void> {
    const latest = pending().at(-1);
    if (latest === undefined) return;
    const isExpected = this.forecast?.calls.some(
      (call) =>
        call.waited && call.transaction === latest.transaction && call.index === latest.index,
    );
    if (!(await within(isExpected ? EXPECTED_WAIT_MS : UNEXPECTED_WAIT_MS, latest.done))) return;
    // The latest step may have released a lock that an earlier one waits for.
    await within(EXPECTED_WAIT_MS, Promise.all(pending().map(({ done }) => done)));
  }

  changeLeader(): Promise<void> {
    return this.#cluster.transferLeadership(...this.#nodes);
  }

  async inspect(query: Step): Promise<Result> {
    const [leader] = await this.#cluster.roles();
    await this.#cluster.catchUp(leader);
    return this.#observe(query, leader);
  }

  async close(): Promise<void> {
    await this.#cluster.stop();
    const clients = [...this.#drivers.values(), ...this.#connections.values()];
    await Promise.allSettled(clients.map((client) => client.close()));
  }

  #nodeOf(transaction: number): string {
    return this.#nodes[this.#schedule.transactions[transaction]?.node ?? 0];
  }

  async #observe(step: Step, id: string): Promise<Result> {
    const session = await this.#open(OBSERVER, id);
    const result = await (step.commands ? this.#post(id, step.commands) : session.execute(step));
    if (session instanceof BoltSession) await session.close();
    if (result.status === "ok") return result;
    throw new Error(`${step.text} failed on node ${id}: ${result.value} ${result.message}`);
  }

  async #open(transaction: number, id: string): Promise<Session> {
    const { bolt, sqlPort } = this.#cluster.addresses(id);
    if (this.#schedule.language === "cypher") {
      const driver = this.#drivers.get(id) ?? neo4j.driver(bolt);
      this.#drivers.set(id, driver);
      return new BoltSession(driver);
    }
    const key = `${id} ${transaction}`;
    let session = this.#connections.get(key);
    if (session === undefined || session.isBroken) {
      session = await SqlSession.open(sqlPort, "graph", "default_transaction_read_only = off");
      this.#connections.set(key, session);
    }
    if (transaction !== OBSERVER) await session.useLevel(this.#schedule.level);
    return session;
  }

  async #post(id: string, commands: readonly Command[]): Promise<Result> {
    const url = `${this.#cluster.addresses(id).http}/commands`;
    const { status, body, text } = await httpRequest(url, "POST", { commands });
    if (status === 200) return OK;
    if (body?.outcome === "unknown") return { status: "unknown", value: body.code, message: text };
    const value = body?.code === "CONSTRAINT_VIOLATED" ? CONSTRAINT_VIOLATION : body?.code;
    return { status: "error", value: value ?? String(status), message: text };
  }
}
