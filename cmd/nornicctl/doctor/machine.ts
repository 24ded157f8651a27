import { readFileSync, statSync } from "node:fs";
import { totalmem } from "node:os";
import { messageOf } from "../../../pkg/base/message-of.ts";
import { type DataDirectories, databaseFile } from "../../../pkg/data-dir/layout.ts";
import { containerLimitBytes } from "../../../pkg/runtime/node/process-memory.ts";
import { systemClock } from "../../../pkg/runtime/node/time.ts";
import { sqliteVersion } from "../../../pkg/storage/sqlite/connection.ts";
import { bytesText, timeText } from "../output.ts";
import type { Finding } from "./finding.ts";

const MIB = 1024 * 1024;
const MEMORY_FAIL_BYTES = 128 * MIB;
const MEMORY_WARN_BYTES = 512 * MIB;
const OPEN_FILES_WARN = 4096;
/** A date before every release. A wall clock that shows an earlier time must be wrong. */
const WALL_MS_MIN = Date.UTC(2026, 0, 1);
/** Tolerated difference between the wall clock and file modification times. */
const CLOCK_TOLERANCE_MS = 2_000;

export function checkSqlite(): Finding {
  try {
    return { name: "sqlite", status: "ok", detail: sqliteVersion() };
  } catch (error) {
    const next = "run npm ci with the Node version that will run nornicd";
    return { name: "sqlite", status: "fail", detail: messageOf(error), next };
  }
}

/** Checks the memory available to this process, honouring container limits. */
export function checkMemory(): Finding {
  const total = containerLimitBytes() ?? totalmem();
  const available = Math.min(total, process.availableMemory());
  const detail = `${bytesText(available)} of ${bytesText(total)} available`;
  const next = "give the node more memory, or stop other processes";
  if (available < MEMORY_FAIL_BYTES) return { name: "memory", status: "fail", detail, next };
  if (available < MEMORY_WARN_BYTES) return { name: "memory", status: "warn", detail, next };
  return { name: "memory", status: "ok", detail };
}

export function checkOpenFiles(limits: string | undefined = processLimits()): Finding {
  const soft = /^Max open files\s+(\S+)/m.exec(limits ?? "")?.[1];
  if (soft === undefined) {
    return { name: "open files", status: "ok", detail: "the limit is unknown on this system" };
  }
  if (soft === "unlimited" || Number(soft) >= OPEN_FILES_WARN) {
    return { name: "open files", status: "ok", detail: `up to ${soft}` };
  }
  const next = `each connection needs a file descriptor: ulimit -n 65536, or LimitNOFILE= in the unit file`;
  return { name: "open files", status: "warn", detail: `only up to ${soft}`, next };
}

function processLimits(): string | undefined {
  try {
    return readFileSync("/proc/self/limits", "utf8");
  } catch {
    return undefined;
  }
}

/**
 * Checks that the wall clock is plausible and not earlier than the database file's modification
 * time.
 */
export function checkClock(
  directories: DataDirectories,
  nowMs: number = systemClock.wallMs(),
): Finding {
  const next = "set the machine's clock and keep it synchronized, for example with chrony";
  const detail = timeText(nowMs);
  if (nowMs < WALL_MS_MIN) {
    return { name: "clock", status: "fail", detail: `${detail} is in the past`, next };
  }
  const written = statSync(databaseFile(directories), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  if (written > nowMs + CLOCK_TOLERANCE_MS) {
    const behind = `${detail} is before the last write at ${timeText(written)}`;
    return { name: "clock", status: "warn", detail: behind, next };
  }
  return { name: "clock", status: "ok", detail };
}
