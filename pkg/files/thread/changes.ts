/** Finds the paths that may differ from the log, from events and scans, and decides how urgent each is. */

import { readdirSync, rmSync, type Stats } from "node:fs";
import path from "node:path";
import { codeOf } from "../../runtime/node/system-error.js";
import { systemClock } from "../../runtime/node/time.js";
import type { FilePath } from "../../sqlite/format/files.js";
import { databaseOf, isDatabase, type Pause, statOf } from "../disk/read-disk.js";
import { isReachable, TEMPORARY_PREFIX } from "../disk/write-disk.js";
import { FILE_LIMITS } from "../limits.js";
import type { ListedPaths } from "../listed-paths.js";
import type { Fault } from "../protocol.js";
import { OpenFiles } from "./open-files.js";
import { nameOf, type Place, type Reconciler } from "./reconciler.js";
import type { FileRecord } from "./record.js";
import type { ReplicaAccess } from "./replica-access.js";
import type { Root } from "./root.js";
import { Watcher } from "./watcher.js";
import type { Urgent, WorkQueue } from "./work-queue.js";

const ENTRIES_PER_PAUSE = 200;
const WATCH_LIMIT = "the system's limit of watches is reached: raise fs.inotify.max_user_watches";

export interface ChangesDeps {
  readonly paths: ListedPaths;
  readonly roots: ReadonlyMap<string, Root>;
  readonly replica: ReplicaAccess;
  readonly record: FileRecord;
  readonly reconciler: Reconciler;
  readonly queue: WorkQueue;
  readonly faults: Map<string, Fault>;
  readonly barrierFile: string;
  /** Only the running application's changes can wait. */
  isRunning(): boolean;
  onEvent(): void;
}

export const keyOf = ({ root, path: relative }: FilePath): string => `${root}\0${relative}`;

export class Changes {
  readonly openFiles = new OpenFiles();
  readonly watcher: Watcher;
  readonly #deps: ChangesDeps;
  readonly #reported = new Set<string>();
  readonly #unwatched = new Set<string>();

  constructor(deps: ChangesDeps) {
    this.#deps = deps;
    this.watcher = new Watcher({ barrierFile: deps.barrierFile, onLost: () => this.reportAll() });
  }

  /** @returns undefined if this member does not list the root, or leaves the path out */
  placeOf(key: string): Place | undefined {
    const [root = "", relative = ""] = key.split("\0");
    const listed = this.#deps.roots.get(root);
    if (listed === undefined) return undefined;
    const file = path.join(listed.absolute, relative);
    return this.#deps.paths.isLeftOut(file) ? undefined : { root, path: relative, listed, file };
  }

  report(at: FilePath): void {
    this.#reported.add(keyOf(at));
    this.#deps.onEvent();
  }

