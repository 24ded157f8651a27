import type { JsonObject, Position } from "../../../pkg/base/index.ts";
import { type Queries, QueryError, type RowFormat } from "../../../pkg/database/session/index.ts";
import { type ErrorCode, ReplicationError } from "../../../pkg/replication/index.ts";
import type { SeededRandom } from "../../support/index.ts";
import { allRows } from "../../support/query-fixture.ts";
import type { NodeProcess } from "./machine.ts";
import type { Cluster, QueriesSimulation } from "./simulation.ts";

const JSON_ROWS: RowFormat = { kind: "json", jsonFormat: "readable" };

/** Sizes of the workload's data. */
const ACCOUNTS = 4;
const JOBS = 30;
const MERGE_KEYS = 5;
const SEATS = 6;
const SUM = 100;

type RunQuery = (text: string, parameters?: JsonObject) => Promise<unknown[][]>;

/** Counts of operations that were acknowledged, and of those with an unknown outcome. */
interface Tally {
  acknowledged: number;
  unknown: number;
}
const none = (): Tally => ({ acknowledged: 0, unknown: 0 });

/** The node's process died during a request, so its outcome is unknown. */
class ProcessDied extends Error {}

/** Simulated clients that run transactions on one cluster and record the acknowledged outcomes. */
export class Clients {
  readonly #simulation: QueriesSimulation;
  readonly #cluster: Cluster;
  readonly #random: SeededRandom;
  readonly #taken: unknown[] = [];
  readonly #added = none();
  readonly #merged = none();
  readonly #booked = none();
  readonly #claims = none();
  /**
   * Per client, the possible values of its profile property: the last acknowledged one and any
   * later unknown ones.
   */
  readonly #profileValues = new Map<string, number[]>();
  /** Maximum think time between transactions, and maximum request latency. */
  readonly #thinkMs: number;
  readonly #latencyMs: number;
  /** Some runs use few transaction types, which increases contention. */
  readonly #workloads: readonly ((name: string) => Promise<void>)[];
  #profile = "";
  #requests = 0;
  /** The latest commit seen. Drivers read at or after it unless bookmarks are disabled. */
  #bookmark: Position | undefined;
  /**
   * The minimum bookmark of every read, because a lagging standby may not have the initial data
   * yet.
   */
  #minBookmark: Position | undefined;

  constructor(simulation: QueriesSimulation, cluster: Cluster) {
    this.#simulation = simulation;
    this.#cluster = cluster;
    this.#random = simulation.random.fork(`clients-${cluster.name}`);
    this.#thinkMs = this.#random.pick([0, 5, 50]);
    this.#latencyMs = this.#random.pick([1, 5, 20]);
    const workloads = [
      this.#add,
      this.#addByReading,
      this.#transfer,
      this.#claimJob,
      this.#merge,
      this.#book,
      this.#blindWrite,
    ];
    this.#workloads = this.#random.shuffle(workloads).slice(0, this.#random.between(1, 4));
  }

