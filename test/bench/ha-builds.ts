/** Compares a pair of this build with one of the previous release, in alternating rounds. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { buildReleased } from "../harness/released.js";
import { PREVIOUS_RELEASE } from "../harness/released-files.js";
import { appendToSent, pin } from "./ha-latency.js";
import { type Build, loadBuild, selectCases, timed } from "./support/builds.js";
import { openLoop } from "./support/open-loop.js";
import { DEFAULT_LOAD, type Library, openLibrary, openPair, type Pair } from "./support/pair.js";
import { cpuSeconds } from "./support/processes.js";
import { type Figures, median, saveResults } from "./support/report.js";

/** The rounds are short, because a virtual machine's speed changes within seconds. */
const ROUNDS = Number(process.env.BENCH_ROUNDS ?? 42);
const SECONDS = Number(process.env.BENCH_SECONDS ?? 0.4);
const WARM_UP_WRITES = 5_000;
const RATES = [200, 1_000];
const IN_FLIGHT = 64;
/** Both builds make the same writes, so that their stores stay equally large. */
const WRITES_PER_ROUND = Math.ceil(10_000 * SECONDS);
/** Longer than a standby delays its apply, and than a store delays its commit. */
const SETTLE_MS = 200;

interface Bench {
  readonly builds: readonly Build[];
  /** Creates a directory that is removed at the end. */
  directory(parent?: string): string;
  /** Closes the node at the end. */
  keep<Node extends Library>(opening: Promise<Node>): Promise<Node>;
}

export async function run(): Promise<void> {
  const cases = selectCases({ async: benchAddedLatency, cpu: benchCpuTime });
  const { BENCH_BASELINE, BENCH_DIR = tmpdir() } = process.env;
  if (!BENCH_BASELINE) await buildReleased(process.cwd());
  const baseline = BENCH_BASELINE || `dist/released/${PREVIOUS_RELEASE}`;
  const builds = [await loadBuild("current", "."), await loadBuild("baseline", baseline)];
  for (const bench of cases) {
    const directories: string[] = [];
    const nodes: Library[] = [];
    try {
      await bench({
        builds,
        directory(parent = BENCH_DIR) {
          directories.push(mkdtempSync(path.join(parent, "nornic-bench-")));
          return directories.at(-1) as string;
        },
        async keep(opening) {
          nodes.push(await opening);
          return opening;
        },
      });
    } finally {
      for (const node of nodes) await node.close();
      for (const directory of directories) rmSync(directory, { recursive: true, force: true });
    }
  }
}

async function writeMany({ write }: Library, count: number, inFlight: number): Promise<void> {
  let left = count;
  const caller = async () => {
    while (left-- > 0) await write();
  };
  await Promise.all(Array.from({ length: inFlight }, caller));
}

/** Measures each subject once per round, and reverses their order in every other round. */
async function alternate<Subject, Result>(
  subjects: readonly Subject[],
  measure: (subject: Subject) => Promise<Result>,
): Promise<Map<Subject, Result[]>> {
  const results = new Map(subjects.map((subject): [Subject, Result[]] => [subject, []]));
  for (let round = 0; round < ROUNDS; round += 1)
    for (const subject of round % 2 === 0 ? subjects : [...subjects].reverse())
      results.get(subject)?.push(await measure(subject));
  return results;
}

const ratiosOf = (values: readonly number[], bases: readonly number[]): number[] =>
  values.map((value, round) => value / (bases[round] as number));

function report(name: string, figures: readonly Figures[]): void {
  process.stdout.write(`\n${name}: medians of ${ROUNDS} rounds\n`);
  for (const { name: row, ...values } of figures) {
    const cells = Object.entries(values).map(
      ([key, value]) => `${key} ${Number(value).toFixed(2)}`,
    );
    process.stdout.write(`${row}: ${cells.join(", ")}\n`);
  }
  saveResults(name, figures);
}

