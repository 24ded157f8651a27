/** Runs the documented clients and their proxies on the last host of a lab, and records their calls. */

import { execFileSync } from "node:child_process";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { onTestFinished } from "vitest";
import { type Server, spawnServer } from "../../../cmd/testing/launcher/index.ts";
import { testDirectory } from "../../harness/access.ts";
import { ROOT } from "../../harness/nornicd.ts";
import { spawnLabProxy } from "../../harness/peers/lab-proxies.ts";
import { type DocumentedClient, INSTALLED_PACKAGES } from "./documented-clients.ts";
import type { NetworkLab } from "./network-lab.ts";

interface Call {
  readonly name: string;
  readonly error?: string;
  /** The call ended after its handle had been replaced. */
  readonly isAbandoned: boolean;
  readonly endMs: number;
}

export interface Writer extends DocumentedClient {
  readonly calls: readonly Call[];
  /** Starts writing through a new handle. */
  open(): void;
}

/** A project that can import every documented client. */
function createProject(needsOrms: boolean): string {
  const parent = testDirectory();
  const link = (name: string, folder: string) => {
    const target = path.join(folder, "node_modules", name);
    mkdirSync(path.dirname(target), { recursive: true });
    symlinkSync(path.join(ROOT, "node_modules", name), target);
  };
  const flags = [
    "--no-audit",
    "--ignore-scripts",
    "--legacy-peer-deps",
    "--prefer-offline",
    "--silent",
  ];
  if (needsOrms)
    execFileSync("npm", ["install", ...flags, "--prefix", parent, ...INSTALLED_PACKAGES]);
  for (const name of ["drizzle-orm", "knex", "kysely", "neo4j-driver", "pg", "sequelize"])
    link(name, parent);
  // Kysely's dialect installs old versions of these two, which the other clients must not find.
  const project = path.join(parent, "app");
  for (const name of ["@libsql/client", "libsql"]) link(name, project);
  return project;
}

function startProcess(lab: NetworkLab, cwd: string): Promise<Server> {
  const program = path.join(ROOT, "test/harness/workloads/client-writers.mjs");
  const child = spawnServer({ program, cwd, ipc: true, wrapper: lab.hosts.at(-1).wrapper });
  child.process.setMaxListeners(0);
  onTestFinished(async () => void (await child.kill("SIGKILL")));
  return child.ready;
}

/** @param boltAddress - for the clients without a proxy */
export async function startWriters(
  lab: NetworkLab,
  clients: readonly DocumentedClient[],
  boltAddress: string,
): Promise<Writer[]> {
  const project = createProject(clients.some(({ server }) => server === "sqlite"));
  const proxies = [...new Set(clients.flatMap(({ proxy }) => proxy ?? []))];
  const portOf = (proxy: string) => 8080 + proxies.indexOf(proxy);
  await Promise.all(proxies.map((proxy) => spawnLabProxy(lab, proxy, portOf(proxy))));
  const shared = await startProcess(lab, project);
  return Promise.all(
    clients.map(async (client, at) => {
      const file = path.join(project, `client-${at}.mjs`);
      writeFileSync(
        file,
        client.program(client.proxy ? `127.0.0.1:${portOf(client.proxy)}` : boltAddress),
      );
      const child = (client.blocks ? await startProcess(lab, project) : shared).process;
      const calls: Call[] = [];
      child.on("message", (call: Call & { file: string }) => {
        if (call.file === file) calls.push({ ...call, endMs: performance.now() });
      });
      const open = () => void child.send({ file });
      open();
      return { ...client, calls, open };
    }),
  );
}
