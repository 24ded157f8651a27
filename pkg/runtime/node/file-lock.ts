import { readFileSync, readlinkSync, rmSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { resolve } from "node:path";
import { isNoSpace } from "../../base/index.ts";
import type { FileLock } from "../file-system.ts";
import { takeKernelLock } from "./kernel-lock.ts";
import { hasCode, systemError } from "./system-error.ts";

/**
 * The process that holds the lock. Its start time and the machine's boot id distinguish it from a
 * later process that reuses the pid.
 */
interface Holder {
  readonly pid: number;
  readonly start: string;
  readonly boot: string;
  readonly namespace: string;
  readonly host: string;
}

/**
 * Acquires the lock at `path`, or throws `ELOCKED`. A POSIX lock on `<path>.kernel` (the kernel
 * lock) is authoritative. The file at `path` identifies the holder.
 */
export function takeFileLock(path: string): FileLock {
  const full = resolve(path);
  // Check the file first. If this module is loaded twice in one process, an attempt by the second
  // instance to take the kernel lock would release the first instance's lock.
  const before = readHolder(full);
  if (before !== undefined && isAlive(before)) throw locked(path, before);
  const kernel = takeKernelLock(`${full}.kernel`);
  if (kernel === undefined) throw locked(path, readHolder(full));
  try {
    writeHolder(full);
  } catch (error) {
    // On a full disk the kernel lock suffices, and a refusal cannot name the holder.
    if (!isNoSpace(error)) {
      kernel.release();
      throw error;
    }
  }
  let held = true;
  return {
    release() {
      if (!held) return;
      held = false;
      // The directory may have been replaced, and locked by another process.
      const holder = readHolder(full);
      if (holder === undefined || isThisProcess(holder)) rmSync(full, { force: true });
      kernel.release();
    },
  };
}

function writeHolder(path: string): void {
  const record = { holder: thisProcess() };
  rmSync(path, { force: true });
  writeFileSync(path, JSON.stringify(record), { mode: 0o600, flag: "wx" });
}

/** @returns undefined if the file is missing, or incomplete after a power loss */
function readHolder(path: string): Holder | undefined {
  try {
    const { holder } = Object(JSON.parse(readFileSync(path, "utf8")));
    return Number.isSafeInteger(holder?.pid) && holder.pid > 0 ? holder : undefined;
  } catch (error) {
    if (error instanceof SyntaxError || hasCode(error, "ENOENT")) return undefined;
    throw error;
  }
}

const isLocal = ({ namespace, boot }: Holder) => namespace === pidNamespace() && boot === bootId();
const isThisProcess = (holder: Holder) => isLocal(holder) && holder.pid === process.pid;

/**
 * A holder in another container or on another machine counts as dead, which is safe only because
 * the kernel lock still excludes this process.
 */
function isAlive(holder: Holder): boolean {
  if (!isLocal(holder)) return false;
  try {
    process.kill(holder.pid, 0);
  } catch (error) {
    return !hasCode(error, "ESRCH");
  }
  const start = startOf(holder.pid);
  if (start === "zombie") return false;
  return start === undefined || holder.start === "" || start === holder.start;
}

function thisProcess(): Holder {
  const { pid } = process;
  const start = startOf(pid) ?? "";
  return { pid, start, boot: bootId(), namespace: pidNamespace(), host: hostname() };
}

/** The process's start time in clock ticks since boot; undefined where there is no `/proc`. */
function startOf(pid: number): string | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return fields[0] === "Z" || fields[0] === "X" ? "zombie" : fields[19];
  } catch {
    return undefined;
  }
}

let boot: string | undefined;
function bootId(): string {
  if (boot === undefined) {
    try {
      boot = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
    } catch {
      boot = "";
    }
  }
  return boot;
}

/** The id of this process's pid namespace; empty on systems without them. */
function pidNamespace(): string {
  try {
    return readlinkSync("/proc/self/ns/pid");
  } catch {
    return "";
  }
}

function locked(path: string, holder: Holder | undefined): Error {
  const name = holder === undefined ? "another process" : nameOf(holder);
  return systemError("ELOCKED", `${path} is locked by ${name}; stop it first`);
}

function nameOf({ pid, boot, namespace, host }: Holder): string {
  if (boot !== bootId()) return `the process with pid ${pid} on ${host}`;
  if (namespace !== pidNamespace()) return `the process with pid ${pid} in container ${host}`;
  return pid === process.pid ? `this process (pid ${pid})` : `the process with pid ${pid}`;
}
