/** Runs `nornicd` in the test's process, where its start costs a tenth as much. */

import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { EventEmitter } from "node:events";
import { cpSync, existsSync, readdirSync, renameSync, rmSync } from "node:fs";
import path from "node:path";
import { onTestFinished } from "vitest";
import {
  type Exit,
  type ProcessOptions,
  type Server,
  StartError,
  type spawnServer,
} from "../../cmd/testing/launcher/index.ts";
import type { Config, LoadedConfig } from "../../pkg/config/index.ts";
import { bundleUrl } from "./nornicd.ts";

const built: typeof import("./server-program.ts") = await import(bundleUrl("own-server"));

type Spawned = ReturnType<typeof spawnServer>;

/** A node with these can do more in its shutdown than `crash` undoes, or needs its own runtime. */
const NEEDS_PROCESS = /^(NODE_|UV_|LD_|TZ$|NORNICDB_(BACKUP_|MEMORY_|CONFIG$))/;
/** The locks name this process, which stays alive. */
const NOT_COPIED = /LOCK|\.lock|\.sock$/;

function copyFiles(dataDir: string, image: string): void {
  const filter = (file: string) => !NOT_COPIED.test(path.basename(file));
  cpSync(dataDir, image, { recursive: true, preserveTimestamps: true, filter });
}

/** Copies a running node's data directory as it is at one moment. */
export function takeDiskImage({ process: child }: Server, dataDir: string, image: string): void {
  // A node in this process runs no code until the test yields.
  if (child.pid !== undefined) child.kill("SIGSTOP");
  copyFiles(dataDir, image);
  if (child.pid !== undefined) child.kill("SIGCONT");
}

/**
 * Ends a node at once for its peers, and leaves its files as a kill at this moment would. Its clients'
 * requests are still answered, so a test that kills a node under load needs a process.
 */
async function crash({ dataDir }: Config, network: { cut(): void }, stop: () => Promise<unknown>) {
  const image = `${dataDir}-image`;
  network.cut();
  if (existsSync(dataDir)) copyFiles(dataDir, image);
  await stop();
  if (!existsSync(image)) return;
  for (const name of readdirSync(dataDir)) rmSync(path.join(dataDir, name), { recursive: true });
  for (const name of readdirSync(image))
    renameSync(path.join(image, name), path.join(dataDir, name));
  rmSync(image, { recursive: true });
}

function run(started: LoadedConfig, load: () => LoadedConfig): Spawned {
  const { config } = started;
  const lines: string[] = [];
  const stderr = new EventEmitter().on("data", (line: string) => lines.push(line));
  const destination = { write: (line: string) => void stderr.emit("data", line) };
  const network = new built.GatedNetwork();
  const signalled = Promise.withResolvers<void>();
  const ready = Promise.withResolvers<Server>();
  let reload = () => {};
  let crashed: Promise<Exit> | undefined;
  let hasEnded = false;
  const ended = built
    .runServer(started, {
      ...built.pinoLogger({ level: config.log.level, destination }),
      load,
      open: (_, logger, stopping) =>
        config.witness
          ? built.startWitness(config, logger)
          : built.startServer(config, logger, { network, stopping }),
      signalled: signalled.promise,
      onServing(server, onSignal) {
        reload = onSignal;
        const listening = JSON.parse(built.listeningLine(server, config));
        ready.resolve(Object.assign(Object.create(handle), { url: listening.http, listening }));
      },
      onStopping() {},
    })
    .finally(() => {
      hasEnded = true;
    });
  const exited = ended.then((code): Exit | Promise<Exit> => crashed ?? { code, signal: null });
  const stop = () => {
    signalled.resolve();
    return ended;
  };
  const handle = {
    process: { stderr, kill: (signal: NodeJS.Signals) => void handle.kill(signal) } as ChildProcess,
    exited,
    ready: ready.promise,
    log: () => lines.join(""),
    kill(signal: NodeJS.Signals): Promise<Exit> {
      if (hasEnded || crashed) return exited;
      if (signal === "SIGHUP") reload();
      else if (signal === "SIGTERM" || signal === "SIGINT") stop();
      else {
        assert.equal(signal, "SIGKILL", "other signals need needsProcesses()");
        destination.write = () => {};
        crashed = crash(config, network, stop).then(() => ({ code: null, signal }));
      }
      return exited;
    },
  };
  exited.then((exit) => ready.reject(new StartError(exit, "", handle.log())), ready.reject);
  return handle;
}

let isSuspended = false;

/** Makes the current test start processes, for example to suspend one, or to kill one under load. */
export function needsProcesses(): void {
  isSuspended = true;
  onTestFinished(() => {
    isSuspended = false;
  });
}

/** @returns undefined if the node needs a process, or its settings would end one at once */
export function startInProcess(options: ProcessOptions): Spawned | undefined {
  const inherited = Object.entries(process.env).filter(([name]) => name.startsWith("NORNICDB_"));
  const environment = { ...Object.fromEntries(inherited), ...options.environment };
  if (isSuspended || Object.keys(environment).some((name) => NEEDS_PROCESS.test(name)))
    return undefined;
  const env = {
    NORNICDB_HTTP_ADDR: "127.0.0.1:0",
    NORNICDB_BOLT_ENABLED: "false",
    ...environment,
  };
  const load = () => built.loadSettings({ env });
  try {
    const started = built.checkedForStart(load());
    const { cluster, dataDir, ha } = started.config;
    const isContained = cluster.dataDir.startsWith(dataDir) && ha.arbiter !== "etcd";
    return isContained && cluster.threads === "single" ? run(started, load) : undefined;
  } catch (error) {
    if (error instanceof built.ConfigError) return undefined;
    throw error;
  }
}