  /** An unwatched directory is scanned, which renews the watches below it. */
  reportAll(): void {
    this.watcher.forgetAll();
    for (const root of this.#deps.roots.keys()) this.report({ root, path: "" });
  }

  watchIfNew(at: Place): void {
    const stats = statOf(at.file);
    if (stats?.isDirectory() && !this.watcher.isWatching(at.file, stats.ino)) this.report(at);
  }

  /** Moves the reported paths, and the open files that have been closed, into the queue. */
  triage(): void {
    this.openFiles.expire();
    const keys = new Set([...this.#reported, ...this.#unwatched]);
    this.#reported.clear();
    for (const [key, { reason }] of this.#deps.queue.postponed)
      if (reason === "open") keys.add(key);
    for (const key of keys) this.enqueue(key);
  }

  enqueue(key: string, cause?: Urgent): void {
    const { queue, record, faults, isRunning } = this.#deps;
    const at = this.placeOf(key);
    if (at === undefined) return;
    const nowMs = systemClock.monotonicMs();
    let stats: Stats | undefined;
    try {
      const database = at.path === "" ? undefined : databaseOf(at.file);
      const suffixLength = at.file.length - (database ?? at.file).length;
      if (suffixLength > 0) {
        this.enqueue(key.slice(0, -suffixLength), cause);
        return;
      }
      stats = statOf(at.file);
    } catch (error) {
      faults.set(key, { kind: "skipped", path: nameOf(at), cause: (error as Error).message });
      return;
    }
    const postpone = (reason: "open" | "change", delayMs: number): void =>
      queue.postpone(key, reason, nowMs, delayMs);
    if (!stats?.isDirectory()) this.#unwatched.delete(key);
    const isDeep = stats?.isDirectory()
      ? cause === undefined && !this.watcher.isWatching(at.file, stats.ino)
      : cause === undefined && (at.path === "" || record.get(at)?.content?.kind === "directory");
    if (!isRunning() || !stats?.isFile()) queue.addUrgent(key, isDeep, nowMs, cause);
    else if (isDatabase(at.file, stats)) postpone("change", FILE_LIMITS.deferDatabaseMs);
    else if (stats.size > FILE_LIMITS.awaitedBytesMax) postpone("change", FILE_LIMITS.deferMs);
    else if (this.openFiles.isOpen(at.file)) postpone("open", FILE_LIMITS.deferMs);
    else queue.addUrgent(key, isDeep, nowMs, cause);
  }

  /** The postponed paths with the modification time of a deleted database, or also the size of a deleted file. */
  newNamesOf(deleted: readonly Place[]): string[] {
    const { queue, record } = this.#deps;
    const marks = new Set<string>();
    for (const { kind, mtimeMs, size } of deleted.flatMap((at) => record.get(at)?.content ?? []))
      marks.add(kind === "database" ? `${mtimeMs}` : `${mtimeMs} ${size}`);
    if (marks.size === 0) return [];
    return [...queue.postponed].flatMap(([key, { reason }]) => {
      const at = reason === "recheck" ? undefined : this.placeOf(key);
      const stats = at && statIfReadable(at);
      const time = `${stats && Math.round(stats.mtimeMs)}`;
      return marks.has(time) || marks.has(`${time} ${stats?.size}`) ? key : [];
    });
  }

  /** Watches the directories in and below a path, and calls `onDiffers` for each path that may differ. */
  async scan(top: Place, pause: Pause, onDiffers: (key: string) => void): Promise<void> {
    const { replica, record, reconciler, faults } = this.#deps;
    const unseen = new Set([...(await replica.get()).pathsBelow(top), ...record.pathsBelow(top)]);
    const stack = isReachable(top.listed.absolute, top.path) ? [top.path] : [];
    let count = 0;
    const visit = async (relative: string, isOnDisk: boolean): Promise<void> => {
      const key = keyOf({ root: top.root, path: relative });
      const at = this.placeOf(key);
      count += 1;
      if (count % ENTRIES_PER_PAUSE === 0) await pause();
      if (at === undefined) return;
      const files = await replica.get();
      try {
        const stats = isOnDisk ? statOf(at.file) : undefined;
        if (isOnDisk && stats === undefined && relative.includes("\ufffd"))
          throw new Error("its name is not valid UTF-8");
        if (stats?.isDirectory()) stack.push(...this.#list(at, stats));
        else this.watcher.forget(at.file);
        if (stats?.isFile() && relative !== "" && databaseOf(at.file) !== undefined) return;
        if (!reconciler.isCurrent(at, stats, files)) onDiffers(key);
        else faults.delete(key);
      } catch (error) {
        faults.set(key, { kind: "skipped", path: nameOf(at), cause: (error as Error).message });
      }
    };
    for (let relative = stack.pop(); relative !== undefined; relative = stack.pop()) {
      unseen.delete(relative);
      await visit(relative, true);
    }
    for (const relative of unseen) await visit(relative, false);
  }

  /** The watch begins first, so that no entry is missed by both. */
  #list(at: Place, { ino }: Stats): string[] {
    const { faults } = this.#deps;
    const key = keyOf(at);
    const below = (name: string): string => (at.path === "" ? name : `${at.path}/${name}`);
    try {
      this.watcher.watch(at.file, ino, (name) => {
        const file = path.join(at.file, name);
        this.watcher.forget(file);
        if (!this.#deps.paths.isLeftOut(file)) this.report({ root: at.root, path: below(name) });
      });
      if (this.#unwatched.delete(key)) faults.delete(`${key}\0`);
    } catch (error) {
      if (codeOf(error) === "ENOENT") return [];
      if (codeOf(error) !== "ENOSPC" && codeOf(error) !== "EMFILE") throw error;
      this.#unwatched.add(key);
      faults.set(`${key}\0`, { kind: "unwatched", path: nameOf(at), cause: WATCH_LIMIT });
    }
    const names = readdirSync(at.file);
    for (const name of names) removeIfAbandoned(at.file, name);
    return names.map(below);
  }
}

/** The comparison of the path reports an error. */
export function statIfReadable({ file }: Place): Stats | undefined {
  try {
    return statOf(file);
  } catch {
    return undefined;
  }
}

const STARTED_MS = systemClock.wallMs();

/** A crash can leave a file that was being written. */
function removeIfAbandoned(directory: string, name: string): void {
  if (!name.startsWith(TEMPORARY_PREFIX)) return;
  const file = path.join(directory, name);
  if ((statOf(file)?.ctimeMs ?? STARTED_MS) < STARTED_MS) rmSync(file, { force: true });
}
