import { join } from "node:path";
import type { LogIndex } from "../../base/index.ts";
import { type Chunks, readChunks } from "../../runtime/files.ts";
import type { Clock, FileSystem, Logger } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import type { SetAsideHealth } from "../health-types.ts";
import { spaceShortage } from "../ports/disk-space.ts";
import {
  type ContentRecord,
  type SnapshotReader,
  type StateMachine,
  StateMachineError,
} from "../ports/index.ts";
import { toSnapshotFile } from "../snapshot/snapshot-file.ts";
import { writeReserved } from "../snapshot/write-reserved.ts";
import {
  boundProblem,
  listSetAside,
  type NodeDirectories,
  REJOIN_REQUEST,
  SET_ASIDE_DIRECTORY,
  SET_ASIDE_HINT,
  type SetAsideItem,
  sizeOf,
  totalBytes,
  unusedName,
} from "./inventory.ts";

/** Health reports reuse a scan of the directories for this long. */
const SCAN_INTERVAL_MS = 1_000;

export interface SetAsideDeps {
  /** Whether a lost state is an earlier state of the leader, and so needs no copy. */
  readonly isOnlyBehind?: () => boolean;
  readonly directories: NodeDirectories;
  readonly origin: { readonly clusterId: string; readonly nodeId: string } & {
    readonly storage?: string | undefined;
  };
  readonly stateMachine: StateMachine;
  /** The SQLite file of the built-in store, which is copied if it is too corrupt for a snapshot. */
  readonly storeFile?: string | undefined;
  readonly bytesMax: number | undefined;
  /** Free disk space that a copy must leave. */
  readonly reserveBytes: number;
  readonly fileSystem: FileSystem;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The files of a durable copy; empty if there was nothing to keep. */
export type KeptCopy = readonly string[];

/**
 * VF-19: keeps what a repair is about to replace. The `keep` methods must be called while apply is
 * paused. If one throws, the repair must not happen.
 */
export class SetAside {
  readonly #deps: SetAsideDeps;
  readonly #directory: string;
  /** The free space that the last refused copy needs; undefined if none is refused. */
  #refusedBytes: number | undefined;
  #scanned: { readonly atMs: number; readonly health: SetAsideHealth | undefined } | undefined;
  /** The copy of a state that is lost, and so no longer changes. */
  #lostCopy: KeptCopy | undefined;

  constructor(deps: SetAsideDeps) {
    this.#deps = deps;
    this.#directory = join(deps.directories.dataDir, SET_ASIDE_DIRECTORY);
  }

  /** Why a needed repair cannot start. It clears by itself when there is space again. */
  get blocked(): string | undefined {
    return this.#refusedBytes === undefined ? undefined : (this.health()?.blocked ?? undefined);
  }

  /** Undefined if the directories cannot be read. */
  health(): SetAsideHealth | undefined {
    const atMs = this.#deps.clock.monotonicMs();
    if (this.#scanned === undefined || atMs - this.#scanned.atMs >= SCAN_INTERVAL_MS)
      this.#scanned = { atMs, health: this.#scan() };
    return this.#scanned.health;
  }

  #scan(): SetAsideHealth | undefined {
    const { fileSystem, directories } = this.#deps;
    try {
      const items = listSetAside(fileSystem, directories);
      const needed = this.#refusedBytes;
      const blocked = needed === undefined ? undefined : this.#problem(items, needed);
      if (blocked === undefined) this.#refusedBytes = undefined;
      return {
        items: items.length,
        bytes: totalBytes(items),
        blocked: blocked ?? null,
        rejoinRequested: fileSystem.exists(join(directories.replicationDir, REJOIN_REQUEST)),
      };
    } catch {
      return undefined;
    }
  }