  async prepare(): Promise<void> {
    const all = [
      `UNWIND range(1, ${ACCOUNTS}) AS id CREATE (:Account {of: $of, id: id, sum: ${SUM}})`,
      `UNWIND range(1, ${JOBS}) AS id CREATE (:Job {of: $of, id: id, state: 'open'})`,
      "CREATE (:Counter {of: $of, sum: 0}), (:Room {of: $of})",
    ];
    for (const text of all) await this.#withRequestId((query) => query(text));
    const [[id] = []] = await this.#withRequestId((query) =>
      query("CREATE (p:Profile {of: $of}) RETURN elementId(p)"),
    );
    this.#profile = String(id);
    this.#minBookmark = this.#bookmark;
  }

  /** Runs one client for `times` sequential transactions. */
  async work(name: string, times: number): Promise<void> {
    for (let time = 0; time < times; time += 1) {
      await this.#simulation.wait(0, this.#thinkMs);
      await this.#random.pick(this.#workloads).call(this, name);
    }
  }

  async #add(): Promise<void> {
    const text = "MATCH (c:Counter {of: $of}) SET c.sum = c.sum + 1";
    count(this.#added, await this.#transact((query) => query(text)));
  }

  /** A read-modify-write through the client. */
  async #addByReading(): Promise<void> {
    const result = await this.#transact(async (query) => {
      const [[sum]] = (await query("MATCH (c:Counter {of: $of}) RETURN c.sum")) as [[number]];
      return query("MATCH (c:Counter {of: $of}) SET c.sum = $sum", { sum: sum + 1 });
    });
    count(this.#added, result);
  }

  async #transfer(): Promise<void> {
    const [from, to] = [this.#random.between(1, ACCOUNTS), this.#random.between(1, ACCOUNTS)];
    await this.#transact(async (query) => {
      await query("MATCH (a:Account {of: $of, id: $from}) SET a.sum = a.sum - 1", { from });
      return query("MATCH (a:Account {of: $of, id: $to}) SET a.sum = a.sum + 1", { to });
    });
  }

  async #claimJob(): Promise<void> {
    const rows = await this.#transact((query) =>
      query(`MATCH (j:Job {of: $of, state: 'open'}) WITH j LIMIT 1
           SET j.state = 'taken' RETURN j.id`),
    );
    count(this.#claims, rows, rows?.length);
    this.#taken.push(...(rows ?? []).flat());
  }

  /** Both regions merge the same `Shared` nodes. */
  async #merge(): Promise<void> {
    const id = this.#random.between(1, MERGE_KEYS);
    const result = await this.#transact(async (query) => {
      await query("MERGE (:Shared {id: $id})", { id });
      return query("MERGE (t:Thing {of: $of, id: $id}) SET t.times = coalesce(t.times, 0) + 1", {
        id,
      });
    });
    count(this.#merged, result);
  }

  /** Locks the room with a dummy write, as Neo4j users do, then checks for a free seat. */
  async #book(): Promise<void> {
    const rows = await this.#transact(async (query) => {
      await query("MATCH (r:Room {of: $of}) SET r.lock = true REMOVE r.lock");
      return query(
        `MATCH (r:Room {of: $of}) WHERE COUNT { (r)<-[:IN]-() } < ${SEATS}
         CREATE (r)<-[:IN]-(g:Guest {of: $of}) RETURN 1`,
      );
    });
    count(this.#booked, rows, rows?.length);
  }

  /** Blind writes: each client sets its own property of one shared node. */
  async #blindWrite(name: string): Promise<void> {
    const values = this.#profileValues.get(name) ?? [];
    const value = (values.at(-1) ?? 0) + 1;
    const text = `MATCH (p) WHERE elementId(p) = $id SET p.${name} = $value`;
    const result = await this.#transact((query) => query(text, { id: this.#profile, value }));
    this.#profileValues.set(name, result === undefined ? [...values, value] : [value]);
  }

  #withRequestId<T>(work: (query: RunQuery) => Promise<T>): Promise<T> {
    this.#requests += 1;
    return this.#retry(work, `${this.#cluster.name}${this.#requests}`) as Promise<T>;
  }

  /** @returns undefined if the transaction had no request id and its outcome is unknown */
  #transact<T>(work: (query: RunQuery) => Promise<T>): Promise<T | undefined> {
    return this.#random.chance(3, 4) ? this.#withRequestId(work) : this.#retry(work, undefined);
  }

  /** Retries on any running node until the commit is acknowledged, as drivers do. */
  async #retry<T>(
    work: (query: RunQuery) => Promise<T>,
    requestId: string | undefined,
  ): Promise<T | undefined> {
    for (let attempts = 1; ; attempts += 1) {
      const node = await this.#pickNode();
      const attempt = { isCommitting: false };
      try {
        const result = await unlessDead(
          node,
          this.#attempt(node.queries, work, requestId, attempt),
        );
        this.#simulation.count("done");
        return result;
      } catch (error) {
        this.#simulation.count(codeOf(error));
        if (requestId === undefined && attempt.isCommitting && isUnknown(error)) return undefined;
        if (!isRetryable(error) || attempts === ATTEMPTS_MAX) {
          throw new Error(`${requestId} after ${attempts} attempts: ${String(error)}`);
        }
        await this.#simulation.wait(5, 200);
      }
    }
  }

  async #attempt<T>(
    queries: Queries,
    work: (query: RunQuery) => Promise<T>,
    requestId: string | undefined,
    attempt: { isCommitting: boolean },
  ): Promise<T> {
    const after = this.#random.chance(1, 2) ? this.#bookmark : this.#minBookmark;
    const transaction = await queries.begin({ requestId, after });
    const result = await work(async (text, parameters = {}) => {
      await this.#simulation.wait(0, this.#latencyMs);
      const all = { ...parameters, of: this.#cluster.name };
      return allRows(await transaction.run(text, all, JSON_ROWS));
    });
    attempt.isCommitting = true;
    const bookmark = await transaction.commit();
    if (bookmark.index > (this.#bookmark?.index ?? 0)) this.#bookmark = bookmark;
    return result;
  }

  /** Picks a running node, usually the leader, as drivers do. */
  async #pickNode(): Promise<OpenProcess> {
    for (;;) {
      const up = this.#cluster.machines.flatMap(({ process }) => (isOpen(process) ? process : []));
      const leader = up.find(({ replicator }) => replicator?.isLeader());
      if (leader !== undefined && this.#random.chance(3, 4)) return leader;
      if (up.length > 0) return this.#random.pick(up);
      await this.#simulation.wait(10, 100);
    }
  }

  /** @returns the differences between the final state and the acknowledged outcomes */
  async check(): Promise<readonly string[]> {
    this.#minBookmark = this.#bookmark;
    const problems: string[] = [];
    const expect = async (what: string, text: string, isRight: (row: unknown[]) => boolean) => {
      const [row = []] = await this.#withRequestId((query) => query(text));
      if (!isRight(row)) problems.push(`${what}: ${JSON.stringify(row)}`);
    };
    const { acknowledged, unknown } = this.#added;
    await expect(
      `counter, ${acknowledged} and ${unknown}`,
      "MATCH (c:Counter {of: $of}) RETURN c.sum",
      ([sum]) => isWithin(sum, this.#added),
    );
    const accounts = "MATCH (a:Account {of: $of}) RETURN sum(a.sum)";
    await expect("accounts", accounts, ([sum]) => sum === ACCOUNTS * SUM);
    const jobs = "MATCH (j:Job {of: $of, state: 'taken'}) RETURN collect(j.id)";
    const taken = new Set(this.#taken);
    await expect(`jobs, ${this.#taken}`, jobs, ([ids]) => {
      const known = (ids as unknown[]).filter((id) => taken.has(id));
      return (
        known.length === this.#taken.length && isWithin((ids as unknown[]).length, this.#claims)
      );
    });
    const mergedQuery = `MATCH (t:Thing {of: $of})
      RETURN coalesce(sum(t.times), 0), count(*) = count(DISTINCT t.id)`;
    await expect(
      "merged",
      mergedQuery,
      ([times, once]) => isWithin(times, this.#merged) && once === true,
    );
    const guests = "MATCH (g:Guest {of: $of}) RETURN count(g)";
    await expect(
      "guests",
      guests,
      ([found]) => isWithin(found, this.#booked) && Number(found) <= SEATS,
    );
    await expect("profile", "MATCH (p:Profile {of: $of}) RETURN properties(p)", ([found]) =>
      [...this.#profileValues].every(([name, values]) =>
        values.includes((found as JsonObject)[name] as number),
      ),
    );
    return problems;
  }

  /** Serializes the whole graph in a form that can be compared between regions. */
  async graph(): Promise<string> {
    const nodes =
      "MATCH (n) WITH n ORDER BY elementId(n) RETURN elementId(n), labels(n), properties(n)";
    const edges = `MATCH (a)-[r]->(b) WITH a, r, b ORDER BY elementId(r)
      RETURN elementId(r), type(r), elementId(a), elementId(b), properties(r)`;
    return JSON.stringify(
      await this.#withRequestId(async (query) => [await query(nodes), await query(edges)]),
    );
  }
}

const ATTEMPTS_MAX = 300;

type OpenProcess = NodeProcess & { readonly queries: Queries };
const isOpen = (process: NodeProcess | undefined): process is OpenProcess =>
  process?.queries !== undefined;

function unlessDead<T>({ ended }: NodeProcess, work: Promise<T>): Promise<T> {
  const gone = ended.promise.then(() => {
    throw new ProcessDied("the process is gone");
  });
  return Promise.race([work, gone]);
}

function count(tally: Tally, result: unknown, times = 1): void {
  if (result === undefined) tally.unknown += 1;
  else tally.acknowledged += times;
}

const isWithin = (found: unknown, { acknowledged, unknown }: Tally): boolean =>
  typeof found === "number" && found >= acknowledged && found <= acknowledged + unknown;

const RETRYABLE_CODES: ReadonlySet<ErrorCode> = new Set([
  "COMMIT_UNKNOWN",
  "NOT_LEADER",
  "NO_LEADER",
  "NO_QUORUM",
  "NO_STANDBY",
  "LAGGING",
  "OVERLOADED",
  "KEY_BLOCKED",
]);

const codeOf = (error: unknown): string =>
  error instanceof ReplicationError || error instanceof QueryError ? error.code : String(error);

const isUnknown = (error: unknown): boolean =>
  error instanceof ProcessDied ||
  (error instanceof ReplicationError && error.outcome === "unknown");

function isRetryable(error: unknown): boolean {
  if (error instanceof ProcessDied) return true;
  if (error instanceof ReplicationError) return RETRYABLE_CODES.has(error.code);
  return error instanceof QueryError && error.isTransient;
}
