import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import path from "node:path";
import { openLoop } from "./support/open-loop.ts";
import { type Library, openLibrary, openPair } from "./support/pair.ts";
import { type Figures, median, saveResults } from "./support/report.ts";

/** The rounds are short, because a virtual machine's speed changes within seconds. */
const ROUNDS = Number(process.env.BENCH_ROUNDS ?? 42);
/** The warm-up is longer than a standby delays its apply, and than a store delays its commit. */
const DURATION = { warmUpMs: 200, seconds: Number(process.env.BENCH_SECONDS ?? 0.4) };
const WARM_UP_WRITES = 5_000;
const RATES = [200, 1_000];

/** Restricts all threads of a process to these cores, and returns the previous ones. */
function pin(pid: number | undefined, cores: string): string {
  const output = execFileSync("taskset", ["-a", "-c", "-p", cores, `${pid}`], { encoding: "utf8" });
  return /: (\S+)/.exec(output)?.[1] ?? cores;
}

/** Single writes, so that the JIT compiler optimizes the path that is measured. */
async function warmUp({ write }: Library): Promise<void> {
  for (let count = 0; count < WARM_UP_WRITES; count += 1) await write();
}

/** Every other round reverses the order, and each ratio is taken within one round. */
async function compare(rate: number, standalone: Library, pair: Library): Promise<Figures> {
  const [standaloneMs, asyncMs]: [number[], number[]] = [[], []];
  const subjects = [
    { node: standalone, times: standaloneMs },
    { node: pair, times: asyncMs },
  ];
  for (let round = 0; round < ROUNDS; round += 1)
    for (const { node, times } of round % 2 === 0 ? subjects : subjects.toReversed())
      times.push((await openLoop(rate, node.write, DURATION)).p50Ms);
  const ratios = asyncMs.map((ms, round) => ms / Number(standaloneMs[round]));
  const addedPercent = 100 * (median(ratios) - 1);
  process.stdout.write(`async adds ${addedPercent.toFixed(1)} % at ${rate} writes/s\n`);
  return {
    name: `${rate} writes/s`,
    standaloneMs: median(standaloneMs),
    asyncMs: median(asyncMs),
    addedPercent,
  };
}

/**
 * Measures the latency that `async` adds when the standby has its own core. A standby with its data
 * in memory also leaves the disk to the primary, as one on another machine does.
 */
export async function benchOwnCores(directory: string): Promise<void> {
  const memory = mkdtempSync("/dev/shm/nornic-bench-");
  const mode = { NORNICDB_CLUSTER_HA_SYNC_MODE: "async" };
  const pair = await openPair(path.join(directory, "pair"), mode, { NORNICDB_DATA_DIR: memory });
  const standalone = await openLibrary({ NORNICDB_DATA_DIR: path.join(directory, "alone") });
  await Promise.all([standalone, pair].map(warmUp));
  const cores = pin(process.pid, "0");
  try {
    pin(pair.standby.process.pid, "1");
    const figures: Figures[] = [];
    for (const rate of RATES) figures.push(await compare(rate, standalone, pair));
    saveResults("ha-own-cores", figures);
  } finally {
    pin(process.pid, cores);
    for (const node of [standalone, pair]) await node.close();
    rmSync(memory, { recursive: true });
  }
}