  /** Keeps the records as JSON. A record that this replica lacks has no content to keep. */
  async keepRecords(index: LogIndex, records: readonly ContentRecord[]): Promise<KeptCopy> {
    if (records.every(({ value }) => value === null)) return [];
    const text = JSON.stringify({ node: this.#deps.origin.nodeId, index, records }, null, 2);
    const bytes = Buffer.from(`${text}\n`);
    return this.#write("repair", bytes.length, [[".json", [bytes], bytes.length]]);
  }

  /**
   * Keeps the whole state: as a snapshot, or as the store's files if it is corrupt.
   * @param isLost - the state is corrupt or older than the log, and applies are skipped
   */
  async keepState(isLost: boolean): Promise<KeptCopy> {
    if (!isLost) return this.#copyState(false);
    if (this.#deps.isOnlyBehind?.()) return [];
    this.#lostCopy ??= await this.#copyState(true);
    return this.#lostCopy;
  }

  /** Call when a snapshot has replaced the state. */
  onRestored(): void {
    this.#lostCopy = undefined;
  }

  /** Removes the copy for a repair that changed nothing, so that retries do not pile up copies. */
  withdraw(copy: KeptCopy): void {
    const { fileSystem } = this.#deps;
    for (const path of copy) if (fileSystem.exists(path)) fileSystem.remove(path);
    this.#lostCopy = undefined;
    this.#scanned = undefined;
  }

  async #copyState(isLost: boolean): Promise<KeptCopy> {
    const { stateMachine, origin, clock } = this.#deps;
    let reader: SnapshotReader;
    try {
      if ((await stateMachine.getWALPosition()).index === 0) return [];
      reader = await stateMachine.snapshot();
    } catch (error) {
      return this.#copyUnreadable(error, isLost);
    }
    try {
      const chunks = toSnapshotFile(reader, { ...origin, createdAt: clock.wallMs() });
      return await this.#write("repair", reader.sizeBytes, [
        [".snapshot", chunks, reader.sizeBytes],
      ]);
    } finally {
      await reader.close();
    }
  }

  async #copyUnreadable(error: unknown, isLost: boolean): Promise<KeptCopy> {
    const { fileSystem, storeFile, logger } = this.#deps;
    if (storeFile !== undefined && fileSystem.exists(storeFile)) {
      // The -wal file goes first: a checkpoint during the copy moves its pages into the main file.
      const sides = ["-wal", ""].filter((side) => fileSystem.exists(storeFile + side));
      const files = sides.map(
        (side) =>
          [
            `.db${side}`,
            readChunks(fileSystem, storeFile + side),
            sizeOf(fileSystem, storeFile + side),
          ] as const,
      );
      const bytes = files.reduce((sum, [, , size]) => sum + size, 0);
      return this.#write("corrupt", bytes, files);
    }
    const code = error instanceof StateMachineError ? error.code : undefined;
    if (code === "STORAGE_FULL" || !(isLost || code === "STORAGE_DAMAGED")) throw error;
    const text = "[verification] The corrupt state cannot be read, and is replaced without a copy";
    logger.log("warn", "state_not_kept", text, { reason: String(error) });
    return [];
  }

  async #write(
    kind: "repair" | "corrupt",
    neededBytes: number,
    files: readonly (readonly [suffix: string, chunks: Chunks, bytes: number])[],
  ): Promise<KeptCopy> {
    const { fileSystem, directories, clock, logger } = this.#deps;
    await fileSystem.makeDirectory(this.#directory);
    this.#removeIncomplete();
    const items = listSetAside(fileSystem, directories);
    const problem = this.#problem(items, neededBytes);
    this.#refusedBytes = problem === undefined ? undefined : neededBytes;
    this.#scanned = undefined;
    if (problem !== undefined) {
      logger.log("error", "repair_blocked", `[verification] ${problem}`);
      throw new ReplicationError("STORAGE_FAILED", problem, { hint: SET_ASIDE_HINT });
    }
    const name = unusedName(items, kind, clock.wallMs());
    const pathOf = (suffix: string): string => join(this.#directory, name + suffix);
    const copy = files.map(([suffix]) => pathOf(suffix));
    try {
      for (const [suffix, chunks, bytes] of files)
        await writeReserved(fileSystem, pathOf(suffix), chunks, { task: "the copy", bytes });
    } catch (error) {
      this.withdraw(copy);
      throw error;
    }
    this.#scanned = undefined;
    const text =
      "[verification] The data that the repair replaces is kept: nornicctl set-aside list";
    logger.log("warn", "data_set_aside", text, { item: name });
    return copy;
  }

  #removeIncomplete(): void {
    const { fileSystem } = this.#deps;
    for (const name of fileSystem.list(this.#directory))
      if (name.endsWith(".tmp")) fileSystem.remove(join(this.#directory, name));
  }

  #problem(items: readonly SetAsideItem[], neededBytes: number): string | undefined {
    const { fileSystem, directories, bytesMax, reserveBytes } = this.#deps;
    const stopped = "the repair of this node has stopped, because its old data cannot be kept";
    const bound = boundProblem(items, bytesMax);
    if (bound !== undefined) return `${stopped}: ${bound}; next: ${SET_ASIDE_HINT}`;
    const request = {
      task: "it",
      directory: directories.dataDir,
      bytes: neededBytes,
      reserveBytes,
    };
    const shortage = spaceShortage(fileSystem, request);
    return shortage && `${stopped}: ${shortage}; next: free disk space, or ${SET_ASIDE_HINT}`;
  }
}
