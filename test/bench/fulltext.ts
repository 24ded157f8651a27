/**
 * The ten best hits of a two-word search, through Cypher and in a bare FTS5 table with the same
 * documents. `BENCH_DOCUMENTS` sets their number (100000).
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import Database from "better-sqlite3";
import { openGraph } from "../../pkg/api/index.ts";
import { seededRandom } from "../support/index.ts";
import { percentile, printTable, type Row, saveResults } from "./support/report.ts";

const DOCUMENTS = Number(process.env.BENCH_DOCUMENTS ?? 100_000);
const VOCABULARY = 50_000;
const BATCH = 2_000;

type Graph = Awaited<ReturnType<typeof openGraph>>;
/** Returns the number of hits. */
type Search = (one: string, other: string) => Promise<number>;

const random = seededRandom(1);
const wordAt = (rank: number): string => `w${(rank * 7_919).toString(36)}`;
/** By Zipf's law, as in natural text. */
const zipfRank = (): number => Math.floor(VOCABULARY ** (random.below(2 ** 30) / 2 ** 30));
const ranksFrom = (first: number) => (): number => first + random.below(first);

/** Each case is preceded by as many searches for other words, which let V8 compile the code. */
const CASES: readonly (readonly [name: string, rank: () => number, searches: number])[] = [
  ["words in 0.03% of documents", ranksFrom(10_000), 1_000],
  ["words in 1% of documents", ranksFrom(300), 100],
  ["words in 25% of documents", ranksFrom(11), 15],
  ["words drawn from the text", zipfRank, 25],
];

async function timed(work: () => Promise<unknown>): Promise<{ ms: number; cpuMs: number }> {
  const [cpu, startMs] = [process.cpuUsage(), performance.now()];
  await work();
  const { user, system } = process.cpuUsage(cpu);
  return { ms: performance.now() - startMs, cpuMs: (user + system) / 1_000 };
}

/** @returns notes on the time that each part took */
async function load(graph: Graph, bare: Database.Database): Promise<string[]> {
  const texts = Array.from({ length: DOCUMENTS }, () =>
    Array.from({ length: 20 + random.below(61) }, () => wordAt(zipfRank())).join(" "),
  );
  for (let first = 0; first < DOCUMENTS; first += BATCH)
    await graph.query("UNWIND $texts AS text CREATE (:Text {text: text})", {
      texts: texts.slice(first, first + BATCH),
    });
  const backfill = await timed(async () => {
    await graph.query("CREATE FULLTEXT INDEX texts FOR (n:Text) ON EACH [n.text]");
    await graph.query("CALL db.awaitIndexes(3600)");
  });
  const inserts = await timed(async () => {
    bare.exec("CREATE VIRTUAL TABLE texts USING fts5 (text)");
    const insert = bare.prepare("INSERT INTO texts VALUES (?)");
    bare.transaction(() => texts.map((text) => insert.run(text)))();
  });
  const seconds = ({ cpuMs }: typeof inserts): string => (cpuMs / 1_000).toFixed(1);
  return [`indexing took ${seconds(backfill)} s of CPU time, and ${seconds(inserts)} s in FTS5`];
}

async function measure(
  name: string,
  search: Search,
  pairs: readonly (readonly [string, string])[],
) {
  const times: number[] = [];
  let hits = 0;
  const { ms, cpuMs } = await timed(async () => {
    for (const pair of pairs) {
      const startMs = performance.now();
      hits += await search(...pair);
      times.push(performance.now() - startMs);
    }
  });
  times.sort((a, b) => a - b);
  const row: Row = {
    name,
    opsPerSecond: (1_000 * pairs.length) / ms,
    p50Ms: percentile(times, 50),
    p99Ms: percentile(times, 99),
    cpuCores: cpuMs / ms,
  };
  return { row, hits, cpuMs: cpuMs / pairs.length };
}

async function compare(graph: Graph, bare: Database.Database): Promise<void> {
  const notes = await load(graph, bare);
  const cypher = `CALL db.index.fulltext.queryNodes('texts', $query) YIELD node, score
    RETURN node.text AS text, score LIMIT 10`;
  const own: Search = async (one, other) =>
    (await graph.query(cypher, { query: `${one} ${other}` })).records.length;
  const match = bare.prepare("SELECT text, rank FROM texts(?) ORDER BY rank LIMIT 10");
  const peer: Search = async (one, other) => match.all(`${one} OR ${other}`).length;
  const rows: Row[] = [];
  for (const [name, rank, searches] of CASES) {
    const draw = () => [wordAt(rank()), wordAt(rank())] as const;
    for (const pair of Array.from({ length: searches }, draw))
      for (const search of [own, peer]) await search(...pair);
    const pairs = Array.from({ length: searches }, draw);
    const ours = await measure(name, own, pairs);
    const theirs = await measure("  bare FTS5", peer, pairs);
    if (ours.hits !== theirs.hits) throw new Error(`${name}: the numbers of hits differ`);
    const ratio = ours.cpuMs / theirs.cpuMs;
    rows.push({ ...ours.row, ratio, ratioOf: "FTS5's CPU time" }, theirs.row);
    notes.push(
      `${name}: ${ours.cpuMs.toFixed(2)} ms of CPU time, FTS5 ${theirs.cpuMs.toFixed(2)} ms`,
    );
  }
  for (const query of [
    `${wordAt(300).slice(0, 4)}*`,
    `${wordAt(300)}~`,
    `"${wordAt(11)} ${wordAt(12)}"`,
  ]) {
    const { cpuMs } = await timed(() => graph.query(cypher, { query }));
    notes.push(`${query}: ${cpuMs.toFixed(0)} ms of CPU time`);
  }
  printTable(`Top 10 for two words in ${DOCUMENTS} documents`, rows, notes);
  saveResults("fulltext", rows);
}

export async function run(): Promise<void> {
  const directory = mkdtempSync(path.join(tmpdir(), "nornic-bench-"));
  const bare = new Database(path.join(directory, "bare.db"));
  try {
    await using graph = await openGraph({ dataDir: path.join(directory, "graph") });
    await compare(graph, bare);
  } finally {
    bare.close();
    rmSync(directory, { recursive: true, force: true });
  }
}
