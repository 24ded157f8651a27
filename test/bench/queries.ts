/**
 * Runs the same Cypher statements on one social graph in this build, a released version and two
 * embedded graph databases, and compares their results.
 *
 * - `GRAPH_PEERS`: a directory in which `npm install @ladybugdb/core @grafeo-db/js` has run
 * - `BENCH_PEOPLE`: the sizes of the graph, separated by commas (100000)
 * - `BENCH_SECONDS`: the duration of each statement's measurement, except for lookups (2)
 * - `BENCH_CASES`, `BENCH_ENGINES`: regular expressions that select statements (by name or group)
 *   and engines
 * - `BENCH_COLD=1`: also measures the first execution after a start
 * - `BENCH_TIMEOUT_SECONDS`: the time limit of each engine (900)
 * - `BENCH_KEEP`: a directory that keeps the loaded stores for the next run
 */

import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { buildReleased } from "../harness/released.ts";
import { PREVIOUS_RELEASE } from "../harness/released-files.ts";
import { PEOPLE_MIN, relationshipCount } from "./support/query-dataset.ts";
import { type EngineSpec, findPeer, PEER_PACKAGES, type Peer } from "./support/query-engines.ts";
import type { Job, Measurement } from "./support/query-process.ts";
import { type EngineResult, figuresOf, problemsOf, resultTable } from "./support/query-report.ts";
import { STATEMENTS } from "./support/query-statements.ts";
import { saveResults } from "./support/report.ts";

const CURRENT = "this build";
/** They share one store. */
const VARIANTS = [
  { name: CURRENT },
  { name: "no cache", cacheBytes: 0 },
  { name: "with writes", writesPerSecond: 200 },
  { name: "warm", warmsUp: true },
  { name: "warm+writes", warmsUp: true, writesPerSecond: 200 },
];
const BASELINE = PREVIOUS_RELEASE;
const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const PROGRAM = fileURLToPath(new URL("./support/query-process.ts", import.meta.url));
const SIZES = (process.env.BENCH_PEOPLE ?? "100000").split(",").map(Number);
const SECONDS = Number(process.env.BENCH_SECONDS ?? 2);
const TIMEOUT_SECONDS = Number(process.env.BENCH_TIMEOUT_SECONDS ?? 900);
const COLD = process.env.BENCH_COLD === "1";
const CASES = new RegExp(process.env.BENCH_CASES ?? "");
const ENGINES = new RegExp(process.env.BENCH_ENGINES ?? "");

function print(lines: readonly string[]): void {
  process.stdout.write(lines.map((line) => `${line}\n`).join(""));
}

async function selectEngines(): Promise<EngineSpec[]> {
  const engines: EngineSpec[] = [];
  const current = {
    kind: "library",
    module: new URL("../../pkg/api/index.ts", import.meta.url).href,
  } as const;
  engines.push(
    ...VARIANTS.filter(({ name }) => ENGINES.test(name)).map((variant) => ({
      ...current,
      ...variant,
    })),
  );
  if (ENGINES.test(BASELINE)) {
    const program = await buildReleased(ROOT);
    const module = new URL("../../lib/index.js", pathToFileURL(program)).href;
    engines.push({ name: BASELINE, kind: "library", module });
  }
  for (const peer of (Object.keys(PEER_PACKAGES) as Peer[]).filter((name) => ENGINES.test(name))) {
    const found = findPeer(peer, process.env.GRAPH_PEERS);
    const remedy = `install ${PEER_PACKAGES[peer]} in the directory that GRAPH_PEERS names`;
    if (found === undefined) print([`${peer} is left out: ${remedy}`]);
    else engines.push(found);
  }
  return engines;
}

function runEngine(job: Job): EngineResult {
  const { output, status, signal, error } = spawnSync(
    process.execPath,
    [PROGRAM, JSON.stringify(job)],
    {
      encoding: "utf8",
      stdio: ["ignore", "ignore", "inherit", "pipe"],
      maxBuffer: 64 * 2 ** 20,
      timeout: TIMEOUT_SECONDS * 1000,
      killSignal: "SIGKILL",
    },
  );
  const lines = (output?.[3] ?? "").split("\n").slice(0, -1);
  const measurements = lines.map((line): Measurement => JSON.parse(line));
  return {
    engine: job.engine.name,
    measurements: new Map(measurements.map((one) => [one.name, one])),
    failure: status === 0 ? undefined : (error?.message ?? `ended with ${signal ?? status}`),
  };
}

/** Runs each statement of the group `scan` once, as the first of a new process. */
function firstRuns(job: Job): [string, Measurement][] {
  return job.statements
    .filter(({ group }) => group === "scan")
    .map((statement) => {
      const { measurements } = runEngine({ ...job, seconds: 0, statements: [statement] });
      const name = `first run: ${statement.name}`;
      return [name, { name, value: measurements.get(statement.name)?.firstMs ?? Number.NaN }];
    });
}

/** @throws if this build fails a statement, or returns a result that no other engine confirms */
function verify([own, ...others]: readonly EngineResult[]): void {
  if (own?.engine !== CURRENT) return;
  const variants = others.filter(({ engine }) => VARIANTS.some(({ name }) => name === engine));
  if ([own, ...variants].some((result) => problemsOf(result, own).length > 0))
    throw new Error("This build failed; see above");
  for (const [name, { answers = [] }] of own.measurements) {
    const theirs = others
      .filter((other) => !variants.includes(other))
      .flatMap(({ measurements }) => {
        const found = measurements.get(name)?.answers;
        return found === undefined ? [] : [found];
      });
    const agrees = (other: readonly string[]): boolean =>
      answers.every((answer, run) => answer === (other[run] ?? answer));
    if (theirs.length > 0 && !theirs.some(agrees))
      throw new Error(`No other engine confirms this build's result of "${name}"`);
  }
}

async function runSize(people: number): Promise<void> {
  const statements = STATEMENTS.filter(({ name, group }) => CASES.test(name) || CASES.test(group));
  const directory = mkdtempSync(path.join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
  try {
    const results = (await selectEngines()).map((engine) => {
      const isCurrent = VARIANTS.some(({ name }) => name === engine.name);
      const store = `${isCurrent ? "this-build" : engine.name}-${people}`;
      const dataDir = path.resolve(process.env.BENCH_KEEP ?? directory, store);
      const job = { engine, dataDir, people, seconds: SECONDS, statements };
      const result = runEngine(job);
      const hasColdRuns = COLD && (engine.name === CURRENT || engine.name === BASELINE);
      return hasColdRuns
        ? { ...result, measurements: new Map([...result.measurements, ...firstRuns(job)]) }
        : result;
    });
    print([
      `\nQueries: ${people} people, ${relationshipCount(people)} relationships; time per statement in ms`,
      "Grafeo runs in memory, the others on disk. * marks a result that differs from the first column's.",
      "\nFirst execution, after the statements above it",
      ...resultTable(results, statements, "firstMs"),
      "\nMedian of the repeated executions",
      ...resultTable(results, statements, "value"),
      "\nMean CPU time of the repeated executions",
      ...resultTable(results, statements, "cpuMs"),
      ...results.flatMap((result) => problemsOf(result, results[0] ?? result)),
    ]);
    verify(results);
    saveResults(
      `queries-${people}`,
      results.flatMap((result) => figuresOf(result, statements)),
    );
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

export async function run(): Promise<void> {
  if (!SIZES.every((people) => Number.isInteger(people) && people >= PEOPLE_MIN))
    throw new Error(`BENCH_PEOPLE must list integers of at least ${PEOPLE_MIN}`);
  for (const people of SIZES) await runSize(people);
}
