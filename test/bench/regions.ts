import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { type Build, compareBuilds, selectCases, type Timing, timed } from "./support/builds.ts";
import { openLoop } from "./support/open-loop.ts";
import { DEFAULT_LOAD, type Library, openLibrary } from "./support/pair.ts";
import { cpuSeconds, type Server, waitFor } from "./support/processes.ts";
import { openRegion, regionPair, remoteLag } from "./support/region-pair.ts";
import { median, percentile, printTable, type Row, saveResults } from "./support/report.ts";

const ENTRIES = 30_000;
const ROUNDS = 3;
const BACKLOG = Number(process.env.BENCH_ENTRIES ?? 200_000);
const IN_FLIGHT = 256;
const STEADY = 2_000;
const LAG_MS_MAX = 250;
/** The target catch-up throughput, in entries per second. */
const DRAINED_MIN = 10_000;
const DRAINED_MS_MAX = 180_000;

/** CPU time per entry, in microseconds. */
interface Costs {
  readonly write: number;
  readonly send: number;
  readonly receive: number;
}

const ownCpuUs = () => {
  const { user, system } = process.cpuUsage();
  return user + system;
};

async function writeMany(library: Library, count: number): Promise<void> {
  let left = count;
  const writer = async () => {
    while (left-- > 0) await library.write();
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, writer));
}

async function drained(library: Library): Promise<void> {
  const probe = async () => ((await remoteLag(library)) === 0 ? true : undefined);
  await waitFor("the remote region to catch up", probe, DRAINED_MS_MAX);
}

/** Writes while the remote region is down, then starts it and measures its catch-up. */
async function costs(directory: string): Promise<Costs> {
  const pair = await regionPair(directory);
  const library = await openRegion(pair.environmentOf("eu"));
  let server: Server | undefined;
  try {
    await library.replicator.waitForLeader(30_000);
    await library.write();
    await writeMany(library, ENTRIES / 10);
    const beforeUs = ownCpuUs();
    await writeMany(library, ENTRIES);
    const writtenUs = ownCpuUs();
    server = await pair.launch("us");
    const startCpu = cpuSeconds(server.process);
    const sendUs = ownCpuUs();
    await drained(library);
    const sent = 1.1 * ENTRIES;
    return {
      write: (writtenUs - beforeUs) / ENTRIES,
      send: (ownCpuUs() - sendUs) / sent,
      receive: ((cpuSeconds(server.process) - startCpu) * 1e6) / sent,
    };
  } finally {
    if (server !== undefined) await server.kill("SIGTERM");
    await library.close();
  }
}

async function benchCosts(directory: string): Promise<void> {
  const all: Costs[] = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    all.push(await costs(path.join(directory, `costs-${round}`)));
  }
  const [write, send, receive] = (["write", "send", "receive"] as const).map((name) =>
    median(all.map((one) => one[name])),
  ) as [number, number, number];
  const own = "local write";
  const row = (name: string, us: number): Row => ({
    name,
    opsPerSecond: 1e6 / us,
    p50Ms: us / 1000,
    p99Ms: Number.NaN,
    cpuCores: 1,
    ...(name === own ? {} : { ratio: us / write, ratioOf: own }),
  });
  const rows = [
    row(own, write),
    row("sending it to the remote region", send),
    row("applying it in the remote region", receive),
  ];
  printTable("multi_region, one node per region: CPU time per entry of 256 bytes", rows, [
    `median of ${ROUNDS} rounds of ${ENTRIES} entries; p50 is the time per entry, ops/s the throughput of one core`,
    "target ratios: sending at most 0.15, applying at most 1.10",
  ]);
  saveResults("regions-costs", rows);
}

/** Measures the time from the start of each write until it is visible in the remote region. */
class VisibilityLag {
  readonly latenciesMs: number[] = [];
  readonly #startedMs: number[] = [];
  readonly #library: Library;

  constructor(library: Library) {
    this.#library = library;
  }

  /**
   * The library numbers its writes in call order, which matches the index in the list of start
   * times.
   */
  write(): Promise<void> {
    this.#startedMs.push(performance.now());
    return this.#library.write();
  }