/** Each build's pair is compared with its own standalone node, in the same round. */
async function benchAddedLatency({ builds, directory, keep }: Bench): Promise<void> {
  const mode = { NORNICDB_CLUSTER_HA_SYNC_MODE: "async" };
  const subjects: { name: string; alone: Library; pair: Pair }[] = [];
  for (const build of builds) {
    const { name, api } = build;
    const inMemory = { NORNICDB_DATA_DIR: directory("/dev/shm") };
    const pair = await keep(openPair(directory(), mode, inMemory, build));
    const settings = { NORNICDB_DATA_DIR: directory() };
    const alone = await keep(openLibrary(settings, DEFAULT_LOAD, api.openSqliteStorage, api));
    subjects.push({ name, alone, pair });
  }
  const nodes = subjects.flatMap(({ alone, pair }) => [alone, pair]);
  // Single writes, so that the JIT compiler optimizes the path that is measured.
  await Promise.all(nodes.map((node) => writeMany(node, WARM_UP_WRITES, 1)));
  const figures: Figures[] = [];
  const cores = pin(process.pid, "0");
  try {
    for (const { pair } of subjects) pin(pair.standby.process.pid, "1");
    for (const rate of RATES) {
      const duration = { warmUpMs: SETTLE_MS, seconds: SECONDS };
      const latencies = await alternate(nodes, async ({ write }) => {
        return (await openLoop(rate, write, duration)).p50Ms;
      });
      for (const { name, alone, pair } of subjects) {
        const [aloneMs, pairMs] = [latencies.get(alone) ?? [], latencies.get(pair) ?? []];
        figures.push({
          name: `${name}, ${rate} writes/s`,
          standaloneMs: median(aloneMs),
          asyncMs: median(pairMs),
          addedPercent: 100 * (median(ratiosOf(pairMs, aloneMs)) - 1),
        });
      }
    }
  } finally {
    pin(process.pid, cores);
  }
  for (const { name, pair } of subjects) {
    const delay = await appendToSent(pair.replicator);
    figures.push({ ...delay, name: `${name}, upper bounds of the sending delay` });
  }
  report("ha-builds-async", figures);
}

async function benchCpuTime({ builds, directory, keep }: Bench): Promise<void> {
  const mode = { NORNICDB_CLUSTER_HA_SYNC_MODE: "semi_sync" };
  const pairs: Pair[] = [];
  for (const build of builds) pairs.push(await keep(openPair(directory(), mode, {}, build)));
  await Promise.all(pairs.map((pair) => writeMany(pair, 4 * WARM_UP_WRITES, IN_FLIGHT)));
  await sleep(SETTLE_MS);
  const results = await alternate(pairs, async (pair) => {
    const standbySeconds = cpuSeconds(pair.standby.process);
    const { result: ms, cpuMs } = await timed(async () => {
      const writing = await timed(() => writeMany(pair, WRITES_PER_ROUND, IN_FLIGHT));
      await sleep(SETTLE_MS);
      return writing.ms;
    });
    const standbyMs = 1_000 * (cpuSeconds(pair.standby.process) - standbySeconds);
    return { ms, cpuMs: cpuMs + standbyMs };
  });
  const cpuOf = (pair: Pair) => results.get(pair)?.map(({ cpuMs }) => cpuMs) ?? [];
  const figures = pairs.map((pair, at) => ({
    name: `${builds[at]?.name}, semi_sync, ${IN_FLIGHT} in flight`,
    writesPerSecond:
      (1_000 * WRITES_PER_ROUND) / median(results.get(pair)?.map(({ ms }) => ms) ?? []),
    cpuMicrosecondsPerWrite: (1_000 * median(cpuOf(pair))) / WRITES_PER_ROUND,
    ofBaselineCpu: median(ratiosOf(cpuOf(pair), cpuOf(pairs[1] as Pair))),
  }));
  report("ha-builds-cpu", figures);
}
