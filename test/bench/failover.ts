/**
 * What clients of the surviving nodes see when the leader goes away, with default timings. A write
 * and a strong read start every 10 ms, and are never retried. SIGSTOP stands for a machine that
 * fails silently. The systems alternate with etcd.
 * BENCH_ROUNDS sets the rounds, and BENCH_CASES selects rows such as `pair, SIGKILL`.
 */
import type { ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Topology } from "../../cmd/testing/launcher/index.ts";
import { startEtcd } from "./support/etcd-cluster.ts";
import { benchCluster, waitFor } from "./support/processes.ts";
import { type Figures, median, saveResults } from "./support/report.ts";

const ROUNDS = Number(process.env.BENCH_ROUNDS ?? 7);
const CASES = new RegExp(process.env.BENCH_CASES ?? "");
const SIGNALS = ["SIGKILL", "SIGTERM", "SIGSTOP"] as const;
const IDS = ["n1", "n2", "n3"];

interface Deployment {
  readonly leader: ChildProcess;
  readonly survivors: readonly string[];
  /** Resolves to the error, if the write fails. */
  write(url: string, key: string): Promise<string | undefined>;
  /** Reads an acknowledged key. Resolves to the error, which for our nodes includes a stale read. */
  read(url: string, key: string): Promise<string | undefined>;
  stop(): void | Promise<void>;
}

interface Round {
  /** The longest time without an acknowledgement. */
  pauseMs: number;
  slowestMs: number;
  readonly errors: string[];
  readonly readErrors: string[];
}

async function errorOf(url: string, method: string, body?: object): Promise<string | undefined> {
  const headers = { "content-type": "application/json" };
  const signal = AbortSignal.timeout(15_000);
  try {
    const response = await fetch(url, {
      method,
      headers,
      signal,
      body: body ? JSON.stringify(body) : null,
    });
    const text = await response.text();
    return response.ok ? undefined : `${response.status} ${text.trim()}`;
  } catch (error) {
    return String((error as Error).cause ?? error);
  }
}

async function startOurs(folder: string, topology: Topology): Promise<Deployment> {
  const cluster = await benchCluster(folder, IDS, topology);
  await Promise.all(IDS.map((id) => cluster.launch(id)));
  const members = topology.mode === "ha_standby" ? topology.members : IDS;
  const leader = await waitFor("a leader", () => cluster.findLeader(members));
  for (const id of members)
    await waitFor(
      `${id} to be ready`,
      async () => (await cluster.isOk(id, "/readyz")) || undefined,
    );
  return {
    leader: cluster.node(leader).process,
    survivors: members.filter((id) => id !== leader).map((id) => cluster.node(id).url),
    write: (url, key) => errorOf(`${url}/nodes/${key}`, "PUT", { properties: { key } }),
    read: (url, key) =>
      errorOf(
        `${url}/nodes/${key}?consistency=${Math.random() < 0.5 ? "LEADER" : "QUORUM"}`,
        "GET",
      ),
    stop: () => cluster.close(),
  };
}

async function startPeer(folder: string): Promise<Deployment | undefined> {
  const etcd = await startEtcd(folder);
  const leader = etcd?.members.find(({ url }) => url === etcd.leaderUrl);
  if (etcd === undefined || leader === undefined) return undefined;
  return {
    leader: leader.process,
    survivors: etcd.members.filter((one) => one !== leader).map(({ url }) => url),
    write: (url, key) => errorOf(`${url}/v3/kv/put`, "POST", { key: btoa(key), value: btoa(key) }),
    read: (url, key) => errorOf(`${url}/v3/kv/range`, "POST", { key: btoa(key) }),
    stop: etcd.stop,
  };
}

type Start = (folder: string) => Promise<Deployment | undefined>;

const RAFT: Topology = { mode: "raft", voters: IDS };
const PAIR: Topology = { mode: "ha_standby", members: ["n1", "n2"], witness: "n3" };

const SYSTEMS: Record<string, Start> = {
  raft: (folder) => startOurs(folder, RAFT),
  pair: (folder) => startOurs(folder, PAIR),
  etcd: startPeer,
};

