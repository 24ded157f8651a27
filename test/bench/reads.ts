/**
 * SQLite reads in Raft, writes during a burst of password hashes, and a node's footprint. The
 * baseline is the previous release, or the built checkout BENCH_BASELINE. Linux only.
 */
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "@libsql/client";
import { buildReleased } from "../harness/released.ts";
import { PREVIOUS_RELEASE } from "../harness/released-files.ts";
import { Cluster } from "./reads/cluster.ts";
import { type Load, POINT, RANGE, type Rate, runLoad } from "./reads/load.ts";
import { selectCases } from "./support/builds.ts";
import { type Figures, median, saveResults } from "./support/report.ts";

const ROUNDS = Number(process.env.BENCH_ROUNDS ?? 7);
const ms = 1_000 * Number(process.env.BENCH_SECONDS ?? 0.5);
const IDLE_MS = 10_000;

/** The current build and the baseline. */
type Clusters = readonly [Cluster, Cluster];
type Result = { readonly text: string; readonly own?: number; readonly other?: number };
type Case = (clusters: Clusters) => Promise<Result>;

/** Returns the median of each subject. Every second round reverses their order. */
async function alternate<Subject>(
  subjects: readonly Subject[],
  measure: (subject: Subject) => Promise<number>,
): Promise<number[]> {
  const runs = subjects.map((subject) => ({ subject, values: [] as number[] }));
  for (let round = 0; round < ROUNDS; round += 1)
    for (const { subject, values } of round % 2 ? runs.toReversed() : runs)
      values.push(await measure(subject));
  return runs.map(({ values }) => median(values));
}

function compare(
  [own = NaN, other = NaN]: readonly number[],
  unit: string,
  name = "the baseline",
): Result {
  const text = `${own.toFixed(1)} ${unit}, ${(own / other).toFixed(2)} of ${name} (${other.toFixed(1)})`;
  return { text, own, other };
}

/** @param count - the reads of the warm-up, because V8 optimizes by counts of calls */
function throughput(
  width: number,
  count: number,
  read: (cluster: Cluster, load: Load) => Promise<Rate>,
): Case {
  return async (clusters) => {
    await Promise.all(clusters.map((cluster) => read(cluster, { width, count })));
    return compare(
      await alternate(clusters, async (one) => (await read(one, { width, ms })).perSecond),
      "reads/s",
    );
  };
}

const onFollower = async (cluster: Cluster, load: Load) =>
  (await cluster.find("follower")).call("query", load);

const overWebSocket = (sql: string) => async (cluster: Cluster, load: Load) => {
  const { url = "" } = await (await cluster.find("leader")).call("status");
  const client = createClient({ url: url.replace("http", "ws"), concurrency: load.width });
  return runLoad(load, async (id) => (await client.execute({ sql, args: [id] })).rows).finally(() =>
    client.close(),
  );
};

const besideWriter: Case = async ([current]) => {
  const leader = await current.find("leader");
  const kinds = ["queryBesideWriter", "plain"] as const;
  const load = { width: 1, yields: true };
  for (const kind of kinds) await leader.call(kind, { ...load, count: 30_000 });
  const medians = await alternate(
    kinds,
    async (kind) => (await leader.call(kind, { ...load, ms: ms / 2 })).medianUs,
  );
  return compare(medians, "µs", "better-sqlite3 without a writer");
};

const idleMemory: Case = async (clusters) => {
  await sleep(IDLE_MS);
  const mean = ({ members }: Cluster) =>
    members.reduce((sum, one) => sum + one.residentMib(), 0) / members.length;
  return compare(clusters.map(mean), "MiB per node");
};

const restart: Case = async (clusters) => {
  const medians = await alternate(clusters, async (cluster) => {
    const follower = await cluster.find("follower");
    await follower.kill();
    const startMs = performance.now();
    await follower.start();
    return performance.now() - startMs;
  });
  return compare(medians, "ms");
};

/** One round, because only the first burst finds a node without sync threads. */
const burst: Case = async ([current]) => {
  const { elections, failedWrites, slowestMs } = await (await current.find("leader")).call("burst");
  return {
    text: `${elections} elections, ${failedWrites} failed writes, slowest ${Math.round(slowestMs)} ms`,
  };
};

/** In this order, because a load changes the footprint, and a burst the leader. */
const CASES: Readonly<Record<string, Case>> = {
  "library: idle memory": idleMemory,
  "library: restart": restart,
  "library: follower, 1 in flight": throughput(1, 20_000, onFollower),
  "library: follower, 64 in flight": throughput(64, 30_000, onFollower),
  "library: leader beside a writer": besideWriter,
  "library: burst of 200 hashes": burst,
  "hrana: idle memory": idleMemory,
  "hrana: points, 16 WebSocket callers": throughput(16, 20_000, overWebSocket(POINT)),
  "hrana: ranges, 16 WebSocket callers": throughput(16, 3_000, overWebSocket(RANGE)),
  "hrana: leader beside a writer": besideWriter,
};

export async function run(): Promise<void> {
  const names = selectCases(Object.fromEntries(Object.keys(CASES).map((name) => [name, name])));
  const { BENCH_BASELINE } = process.env;
  if (!BENCH_BASELINE) await buildReleased(process.cwd());
  const baseline = path.resolve(BENCH_BASELINE || `dist/released/${PREVIOUS_RELEASE}`);
  const figures: Figures[] = [];
  const sections = { library: {}, hrana: { NORNICDB_HRANA_ADDR: "127.0.0.1:0" } };
  for (const [section, settings] of Object.entries(sections)) {
    const selected = names.filter((name) => name.startsWith(section));
    if (selected.length === 0) continue;
    const clusters = [new Cluster(), new Cluster()] as const;
    try {
      await Promise.all([
        clusters[0].start(process.cwd(), settings),
        clusters[1].start(baseline, settings),
      ]);
      for (const name of selected) {
        const result = await (CASES[name] as Case)(clusters);
        process.stdout.write(`${name}: ${result.text}\n`);
        figures.push({ name, ...result });
      }
    } finally {
      for (const cluster of clusters) await cluster.destroy();
    }
  }
  saveResults("reads", figures);
}
