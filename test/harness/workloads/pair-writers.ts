import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "undici";

/**
 * Writers that test atomicity. Each write is one batch of nodes `N/a` and `N/b` and the edge `N/e`
 * between them, so a reader can detect a partially applied write.
 */
export class PairWriters {
  readonly acknowledged: number[] = [];
  /** Writes that were sent and got no definite response. */
  readonly unknown: number[] = [];
  refused = 0;
  #next: number;
  #stopping = false;

  constructor(firstNumber: number) {
    this.#next = firstNumber;
  }

  get nextNumber(): number {
    return this.#next;
  }

  /** Runs until `stop` is called or the server exits. */
  async run(url: string, writers: number): Promise<void> {
    this.#stopping = false;
    const pool = new Pool(url, { connections: writers, pipelining: 1 });
    await Promise.all(Array.from({ length: writers }, () => this.#writer(pool)));
    await pool.destroy();
  }

  stop(): void {
    this.#stopping = true;
  }

  async #writer(pool: Pool): Promise<void> {
    while (!this.#stopping) {
      const number = this.#next++;
      try {
        const response = await pool.request({
          method: "POST",
          path: "/commands",
          headers: { "content-type": "application/json", "idempotency-key": `pair-${number}` },
          body: JSON.stringify({ commands: pairCommands(number) }),
        });
        const body = await response.body.text();
        if (response.statusCode < 300) this.acknowledged.push(number);
        else if (/"outcome":"not_applied"/.test(body)) {
          this.refused += 1;
          await sleep(20);
        } else this.unknown.push(number);
      } catch {
        this.unknown.push(number);
        return;
      }
    }
  }
}

export function pairCommands(number: number) {
  const properties = { value: `v${number}`, pad: "x".repeat(200) };
  return [
    { op: "put_node", id: `${number}/a`, labels: ["Pair"], properties },
    { op: "put_node", id: `${number}/b`, labels: ["Pair"], properties },
    {
      op: "put_edge",
      id: `${number}/e`,
      from: `${number}/a`,
      to: `${number}/b`,
      type: "PAIR",
      properties,
    },
  ];
}

/** Reads the three parts of a write. `half` is an atomicity violation. */
export async function readPair(pool: Pool, number: number): Promise<"whole" | "absent" | "half"> {
  const paths = [`/nodes/${number}%2Fa`, `/nodes/${number}%2Fb`, `/edges/${number}%2Fe`];
  const found = await Promise.all(
    paths.map(async (path) => {
      const response = await pool.request({ method: "GET", path });
      const body = await response.body.text();
      if (response.statusCode === 404) return false;
      if (response.statusCode !== 200) throw new Error(`${path}: ${response.statusCode} ${body}`);
      return (
        (JSON.parse(body) as { properties: { value: string } }).properties.value === `v${number}`
      );
    }),
  );
  const parts = found.filter(Boolean).length;
  return parts === 3 ? "whole" : parts === 0 ? "absent" : "half";
}

/** Reads each write back and counts the outcomes. */
export async function checkPairs(url: string, numbers: readonly number[]) {
  const pool = new Pool(url, { connections: 16, pipelining: 1 });
  const counts = { whole: 0, absent: 0, half: 0 };
  const missing: number[] = [];
  const queue = [...numbers];
  const reader = async () => {
    for (let number = queue.pop(); number !== undefined; number = queue.pop()) {
      const state = await readPair(pool, number);
      counts[state] += 1;
      if (state !== "whole") missing.push(number);
    }
  };
  await Promise.all(Array.from({ length: 16 }, reader));
  await pool.close();
  return { ...counts, missing };
}

/** Makes the server recompute its digest from the rows. @throws Error on a mismatch */
export async function verifyDigest(url: string): Promise<void> {
  const response = await fetch(`${url}/admin/verify`, { method: "POST" });
  const body = (await response.json()) as { equal?: boolean };
  if (response.status !== 200 || body.equal !== true) {
    throw new Error(`verification failed: ${response.status} ${JSON.stringify(body)}`);
  }
}
