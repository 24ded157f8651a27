import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import path from "node:path";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import { closedLoop, type Measured } from "./closed-loop.ts";
import { cpuSeconds, waitFor } from "./processes.ts";
import { RedisLoad } from "./redis-load.ts";
import type { Deployment } from "./rounds.ts";

const VALUE = "v".repeat(256);
const KEYS = 100_000;
const keyOf = (number: number) => `key${String((number * 7919) % KEYS).padStart(13, "0")}`;

async function measure(
  servers: readonly ChildProcess[],
  port: number,
  clients: number,
): Promise<Measured> {
  let sequence = 0;
  const loads = await Promise.all(Array.from({ length: clients }, () => RedisLoad.open(port)));
  const used = (): number => servers.reduce((sum, server) => sum + cpuSeconds(server), 0);
  const before = used();
  const startMs = performance.now();
  const measured = await closedLoop(clients, async (caller) =>
    loads[caller]?.setAndWait(keyOf(sequence++), VALUE),
  );
  const serverCores = ((used() - before) * 1000) / (performance.now() - startMs);
  for (const load of loads) load.close();
  return { ...measured, cpuCores: measured.cpuCores + serverCores };
}

/**
 * Starts a Redis primary and one replica on loopback, both with `appendfsync always`.
 * @returns undefined if `redis-server` is not installed
 */
export async function startRedis(directory: string): Promise<Deployment | undefined> {
  if (spawnSync("redis-server", ["--version"]).status !== 0) return undefined;
  const [port, replica] = (await freePorts(2)) as [number, number];
  const start = (own: number, more: readonly string[]) => {
    const folder = path.join(directory, String(own));
    mkdirSync(folder, { recursive: true });
    const options = [
      ["--port", String(own)],
      ["--bind", "127.0.0.1"],
      ["--dir", folder],
      ["--appendonly", "yes"],
      ["--appendfsync", "always"],
      ["--save", ""],
      ["--repl-diskless-sync-delay", "0"],
    ].flat();
    return spawn("redis-server", [...options, ...more], { stdio: "ignore" });
  };
  const children = [start(port, []), start(replica, ["--replicaof", `127.0.0.1 ${port}`])];
  const stop = () => {
    for (const child of children) child.kill("SIGKILL");
  };
  try {
    await waitFor("the Redis replica", async () => {
      const load = await RedisLoad.open(port);
      return load
        .setAndWait("first", "value")
        .then(() => true)
        .finally(() => load.close());
    });
    return { measure: (clients) => measure(children, port, clients), stop };
  } catch (error) {
    stop();
    throw error;
  }
}
