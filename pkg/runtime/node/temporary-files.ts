/**
 * SQLite's temporary files. It unlinks each one at once and reports nothing about them, so they can
 * be found only among the process's file descriptors.
 */
import {
  accessSync,
  constants,
  fstatSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statfsSync,
} from "node:fs";

const IS_LINUX = process.platform === "linux";
const DESCRIPTORS = IS_LINUX ? "/proc/self/fd" : "/dev/fd";
/** SQLite's prefix, or how Linux shows a file without a name (`O_TMPFILE`), as of SQLite 3.54. */
const TEMPORARY_NAME = /\/etilqs_|\/#\d+ \(deleted\)$/;
const TMPFS_MAGIC = 0x01021994;

function orUndefined<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** The total size of the temporary files of all threads; 0 on Windows. */
export function temporaryFileBytes(): number {
  let bytes = 0;
  // Another thread may close a descriptor at any time.
  for (const name of orUndefined(() => readdirSync(DESCRIPTORS)) ?? [])
    bytes += orUndefined(() => sizeIfTemporary(name)) ?? 0;
  return bytes;
}

function sizeIfTemporary(descriptor: string): number {
  if (IS_LINUX && !TEMPORARY_NAME.test(readlinkSync(`${DESCRIPTORS}/${descriptor}`))) return 0;
  const stats = fstatSync(Number(descriptor));
  return stats.isFile() && stats.nlink === 0 ? stats.size : 0;
}

/** The bytes that the calling thread has written so far; undefined if the system does not say. */
export function threadWrittenBytes(): number | undefined {
  const text = orUndefined(() => readFileSync("/proc/thread-self/io", "latin1"));
  const bytes = /^wchar: (\d+)/m.exec(text ?? "")?.[1];
  return bytes === undefined ? undefined : Number(bytes);
}

/** SQLite takes the first of these directories that it can write to. */
export function temporaryDirectory(): string | undefined {
  const { SQLITE_TMPDIR, TMPDIR } = process.env;
  const isWritable = (directory: string): boolean => {
    accessSync(directory, constants.W_OK | constants.X_OK);
    return true;
  };
  return [SQLITE_TMPDIR, TMPDIR, "/var/tmp", "/usr/tmp", "/tmp", "."].find(
    (directory) => directory !== undefined && orUndefined(() => isWritable(directory)),
  );
}

/** Whether SQLite's temporary directory is a tmpfs, whose files count as a container's memory. */
export function areTemporaryFilesInMemory(): boolean {
  return orUndefined(() => statfsSync(temporaryDirectory() ?? "").type) === TMPFS_MAGIC;
}
