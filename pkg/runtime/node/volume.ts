import { readFileSync, realpathSync, statfsSync } from "node:fs";

/** Bytes that an unprivileged process may still write to the volume that holds `path`. */
export function freeBytes(path: string): number {
  const stats = statfsSync(path);
  return stats.bavail * stats.frsize;
}

/** Total size in bytes of the volume that holds `path`. */
export function volumeBytes(path: string): number {
  const stats = statfsSync(path);
  return stats.blocks * stats.frsize;
}

/**
 * File system types that several machines can mount, but whose file locks are visible only on the
 * machine that took them.
 */
const LOCKS_STAY_LOCAL = /^(9p|virtiofs|vboxsf|prl_fs|afs|fuse(\..+)?)$/;
const LOCKS_ARE_SHARED = /^fuse\.(glusterfs|fuse-overlayfs|ceph)/;
/** Mount options that keep file locks from being visible to other machines. */
const LOCKS_OFF = /(^|,)(nolock|nobrl|localflock|local_lock=(all|posix))(,|$)/;

/**
 * Checks whether locks taken in this directory are visible to other machines.
 * @returns undefined if they are or the volume is local; otherwise the file system type or mount
 * option that prevents it
 */
export function lockObstacle(directory: string): string | undefined {
  return obstacleAmong(readMounts(), realpathSync(directory));
}

/**
 * Like `lockObstacle`, for a given mount table.
 * @param mounts - the contents of `/proc/self/mountinfo`, which only Linux has
 */
export function obstacleAmong(mounts: string, path: string): string | undefined {
  let [longest, obstacle]: [number, string | undefined] = [0, undefined];
  const directory = `${path}/`;
  for (const line of mounts.split("\n")) {
    const [, right] = line.split(" - ");
    const point = mountPointOf(line);
    const [type, , options] = right?.split(" ") ?? [];
    if (point === undefined || type === undefined || point.length < longest) continue;
    if (!directory.startsWith(point === "/" ? point : `${point}/`)) continue;
    longest = point.length;
    const off = LOCKS_OFF.exec(options ?? "")?.[2];
    const isLocal = LOCKS_STAY_LOCAL.test(type) && !LOCKS_ARE_SHARED.test(type);
    obstacle = off !== undefined ? `${type} with ${off}` : isLocal ? type : undefined;
  }
  return obstacle;
}

/** @param path - without symbolic links */
export function isMountPoint(path: string): boolean {
  return readMounts()
    .split("\n")
    .some((line) => mountPointOf(line) === path);
}

function mountPointOf(line: string): string | undefined {
  return line
    .split(" ")[4]
    ?.replace(/\\(\d{3})/g, (_, code) => String.fromCharCode(Number.parseInt(code, 8)));
}

function readMounts(): string {
  try {
    return readFileSync("/proc/self/mountinfo", "utf8");
  } catch {
    return "";
  }
}
