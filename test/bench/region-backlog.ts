/**
 * A region catches up on `BENCH_NODES` nodes, which were created 400 per statement: once idle, and
 * once while it serves reads and writes. Fails if one of those fails in this checkout.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type Build, compareBuilds, selectCases, type Timing, timed } from "./support/builds.ts";
import { cpuSeconds, type Server, waitFor } from "./support/processes.ts";
import { regionPair } from "./support/region-pair.ts";
import { printTable, type Row, saveResults } from "./support/report.ts";

const NODES = Number(process.env.BENCH_NODES ?? 30_000);
const NODES_PER_STATEMENT = 400;
const TIMEOUT_MS = 60_000 + 10 * NODES;
const REQUEST_INTERVAL_MS = 50;

interface Requests {
  readonly latenciesMs: number[];
  readonly errors: string[];
}

/** Alternates a write and a read at the default level, without waiting for the responses. */
async function sendRequests(url: string, signal: AbortSignal): Promise<Requests> {
  const requests: Requests = { latenciesMs: [], errors: [] };
  const headers = { "content-type": "application/json" };
  const send = async (isWrite: boolean): Promise<void> => {
    const startMs = performance.now();
    const init = isWrite ? { method: "PUT", headers, body: '{"properties":{}}' } : {};
    const response = await fetch(`${url}/nodes/local`, init);
    const body = await response.text();
    requests.latenciesMs.push(performance.now() - startMs);
    if (!response.ok) requests.errors.push(body);
  };
  const pending: Promise<void>[] = [];
  while (!signal.aborted) {
    pending.push(send(pending.length % 2 === 0));
    await sleep(REQUEST_INTERVAL_MS);
  }
  await Promise.all(pending);
  return requests;
}

async function catchUp(build: Build, isLoaded: boolean): Promise<Timing & Partial<Requests>> {
  const directory = mkdtempSync(path.join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
  const pair = await regionPair(directory);
  pair.programs.set("us", build.nornicd);
  let us: Server = await pair.launch("us");
  const eu = await build.api.openGraph({ env: pair.environmentOf("eu") });
  const lagBelow = (limit: number) => async (): Promise<true | undefined> => {
    const remote = (await eu.health()).regions?.[0];
    return (remote?.state === "streaming" && (remote.lagEntries ?? limit) < limit) || undefined;
  };
  try {
    await waitFor("the regions to connect", lagBelow(1), TIMEOUT_MS);
    await eu.put("local", {});
    await waitFor("the first write", async () => {
      const response = await fetch(`${us.url}/nodes/local`);
      await response.arrayBuffer();
      return response.ok || undefined;
    });
    await us.kill("SIGTERM");
    for (let first = 1; first <= NODES; first += NODES_PER_STATEMENT) {
      const last = Math.min(NODES, first + NODES_PER_STATEMENT - 1);
      await eu.query(`UNWIND range(${first}, ${last}) AS k CREATE (:Item {k: k, name: 'item'})`);
    }
    us = await pair.launch("us");
    await waitFor("the regions to reconnect", lagBelow(Infinity), TIMEOUT_MS);
    const startCpu = cpuSeconds(us.process);
    const stop = new AbortController();
    const requests = isLoaded ? sendRequests(us.url, stop.signal) : undefined;
    const { ms } = await timed(() => waitFor("the catch-up", lagBelow(1), TIMEOUT_MS));
    stop.abort();
    return { ms, cpuMs: 1_000 * (cpuSeconds(us.process) - startCpu), ...(await requests) };
  } finally {
    await us.kill("SIGTERM");
    await eu.close();
    rmSync(directory, { recursive: true, force: true });
  }
}

export async function run(): Promise<void> {
  const rows: Row[] = [];
  const notes = ["targets: idle, at most 1.3 of the baseline's time; loaded, no failed request"];
  let failure: string | undefined;
  for (const name of selectCases({ idle: "idle", loaded: "loaded" })) {
    const round = async (build: Build): Promise<Timing> => {
      const { latenciesMs, errors = [], ...timing } = await catchUp(build, name === "loaded");
      if (latenciesMs === undefined) return timing;
      const slowestMs = Math.round(Math.max(...latenciesMs));
      notes.push(
        `${build.name}: ${errors.length} of ${latenciesMs.length} local requests failed; the slowest took ${slowestMs} ms of ${Math.round(timing.ms)} ms`,
      );
      if (build.name === "current") failure ??= errors[0];
      return timing;
    };
    rows.push(...(await compareBuilds(name, NODES, async (build) => () => round(build))));
  }
  printTable(`multi_region: a backlog of ${NODES.toLocaleString("en-US")} nodes`, rows, notes);
  saveResults("region-backlog", rows);
  if (failure !== undefined) throw new Error(`a local request failed: ${failure}`);
}
