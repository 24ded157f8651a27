/** Finds the paths that may differ from the log, from events and scans, and knows since when they do. */

import { readdirSync, rmSync, type Stats } from "node:fs";
import path from "node:path";
import { codeOf } from "../../../runtime/node/system-error.ts";
import { systemClock } from "../../../runtime/node/time.ts";
import { type FileContent, nameOf } from "../../../sqlite/format/files.ts";
import { unitOf } from "../../core/cut.ts";
import { type Pause, SIDE_FILES, type Stamp, stampOf, statOf } from "../../disk/read-disk.ts";
import { isApplied } from "../../disk/side-files.ts";
import { TEMPORARY_PREFIX } from "../../disk/write-disk.ts";
import type { MemberDeps } from "./deps.ts";
import { LostDirectory, type Place, statPlace } from "./directories.ts";
import { HAS_ORDERED_EVENTS, Watcher } from "./watcher.ts";

const ENTRIES_PER_PAUSE = 200;
const WATCH_LIMITS: Readonly<Record<string, string>> = {
  ENOSPC: "the system's limit of watches is reached: raise fs.inotify.max_user_watches",
  EMFILE:
    "the user has no inotify instance left, or the node no file descriptor: raise fs.inotify.max_user_instances, or the limit of open files",
};

type ChangesDeps = Pick<MemberDeps, "directories" | "replica" | "record" | "powerLoss" | "paths">;

/** What a cut has read so far. */
type Readings = ReadonlyMap<
  string,
  { readonly stamp: Stamp; readonly content: FileContent | undefined }
>;

interface Visitor {
  onDiffers(at: Place): void | Promise<void>;
  /** Its stamp is that of the log's version. */
  onCurrent?(at: Place): Promise<void>;
}

export class Changes {
  readonly watcher: Watcher;
  /** Only while the application has the disk is the loss of a directory an error. */
  isRunning = false;
  /** How often a listed directory, or a mount below one, was found to be another. */
  replacements = 0;
  onEvent = (): void => {};
  readonly #deps: ChangesDeps;

  constructor(deps: ChangesDeps, barrierFile: string) {
    this.#deps = deps;
    this.watcher = new Watcher({
      barrierFile,
      onChange: (file, isMoved) => this.report(file, isMoved),
      onLost: () => this.reportAll(),
    });
  }

  get isEmpty(): boolean {
    return this.#deps.paths.having("change").size === 0;
  }

  /** The change of a side file is one of its database too. */
  report(file: string, isMoved = false): void {
    const { directories, paths } = this.#deps;
    const earlier = paths.reportOf(file);
    if (earlier === undefined) {
      if (unitOf(file) !== file) this.report(unitOf(file));
      if (directories.placeAt(file) === undefined) return;
      paths.report(file, { sinceMs: systemClock.monotonicMs(), isMoved });
    } else if (isMoved && !earlier.isMoved) paths.report(file, { ...earlier, isMoved });
    this.onEvent();
  }

