/** An HTTP application's requests on three Raft members, beside PostgreSQL with a synchronous standby. */

import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";
import { freePorts } from "../../cmd/testing/launcher/index.ts";
import { PostgresProcess } from "../harness/peers/postgres-process.ts";
import { send, startApplication, stopAll } from "./application/example.ts";
import { closedLoop, interleave, type Measured, withRatios } from "./support/closed-loop.ts";
import { benchCluster, waitFor } from "./support/processes.ts";
import { printTable, type Row, saveResults } from "./support/report.ts";

const APPLICATION = path.resolve("test/bench/requests/application.cjs");
const UNDER_RUN = [
  path.resolve("dist/cmd/nornic-replication/main.js"),
  "run",
  "--",
  process.execPath,
];
const SELECTED = new RegExp(process.env.BENCH_CASES ?? "");
const ROUTES = ["read", "insert", "form", "mixed"];
const VOTERS = ["a", "b", "c"];
const START_MS_MAX = 60_000;
const BASE = "PostgreSQL";

const LISTED = { NORNICDB_FILES: "data" };
const CLUSTERS: Readonly<Record<string, NodeJS.ProcessEnv>> = {
  "listed, WAL": { ...LISTED, BENCH_JOURNAL: "WAL" },
  "listed, rollback journal": { ...LISTED, BENCH_JOURNAL: "DELETE" },
  named: { NORNICDB_SQLITE_FILE: "data/app.db", BENCH_JOURNAL: "WAL" },
};

/** @returns the ports, one of which serves */
async function startCluster(home: string, settings: NodeJS.ProcessEnv): Promise<number[]> {
  const cluster = await benchCluster(home, VOTERS, { mode: "raft", voters: VOTERS });
  const ports = await freePorts(VOTERS.length);
  for (const [at, id] of VOTERS.entries()) {
    const directory = path.join(home, `${id}.app`);
    mkdirSync(path.join(directory, "data"), { recursive: true });
    const env = { ...cluster.environmentOf(id), ...settings, PORT: `${ports[at]}` };
    const member = startApplication([...UNDER_RUN, APPLICATION], directory, env);
    member.stderr.on("data", (text) => process.stderr.write(text));
  }
  return [...ports];
}

function servingPort(ports: readonly number[]): Promise<number> {
  const find = async (): Promise<number | undefined> => {
    for (const port of ports) if (await send(port, "/read")) return port;
    return undefined;
  };
  return waitFor("the application serves", find, START_MS_MAX);
}

/** A plain socket costs the client least. Every response fits into one packet. */
async function measure(
  ports: readonly number[],
  route: string,
  clients: number,
): Promise<Measured> {
  const options = { host: "127.0.0.1", port: await servingPort(ports), noDelay: true };
  const sockets = Array.from({ length: clients }, () => connect(options));
  const request = `GET /${route} HTTP/1.1\r\nHost: a\r\n\r\n`;
  const callers = sockets.map((socket) => {
    let settle = (_status: string): void => {};
    socket.on("data", (data) => settle(data.toString("latin1", 9, 12)));
    socket.on("error", () => {}).on("close", () => settle("none"));
    return () =>
      new Promise<void>((resolve, reject) => {
        settle = (status) => (status === "200" ? resolve() : reject(new Error(`status ${status}`)));
        socket.write(request);
      });
  });
  try {
    await Promise.all(sockets.map((socket) => once(socket, "connect")));
    return await closedLoop(clients, (at) => (callers[at] as () => Promise<void>)());
  } finally {
    for (const socket of sockets) socket.destroy();
  }
}

async function measureSize(home: string, rows: number, postgresPort: number): Promise<Row[]> {
  const loads = ROUTES.flatMap((route) =>
    [1, 32].map((clients) => ({
      route,
      clients,
      name: `${route}, ${clients} clients, ${rows} rows`,
    })),
  );
  const isSelected = (load: string, subject: string): boolean =>
    SELECTED.test(`${load}: ${subject}`);
  const size = { BENCH_ROWS: `${rows}` };
  const subjects = new Map<string, readonly number[]>();
  for (const [name, settings] of Object.entries(CLUSTERS))
    if (loads.some((load) => isSelected(load.name, name)))
      subjects.set(name, await startCluster(mkdtempSync(`${home}/`), { ...settings, ...size }));
  if (subjects.size === 0) return [];
  const ports = await freePorts(1);
  const env = { ...size, PORT: `${ports[0]}`, BENCH_POSTGRES: `${postgresPort}` };
  startApplication([APPLICATION], home, env);
  subjects.set(BASE, ports);
  for (const all of subjects.values()) await servingPort(all);
  const results: Row[] = [];
  for (const { route, clients, name: load } of loads) {
    const cases = [...subjects]
      .filter(([name]) => name === BASE || isSelected(load, name))
      .map(([name, all]) => ({ name, run: () => measure(all, route, clients) }));
    if (cases.length === 1) continue;
    const medians = withRatios(await interleave(cases), () => BASE);
    printTable(load, medians);
    results.push(...medians.map((row) => ({ ...row, name: `${load}: ${row.name}` })));
  }
  await stopAll();
  return results;
}

export async function run(): Promise<void> {
  const home = mkdtempSync(path.join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
  const primary = await PostgresProcess.start({ isDurable: true });
  const standby = await primary.addSynchronousStandby();
  try {
    const results: Row[] = [];
    for (const rows of [10_000, 100_000])
      results.push(...(await measureSize(home, rows, primary.port)));
    saveResults("requests", results);
  } finally {
    await stopAll();
    await Promise.all([standby.stop(), primary.stop()]);
    rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  }
}
