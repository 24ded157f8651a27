/**
 * Exact top-10 search by cosine in this build and in sqlite-vec, over the same vectors.
 *
 * - `VECTOR_PEERS`: a directory in which `npm install sqlite-vec` has run
 * - `BENCH_VECTORS`, `BENCH_DIMENSIONS`: the size of the data (100000, 768)
 * - `BENCH_SEARCHES`: the measured searches of each case (20)
 * - `BENCH_CASES`: `first search`, which can be compared with `BENCH_BASELINE`, or `later searches`
 */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import path from "node:path";
import Database from "better-sqlite3";
import { openGraph } from "../../pkg/api/index.ts";
import { compareBuilds, selectCases, timed } from "./support/builds.ts";
import { median, percentile, printTable, type Row, saveResults } from "./support/report.ts";

const COUNT = Number(process.env.BENCH_VECTORS ?? 100_000);
const DIMENSIONS = Number(process.env.BENCH_DIMENSIONS ?? 768);
const SEARCHES = Number(process.env.BENCH_SEARCHES ?? 20);
const BATCH = 1_000;
const LONG_TIMEOUT = { timeoutMs: 60_000 };
const RAW_BYTES = 4 * COUNT * DIMENSIONS;

/** Returns the numbers of the ten nearest vectors. */
type Search = (query: number[]) => Promise<readonly number[]>;
type Graph = Awaited<ReturnType<typeof openGraph>>;

interface Measured {
  readonly row: Row;
  readonly cpuMs: number;
  readonly answers: string;
}

/** The same numbers in every run. Queries follow the stored vectors. */
function vectorAt(number: number): number[] {
  let state = Math.imul(number + 1, 0x9e3779b1);
  return Array.from({ length: DIMENSIONS }, () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return Math.fround(Math.imul(state, 0x2545f491) / 2 ** 31);
  });
}

const numbersFrom = (first: number): number[] =>
  Array.from({ length: Math.min(BATCH, COUNT - first) }, (_, at) => first + at);

/** @param before - runs before each search, and is not measured */
async function measure(
  name: string,
  search: Search,
  searches = SEARCHES,
  before?: (run: number) => Promise<unknown>,
): Promise<Measured> {
  const runs = [];
  for (let run = 0; run < searches; run += 1) {
    const query = vectorAt(COUNT + run);
    await before?.(run);
    runs.push(await timed(() => search(query)));
  }
  const times = runs.map(({ ms }) => ms).sort((a, b) => a - b);
  const [p50Ms, cpuMs] = [median(times), median(runs.map((run) => run.cpuMs))];
  const row = { name, opsPerSecond: 1_000 / p50Ms, p50Ms, p99Ms: percentile(times, 99) };
  const answers = runs.map(({ result }) => `${result.toSorted((a, b) => a - b)};`).join("");
  return { row: { ...row, cpuCores: cpuMs / p50Ms }, cpuMs, answers };
}

async function load(dataDir: string, open = openGraph): Promise<void> {
  if (existsSync(dataDir)) return;
  await using graph = await open({ dataDir });
  await graph.query("CREATE VECTOR INDEX chunks FOR (n:Chunk) ON n.embedding", {}, LONG_TIMEOUT);
  const create = `UNWIND $rows AS row CREATE (n:Chunk {number: row.number, part: row.number % 10})
    WITH n, row CALL db.create.setNodeVectorProperty(n, 'embedding', row.vector)`;
  for (let first = 0; first < COUNT; first += BATCH) {
    const rows = numbersFrom(first).map((number) => ({ number, vector: vectorAt(number) }));
    await graph.query(create, { rows });
  }
}

const INDEXED = "CALL db.index.vector.queryNodes('chunks', 10, $query) YIELD node AS n";
const scan = (filter: string): string => `MATCH (n:Chunk) WHERE ${filter}
  WITH n, vector.similarity.cosine(n.embedding, $query) AS score ORDER BY score DESC LIMIT 10`;

const searchWith =
  (graph: Graph, clauses: string): Search =>
  async (query) => {
    const { records } = await graph.query(`${clauses} RETURN n.number AS number`, { query });
    return records.map(({ number }) => Number(number));
  };

