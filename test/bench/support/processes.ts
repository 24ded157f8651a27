import type { ChildProcess } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import {
  type Environment,
  LocalCluster,
  loopbackAddresses,
  type Server,
  spawnServer,
  type Topology,
} from "../../../cmd/testing/launcher/index.ts";

export type { Environment, LocalCluster, Server };

export const NORNICD = {
  program: fileURLToPath(new URL("../../../dist/cmd/nornicd/main.js", import.meta.url)),
  stderr: "inherit",
} as const;
const QUIET = { NORNICDB_LOG_LEVEL: "error" };

export function startStandalone(
  dataDir: string,
  settings: Environment = {},
  program: string = NORNICD.program,
): Promise<Server> {
  const environment = { ...QUIET, ...settings, NORNICDB_DATA_DIR: dataDir };
  return spawnServer({ ...NORNICD, program, environment }).ready;
}

/** Starts no node, so that the benchmark can run one of them as a library in its own process. */
export async function benchCluster(
  directory: string,
  ids: readonly string[],
  topology: Topology,
  environment: Environment = {},
  program: string = NORNICD.program,
): Promise<LocalCluster> {
  return new LocalCluster({
    topology,
    addresses: await loopbackAddresses(ids),
    directory,
    environment: () => ({ ...QUIET, ...environment }),
    process: { ...NORNICD, program },
  });
}

/** CPU time that a process has used, in seconds (Linux). */
export function cpuSeconds(child: ChildProcess): number {
  const fields = readFileSync(`/proc/${child.pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
  return (Number(fields[11]) + Number(fields[12])) / 100;
}

export async function waitFor<T>(
  what: string,
  probe: () => Promise<T | undefined>,
  timeoutMs = 30_000,
): Promise<T> {
  const untilMs = performance.now() + timeoutMs;
  while (performance.now() < untilMs) {
    const found = await probe().catch(() => undefined);
    if (found !== undefined) return found;
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  throw new Error(`timed out after ${timeoutMs} ms waiting for ${what}`);
}
