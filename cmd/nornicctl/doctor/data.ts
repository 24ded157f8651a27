import { accessSync, constants, existsSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { messageOf } from "../../../pkg/base/message-of.ts";
import {
  type Config,
  ConfigError,
  type LoadedConfig,
  renderProblems,
} from "../../../pkg/config/index.ts";
import { type DataDirectories, directoriesIn, walDirectory } from "../../../pkg/data-dir/layout.ts";
import { LogError } from "../../../pkg/replication/ports/index.ts";
import type { FileSystem } from "../../../pkg/runtime/index.ts";
import { nodeFileSystem } from "../../../pkg/runtime/node/file-system.ts";
import { systemClock } from "../../../pkg/runtime/node/time.ts";
import { verifyLog } from "../../../pkg/wal/index.ts";
import { bytesText } from "../output.ts";
import type { Finding } from "./finding.ts";

const SPACE_WARN_BYTES = 1024 * 1024 * 1024;
const SYNC_COUNT = 50;
const SYNC_BYTES = 4096;
/** Warn above this fsync latency, which noticeably delays every write even without load. */
const SYNC_WARN_MS = 100;
/** An fsync faster than this suggests an in-memory file system, because no disk is that fast. */
const SYNC_SUSPECT_MS = 0.01;

const FREE_SPACE = "free disk space, or move the data directory";
const GRANT_ACCESS = "grant the node's user read and write permission on the directory";
const REMEDIES: Readonly<Record<string, string>> = {
  ENOSPC: FREE_SPACE,
  EDQUOT: "raise the quota of the node's user, or move the data directory",
  EROFS: "mount the volume read-write, or move the data directory",
  EACCES: GRANT_ACCESS,
  EPERM: GRANT_ACCESS,
};

/** For a directory that cannot be written. */
function remedyFor(error: unknown): string {
  return REMEDIES[Object(error).code] ?? "check the volume, and the system log for disk errors";
}

export function checkConfiguration(load: () => LoadedConfig): {
  readonly finding: Finding;
  readonly loaded?: LoadedConfig;
} {
  const name = "configuration";
  try {
    const loaded = load();
    const { warnings, config } = loaded;
    if (warnings.length === 0) {
      return {
        finding: { name, status: "ok", detail: config.witness ? "witness" : `mode ${config.mode}` },
        loaded,
      };
    }
    const detail = renderProblems(warnings).replaceAll("\n", "; ");
    const next = "nornicctl config show --origin";
    return { finding: { name, status: "warn", detail, next }, loaded };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    const detail = renderProblems(error.problems).replaceAll("\n", "; ");
    const next = "fix these settings; the remaining checks depend on them";
    return { finding: { name, status: "fail", detail, next } };
  }
}

/** The directory itself, or its nearest existing ancestor. */
export function nearestExistingDirectory(directory: string): string {
  let path = resolve(directory);
  while (!existsSync(path) && path !== dirname(path)) path = dirname(path);
  return path;
}

/**
 * Checks the permissions and free space of the node's directories.
 * @param reserveBytes - free space below which the node refuses writes
 */
export function checkDirectories(directories: DataDirectories, reserveBytes: number): Finding[] {
  const { dataDir, replicationDir } = directories;
  const paths = new Set([dataDir, replicationDir].map(nearestExistingDirectory));
  return [...paths].map((directory) => checkDirectory(directory, reserveBytes));
}

function checkDirectory(directory: string, reserveBytes: number): Finding {
  const name = "folder";
  try {
    accessSync(directory, constants.R_OK | constants.W_OK | constants.X_OK);
  } catch (error) {
    return { name, status: "fail", detail: messageOf(error), next: remedyFor(error) };
  }
  const free = nodeFileSystem().freeBytes(directory);
  const detail = `${directory} is writable, ${bytesText(free)} free`;
  const next = FREE_SPACE;
  if (free <= reserveBytes) {
    return { name, status: "fail", detail: `${detail}: writes are refused`, next };
  }
  if (free < SPACE_WARN_BYTES) return { name, status: "warn", detail, next };
  return { name, status: "ok", detail };
}

/** Measures the fsync latency of small writes on the WAL's file system. */
export async function checkSync({ replicationDir }: DataDirectories): Promise<Finding> {
  const directory = nearestExistingDirectory(replicationDir);
  const name = "sync";
  let times: number[];
  try {
    times = await measureSyncs(nodeFileSystem(), directory);
  } catch (error) {
    return {
      name,
      status: "fail",
      detail: `${directory}: ${messageOf(error)}`,
      next: remedyFor(error),
    };
  }
  const at = (share: number) =>
    times[Math.min(times.length - 1, Math.floor(times.length * share))]!;
  const [p50, p99] = [at(0.5), at(0.99)];
  const detail = `p50 ${p50.toFixed(2)} ms, p99 ${p99.toFixed(2)} ms over ${times.length} fsyncs in ${directory}`;
  if (p50 < SYNC_SUSPECT_MS) {
    const next = "use durable storage; this file system appears to be in memory";
    return { name, status: "warn", detail, next };
  }
  if (p99 > SYNC_WARN_MS) {
    const next = "use a faster or dedicated disk";
    return { name, status: "warn", detail, next };
  }
  return { name, status: "ok", detail };
}

/** @returns latencies in milliseconds, ascending */
async function measureSyncs(fileSystem: FileSystem, directory: string): Promise<number[]> {
  const path = join(directory, `.doctor-${process.pid}.tmp`);
  const file = fileSystem.open(path, "create");
  const bytes = Buffer.alloc(SYNC_BYTES, 1);
  const times: number[] = [];
  try {
    for (let turn = 0; turn < SYNC_COUNT; turn += 1) {
      const start = systemClock.monotonicMs();
      file.write(bytes, turn * SYNC_BYTES);
      await file.sync();
      times.push(systemClock.monotonicMs() - start);
    }
  } finally {
    file.close();
    fileSystem.remove(path);
  }
  return times.sort((a, b) => a - b);
}

export function checkLog(directories: DataDirectories): Finding {
  const name = "log";
  const directory = walDirectory(directories);
  if (!existsSync(directory)) return { name, status: "ok", detail: "none yet" };
  try {
    const { state, last, sizeBytes, problems } = verifyLog({
      directory,
      fileSystem: nodeFileSystem(),
    });
    const detail = `${state}, up to index ${last.index}, ${bytesText(sizeBytes)}`;
    if (state === "damaged") {
      const reason = problems.map((one) => `${one.segment}: ${one.reason}`).join("; ");
      return { name, status: "fail", detail: `${detail}: ${reason}`, next: "nornicctl wal verify" };
    }
    if (state !== "torn") return { name, status: "ok", detail };
    return { name, status: "warn", detail, next: "start the node; it truncates the torn tail" };
  } catch (error) {
    if (error instanceof LogError && error.code === "LOG_LOCKED") {
      return { name, status: "ok", detail: "in use by a running node" };
    }
    const next = (error instanceof LogError && error.details.hint) || "nornicctl wal verify";
    return { name, status: "fail", detail: messageOf(error), next };
  }
}

/** Whether a running node uses the log. */
export function isLocked(directories: DataDirectories): boolean {
  return isDirectoryLocked(walDirectory(directories));
}

/** Whether a node or witness runs on the configured directories. False if the caller may not test that. */
export function isRunning(config: Config): boolean {
  try {
    return config.witness ? isDirectoryLocked(config.dataDir) : isLocked(directoriesIn(config));
  } catch {
    // The check of the directories reports the cause.
    return false;
  }
}

function isDirectoryLocked(directory: string): boolean {
  const fileSystem = nodeFileSystem();
  try {
    if (fileSystem.exists(directory)) fileSystem.lock(join(directory, "LOCK")).release();
    return false;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ELOCKED") return true;
    throw error;
  }
}
