import { randomBytes } from "node:crypto";
import {
  closeSync,
  linkSync,
  openSync,
  readFileSync,
  readlinkSync,
  renameSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { hostname } from "node:os";
import { resolve } from "node:path";
import { isNoSpace } from "../../base/index.js";
import type { FileLock } from "../file-system.js";
import { takeKernelLock } from "./kernel-lock.js";
import { codeOf, hasCode, systemError } from "./system-error.js";

/** Maximum number of attempts to create the lock file while other processes keep changing it. */
const ATTEMPTS_MAX = 16;
/**
 * Maximum nesting of the auxiliary locks used to take over a stale lock file: one level per process
 * that died during a takeover.
 */
const CLAIM_DEPTH_MAX = 8;
const MISSING = "missing";
/** A pid that exists in every container and on every machine. */
const ALWAYS_LIVE_PID = process.platform === "win32" ? process.pid : 1;
const NO_LINKS: readonly (string | undefined)[] = ["EPERM", "ENOTSUP", "EOPNOTSUPP", "ENOSYS"];

/**
 * Identifies a process. Its start time and the machine's boot id distinguish it from a later
 * process that reuses the pid.
 */
interface Process {
  readonly pid: number;
  readonly start: string;
  readonly boot: string;
}

/**
 * The process that holds the lock, with its pid namespace and, for error messages, its host name.
 */
interface Holder extends Process {
  readonly namespace: string;
  readonly host: string;
}

/**
 * The contents of the lock file. Older releases rely on this file alone and look up `pid` in their
 * own process table, where a holder in another container would appear dead. To lock them out, `pid`
 * is set to a process that always exists, and `holder` identifies the real process.
 */
interface Owner extends Process {
  readonly token: string;
  readonly holder?: Holder;
}

/**
 * The owner of an unreadable lock file, such as one left empty by a power loss. It counts as dead.
 */
const NO_OWNER: Owner = { pid: 0, start: "", boot: "", token: "unreadable" };

/**
 * Acquires the lock at `path`, or throws `ELOCKED`. A POSIX lock on `<path>.kernel` (the kernel
 * lock) is authoritative. The lock file at `path` identifies the holder, and locks out older
 * releases that check only that file.
 */
export function takeFileLock(path: string): FileLock {
  const full = resolve(path);
  const token = randomBytes(8).toString("hex");
  const owner: Owner = { pid: ALWAYS_LIVE_PID, start: "", boot: "", token, holder: thisProcess() };
  // Check the lock file first. If this module is loaded twice in one process, an attempt by the
  // second instance to take the kernel lock would release the first instance's lock.
  const before = readOwner(full);
  if (before !== MISSING && before.holder !== undefined && isAlive(before)) {
    throw locked(path, before);
  }
  const kernel = takeKernelLock(`${full}.kernel`);
  if (kernel === undefined) throw locked(path, readOwner(full));
  try {
    take(full, owner, 0);
  } catch (error) {
    // The lock file cannot be written on a full disk, but the kernel lock suffices: only older
    // releases rely on the file, and they cannot start on a full disk.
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
      remove(full, token);
      kernel.release();
    },
  };
}

/**
 * Creates the lock file atomically, with its contents, by a hard link. To replace the file of a
 * dead owner, a process must hold an auxiliary lock named after the random token in that file, and
 * then recheck the file. A concurrent process either fails to get the auxiliary lock, or gets it
 * later and sees the new owner.
 */
function take(path: string, owner: Owner, depth: number): void {
  const temporary = `${path}.${owner.token}.new`;
  try {
    writeFileSync(temporary, JSON.stringify(owner), { mode: 0o600, flag: "w" });
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
      if (linkNew(temporary, path, owner)) return;
      const holder = readOwner(path);
      if (holder === MISSING) continue;
      if (isAlive(holder) || depth === CLAIM_DEPTH_MAX) throw locked(path, holder);
      if (takeOver(path, temporary, holder, owner, depth)) return;
    }
    throw locked(path, MISSING);
  } finally {
    unlinkIfExists(temporary);
  }
}

