import { execFileSync } from "node:child_process";
import { readFileSync, realpathSync, type StatsFs, statfsSync } from "node:fs";

/**
 * File systems whose `statfs` block counts are in units of the `bsize` field: ext2 to ext4, xfs,
 * btrfs, tmpfs and overlay.
 */
const COUNT_IN_BSIZE: ReadonlySet<number> = new Set([
  0xef53, 0x58465342, 0x9123683e, 0x01021994, 0x794c7630,
]);
const STAT_MS_MAX = 2_000;

/** Cached block size by path. */
const units = new Map<string, number>();

/** Bytes that an unprivileged process may still write to the volume that holds `path`. */
export function freeBytes(path: string): number {
  const stats = statfsSync(path);
  return stats.bavail * unitOf(path, stats);
}

/** Total size in bytes of the volume that holds `path`. */
export function volumeBytes(path: string): number {
  const stats = statfsSync(path);
  return stats.blocks * unitOf(path, stats);
}

/**
 * Returns the size in bytes of the blocks that `statfs` counts. That is `frsize`, which Node 20
 * does not expose. On network and FUSE volumes `bsize` may differ: it is the preferred I/O size.
 */
function unitOf(path: string, stats: StatsFs & { readonly frsize?: number }): number {
  if (stats.frsize !== undefined) return stats.frsize;
  // On other systems `bsize` is the unit, and GNU `stat` may be unavailable.
  if (process.platform !== "linux" || COUNT_IN_BSIZE.has(stats.type)) return stats.bsize;
  let unit = units.get(path);
  if (unit === undefined) {
    unit = blockSizeFromStat(path) ?? stats.bsize;
    units.set(path, unit);
  }
  return unit;
}

function blockSizeFromStat(path: string): number | undefined {
  try {
    const text = execFileSync("stat", ["-f", "-c", "%S", path], {
      encoding: "utf8",
      timeout: STAT_MS_MAX,
      stdio: ["ignore", "pipe", "ignore"],
    });
    const unit = Number(text);
    return Number.isSafeInteger(unit) && unit > 0 ? unit : undefined;
  } catch {
    return undefined;
  }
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