async function measure(
  { leader, survivors, write, read }: Deployment,
  signal: NodeJS.Signals,
): Promise<Round> {
  const round: Round = { pauseMs: 0, slowestMs: 0, errors: [], readErrors: [] };
  const writes: Promise<void>[] = [];
  const reads: Promise<unknown>[] = [];
  let acknowledgedKey: string | undefined;
  let faultMs = Infinity;
  let resumedMs = Infinity;
  let acknowledgedMs = 0;
  const onResult = (key: string, sentMs: number, error: string | undefined): void => {
    const nowMs = performance.now();
    if (nowMs > faultMs) {
      round.slowestMs = Math.max(round.slowestMs, nowMs - sentMs);
      if (error !== undefined) round.errors.push(error);
      else if (nowMs < resumedMs + 1_000)
        round.pauseMs = Math.max(round.pauseMs, nowMs - acknowledgedMs);
    }
    if (error !== undefined) return;
    if (sentMs > faultMs + 500) resumedMs = Math.min(resumedMs, nowMs);
    acknowledgedMs = nowMs;
    acknowledgedKey = key;
  };
  void sleep(3_000 + 1_000 * Math.random()).then(() => {
    faultMs = performance.now();
    leader.kill(signal);
  });
  while (performance.now() < Math.min(resumedMs + 1_000, faultMs + 20_000)) {
    const sentMs = performance.now();
    const url = survivors[writes.length % survivors.length] as string;
    const key = `k${writes.length}`;
    writes.push(write(url, key).then((error) => onResult(key, sentMs, error)));
    if (acknowledgedKey !== undefined)
      reads.push(read(url, acknowledgedKey).then((error) => error && round.readErrors.push(error)));
    await sleep(10);
  }
  await Promise.all([...writes, ...reads]);
  if (resumedMs === Infinity) throw new Error(`writes did not resume after ${signal}`);
  return round;
}

function describe(rounds: readonly Round[]): string {
  const pause = Math.round(median(rounds.map(({ pauseMs }) => pauseMs)));
  const slowest = Math.round(median(rounds.map(({ slowestMs }) => slowestMs)));
  const excess = Math.round(Math.max(...rounds.map((one) => one.slowestMs - one.pauseMs)));
  const failed = (what: string, errors: readonly string[]) =>
    `${errors.length} ${what} failed${errors.length === 0 ? "" : `, the first with ${errors[0]}`}`;
  const writes = failed(
    "writes",
    rounds.flatMap((one) => one.errors),
  );
  const reads = failed(
    "reads",
    rounds.flatMap((one) => one.readErrors),
  );
  return `pause ${pause} ms, slowest request ${slowest} ms (medians); at most ${excess} ms beyond the pause; ${writes}; ${reads}`;
}

/** @returns no round if the system is not installed */
async function runRound(start: Start, signal: NodeJS.Signals): Promise<Round[]> {
  const folder = mkdtempSync(join(tmpdir(), "nornic-bench-"));
  const deployment = await start(folder);
  try {
    return deployment === undefined ? [] : [await measure(deployment, signal)];
  } finally {
    await deployment?.stop();
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** The median pause after SIGKILL of etcd's leader; undefined if etcd is not installed. */
export async function etcdPauseMs(): Promise<number | undefined> {
  const rounds: Round[] = [];
  for (let round = 0; round < ROUNDS; round += 1)
    rounds.push(...(await runRound(startPeer, "SIGKILL")));
  return rounds.length === 0 ? undefined : median(rounds.map(({ pauseMs }) => pauseMs));
}

export async function run(): Promise<void> {
  const figures: Figures[] = [];
  for (const signal of SIGNALS) {
    const rows = Object.entries(SYSTEMS)
      .map(([system, start]) => ({ name: `${system}, ${signal}`, start, rounds: [] as Round[] }))
      .filter(({ name }) => CASES.test(name));
    for (let round = 0; round < ROUNDS; round += 1) {
      for (const { start, rounds } of rows) rounds.push(...(await runRound(start, signal)));
    }
    for (const { name, rounds } of rows)
      process.stdout.write(`${name}: ${rounds.length > 0 ? describe(rounds) : "not installed"}\n`);
    for (const { name, rounds } of rows)
      figures.push({
        name,
        pauseMs: median(rounds.map(({ pauseMs }) => pauseMs)),
        failedWrites: rounds.flatMap(({ errors }) => errors).length,
        failedReads: rounds.flatMap(({ readErrors }) => readErrors).length,
      });
  }
  saveResults("failover", figures);
}