function takeOver(
  path: string,
  temporary: string,
  dead: Owner,
  owner: Owner,
  depth: number,
): boolean {
  const claim = `${path}.${dead.token}`;
  take(claim, owner, depth + 1);
  try {
    const now = readOwner(path);
    if (now === MISSING || now.token !== dead.token) return false;
    renameSync(temporary, path);
    return true;
  } finally {
    remove(claim, owner.token);
  }
}

function linkNew(temporary: string, path: string, owner: Owner): boolean {
  try {
    linkSync(temporary, path);
    return true;
  } catch (error) {
    if (hasCode(error, "EEXIST")) return false;
    if (NO_LINKS.includes(codeOf(error))) return writeNew(path, owner);
    throw error;
  }
}

/** Fallback for file systems without hard links, such as FAT and some network shares. */
function writeNew(path: string, owner: Owner): boolean {
  try {
    const file = openSync(path, "wx", 0o600);
    try {
      writeFileSync(file, JSON.stringify(owner));
    } finally {
      closeSync(file);
    }
    return true;
  } catch (error) {
    if (hasCode(error, "EEXIST")) return false;
    throw error;
  }
}

function remove(path: string, token: string): void {
  const holder = readOwner(path);
  if (holder !== MISSING && holder.token === token) unlinkIfExists(path);
}

function unlinkIfExists(path: string): void {
  try {
    unlinkSync(path);
  } catch (error) {
    if (!hasCode(error, "ENOENT")) throw error;
  }
}

function readOwner(path: string): Owner | typeof MISSING {
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    if (hasCode(error, "ENOENT")) return MISSING;
    throw error;
  }
  try {
    const { token, holder, ...rest } = JSON.parse(text) as Partial<Owner>;
    if (!/^[0-9a-f]{16}$/.test(token ?? "") || !Number.isSafeInteger(rest.pid)) return NO_OWNER;
    const owner = { ...toProcess(rest), token: token as string };
    if (holder === undefined) return owner;
    const { namespace, host } = holder;
    return {
      ...owner,
      holder: { ...toProcess(holder), namespace: `${namespace}`, host: `${host}` },
    };
  } catch {
    return NO_OWNER;
  }
}

const toProcess = ({ pid, start, boot }: Partial<Process>): Process => ({
  pid: Number(pid),
  start: `${start}`,
  boot: `${boot}`,
});

/**
 * Whether the lock file's owner is running. A holder in another container or on another machine
 * counts as dead, which is safe only because the kernel lock still excludes this process.
 */
function isAlive({ holder, ...old }: Owner): boolean {
  if (holder === undefined) return isRunning(old);
  return holder.namespace === pidNamespace() && holder.boot === bootId() && isRunning(holder);
}

function isRunning(owner: Process): boolean {
  if (owner.pid <= 0) return false;
  if (owner.boot !== "" && bootId() !== "" && owner.boot !== bootId()) return false;
  try {
    process.kill(owner.pid, 0);
  } catch (error) {
    return !hasCode(error, "ESRCH");
  }
  const start = startOf(owner.pid);
  if (start === "zombie") return false;
  return start === undefined || owner.start === "" || start === owner.start;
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

function locked(path: string, owner: Owner | typeof MISSING): Error {
  return systemError("ELOCKED", `${path} is locked by ${nameOf(owner)}; stop it first`);
}

function nameOf(owner: Owner | typeof MISSING): string {
  if (owner === MISSING) return "another process";
  const { pid, boot, namespace, host } = { namespace: "", host: "", ...owner, ...owner.holder };
  if (owner.holder === undefined) return `the process with pid ${pid}`;
  if (boot !== bootId()) return `the process with pid ${pid} on ${host}`;
  if (namespace !== pidNamespace()) return `the process with pid ${pid} in container ${host}`;
  return pid === process.pid ? `this process (pid ${pid})` : `the process with pid ${pid}`;
}
