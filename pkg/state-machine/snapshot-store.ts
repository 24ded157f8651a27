import { isNoSpace } from "../base/index.ts";
import { requireSpace } from "../replication/ports/disk-space.ts";
import { StateMachineError } from "../replication/ports/index.ts";
import { readChunks } from "../runtime/files.ts";
import type { File, FileSystem, Logger } from "../runtime/index.ts";
import type { MachineImage } from "./machine-state.ts";
import { decodeImage, toStream, totalBytes } from "./snapshot-codec.ts";

/**
 * A snapshot's file name: a sequence number, then the log index. The index alone does not order the
 * files, because it decreases when a standby discards diverged entries after a failover.
 */
export const SNAPSHOT_NAME = /^(\d{12})-(\d+)\.snapshot$/;
const TEMPORARY_NAME = "snapshot.tmp";

export interface SnapshotStoreDeps {
  readonly fileSystem: FileSystem;
  readonly logger: Logger;
  readonly directory: string;
  /** Free space that a snapshot must leave for the log, in bytes. */
  readonly reserveBytes: number;
}

/** A later snapshot may get the name of one that was set aside. */
export function corruptPath(fileSystem: FileSystem, snapshot: string): string {
  for (let copy = 1; ; copy += 1) {
    const path = `${snapshot}.${copy}.corrupt`;
    if (!fileSystem.exists(path)) return path;
  }
}

/** Snapshot files in one directory. A file appears under its name only when complete and durable. */
export class SnapshotStore {
  readonly #deps: SnapshotStoreDeps;

  private constructor(deps: SnapshotStoreDeps) {
    this.#deps = deps;
  }

  static async open(deps: SnapshotStoreDeps): Promise<SnapshotStore> {
    await deps.fileSystem.makeDirectory(deps.directory);
    const store = new SnapshotStore(deps);
    store.#removeTemporary();
    // Sync the directory: a killed process may have renamed a snapshot into place without a sync,
    // and the snapshot must be durable before the log is truncated up to it.
    await deps.fileSystem.syncDirectory(deps.directory);
    return store;
  }

  /**
   * Returns the newest valid snapshot, or undefined if there is none. Corrupt files are set aside.
   */
  async load(): Promise<MachineImage | undefined> {
    const { fileSystem, logger } = this.#deps;
    for (const name of this.#names().reverse()) {
      try {
        return await this.#read(name);
      } catch (error) {
        if (!(error instanceof StateMachineError)) throw error;
        fileSystem.rename(this.#path(name), corruptPath(fileSystem, this.#path(name)));
        const text = "[snapshot] A snapshot is corrupt; recovering from an older one and the log";
        logger.log("error", "snapshot_corrupt", text, { file: name, reason: error.message });
      }
    }
    return undefined;
  }

  /** Returns the newest valid snapshot whose log index is in the inclusive range. */
  async loadBetween(first: number, last: number): Promise<MachineImage | undefined> {
    for (const name of this.#names().reverse()) {
      const index = Number(SNAPSHOT_NAME.exec(name)?.[2]);
      if (index < first || index > last) continue;
      try {
        return await this.#read(name);
      } catch (error) {
        if (!(error instanceof StateMachineError)) throw error;
      }
    }
    return undefined;
  }

  #read(name: string): Promise<MachineImage> {
    const chunks = readChunks(this.#deps.fileSystem, this.#path(name));
    // The decoder may stop early, which would leave the file open.
    return decodeImage(toStream(chunks)).finally(() => chunks.return(undefined));
  }

  /**
   * Writes a snapshot, then removes all but the newest `retain`.
   * @throws StateMachineError `STORAGE_FULL`: the existing snapshots are unchanged
   */
  async save(index: number, parts: readonly Uint8Array[], retain: number): Promise<void> {
    const { fileSystem, directory } = this.#deps;
    const older = this.#names();
    const sequence = Number(SNAPSHOT_NAME.exec(older.at(-1) ?? "")?.[1] ?? 0) + 1;
    const name = `${String(sequence).padStart(12, "0")}-${index}.snapshot`;
    await this.#write(name, parts);
    const obsolete = older.slice(0, Math.max(0, older.length + 1 - retain));
    for (const old of obsolete) fileSystem.remove(this.#path(old));
    if (obsolete.length > 0) await fileSystem.syncDirectory(directory);
  }

  /**
   * Writes the state that preceded a migration. The store never loads or removes that file.
   * @returns its path
   * @throws StateMachineError `STORAGE_FULL`
   */
  async keep(version: number, parts: readonly Uint8Array[]): Promise<string> {
    const name = `before-version-${version}.snapshot`;
    await this.#write(name, parts);
    return this.#path(name);
  }

  async #write(name: string, parts: readonly Uint8Array[]): Promise<void> {
    const { fileSystem, directory, reserveBytes } = this.#deps;
    const sizeBytes = totalBytes(parts);
    const full = () =>
      new StateMachineError(
        "STORAGE_FULL",
        `${directory} has no space for a snapshot of ${sizeBytes} bytes`,
      );
    requireSpace(fileSystem, { task: "a snapshot", directory, bytes: sizeBytes, reserveBytes });
    let file: File | undefined;
    try {
      file = fileSystem.open(this.#path(TEMPORARY_NAME), "create");
      let offset = 0;
      for (const part of parts) {
        file.write(part, offset);
        offset += part.length;
      }
      await file.sync();
      file.close();
    } catch (error) {
      file?.close();
      this.#removeTemporary();
      throw isNoSpace(error) ? full() : error;
    }
    fileSystem.rename(this.#path(TEMPORARY_NAME), this.#path(name));
    await fileSystem.syncDirectory(directory);
  }

  #removeTemporary(): void {
    const { fileSystem } = this.#deps;
    if (fileSystem.exists(this.#path(TEMPORARY_NAME)))
      fileSystem.remove(this.#path(TEMPORARY_NAME));
  }

  /** Returns the snapshot file names, oldest first. */
  #names(): string[] {
    const { fileSystem, directory } = this.#deps;
    return fileSystem.list(directory).filter((name) => SNAPSHOT_NAME.test(name));
  }

  #path(name: string): string {
    return `${this.#deps.directory}/${name}`;
  }
}
