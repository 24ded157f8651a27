/**
 * Warns if a preloaded application does not open the replicated file, as with a mistyped path. One
 * process of a command cannot know what the others do, so `run` judges its instance from their record.
 */

import { subscribe } from "node:diagnostics_channel";
import { statSync } from "node:fs";
import type { Server } from "node:net";
import {
  afterIfRunning,
  processStartMs,
  writeStandardError,
} from "../../../../runtime/node/host-process.ts";
import { supervisedNode } from "../../client-variables.ts";
import { RECORD_VARIABLE, recordFact } from "../../instance-record.ts";
import { fromStartDirectory } from "../../start-directory.ts";

const WAIT_MS = 30_000;
const PROBE_MS = 250;
const LISTED_FILES_MAX = 5;

const otherFiles = new Set<string>();
const seen = { hasDriver: false, hasListened: false, hasChildren: false };

/** Sets a variable that children inherit, because they need not open the file too. */
export function recordReplicatedOpen(): void {
  process.env.NORNIC_SQLITE_OPENED = "1";
  recordFact("opened");
}

export function recordOtherOpen(file: string): void {
  if (otherFiles.size < LISTED_FILES_MAX) otherFiles.add(file);
}

export function recordDriver(): void {
  seen.hasDriver = true;
  recordFact("driver");
}

export function recordListening(): void {
  seen.hasListened = true;
}

export function warnUnlessOpened(): void {
  if (process.env[RECORD_VARIABLE]) recordListeners();
  else if (supervisedNode()?.file || supervisedNode() === undefined) warnAtTimeoutOrExit();
}

function recordListeners(): void {
  const port = Number(process.env.PORT);
  const anyPort = new WeakSet<Server>();
  subscribe("tracing:net.server.listen:asyncStart", (message) => {
    const { server, options } = Object(message);
    if (!Number(options?.port)) anyPort.add(server);
  });
  subscribe("tracing:net.server.listen:asyncEnd", (message) => {
    const { server } = message as { readonly server: Server };
    const address = server.address();
    if (typeof address === "string") return;
    if (address?.port === port) recordFact("port");
    // A worker that only looks for a free port must not become known as a server.
    if (anyPort.has(server))
      afterIfRunning(PROBE_MS, () => server.listening && recordFact("listened"));
    else recordFact("listened");
  });
}

function warnAtTimeoutOrExit(): void {
  let hasWarned = false;
  for (const channel of ["child_process", "worker_threads"])
    subscribe(channel, () => {
      seen.hasChildren = true;
    });
  const check = (): void => {
    if (hasWarned || process.env.NORNIC_SQLITE_OPENED || !isSuspect()) return;
    hasWarned = true;
    const file = process.env.NORNICDB_SQLITE_FILE || "the replicated file";
    const others = otherFiles.size > 0 ? ` It has opened ${[...otherFiles].join(", ")}.` : "";
    writeStandardError(
      `nornic-replication: Warning: this process has not opened ${file} with better-sqlite3, sqlite3, node:sqlite or libsql, so it replicates nothing.${others} Set NORNICDB_SQLITE_FILE to the application's path, and keep the driver out of its bundle\n`,
    );
  };
  afterIfRunning(WAIT_MS, check);
  process.once("exit", check);
}

function isSuspect(): boolean {
  if (otherFiles.size > 0 || wasWrittenDirectly()) return true;
  // A step of `run --once` may have nothing to do.
  if (supervisedNode() !== undefined) return false;
  // A launcher such as npm leaves the file, and this warning, to its child.
  if (!seen.hasListened) return !seen.hasChildren;
  // A service that has loaded its driver may open the file at its first request.
  const { workers = {} } = process.getBuiltinModule("node:cluster") as { workers?: object };
  return !seen.hasDriver && Object.keys(workers).length === 0;
}

/** It is not read, because closing a descriptor would release the locks of the program that has it. */
function wasWrittenDirectly(): boolean {
  const given = process.env.NORNICDB_SQLITE_FILE;
  const file = given && fromStartDirectory(given);
  if (!file) return false;
  const startMs = processStartMs();
  return [file, `${file}-wal`].some((one) => {
    const stats = statSync(one, { throwIfNoEntry: false });
    // The size of a guard file is no multiple of a page.
    const isDatabase =
      stats?.isFile() === true && stats.size > 0 && (one !== file || stats.size % 512 === 0);
    return isDatabase && stats.mtimeMs > startMs;
  });
}
