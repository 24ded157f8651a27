import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { type NodeId, parseNodeId } from "../base/index.js";
import { HISTORY_FILE } from "../replication/history/index.js";
import type { FileLock, FileSystem } from "../runtime/index.js";
import { modificationFile } from "../wiring/backup/backup-setup.js";
import { RESTORED_FROM_FILE } from "../wiring/restore/restored-from.js";
import type { ApplicationKind } from "./identity.js";
import {
  type DataDirectories,
  databaseFile,
  PENDING_RESTORE,
  STATE_DIRECTORIES,
  walDirectory,
} from "./layout.js";
import { clearRejoin } from "./rejoin.js";

const IDENTITY = "node.json";
/**
 * The restore-in-progress flag, written to the node's identity file (node.json) to prevent startup.
 * It is stored on disk, so the text must not change.
 */
const RESTORE_MARKER = "a restore is under way";
/** The same for an offline import, which began in an empty directory. */
const IMPORT_MARKER = "an import is in progress";
const OPTIONAL_FILES = [HISTORY_FILE, RESTORED_FROM_FILE, ...Object.values(PENDING_RESTORE)];
const STAGE = "restoring.tmp";

/** One directory of the node and the entries in it that a restore replaces. */
interface TargetDirectory {
  readonly directory: string;
  readonly names: readonly string[];
}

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
  readonly #directories: readonly [TargetDirectory, TargetDirectory];
  readonly #identity: string;

  /** @param application - the kind of state to be restored, unless it is a graph */
  constructor(directories: DataDirectories, fileSystem: FileSystem, application?: ApplicationKind) {
    const { dataDir, replicationDir } = directories;
    this.#paths = directories;
    this.#fileSystem = fileSystem;
    this.#identity = join(replicationDir, IDENTITY);
    // Beside a graph, a directory named `snapshots` is the operator's own.
    const kinds = new Set([application, this.#readIdentity().state]);
    const stateNames = [...kinds].flatMap((kind) => STATE_DIRECTORIES[String(kind)] ?? []);
    this.#directories = [
      { directory: dataDir, names: ["graph.db", "graph.db-wal", "graph.db-shm", ...stateNames] },
      {
        directory: replicationDir,
        names: ["wal", "members.json", ...OPTIONAL_FILES, basename(modificationFile(directories))],
      },
    ];
  }

  /**
   * The staging directories in which the restored node is built. They mirror the node's directories
   * on the same file systems, so that files can be moved into place by rename.
   */
  get stage(): DataDirectories {
    const [data, replication] = this.#directories;
    return {
      dataDir: join(data.directory, STAGE),
      replicationDir: join(replication.directory, STAGE),
    };
  }

  /** The existing files that a restore would replace. */
  contents(): string[] {
    const all = this.#directories.flatMap(({ directory, names }) =>
      names.map((name) => join(directory, name)),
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
    const { dataDir, replicationDir } = this.stage;
    for (const directory of [dataDir, replicationDir]) {
      rmSync(directory, { recursive: true, force: true });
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
    await this.#writeMarker(nodeId, RESTORE_MARKER);
    await clearRejoin(this.#paths, fileSystem);
    for (const { directory, names } of this.#directories) {
      for (const name of names) {
        const path = join(directory, name);
        if (backup === undefined || !fileSystem.exists(path)) continue;
        fileSystem.rename(path, join(directory, backup, name));
      }
      if (backup !== undefined) await fileSystem.syncDirectory(join(directory, backup));
      await fileSystem.syncDirectory(directory);
    }
    await this.#install();
    return backup === undefined
      ? []
      : this.#directories.map(({ directory }) => join(directory, backup));
  }

  /** NC-55: like `swap`, for an offline import into an empty directory. */
  async installImport(nodeId: NodeId): Promise<void> {
    await this.#writeMarker(nodeId, IMPORT_MARKER);
    await this.#install();
  }

  /** Empties the directory if `installImport` was interrupted in it. The flag is removed last. */
  async discardInterruptedImport(): Promise<void> {
    if (this.#readIdentity().format !== IMPORT_MARKER) return;
    for (const path of this.contents()) {
      rmSync(path, { recursive: true });
      await this.#fileSystem.syncDirectory(dirname(path));
    }
  }

  async #install(): Promise<void> {
    const fileSystem = this.#fileSystem;
    const { stage } = this;
    if (fileSystem.exists(databaseFile(stage)))
      fileSystem.rename(databaseFile(stage), databaseFile(this.#paths));
    fileSystem.rename(walDirectory(stage), walDirectory(this.#paths));
    for (const name of OPTIONAL_FILES) {
      const staged = join(stage.replicationDir, name);
      if (fileSystem.exists(staged))
        fileSystem.rename(staged, join(this.#paths.replicationDir, name));
    }
    for (const { directory } of this.#directories) await fileSystem.syncDirectory(directory);
    fileSystem.rename(join(stage.replicationDir, IDENTITY), this.#identity);
    await fileSystem.syncDirectory(this.#paths.replicationDir);
    await this.clearStage();
  }

  async #backUpIdentity(backup: string): Promise<void> {
    for (const { directory } of this.#directories) {
      mkdirSync(join(directory, backup), { mode: 0o700 });
      await this.#fileSystem.syncDirectory(directory);
    }
    if (!this.#fileSystem.exists(this.#identity)) return;
    copyFileSync(this.#identity, join(this.#paths.replicationDir, backup, IDENTITY));
  }

  async #writeMarker(nodeId: NodeId, format: string): Promise<void> {
    const fileSystem = this.#fileSystem;
    const temporary = `${this.#identity}.gate`;
    if (fileSystem.exists(temporary)) fileSystem.remove(temporary);
    const file = fileSystem.open(temporary, "create");
    const text = { format, node_id: nodeId };
    file.write(Buffer.from(`${JSON.stringify(text)}\n`), 0);
    await file.sync();
    file.close();
    fileSystem.rename(temporary, this.#identity);
    await fileSystem.syncDirectory(this.#paths.replicationDir);
  }
}
