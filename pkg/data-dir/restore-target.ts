import { copyFileSync, existsSync, readdirSync, rmdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import type { NodeId } from "../base/index.ts";
import type { FileLock, FileSystem } from "../runtime/index.ts";
import { peekIdentity, writeMarker } from "./identity.ts";
import { type DataDirectories, FILES, walDirectory } from "./layout.ts";
import { filesMovedBy, findFiles, ROOTS, recordedFiles } from "./node-files.ts";
import type { FilePattern, StoredKind } from "./stored-kinds.ts";

/**
 * The restore-in-progress flag, written to the node's identity file (node.json) to prevent startup.
 * It is stored on disk, so the text must not change.
 */
const RESTORE_MARKER = "a restore is under way";
/** The same for an offline import, which began in an empty directory. */
const IMPORT_MARKER = "an import is in progress";

/**
 * Swaps a restored snapshot into a data directory.
 *
 * The directories may be mount points, so their contents are swapped, not the directories. During
 * the swap node.json holds a restore-in-progress flag that prevents startup, so a crash cannot
 * produce an empty or mixed node. Running the same restore again completes the swap.
 */
export class RestoreTarget {
  readonly #fileSystem: FileSystem;
  readonly #paths: DataDirectories;
  readonly #stateFiles: readonly FilePattern[];
  readonly #identity: string;

  /** @param restored - the kind of state to be restored, whose files must make way too */
  constructor(directories: DataDirectories, fileSystem: FileSystem, restored?: StoredKind) {
    this.#paths = directories;
    this.#fileSystem = fileSystem;
    this.#identity = join(directories.replicationDir, FILES.identity);
    this.#stateFiles = [...recordedFiles(this.#peek()), ...(restored?.files ?? [])];
  }

  /**
   * The staging directories in which the restored node is built. They mirror the node's directories
   * on the same file systems, so that files can be moved into place by rename.
   */
  get stage(): DataDirectories {
    return {
      dataDir: join(this.#paths.dataDir, FILES.restoreStage),
      replicationDir: join(this.#paths.replicationDir, FILES.restoreStage),
    };
  }

  /** The existing files that a restore would replace. */
  contents(): string[] {
    const all = ROOTS.flatMap((root) =>
      this.#find(root, this.#paths[root]).map((name) => join(this.#paths[root], name)),
    );
    return [...all, this.#identity].filter((path) => this.#fileSystem.exists(path));
  }

  /** The directory's node id; also available during an interrupted restore. */
  nodeId(): NodeId | undefined {
    return this.#peek().nodeId;
  }

  /** Whether a restore was killed during the swap. */
  isInterrupted(): boolean {
    return this.#peek().stored?.format === RESTORE_MARKER;
  }

  #peek(): ReturnType<typeof peekIdentity> {
    return peekIdentity(this.#fileSystem, this.#paths.replicationDir);
  }

  #find(root: keyof DataDirectories, parent: string): string[] {
    return findFiles(this.#fileSystem, parent, filesMovedBy("restore", root, this.#stateFiles));
  }

  /** @throws Error with code `ELOCKED` while a node is running on the directory */
  async lock(): Promise<FileLock> {
    const { dataDir, replicationDir } = this.#paths;
    await this.#fileSystem.makeDirectory(dataDir);
    await this.#fileSystem.makeDirectory(replicationDir);
    const lock = this.#fileSystem.lock(join(dataDir, "LOCK"));
    try {
      const log = walDirectory(this.#paths);
      if (this.#fileSystem.exists(log)) this.#fileSystem.lock(join(log, "LOCK")).release();
      return lock;
    } catch (error) {
      lock.release();
      throw error;
    }
  }

  /**
   * Call before `lock`.
   * @returns a function that removes the directories and lock files that `lock` has created
   */
  rememberAbsent(): () => void {
    const { dataDir, replicationDir } = this.#paths;
    const lockFiles = [dataDir, walDirectory(this.#paths)].flatMap((directory) =>
      ["LOCK", "LOCK.kernel"].map((name) => join(directory, name)),
    );
    const files = lockFiles.filter((path) => !existsSync(path));
    const directories: string[] = [];
    for (const directory of [replicationDir, dataDir])
      for (let at = directory; !existsSync(at); at = dirname(at)) directories.push(at);
    return () => {
      for (const file of files) rmSync(file, { force: true });
      for (const directory of directories)
        if (existsSync(directory) && readdirSync(directory).length === 0) rmdirSync(directory);
    };
  }

  async clearStage(): Promise<void> {
    for (const root of ROOTS) rmSync(this.stage[root], { recursive: true, force: true });
  }

  /**
   * Swaps in the staged contents. Durable on return.
   * @param suffix - suffix of the directories that receive the old contents
   * @returns those directories; empty if there were no old contents
   */
  async swap(nodeId: NodeId, suffix: string): Promise<string[]> {
    const { dataDir, replicationDir } = this.#paths;
    const name = `before-restore-${suffix}`;
    const kept = { dataDir: join(dataDir, name), replicationDir: join(replicationDir, name) };
    const directories = this.contents().length > 0 ? ROOTS.map((root) => kept[root]) : [];
    for (const directory of directories) await this.#fileSystem.makeDirectory(directory);
    if (this.#fileSystem.exists(this.#identity))
      copyFileSync(this.#identity, join(kept.replicationDir, FILES.identity));
    await this.#writeMarker(nodeId, RESTORE_MARKER);
    if (directories.length > 0) await this.#move(this.#paths, kept);
    await this.#install();
    return directories;
  }

  /** NC-55: like `swap`, for an offline import into an empty directory. */
  async installImport(nodeId: NodeId): Promise<void> {
    await this.#writeMarker(nodeId, IMPORT_MARKER);
    await this.#install();
  }

  /** Empties the directory if `installImport` was interrupted in it. The flag is removed last. */
  async discardInterruptedImport(): Promise<void> {
    if (this.#peek().stored?.format !== IMPORT_MARKER) return;
    for (const path of this.contents()) {
      rmSync(path, { recursive: true });
      await this.#fileSystem.syncDirectory(dirname(path));
    }
  }

  async #install(): Promise<void> {
    await this.#move(this.stage, this.#paths);
    this.#fileSystem.rename(join(this.stage.replicationDir, FILES.identity), this.#identity);
    await this.#fileSystem.syncDirectory(this.#paths.replicationDir);
    await this.clearStage();
  }

  async #move(from: DataDirectories, to: DataDirectories): Promise<void> {
    const fileSystem = this.#fileSystem;
    for (const root of ROOTS) {
      const changed = new Set([to[root]]);
      for (const name of this.#find(root, from[root])) {
        const source = join(from[root], name);
        const target = join(to[root], name);
        if (!fileSystem.exists(dirname(target))) await fileSystem.makeDirectory(dirname(target));
        fileSystem.rename(source, target);
        changed.add(dirname(target)).add(dirname(source));
      }
      for (const directory of changed) await fileSystem.syncDirectory(directory);
    }
  }

  #writeMarker(nodeId: NodeId, format: string): Promise<void> {
    return writeMarker(this.#fileSystem, this.#paths.replicationDir, { format, node_id: nodeId });
  }
}
