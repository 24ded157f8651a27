/** An application's transactions on three Raft members, beside PostgreSQL with a synchronous standby. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath, pathToFileURL } from "node:url";
import { freePorts } from "../../cmd/testing/launcher/free-ports.ts";
import { nodeEnvironment } from "../../cmd/testing/launcher/index.ts";
import { PostgresProcess } from "../harness/peers/postgres-process.ts";
import { ROUNDS, SECONDS } from "./support/closed-loop.ts";
import { type Figures, median, saveResults } from "./support/report.ts";
import { WORK } from "./support/transaction-work.ts";

const VOTERS = ["a", "b", "c"];
const CLIENT = fileURLToPath(new URL("./support/transaction-client.ts", import.meta.url));
const DELAY_MS = Number(process.env.BENCH_DELAY_MS ?? 0);
const SELECTED = new RegExp(process.env.BENCH_CASES ?? "");
const WARM_UP_ROUNDS = 1;
const IS_COLD = process.env.BENCH_COLD === "1";
const COMMITS = { rounds: 16, perRound: 100, warmAfter: 5_000 };

/** Finds the port of the application that a round measures. */
type Subject = () => Promise<number>;

const children: ChildProcess[] = [];

async function request(port: number, query: Record<string, string>): Promise<number> {
  return (await (
    await fetch(`http://127.0.0.1:${port}/?${new URLSearchParams(query)}`)
  ).json()) as number;
}

async function startClient(args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<number> {
  const [port] = (await freePorts(1)) as [number];
  const child = spawn(process.execPath, args, {
    env: { PATH: process.env.PATH, ...env, BENCH_PORT: String(port) },
    stdio: ["ignore", "pipe", "ignore"],
  });
  children.push(child);
  await once(child.stdout, "data");
  return port;
}

/** @returns a port that passes each request on after the delay, and each response at once */
async function delayed(port: number): Promise<number> {
  if (DELAY_MS === 0) return port;
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ port, host: "127.0.0.1", noDelay: true });
    near.on("data", (data) => setTimeout(() => far.write(data), DELAY_MS));
    far.pipe(near);
    near.on("error", () => {}).on("close", () => far.destroy());
    far.on("error", () => {}).on("close", () => near.destroy());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

async function startCluster(home: string, name: string, args: readonly string[]) {
  const ports = await freePorts(2 * VOTERS.length);
  const peers = await Promise.all(ports.slice(0, VOTERS.length).map(delayed));
  const adminPorts = ports.slice(VOTERS.length);
  const address = (id: string): string => `127.0.0.1:${peers[VOTERS.indexOf(id)]}`;
  const clients = await Promise.all(
    VOTERS.map((id, at) => {
      const file = path.join(home, `${name}-${id}.db`);
      return startClient([...args, CLIENT, file], {
        ...nodeEnvironment({ mode: "raft", voters: VOTERS }, id, `${file}.data`, address),
        NORNICDB_CLUSTER_BIND_ADDR: `127.0.0.1:${ports[at]}`,
        NORNICDB_CLUSTER_ADVERTISE_ADDR: address(id),
        NORNICDB_ADMIN_ADDR: `127.0.0.1:${adminPorts[at]}`,
        NORNICDB_SQLITE_FILE: file,
      });
    }),
  );
  await request(clients[0] as number, { setup: "" });
  const withRole = (leads: boolean) => async (): Promise<number> => {
    for (; ; await sleep(200))
      for (const [at, port] of adminPorts.entries()) {
        const health = await (await fetch(`http://127.0.0.1:${port}/health`)).json();
        if (Object(health).replication.is_leader === leads) return clients[at] as number;
      }
  };
  return { [`${name}, leader`]: withRole(true), [`${name}, follower`]: withRole(false) };
}

async function startAlone(name: string, target: string): Promise<Record<string, Subject>> {
  const port = await startClient([CLIENT, target]);
  await request(port, { setup: "" });
  return { [name]: async () => port };
}

async function measure(subjects: Readonly<Record<string, Subject>>): Promise<Figures[]> {
  const rows: Figures[] = [];
  for (const work of DELAY_MS === 0 ? Object.keys(WORK) : ["5 reads", "30 statements"]) {
    const cases = Object.entries(subjects)
      .map(([name, subject]) => ({ name: `${work}: ${name}`, subject, runs: [] as number[] }))
      .filter(({ name }) => SELECTED.test(name));
    for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round += 1)
      for (const { subject, runs } of cases) {
        const ms = await request(await subject(), { work, seconds: String(SECONDS) });
        if (round >= 0) runs.push(ms);
      }
    const postgresMs = median(cases.find(({ name }) => name.endsWith("postgres"))?.runs ?? []);
    for (const { name, runs } of cases) {
      const ms = median(runs);
      rows.push({ name, ms });
      process.stdout.write(
        `${name}: ${ms.toPrecision(3)} ms, ${(ms / postgresMs).toFixed(2)} of PostgreSQL\n`,
      );
    }
  }
  return rows;
}

/** Times the first inserts of each subject, and as many after V8 has optimized their path. */
async function measureCommits(subjects: Readonly<Record<string, Subject>>): Promise<Figures[]> {
  const { rounds, perRound, warmAfter } = COMMITS;
  const cases = Object.entries(subjects).filter(([name]) => /leader$|^postgres$/.test(name));
  const insert = async (subject: Subject, count: number): Promise<number> =>
    request(await subject(), { work: "1 insert", count: String(count) });
  const phase = async (title: string): Promise<Figures[]> => {
    const runs = cases.map((): number[] => []);
    for (let round = 0; round < rounds; round += 1)
      for (const [at, [, subject]] of cases.entries())
        runs[at]?.push(await insert(subject, perRound));
    return cases.map(([name], at) => ({ name: `${title}: ${name}`, ms: median(runs[at] ?? []) }));
  };
  const cold = await phase("cold");
  for (const [, subject] of cases) await insert(subject, warmAfter - rounds * perRound);
  const rows = [...cold, ...(await phase("warm"))];
  for (const { name, ms } of rows) process.stdout.write(`${name}: ${Number(ms).toFixed(2)} ms\n`);
  return rows;
}

export async function run(): Promise<void> {
  const home = mkdtempSync(path.join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
  const primary = await PostgresProcess.start({ isDurable: true });
  const standby = await primary.addSynchronousStandby();
  const preload = ["--import", pathToFileURL("dist/lib/register.js").href];
  const underRun = [
    "dist/cmd/nornic-replication/main.js",
    "run",
    "--instances",
    "all",
    "--",
    process.execPath,
  ];
  try {
    const subjects = {
      ...(await startCluster(home, "preload", preload)),
      ...(await startCluster(home, "run", underRun)),
      ...(await startAlone("plain", path.join(home, "plain.db"))),
      ...(await startAlone("postgres", String(await delayed(primary.port)))),
    };
    const name = DELAY_MS === 0 ? "transactions" : "transactions-delayed";
    if (IS_COLD) saveResults("commits", await measureCommits(subjects));
    else saveResults(name, await measure(subjects));
  } finally {
    await Promise.all(children.map((child) => child.kill("SIGTERM") && once(child, "exit")));
    await Promise.all([standby.stop(), primary.stop()]);
    rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  }
}