async function measureOwn(dataDir: string, notes: string[]): Promise<Measured[]> {
  await using graph = await openGraph({ dataDir });
  const indexed = searchWith(graph, INDEXED);
  const before = process.memoryUsage.rss();
  await indexed(vectorAt(0));
  const warm = await measure("index", indexed);
  const grown = process.memoryUsage.rss() - before;
  notes.push(
    `the searches added ${(grown / RAW_BYTES).toFixed(2)} times the raw vectors to the resident memory`,
  );
  const write = "MATCH (n:Chunk) WITH n SKIP $run LIMIT 1 SET n.written = true";
  const guarded = `n.embedding IS NOT NULL AND size(n.embedding) = ${DIMENSIONS}`;
  return [
    warm,
    await measure("index, after each write", indexed, SEARCHES, (run) =>
      graph.query(write, { run }, LONG_TIMEOUT),
    ),
    await measure("ORDER BY, all nodes", searchWith(graph, scan(guarded))),
    await measure("ORDER BY, a tenth of the nodes", searchWith(graph, scan("n.part = 3"))),
  ];
}

async function measureUncached(dataDir: string): Promise<Measured> {
  await using graph = await openGraph({ dataDir, env: { NORNICDB_READ_CACHE_BYTES: "0" } });
  return await measure("index, no read cache", searchWith(graph, INDEXED), Math.min(3, SEARCHES));
}

async function measurePeer(file: string, directory: string): Promise<Measured> {
  const database = new Database(file);
  try {
    createRequire(path.join(path.resolve(directory), "/"))("sqlite-vec").load(database);
    // It may keep the whole file in memory too.
    database.pragma(`cache_size = -${Math.ceil((1.5 * RAW_BYTES) / 1_024)}`);
    database.exec(
      `CREATE VIRTUAL TABLE chunks USING vec0(embedding float[${DIMENSIONS}] distance_metric=cosine)`,
    );
    const insert = database.prepare("INSERT INTO chunks (rowid, embedding) VALUES (?, ?)");
    const insertBatch = database.transaction((first: number) => {
      for (const number of numbersFrom(first))
        insert.run(BigInt(number), Float32Array.from(vectorAt(number)));
    });
    for (let first = 0; first < COUNT; first += BATCH) insertBatch(first);
    const nearest = database.prepare("SELECT rowid FROM chunks WHERE embedding MATCH ? AND k = 10");
    const search: Search = async (query) =>
      nearest.pluck().all(Float32Array.from(query)) as number[];
    await search(vectorAt(0));
    return await measure("sqlite-vec", search);
  } finally {
    database.close();
  }
}

/** The search follows the start at once, so it gains nothing from the background fill. */
async function benchFirstSearch(directory: string): Promise<void> {
  const answers = new Set<string>();
  const rows = await compareBuilds("first search", 1, async ({ name, api }) => {
    const dataDir = path.join(directory, name);
    await load(dataDir, api.openGraph);
    return async () => {
      await using graph = await api.openGraph({ dataDir });
      await graph.query("MATCH (n) RETURN n.number LIMIT 1");
      const timing = await timed(() => searchWith(graph, INDEXED)(vectorAt(COUNT)));
      answers.add(timing.result.join());
      return timing;
    };
  });
  printTable(`Top 10 of ${COUNT} vectors of ${DIMENSIONS} numbers after a start`, rows);
  saveResults("vectors-first", rows);
  if (answers.size > 1) throw new Error("the first searches found different vectors");
}

async function benchLaterSearches(directory: string): Promise<void> {
  const dataDir = path.join(directory, "current");
  const { VECTOR_PEERS: peers } = process.env;
  const loading = await timed(() => load(dataDir));
  const notes = [
    `loading took ${(loading.ms / 1_000).toFixed(0)} s, and ${(loading.cpuMs / 1_000).toFixed(0)} s of CPU time`,
  ];
  const all = [...(await measureOwn(dataDir, notes)), await measureUncached(dataDir)];
  const peer = peers ? await measurePeer(path.join(directory, "peer.db"), peers) : undefined;
  if (peer === undefined)
    notes.push("sqlite-vec is left out: install it in the directory that VECTOR_PEERS names");
  else all.push(peer);
  const rows = all.map(({ row, cpuMs }): Row => {
    notes.push(`${row.name}: ${cpuMs.toFixed(1)} ms of CPU time`);
    return peer ? { ...row, ratio: cpuMs / peer.cpuMs, ratioOf: "sqlite-vec's CPU time" } : row;
  });
  printTable(`Top 10 of ${COUNT} vectors of ${DIMENSIONS} numbers`, rows, notes);
  saveResults("vectors", rows);
  const { answers } = all[0] as Measured;
  const differing = all.find(
    (one) => !one.row.name.includes("tenth") && !answers.startsWith(one.answers),
  );
  if (differing !== undefined) throw new Error(`"${differing.row.name}" found other vectors`);
}

export async function run(): Promise<void> {
  const directory = mkdtempSync(path.join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
  try {
    const cases = { "later searches": benchLaterSearches, "first search": benchFirstSearch };
    for (const bench of selectCases(cases)) await bench(directory);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
