import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { type SeededRandom, seededRandom } from "../../support/index.ts";
import type { JsonResponse, RaftNode } from "./raft-cluster.ts";

const KEYS_PER_CLIENT = 50;
const REQUEST_TIMEOUT_MS = 5_000;
/** A request that fails for this long ends the run. */
const UNAVAILABLE_MS_MAX = 120_000;
const PAD = "x".repeat(256);

/**
 * A mixed load on a fixed set of counters, in constant memory. Each counter has one client, which
 * repeats a write under its request id until it is acknowledged. Every response therefore has one
 * right value, and a lost or doubled write shows at the next request for its key.
 */
export class SoakClients {
  readonly problems: string[] = [];
  readonly counters = new Map<string, number>();
  writes = 0;
  reads = 0;
  #isStopped = false;
  readonly #nodes: readonly RaftNode[];
  readonly #running: Promise<unknown>;

  constructor(nodes: readonly RaftNode[], clients: number) {
    this.#nodes = nodes;
    const run = (_: unknown, at: number) =>
      this.#run(at, seededRandom(at)).catch((error) => this.problems.push(String(error)));
    this.#running = Promise.all(Array.from({ length: clients }, run));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #run(client: number, random: SeededRandom): Promise<void> {
    const ids = Array.from({ length: KEYS_PER_CLIENT }, (_, at) => `c${client}-${at}`);
    const write = async (...commands: object[]) => {
      const response = await this.#send(random, "/commands", { requestId: randomUUID(), commands });
      this.writes += 1;
      return response.body.results;
    };
    await write(...ids.map((id) => ({ op: "put_node", id, labels: ["C"], properties: { n: 0 } })));
    for (const id of ids) this.counters.set(id, 0);
    while (!this.#isStopped) {
      const id = random.pick(ids);
      const count = this.counters.get(id) as number;
      const kind = random.below(10);
      if (kind < 6) {
        const [{ value }] = await write({ op: "increment_node", id, property: "n", by: 1 });
        this.counters.set(id, count + 1);
        this.#check(id, value);
      } else if (kind < 8) {
        const properties = { pad: PAD + random.below(1_000) };
        const edge = { id, from: id, to: random.pick(ids), type: "NEXT" };
        await write({ op: "patch_node", id, properties }, { op: "put_edge", ...edge });
      } else {
        const route = `/query?consistency=${kind === 8 ? "LEADER" : "QUORUM"}`;
        const statement = "MATCH (c) WHERE elementId(c) = $id RETURN c.n";
        const { body } = await this.#send(random, route, { statement, parameters: { id } });
        this.reads += 1;
        this.#check(id, body.rows[0]?.[0]);
      }
    }
  }

  #check(id: string, found: unknown): void {
    const expected = this.counters.get(id);
    if (found !== expected)
      throw new Error(`${id} is ${found} after ${expected} acknowledged increments`);
  }

  async #send(random: SeededRandom, route: string, body: object): Promise<JsonResponse> {
    for (const endMs = performance.now() + UNAVAILABLE_MS_MAX; ; await sleep(20)) {
      const node = random.pick(this.#nodes);
      const response = await node.post(route, body, REQUEST_TIMEOUT_MS).catch(() => undefined);
      if (response?.status === 200) return response;
      const isRetryable = response === undefined || [423, 429, 503, 504].includes(response.status);
      if (!isRetryable || performance.now() > endMs) {
        throw new Error(`${node.id}: ${route} returned ${JSON.stringify(response)}`);
      }
    }
  }
}
