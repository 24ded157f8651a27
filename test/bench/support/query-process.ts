/** Measures one engine, in a process of its own. Takes a `Job` as JSON in its only argument. */
import { mkdirSync, readdirSync, statSync, writeSync } from "node:fs";
import path from "node:path";
import { setImmediate } from "node:timers/promises";
import { generateGraph, seededRandom } from "./query-dataset.ts";
import { type Engine, type EngineSpec, openEngine, type Row } from "./query-engines.ts";
import type { Statement } from "./query-statements.ts";
import { median } from "./report.ts";

export interface Job {
  readonly engine: EngineSpec;
  readonly dataDir: string;
  readonly people: number;
  readonly seconds: number;
  readonly statements: readonly Statement[];
}

/** Written as a line of JSON to file descriptor 3, so that a killed process loses only the rest. */
export interface Measurement {
  readonly name: string;
  /** For a statement, the median of its repeated executions. */
  readonly value?: number;
  readonly firstMs?: number;
  /** The mean CPU time of the process in the repeated executions. */
  readonly cpuMs?: number;
  /** The results of the first executions. */
  readonly answers?: readonly string[];
  readonly error?: string;
}

const ANSWERS_MAX = 20;
/** The first execution builds the read cache, so it is reported apart from these. */
const REPEATS_MIN = 3;
/**
 * Lookups are counted instead of timed. Their first executions cost two to three times as much as
 * later ones, so the median of a fixed time would depend on how many executions fit in it.
 */
const LOOKUPS = { discarded: 2_000, measured: 1_000 };
const MIB = 2 ** 20;

function report(measurement: Measurement): void {
  writeSync(3, `${JSON.stringify(measurement)}\n`);
}

/** Independent of the order of the columns, and of an engine's type for integers. */
function canonical(rows: readonly Row[], isOrdered: boolean): string {
  const lines = rows.map((row) =>
    Object.keys(row)
      .sort()
      .map((column) => String(row[column]))
      .join(),
  );
  return (isOrdered ? lines : lines.sort()).join(";");
}

async function measure(engine: Engine, statement: Statement, job: Job): Promise<Measurement> {
  const text = statement.dialects?.[job.engine.name] ?? statement.text;
  const names = ["i", "j"].filter((name) => text.includes(`$${name}`));
  const random = seededRandom(12_345);
  const timesMs: number[] = [];
  const answers: string[] = [];
  const isCounted = statement.group === "short";
  const { discarded, measured } = isCounted ? LOOKUPS : { discarded: 1, measured: REPEATS_MIN };
  const executionsMin = job.seconds > 0 ? discarded + measured : 1;
  let endMs = 0;
  let cpuBefore = process.cpuUsage();
  while (timesMs.length < executionsMin || (!isCounted && performance.now() < endMs)) {
    if (timesMs.length === discarded) cpuBefore = process.cpuUsage();
    const parameters = Object.fromEntries(
      names.map((name) => [name, Math.floor(random() * job.people)]),
    );
    // A statement that runs on this thread would otherwise never let the writes' timer fire.
    if (job.engine.writesPerSecond !== undefined) await setImmediate();
    const startMs = performance.now();
    const rows = await engine.query(text, parameters);
    timesMs.push(performance.now() - startMs);
    if (timesMs.length === 1) endMs = performance.now() + job.seconds * 1000;
    if (answers.length < ANSWERS_MAX) answers.push(canonical(rows, text.includes("ORDER BY")));
  }
  const { user, system } = process.cpuUsage(cpuBefore);
  const repeated = timesMs.slice(discarded);
  return {
    name: statement.name,
    firstMs: timesMs[0] as number,
    value: median(repeated),
    cpuMs: (user + system) / 1000 / repeated.length,
    answers,
  };
}

function directoryBytes(directory: string): number {
  return readdirSync(directory, { recursive: true, encoding: "utf8" })
    .map((file) => statSync(path.join(directory, file)))
    .reduce((sum, stats) => sum + (stats.isFile() ? stats.size : 0), 0);
}

async function load(engine: Engine, people: number): Promise<Measurement> {
  const graph = generateGraph(people);
  const startMs = performance.now();
  await engine.load(graph);
  const value = (performance.now() - startMs) / 1000;
  await engine.settle();
  return { name: "load, s", value };
}

/** They change cached nodes and adjacency lists, but no result. */
const WRITES = [
  "MATCH (p:Person {id: $i}) SET p.visits = coalesce(p.visits, 0) + 1",
  "MATCH (p:Person {id: $i})-[k:KNOWS]->(f) WITH p, k, f LIMIT 1 CREATE (p)-[:KNOWS {since: k.since}]->(f) DELETE k",
] as const;

/** @returns a function that stops the writes, and reports the rate that they reached */
function startWrites(
  engine: Engine,
  perSecond: number,
  people: number,
): () => Promise<Measurement> {
  const random = seededRandom(99);
  const startMs = performance.now();
  const pending = new Set<Promise<unknown>>();
  let count = 0;
  const timer = setInterval(() => {
    for (; count < ((performance.now() - startMs) * perSecond) / 1000; count += 1) {
      const write = engine.query(WRITES[count % 2] as string, { i: Math.floor(random() * people) });
      pending.add(write);
      void write.then(() => pending.delete(write));
    }
  }, 1000 / perSecond);
  return async () => {
    clearInterval(timer);
    await Promise.all(pending);
    return { name: "writes per second", value: (1000 * count) / (performance.now() - startMs) };
  };
}

async function runJob(job: Job): Promise<void> {
  mkdirSync(job.dataDir, { recursive: true });
  const isEmpty = readdirSync(job.dataDir).length === 0;
  const engine = await openEngine(job.engine, job.dataDir);
  if (isEmpty) report(await load(engine, job.people));
  const { writesPerSecond, warmsUp } = job.engine;
  if (warmsUp) for (const statement of job.statements) await measure(engine, statement, job);
  const stopWrites = writesPerSecond && startWrites(engine, writesPerSecond, job.people);
  for (const statement of job.statements) {
    try {
      report(await measure(engine, statement, job));
    } catch (error) {
      report({ name: statement.name, error: String(error) });
    }
  }
  if (stopWrites) report(await stopWrites());
  report({ name: "peak memory, MiB", value: (process.resourceUsage().maxRSS * 1024) / MIB });
  await engine.close();
  report({ name: "on disk, MiB", value: directoryBytes(job.dataDir) / MIB });
}

await runJob(JSON.parse(process.argv[2] ?? ""));
process.exit(0);
