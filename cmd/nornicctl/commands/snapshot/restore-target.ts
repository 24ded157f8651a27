import { copyFileSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type NodeId, parseNodeId } from "../../../../pkg/base/index.js";
import type { FileLock, FileSystem } from "../../../../pkg/runtime/index.js";
import { type DataDirectories, databaseFile, walDirectory } from "../../../../pkg/wiring/index.js";

const IDENTITY = "node.json";
/** Stored in node.json, so the text must not change. */
const RESTORE_MARKER = "a restore is under way";
const STAGE = "restoring.tmp";

/** One directory of the node and the entries in it that a restore replaces. */
interface TargetDirectory {
  readonly folder: string;
  readonly names: readonly string[];
}

/**
 * Swaps a restored snapshot into a data directory.
 *
 * The directories may be mount points, so their contents are swapped, not the directories. During
 * the swap node.json holds a marker that prevents startup, so a crash cannot produce an empty or
 * mixed node. Running the same restore again completes it.
 */
export class RestoreTarget {
  readonly #fileSystem: FileSystem;
  readonly #folders: DataDirectories;
  readonly #directories: readonly [TargetDirectory, TargetDirectory];
  readonly #identity: string;

  constructor(folders: DataDirectories, fileSystem: FileSystem) {
    const { dataDir, replicationDir } = folders;
    this.#folders = folders;
    this.#fileSystem = fileSystem;
    this.#identity = join(replicationDir, IDENTITY);
    this.#directories = [
      { folder: dataDir, names: ["graph.db", "graph.db-wal", "graph.db-shm"] },
      { folder: replicationDir, names: ["wal", "members.json"] },
    ];
  }

  /** The staging directories: same layout and same file systems, so that the swap is a rename. */
  get stage(): DataDirectories {
    const [data, replication] = this.#directories;
    return {
      dataDir: join(data.folder, STAGE),
      replicationDir: join(replication.folder, STAGE),
    };
  }

  /** The existing files that a restore would replace. */
  contents(): string[] {
    const all = this.#directories.flatMap(({ folder, names }) =>
      names.map((name) => join(folder, name)),
    );
    return [...all, this.#identity].filter((path) => this.#fileSystem.exists(path));
  }

  /** The directory's node id; also available during an interrupted restore. */
  nodeId(): NodeId | undefined {
    const { node_id } = this.#readIdentity();
    return typeof node_id === "string" ? parseNodeId(node_id) : undefined;
  }

  /** Whether a restore was killed during the swap. */
  isInterrupted(): boolean {
    return this.#readIdentity().format === RESTORE_MARKER;
  }

  #readIdentity(): Readonly<Record<string, unknown>> {
    try {
      return Object(JSON.parse(readFileSync(this.#identity, "utf8")));
    } catch {
      return {};
    }
  }

  /** @throws Error with code `ELOCKED` while a node is running on the directory */
  async lock(): Promise<FileLock> {
    const { dataDir, replicationDir } = this.#folders;
    await this.#fileSystem.makeDirectory(dataDir);
    await this.#fileSystem.makeDirectory(replicationDir);
    const lock = this.#fileSystem.lock(join(dataDir, "LOCK"));
    try {
      const log = walDirectory(this.#folders);
      if (this.#fileSystem.exists(log)) this.#fileSystem.lock(join(log, "LOCK")).release();
      return lock;
    } catch (error) {
      lock.release();
      throw error;
    }
  }

  async clearStage(): Promise<void> {
    const { dataDir, replicationDir } = this.stage;
    for (const folder of [dataDir, replicationDir]) {
      rmSync(folder, { recursive: true, force: true });
    }
  }

  /**
   * Swaps in the staged contents. Durable on return.
   * @param suffix - suffix of the directories that receive the old contents
   * @returns those directories; empty if there were no old contents
   */
  async swap(nodeId: NodeId, suffix: string): Promise<string[]> {
    const fileSystem = this.#fileSystem;
    const backup = this.contents().length > 0 ? `before-restore-${suffix}` : undefined;
    if (backup !== undefined) await this.#backUpIdentity(backup);
    await this.#writeMarker(nodeId);
    for (const { folder, names } of this.#directories) {
      for (const name of names) {
        const path = join(folder, name);
        if (backup === undefined || !fileSystem.exists(path)) continue;
        fileSystem.rename(path, join(folder, backup, name));
      }
      if (backup !== undefined) await fileSystem.syncDirectory(join(folder, backup));
      await fileSystem.syncDirectory(folder);
    }
    const { stage } = this;
    fileSystem.rename(databaseFile(stage), databaseFile(this.#folders));
    fileSystem.rename(walDirectory(stage), walDirectory(this.#folders));
    for (const { folder } of this.#directories) await fileSystem.syncDirectory(folder);
    fileSystem.rename(join(stage.replicationDir, IDENTITY), this.#identity);
    await fileSystem.syncDirectory(this.#folders.replicationDir);
    await this.clearStage();
    return backup === undefined ? [] : this.#directories.map(({ folder }) => join(folder, backup));
  }

  async #backUpIdentity(backup: string): Promise<void> {
    for (const { folder } of this.#directories) {
      mkdirSync(join(folder, backup), { mode: 0o700 });
      await this.#fileSystem.syncDirectory(folder);
    }
    if (!this.#fileSystem.exists(this.#identity)) return;
    copyFileSync(this.#identity, join(this.#folders.replicationDir, backup, IDENTITY));
  }

  async #writeMarker(nodeId: NodeId): Promise<void> {
    const fileSystem = this.#fileSystem;
    const temporary = `${this.#identity}.gate`;
    if (fileSystem.exists(temporary)) fileSystem.remove(temporary);
    const file = fileSystem.open(temporary, "create");
    const text = { format: RESTORE_MARKER, node_id: nodeId };
    file.write(Buffer.from(`${JSON.stringify(text)}\n`), 0);
    await file.sync();
    file.close();
    fileSystem.rename(temporary, this.#identity);
    await fileSystem.syncDirectory(this.#folders.replicationDir);
  }
}