  /** The next `take` scans everything, and renews the watches. */
  reportAll(): void {
    this.watcher.forgetAll();
    for (const { absolute } of this.#deps.directories.active) this.report(absolute, true);
  }

  clear(): void {
    this.watcher.forgetAll();
    this.#deps.paths.forgetChanges();
  }

  /** Finds what gives no event. @throws LostDirectory */
  poll({ withMounts }: { readonly withMounts: boolean }): void {
    const { directories } = this.#deps;
    for (const root of directories.active) {
      const change = orUndefined(() => root.poll());
      if (change === undefined) continue;
      if (change === "changed") this.report(root.absolute, true);
      else this.#noteReplacement();
      if (change === "lost" || (change === "removed" && !this.isRunning)) root.isTrusted = false;
      if (change === "lost" && this.isRunning)
        throw new LostDirectory(root.name, "was moved, unmounted or replaced by a link");
      if (this.isRunning) directories.recordRoot(root, true);
    }
    if (!withMounts && directories.mounts.size === 0) return;
    for (const at of directories.pollMounts().flatMap((one) => directories.placeAt(one) ?? [])) {
      this.#noteReplacement();
      if (this.isRunning && this.#hadFiles(at))
        throw new LostDirectory(nameOf(at), "has another mount");
    }
  }

  /**
   * Makes the reported paths pending, with what differs below them.
   * @param readings - of a cut, which has just passed the barrier
   * @param wasSuspended - since the last call, so that an equal stamp outweighs lost events
   * @returns the paths that have changed since the last call
   */
  async take(pause: Pause, readings?: Readings, wasSuspended = false): Promise<Set<string>> {
    const { directories, paths } = this.#deps;
    this.poll({ withMounts: false });
    const reports = paths.takeReports();
    const moved: string[] = [];
    const changed = new Set<string>();
    const add = (file: string, sinceMs = systemClock.monotonicMs()): void => {
      changed.add(file);
      paths.markPending(file, sinceMs);
    };
    const hasStamp = (file: string): boolean =>
      readings?.has(file) === true &&
      readings.get(file)?.stamp.text === orUndefined(() => stampOf(file, statOf(file)).text);
    for (const [file, { sinceMs, isMoved }] of reports) {
      if (isMoved) moved.push(file);
      if (!(wasSuspended && isMoved && hasStamp(file))) add(file, sinceMs);
    }
    try {
      const tops = new Set(moved.filter((file) => this.#isTree(file, readings)));
      const all = directories.active.map(({ absolute }) => absolute);
      const unwatched = HAS_ORDERED_EVENTS ? [...paths.having("unwatched")] : all;
      const polled = readings === undefined ? [] : unwatched;
      if (tops.size + polled.length === 0) return changed;
      const scanned = new Set([...tops, ...polled]);
      const onDiffers = ({ file }: Place): void => void (readings?.has(file) || add(file));
      for (const top of scanned)
        if (!isBelow(top, scanned)) await this.scan(top, pause, { onDiffers });
      for (const file of readings?.keys() ?? []) {
        const isUnsure = isBelow(file, tops);
        if (isUnsure && !wasSuspended) add(file);
        else if ((isUnsure || polled.length > 0) && !hasStamp(file)) add(file);
      }
      this.poll({ withMounts: true });
      return changed;
    } catch (error) {
      for (const file of moved) this.report(file, true);
      throw error;
    }
  }

  /** Watches the directories in and below a path, and visits each path there. */
  async scan(file: string, pause: Pause, { onDiffers, onCurrent }: Visitor): Promise<void> {
    const { replica, record, directories } = this.#deps;
    const top = directories.placeAt(file);
    if (top === undefined) return;
    const below = [...replica.files.pathsBelow(top), ...record.pathsBelow(top)];
    const unseen = new Set(below.filter(Boolean).map((one) => joined(top.listed.absolute, one)));
    const known = new Set<string>();
    const stack = [file];
    let count = 0;
    const visit = async (at: Place | undefined): Promise<void> => {
      count += 1;
      if (count % ENTRIES_PER_PAUSE === 0) await pause();
      if (at === undefined) return;
      const isCurrent = orUndefined(() => {
        const stats = statPlace(at, known);
        for (const one of this.#enter(at, stats)) stack.push(one);
        return this.#isCurrent(at, isApplied(at.file, stats) ? undefined : stats);
      });
      if (!isCurrent) await onDiffers(at);
      else if (onCurrent) await onCurrent(at);
    };
    for (let one = stack.pop(); one !== undefined; one = stack.pop()) {
      unseen.delete(one);
      await visit(directories.placeAt(one));
    }
    for (const one of unseen) await visit(directories.placeAt(one));
  }

  #noteReplacement(): void {
    this.replacements += 1;
    this.reportAll();
  }

  /** Also those that the log does not have yet, on which a commit may depend. */
  #hadFiles(at: Place): boolean {
    const { files } = this.#deps.replica;
    const kind = files.get(at)?.content?.kind;
    if (kind === "directory" ? files.pathsBelow(at).length > 0 : kind) return true;
    return this.#deps.paths.waiting().some(([file]) => file.startsWith(`${at.file}/`));
  }

  /** True if the disk, the record and the log agree, as far as that is known without a read. */
  #isCurrent(at: Place, stats: Stats | undefined): boolean {
    const { record, replica, powerLoss } = this.#deps;
    const [recorded, logged] = [record.get(at), replica.files.get(at)];
    if (recorded === undefined) return stats === undefined && logged?.content === undefined;
    return (
      recorded.state === "written" &&
      recorded.index === logged?.index &&
      recorded.source === logged.source &&
      recorded.content?.kind === logged.content?.kind &&
      recorded.stamp === stampOf(at.file, stats).text &&
      // The file may have gone between its write and the reading of its stamp.
      (stats === undefined ? recorded.content === undefined : powerLoss.trustsStamp(stats.ctimeMs))
    );
  }

  #isTree(file: string, readings: Readings | undefined): boolean {
    const { directories, replica, record } = this.#deps;
    const at = directories.placeAt(file);
    if (at === undefined) return false;
    if (at.path === "" || orUndefined(() => statOf(file))?.isDirectory()) return true;
    const versions = [readings?.get(file), record.versionAt(at), replica.files.get(at)];
    return versions.some((one) => one?.content?.kind === "directory");
  }

  /** The watch begins first, so that no entry is missed by both. @returns the paths to visit next */
  #enter(at: Place, stats: Stats | undefined): string[] {
    const { file, listed } = at;
    if (stats?.isDirectory()) {
      if (!this.#watch(at, file, stats)) return [];
      const names = readdirSync(file);
      for (const name of names) removeIfAbandoned(file, name);
      return names.map((name) => joined(file, name));
    }
    this.#setUnwatched(at, undefined);
    // The events of a mounted file reach no directory.
    if (stats !== undefined && this.#deps.directories.mounts.has(file))
      this.#watch(at, file, stats);
    else this.watcher.forget(file);
    if (file !== listed.absolute || stats === undefined) return [];
    const parent = path.dirname(file);
    this.#watch(at, parent, statOf(parent) ?? stats);
    return SIDE_FILES.map((suffix) => file + suffix);
  }

  /** @returns false if it has gone */
  #watch(at: Place, target: string, stats: Stats): boolean {
    try {
      this.watcher.watch(target, stats);
      this.#setUnwatched(at, undefined);
    } catch (error) {
      if (codeOf(error) === "ENOENT") return false;
      const cause = WATCH_LIMITS[codeOf(error) ?? ""];
      if (cause === undefined) throw error;
      this.#setUnwatched(at, cause);
    }
    return true;
  }

  /** @param cause - undefined if it is watched, or needs no watch */
  #setUnwatched(at: Place, cause: string | undefined): void {
    const fault =
      cause === undefined ? cause : ({ kind: "unwatched", path: nameOf(at), cause } as const);
    this.#deps.paths.set(at.file, "unwatched", fault);
  }
}

/** One flat string. The result of `path.join` keeps its parts alive, and there may be 200,000. */
const joined = (directory: string, relative: string): string =>
  [directory.replace(/\/$/, ""), relative].join("/");

function isBelow(file: string, tops: ReadonlySet<string>): boolean {
  for (let end = file.lastIndexOf("/"); end > 0; end = file.lastIndexOf("/", end - 1))
    if (tops.has(file.slice(0, end))) return true;
  return false;
}

/** The reading of the path reports the error. */
function orUndefined<T>(look: () => T): T | undefined {
  try {
    return look();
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
