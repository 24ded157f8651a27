/**
 * The CPU time of a write in two regions of one node each, compared with the build of `nornicd` that
 * BENCH_BASELINE names. The builds take turns, so that other load affects both alike.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { cpuSeconds, type LocalCluster, waitFor } from "./support/processes.ts";
import { regionPair } from "./support/region-pair.ts";
import { median } from "./support/report.ts";

const ROUNDS = Number(process.env.BENCH_ROUNDS ?? 7);
const WRITES = 2_000;
const CLIENTS = 32;
const KEYS = 1_000;
const REGIONS = ["eu", "us"];

type Request = readonly [method: string, path: string, body: unknown];
type Workload = (at: number) => Request;

const cypher = (statement: string, at: number): Request => [
  "POST",
  "/db/neo4j/query/v2",
  { statement, parameters: { k: at % KEYS, at } },
];
const person = (at: number) => ({
  labels: ["P"],
  properties: { k: at % KEYS, name: "Ada", city: "Turin", at },
});

const WORKLOADS: Readonly<Record<string, Workload>> = {
  "PUT of an existing node": (at) => ["PUT", `/nodes/p${at % KEYS}`, person(at)],
  "batch of 10 new nodes": (at) => {
    const put = (_: unknown, item: number) => ({
      op: "put_node",
      id: `q${at}-${item}`,
      ...person(at),
      labels: ["Q"],
    });
    return ["POST", "/commands", { commands: Array.from({ length: 10 }, put) }];
  },
  "SET and increment": (at) =>
    cypher("MATCH (p:P {k: $k}) SET p.at = $at, p.city = 'Turin', p.n = coalesce(p.n, 0) + 1", at),
  "MERGE of a new path": (at) =>
    cypher(
      "MATCH (p:P {k: $k}) MERGE (p)-[:HAS]->(c:Cart {at: $at}) SET c.n = coalesce(c.n, 0) + 1",
      at,
    ),
};

async function send(cluster: LocalCluster, [method, path, body]: Request): Promise<true> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(cluster.node("eu").url + path, {
    method,
    headers,
    body: JSON.stringify(body),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
  return true;
}

/** @returns microseconds per request in both regions, until the other region has applied all */
async function measure(cluster: LocalCluster, workload: Workload, first: number): Promise<number> {
  const used = (): number =>
    REGIONS.reduce((sum, id) => sum + cpuSeconds(cluster.node(id).process), 0);
  const before = used();
  let next = first;
  const client = async (): Promise<void> => {
    while (next < first + WRITES) await send(cluster, workload(next++));
  };
  await Promise.all(Array.from({ length: CLIENTS }, client));
  await send(cluster, ["PUT", `/nodes/end${first}`, {}]);
  const marker = `${cluster.node("us").url}/nodes/end${first}`;
  await waitFor("replication", async () => (await fetch(marker)).ok || undefined, 120_000);
  return ((used() - before) * 1e6) / WRITES;
}

export async function run(): Promise<void> {
  const program = process.env.BENCH_BASELINE;
  if (program === undefined)
    throw new Error("set BENCH_BASELINE to dist/cmd/nornicd/main.js of another checkout");
  const folder = mkdtempSync(join(tmpdir(), "region-cpu-"));
  const baseline = await regionPair(join(folder, "baseline"));
  const current = await regionPair(join(folder, "current"));
  for (const id of REGIONS) baseline.programs.set(id, program);
  try {
    for (const cluster of [baseline, current]) {
      await Promise.all(REGIONS.map((id) => cluster.launch(id)));
      for (const id of REGIONS) await waitFor("a leader", () => cluster.findLeader([id]));
      await send(cluster, cypher("CREATE INDEX IF NOT EXISTS FOR (p:P) ON (p.k)", 0));
    }
    let first = 0;
    for (const [name, workload] of Object.entries(WORKLOADS)) {
      const rounds: { readonly old: number; readonly now: number }[] = [];
      for (let round = 0; round <= ROUNDS; round += 1, first += WRITES) {
        const old = await measure(baseline, workload, first);
        const now = await measure(current, workload, first);
        // The first round warms the JIT compiler up.
        if (round > 0) rounds.push({ old, now });
      }
      const ratios = rounds.map(({ old, now }) => now / old);
      const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
      const time = median(rounds.map(({ now }) => now)).toFixed(0);
      process.stdout.write(
        `${name}: ${time} µs, ${median(ratios).toFixed(2)} of the baseline (${range})\n`,
      );
    }
  } finally {
    await Promise.all([baseline.close(), current.close()]);
    rmSync(folder, { recursive: true, force: true });
  }
}
