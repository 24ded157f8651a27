import { join, resolve } from "node:path";
import type { FileSystem } from "../../runtime/index.ts";

export const SET_ASIDE_DIRECTORY = "set-aside";
/** In the replication directory: the next start sets the node's data aside. */
export const REJOIN_REQUEST = "rejoin-requested";
/** Bounds the number of small repairs, which would never reach the limit in bytes. */
export const SET_ASIDE_ITEMS_MAX = 1_000;
/** For a `Config` that a program built without the setting. */
const DEFAULT_BYTES_MAX = 4 * 1024 ** 3;
export const SET_ASIDE_HINT = "nornicctl set-aside list, then nornicctl set-aside discard NAME";

export interface NodeDirectories {
  readonly dataDir: string;
  readonly replicationDir: string;
}

export interface SetAsideItem {
  readonly name: string;
  readonly kind: "repair" | "corrupt" | "rejoin" | "restore" | "import" | "cut";
  /** Its files and directories. */
  readonly paths: readonly string[];
  readonly bytes: number;
}

/** The subdirectory and file names of each kind. The first group is the item's name. */
export const SET_ASIDE_LOCATIONS = [
  { kind: "repair", directory: SET_ASIDE_DIRECTORY, names: /^(repair-.+)\.(?:json|snapshot)$/ },
  {
    kind: "corrupt",
    directory: SET_ASIDE_DIRECTORY,
    names: /^(corrupt-.+Z)(?:\.db(?:-wal|-shm)?)?$/,
  },
  { kind: "corrupt", directory: ".", names: /^(graph\.db\.damaged-\d+)(?:-wal|-shm)?$/ },
  { kind: "corrupt", directory: "snapshots", names: /^(\d+-\d+\.snapshot.*\.corrupt)$/ },
  { kind: "rejoin", directory: SET_ASIDE_DIRECTORY, names: /^(rejoin-.+)$/ },
  { kind: "restore", directory: ".", names: /^(before-restore-.+)$/ },
  { kind: "import", directory: "sqlite", names: /^(before-import-\d+)\.db(?:-wal|-shm)?$/ },
  { kind: "cut", directory: "wal", names: /^(.+\.cut)$/ },
] as const;

/** Lists all set-aside data of a node, by name. Another process may discard items meanwhile. */
export function listSetAside(
  fileSystem: FileSystem,
  { dataDir, replicationDir }: NodeDirectories,
): SetAsideItem[] {
  const items = new Map<string, SetAsideItem>();
  for (const root of new Set([resolve(dataDir), resolve(replicationDir)])) {
    for (const { kind, directory, names } of SET_ASIDE_LOCATIONS) {
      for (const entry of entriesOf(fileSystem, join(root, directory)) ?? []) {
        const name = names.exec(entry)?.[1];
        if (name === undefined) continue;
        const path = join(root, directory, entry);
        const { paths = [], bytes = 0 } = items.get(name) ?? {};
        const total = bytes + sizeOf(fileSystem, path);
        items.set(name, { name, kind, paths: [...paths, path], bytes: total });
      }
    }
  }
  return [...items.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}

export function totalBytes(items: readonly SetAsideItem[]): number {
  return items.reduce((sum, { bytes }) => sum + bytes, 0);
}

/**
 * Why no further repair may start; undefined below the bound. The next copy does not count, so a
 * store of any size can be repaired once. Neither does what an operator's command has set aside.
 */
export function boundProblem(
  items: readonly SetAsideItem[],
  bytesMax: number = DEFAULT_BYTES_MAX,
): string | undefined {
  const automatic = items.filter(({ kind }) => kind === "repair" || kind === "corrupt");
  const bytes = totalBytes(automatic);
  if (bytes >= bytesMax)
    return `repairs have set aside ${bytes} bytes, and NORNICDB_SET_ASIDE_MAX_BYTES is ${bytesMax}`;
  if (automatic.length < SET_ASIDE_ITEMS_MAX) return undefined;
  return `repairs have set aside ${automatic.length} items, and the limit is ${SET_ASIDE_ITEMS_MAX}`;
}

/** A time as part of a file name. */
export const fileStamp = (wallMs: number): string =>
  new Date(wallMs).toISOString().replace(/[-:]/g, "");

/** A name such as `repair-20261121T060602.955Z` that no item has, even if the clock repeats. */
export function unusedName(
  items: readonly SetAsideItem[],
  kind: SetAsideItem["kind"],
  wallMs: number,
): string {
  for (let atMs = wallMs; ; atMs += 1) {
    const name = `${kind}-${fileStamp(atMs)}`;
    if (!items.some((item) => item.name === name)) return name;
  }
}

/** The file at `path`, or all files below that directory. */
export function filesUnder(fileSystem: FileSystem, path: string): string[] {
  const entries = entriesOf(fileSystem, path);
  return entries?.flatMap((entry) => filesUnder(fileSystem, join(path, entry))) ?? [path];
}

/** The size of a file or a directory tree; 0 if it has vanished or is unreadable. */
export function sizeOf(fileSystem: FileSystem, path: string): number {
  let bytes = 0;
  try {
    for (const name of filesUnder(fileSystem, path)) {
      const file = fileSystem.open(name, "read");
      bytes += file.sizeBytes();
      file.close();
    }
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "ENOENT" && code !== "EACCES") throw error;
  }
  return bytes;
}

/** Undefined for a file; empty for a path that does not exist. */
export function entriesOf(fileSystem: FileSystem, path: string): string[] | undefined {
  try {
    return fileSystem.exists(path) ? fileSystem.list(path) : [];
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOTDIR") return undefined;
    throw error;
  }
}