  get begun(): number {
    return this.#startedMs.length;
  }

  /** Reads a server's change stream until every started write has appeared. */
  async watch(url: string): Promise<void> {
    const stop = new AbortController();
    const response = await fetch(`${url}/changes?after=0`, { signal: stop.signal });
    if (response.body === null)
      throw new Error(`${url}/changes returned status ${response.status}`);
    const decoder = new TextDecoder();
    let rest = "";
    for await (const bytes of response.body) {
      const lines = (rest + decoder.decode(bytes, { stream: true })).split("\n");
      rest = lines.pop() as string;
      const nowMs = performance.now();
      for (const line of lines) {
        for (const [, number] of line.matchAll(/"number":(\d+)/g)) {
          this.latenciesMs.push(nowMs - (this.#startedMs[Number(number)] as number));
        }
      }
      if (this.latenciesMs.length >= this.begun) break;
    }
    stop.abort();
  }
}

/** Measures cross-region replication lag under a steady write load. */
async function benchLag(directory: string): Promise<void> {
  const pair = await regionPair(path.join(directory, "lag"));
  const server = await pair.launch("us");
  const library = await openRegion(pair.environmentOf("eu"));
  try {
    await waitFor("the regions to connect", () => remoteLag(library));
    const visibility = new VisibilityLag(library);
    await visibility.write();
    const watching = visibility.watch(server.url);
    const measured = await openLoop(STEADY, () => visibility.write());
    await visibility.write();
    await watching;
    const seen = visibility.latenciesMs.sort((a, b) => a - b);
    const rows: Row[] = [
      { ...measured, name: `local writes, ${STEADY} writes/s` },
      {
        name: "visible in the remote region",
        opsPerSecond: Number.NaN,
        p50Ms: percentile(seen, 50),
        p99Ms: percentile(seen, 99),
        cpuCores: Number.NaN,
        ratio: percentile(seen, 99) / LAG_MS_MAX,
        ratioOf: `${LAG_MS_MAX} ms`,
      },
    ];
    const notes = [`${seen.length} writes, default batches; both regions share this machine`];
    printTable(
      "multi_region: from the start of a write until it is visible in the remote region",
      rows,
      notes,
    );
    saveResults("regions-lag", rows);
  } finally {
    await server.kill("SIGTERM");
    await library.close();
  }
}

async function catchUp(directory: string, { api, nornicd }: Build): Promise<Timing> {
  rmSync(directory, { recursive: true, force: true });
  const pair = await regionPair(directory);
  pair.programs.set("us", nornicd);
  const load = { ...DEFAULT_LOAD, keys: BACKLOG };
  const library = await openLibrary(pair.environmentOf("eu"), load, api.openRegionStorage, api);
  let server: Server | undefined;
  try {
    await library.replicator.waitForLeader(30_000);
    await library.write();
    await writeMany(library, BACKLOG);
    server = await pair.launch("us");
    const startCpu = cpuSeconds(server.process);
    const { ms, cpuMs } = await timed(() => drained(library));
    return { ms, cpuMs: cpuMs + 1_000 * (cpuSeconds(server.process) - startCpu) };
  } finally {
    if (server !== undefined) await server.kill("SIGTERM");
    await library.close();
  }
}

/** Measures the catch-up throughput of a region after an outage. */
async function benchBacklog(directory: string): Promise<void> {
  const folder = path.join(directory, "backlog");
  const rows = await compareBuilds(
    "catch-up",
    BACKLOG,
    async (build) => () => catchUp(folder, build),
  );
  printTable(`multi_region: a backlog of ${BACKLOG.toLocaleString("en-US")} entries`, rows, [
    `target: at least ${DRAINED_MIN} entries/s`,
  ]);
  saveResults("regions-backlog", rows);
}

/** Two regions of one node each: this process and a child process. */
export async function run(): Promise<void> {
  const directory = mkdtempSync(path.join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
  try {
    const cases = { costs: benchCosts, lag: benchLag, "catch-up": benchBacklog };
    for (const bench of selectCases(cases)) await bench(directory);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
