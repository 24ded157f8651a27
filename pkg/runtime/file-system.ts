/**
 * The file operations that the log and snapshots need. Errors keep Node's `code` (`ENOSPC`, `EIO`,
 * `ENOENT`, …). Writes go to the page cache and are durable only after `sync` and `syncDirectory`;
 * a power loss may drop, tear or reorder unsynced writes.
 */
export interface FileSystem {
  /**
   * Opens a file. Mode `create` fails with `EEXIST` if the file exists; modes `write` and `read`
   * fail with `ENOENT` if it does not.
   */
  open(path: string, mode: "read" | "write" | "create"): File;
  /** Durably creates the directory and its parents. Succeeds if it already exists. */
  makeDirectory(path: string): Promise<void>;
  /** The directory's entry names, sorted. */
  list(path: string): string[];
  exists(path: string): boolean;
  /** Atomically replaces `to`. Durable after `syncDirectory`. */
  rename(from: string, to: string): void;
  remove(path: string): void;
  /** `fsync` of the directory: creations, renames and removals in it are durable on return. */
  syncDirectory(path: string): Promise<void>;
  /** Bytes that an unprivileged process may still write to the volume that holds `path`. */
  freeBytes(path: string): number;
  /** Identifies the volume that holds `path`. Without it, all paths share one. */
  volumeOf?(path: string): number;
  /**
   * Takes an exclusive lock on the file at `path`, creating it if needed.
   * @throws Error with code `ELOCKED` and the holder's pid while a live process, including this
   * one, holds it
   */
  lock(path: string): FileLock;
}

export interface FileLock {
  release(): void;
}

export interface File {
  readonly path: string;
  sizeBytes(): number;
  /** Reads into `target` from `position`. A short read occurs only at the end of the file. */
  read(target: Uint8Array, position: number): number;
  /**
   * Writes all of `source` at `position`.
   * @throws the system error; a prefix of `source` may have been written
   */
  write(source: Uint8Array, position: number): void;
  truncate(sizeBytes: number): void;
  /** `fdatasync`: all earlier writes are durable on return. Calls may overlap. */
  sync(): Promise<void>;
  /** Idempotent. */
  close(): void;
}
