/** Prepares the environment that the test workers and their child processes inherit. */

import { chmodSync, mkdtempSync, readFileSync, rmSync, statfsSync } from "node:fs";
import path from "node:path";
import { scaled } from "../support/lane-sampling.ts";
import { ROOT } from "./nornicd.ts";

const TMPFS = "/dev/shm";
const TMPFS_BYTES_MIN = 6 * 2 ** 30;

function isTmpfsUsable(): boolean {
  if (process.platform !== "linux") return false;
  const mounts = readFileSync("/proc/mounts", "utf8").split("\n");
  const mount = mounts.findLast((line) => line.includes(` ${TMPFS} tmpfs rw`));
  if (mount === undefined || mount.includes("noexec")) return false;
  const { bavail, bsize } = statfsSync(TMPFS);
  return bavail * bsize >= TMPFS_BYTES_MIN;
}

/**
 * Data directories are on tmpfs, where fsync takes no time, except at full scale or if `TMPDIR` is
 * set. Killing a process has the same effect there. Simulations and chaos tests cover power failures.
 * @returns the teardown
 */
export function setup(): (() => void) | undefined {
  // Tests trust only their own certificates, so a node need not parse this file.
  delete process.env.NODE_EXTRA_CA_CERTS;
  // It also holds the sources without their types, which each worker would otherwise strip again.
  process.env.NODE_COMPILE_CACHE = path.join(ROOT, "dist/compile-cache/sources");
  if (process.env.TMPDIR !== undefined || !scaled(isTmpfsUsable(), false)) return undefined;
  const directory = mkdtempSync(path.join(TMPFS, "nornic-"));
  // PostgreSQL and nginx run as other users.
  chmodSync(directory, 0o1777);
  process.env.TMPDIR = directory;
  return () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
}
