/** WR-5: sees the unlisted writes in the trees where the kernel does not refuse them. */

import { existsSync, readdirSync, readFileSync, readlinkSync, type Stats } from "node:fs";
import path from "node:path";
import { sh } from "../../base/shell.ts";
import type { Cancel } from "../../runtime/index.ts";
import { canonicalPath } from "../../runtime/node/canonical-path.ts";
import { hasInEnvironment, listProcesses, runsNode } from "../../runtime/node/processes.ts";
import { repeatInBackground, systemClock } from "../../runtime/node/time.ts";
import { statOf } from "../disk/read-disk.ts";
import { FILE_LIMITS } from "../limits.ts";
import { isInside, SIDE_SUFFIX } from "../path-rules.ts";
import { appendFindings, attempt, isOutput, type WritePolicy } from "../unlisted/record.ts";
import { UnlistedTree } from "../unlisted/tree.ts";
import { Watcher } from "./shared/watcher.ts";

/** FS-9: SQLite creates it beside the main database during a commit of several databases. */
const SUPER_JOURNAL = /-mj[\dA-F]{9}$/;

export interface WatchSetup {
  readonly policy: WritePolicy;
  readonly trees: readonly string[];
}

export interface WatchEvents {
  /** The instance's clients must not be told of anything that it has done so far. */
  onWritten(cause: string): void;
  /** The instance must end. */
  onOpenStore(cause: string): void;
}

/** How the instance has a file open for writing. A `redirection` is the output of another program. */
type Use = "standard stream" | "redirection" | "open";

export class TreeWatch {
  readonly watcher: Watcher;
  readonly #setup: WatchSetup;
  readonly #events: WatchEvents;
  readonly #tree: UnlistedTree;
  readonly #directory: string;
  readonly #cancelTicks: Cancel;
  readonly #changed = new Set<string>();
  readonly #recorded = new Set<string>();
  readonly #streams = new Set<string>();
  readonly #recordedDirectories = new Set<string>();
  /** By tree: how many more directories are watched. */
  readonly #room = new Map<string, number>();
  /** The first directory that has no watch. */
  #unwatched: string | undefined;
  #checkedMs = systemClock.wallMs();
  #isLost = false;
  #obstacle: string | undefined;

  constructor(setup: WatchSetup, events: WatchEvents) {
    const { settings, stateFile } = setup.policy;
    this.#setup = setup;
    this.#events = events;
    this.#tree = new UnlistedTree(settings);
    this.#directory = canonicalPath(settings.directory);
    this.watcher = new Watcher({
      barrierFile: path.join(path.dirname(stateFile), "watch-barrier"),
      onChange: (file, isMoved) => this.#onChange(file, isMoved),
      onLost: () => {
        this.#isLost = true;
      },
    });
    this.#watchAll(() => {});
    this.#cancelTicks = repeatInBackground(FILE_LIMITS.tickMs, () => void this.check());
  }

  get unwatched(): string | undefined {
    return this.#unwatched;
  }

  /** Judges every earlier change. */
  async flush(): Promise<void> {
    await this.watcher.passBarrier();
    this.check();
  }

