/** An application with `NORNICDB_FILES` alone creates and deletes records, on three Raft members. */

import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it } from "vitest";
import { saveResults } from "../bench/support/report.ts";
import { clusterEnvironments } from "../harness/embedded-cluster.ts";
import { requires } from "../harness/prerequisites.ts";
import { RECORDS, RecordClients } from "../harness/record-clients.ts";
import { Server } from "../harness/served.ts";
import { POLLS } from "../harness/supervised.ts";
import { until } from "../harness/until.ts";
import { seededRandom } from "../support/index.ts";
import { bytesUnder } from "./support/raft-cluster.ts";
import { MIB, MINUTES, OUTAGE_MS, Soak, STEADY, TIMEOUT_MS } from "./support/soak.ts";

/** The longest pause of a client between two requests. */
const PAUSE_MS = Number(process.env.CHAOS_PAUSE_MS ?? 200);

const procOf = ({ current }: Server): string => `/proc/${current.child.pid}`;
const dataDirOf = ({ settings }: Server): string => settings.NORNICDB_DATA_DIR as string;

const soak = new Soak<Server>(
  {
    "memory, MiB": (server) =>
      Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`${procOf(server)}/status`, "utf8"))?.[1]) / 1024,
    "file handles": (server) => readdirSync(`${procOf(server)}/fd`).length,
    "disk, MiB": (server) => bytesUnder(dataDirOf(server)) / MIB,
  },
  { "log, MiB": (server) => bytesUnder(`${dataDirOf(server)}/replication`) / MIB },
);

const title = `${MINUTES} minutes of requests and faults lose nothing`;
it(title, { ...requires("linux"), timeout: TIMEOUT_MS }, async () => {
  const servers: Server[] = [];
  for (const env of await clusterEnvironments("raft", RECORDS.settings))
    servers.push(await Server.create(env, RECORDS.files));
  for (const server of servers) server.run(RECORDS.command);
  const ports = servers.map(({ settings }) => Number(settings.PORT));
  const clients = new RecordClients(ports, PAUSE_MS);
  const random = seededRandom(1);

  async function disturb(): Promise<void> {
    await clients.expire();
    // What a deposed leader had not logged stays until an operator deletes it.
    for (const one of servers) {
      const sets = `${dataDirOf(one)}/replicated-files/set-aside`;
      for (const set of existsSync(sets) ? readdirSync(sets) : [])
        rmSync(`${sets}/${set}`, { recursive: true });
    }
    const server = random.chance(1, 2) ? servers[await clients.serving()] : random.pick(servers);
    // The first member is never restarted, so that a leak in it accumulates for the whole run.
    const signal =
      server === servers[0] ? "SIGSTOP" : random.pick(["SIGKILL", "SIGTERM", "SIGSTOP"] as const);
    if (signal === "SIGSTOP") server.current.child.kill(signal);
    else await server.current.signal(signal);
    await sleep(OUTAGE_MS);
    if (signal === "SIGSTOP") server.current.child.kill("SIGCONT");
    else server.run(RECORDS.command);
    await until("the member is ready", () => server.passes("/readyz"), POLLS);
  }

  await clients.serving();
  const faults = await soak.run({ nodes: servers, clients, disturb });
  await clients.check();
  console.log(`${clients.writes} writes, ${faults} faults`);
  expect(await servers[0].ctl("verify")).toMatch(/^exit 0/);
  const row = { minutes: MINUTES, writes: clients.writes, faults, peaks: soak.peaks };
  if (process.env.BENCH_RESULTS !== undefined) saveResults("soak-files", [row]);
});

it(STEADY, requires("linux"), () => soak.expectSteady());