  /**
   * Judges the changes that have been reported. Without any, it makes no system call.
   * @returns why no further cut may be logged
   */
  check(): string | undefined {
    if (this.#isLost) this.#rescan();
    this.#checkedMs = systemClock.wallMs();
    if (this.#changed.size === 0) return this.#obstacle;
    const written = [...new Set([...this.#changed].flatMap((one) => this.#writtenBy(one) ?? []))];
    this.#changed.clear();
    const uses = written.length > 0 ? this.#uses() : new Map<string, Use>();
    for (const [file, use] of uses) if (use === "standard stream") this.#streams.add(file);
    // Outside the working directory, other programs write too.
    const found = written.filter(
      (file) =>
        !this.#streams.has(file) &&
        (uses.has(file) || isInside(file, this.#directory)) &&
        // A shell creates the file before it starts the program, which may be Node.js.
        !(uses.get(file) === "redirection" && statusOf(file)?.size === 0),
    );
    if (found.length > 0) this.#report(found, uses);
    return this.#obstacle;
  }

  close(): void {
    this.#cancelTicks();
    this.watcher.close();
  }

  #report(found: readonly string[], uses: ReadonlyMap<string, Use>): void {
    const { journal, mayRefuse } = this.#setup.policy;
    const atMs = systemClock.wallMs();
    const added = found.filter(
      (one) => !this.#recorded.has(one) && this.#hasRoomFor(one) && this.#recorded.add(one),
    );
    const isStored = appendFindings(
      journal,
      added.map((file) => ({ file, kind: "scanned", atMs })),
    );
    if (!isStored) for (const file of added) this.#recorded.delete(file);
    if (!mayRefuse || this.#obstacle !== undefined) return;
    const store = found.find((one) => uses.get(one) === "open");
    const cause = `${sh`${store ?? found[0] ?? ""}`} was written, and is in neither NORNICDB_FILES nor NORNICDB_LOCAL_FILES`;
    this.#events.onWritten(cause);
    if (store === undefined) return;
    // Such a store may hold rows that have left a listed one.
    this.#obstacle = `${cause}: add it to one of them on every member`;
    this.#events.onOpenStore(this.#obstacle);
  }

  /** A directory with many new files must not keep another one out of the journal. */
  #hasRoomFor(file: string): boolean {
    const { size } = this.#recordedDirectories;
    if (size >= FILE_LIMITS.unlistedKeptMax) return false;
    return (
      this.#recordedDirectories.add(path.dirname(file)).size > size ||
      this.#recorded.size < FILE_LIMITS.unlistedKeptMax
    );
  }

  #onChange(file: string, isMoved: boolean): void {
    if (this.#streams.has(file) || !this.#tree.includes(file)) return;
    if (isMoved && statusOf(file)?.isDirectory()) {
      // What is in a new directory has appeared with it.
      for (const one of this.#watchBelow(file)) this.#changed.add(one);
      return;
    }
    const isNew = !this.#changed.has(file);
    this.#changed.add(file);
    // An attached database may be closed again before the next cut.
    if (isNew && /-(wal|journal)$/.test(file)) this.check();
  }

  /** @returns the file that the change belongs to, unless a successor would lack nothing */
  #writtenBy(file: string): string | undefined {
    // No cut needs it, and the commit also writes its database, which is found if it is unlisted.
    if (SUPER_JOURNAL.test(file)) return undefined;
    const stats = statusOf(file);
    if (stats === undefined || stats.isDirectory() || isOutput(stats)) return undefined;
    for (let above = path.dirname(file); this.#topOf(above); above = path.dirname(above)) {
      if (this.#tree.isOfOtherNode(above)) return undefined;
      if (above === path.dirname(above)) break;
    }
    const main = file.replace(SIDE_SUFFIX, "");
    if (main === file || !existsSync(main)) return file;
    // A read of a database changes only its index.
    return file.endsWith("-shm") || stats.size === 0 ? undefined : main;
  }

  /** The innermost tree that has the path. */
  #topOf(file: string): string | undefined {
    const tops = this.#setup.trees.filter((one) => isInside(file, one));
    return tops.sort((a, b) => b.length - a.length)[0];
  }

  #watchAll(onFile: (file: string) => void): void {
    const { inside, outside } = FILE_LIMITS.watchedMax;
    for (const top of this.#setup.trees) {
      this.#room.set(top, isInside(top, this.#directory) ? inside : outside);
      for (const file of this.#watchBelow(top)) onFile(file);
    }
  }

  #watchBelow(start: string): Iterable<string> {
    const top = this.#topOf(start) as string;
    return this.#tree.files(start, (directory) => {
      const stats = this.#topOf(directory) === top ? statusOf(directory) : undefined;
      if (stats === undefined) return false;
      const room = this.#room.get(top) ?? 0;
      this.#room.set(top, room - 1);
      const watch = (): true => {
        this.watcher.watch(directory, stats);
        return true;
      };
      if (room > 0 && attempt(watch)) return true;
      // The instance cannot write what its user cannot even read.
      if (attempt(() => readdirSync(directory))) this.#unwatched ??= directory;
      return false;
    });
  }

  #rescan(): void {
    const sinceMs = this.#checkedMs - FILE_LIMITS.racyMs;
    this.watcher.forgetAll();
    this.#watchAll((file) => {
      if ((statusOf(file)?.ctimeMs ?? 0) >= sinceMs) this.#changed.add(file);
    });
    // The scan has covered what the closing of the watches may have displaced.
    this.#isLost = false;
  }

  /** The files in the trees that the instance has open for writing. `run --once` has no policy. */
  #uses(): Map<string, Use> {
    const mark = JSON.stringify(this.#setup.policy.journal);
    const uses = new Map<string, Use>();
    for (const { pid } of listProcesses()?.filter((one) => hasInEnvironment(one.pid, mark)) ?? []) {
      for (const number of attempt(() => readdirSync(`/proc/${pid}/fd`)) ?? []) {
        const file = attempt(() => readlinkSync(`/proc/${pid}/fd/${number}`));
        if (file === undefined || this.#topOf(file) === undefined) continue;
        const info = attempt(() => readFileSync(`/proc/${pid}/fdinfo/${number}`, "latin1"));
        // The last octal digit of the flags has the access mode.
        if (!/^flags:\s*\d*[12]$/m.test(info ?? "")) continue;
        const isStream = ["1", "2"].includes(number);
        if (isStream && runsNode(pid)) uses.set(file, "standard stream");
        else uses.getOrInsert(file, isStream ? "redirection" : "open");
      }
    }
    return uses;
  }
}

const statusOf = (file: string): Stats | undefined => attempt(() => statOf(file));
