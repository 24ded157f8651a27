/**
 * Reports changes in the listed directories. The watches of one thread share a queue of events, so
 * the event of a write to the barrier file proves that all earlier events have been delivered.
 */

import {
  closeSync,
  type FSWatcher,
  openSync,
  readFileSync,
  rmSync,
  type Stats,
  watch,
  writeSync,
} from "node:fs";
import path from "node:path";
import { systemTimers } from "../../../runtime/node/time.ts";
import { FILE_LIMITS } from "../../limits.ts";

/** Other systems deliver events late, or out of order. */
export const HAS_ORDERED_EVENTS = process.platform === "linux";

export interface WatcherDeps {
  readonly barrierFile: string;
  /** @param isMoved - it was created, renamed or removed, or is a directory */
  onChange(file: string, isMoved: boolean): void;
  /** Events may have been dropped, so only a scan finds every change. */
  onLost(): void;
}

interface Watch {
  readonly watcher: FSWatcher;
  readonly inode: number;
  readonly children: Set<string>;
}

export class Watcher {
  /** Another one of this thread, whose events fill the same queue. */
  sibling: Watcher | undefined;
  readonly #deps: WatcherDeps;
  readonly #watches = new Map<string, Watch>();
  /** The kernel drops events without an error when its queue is full. */
  readonly #burstMax = queueLength() / 2;
  #burst = 0;
  #barrier: { readonly descriptor: number; readonly watcher: FSWatcher } | undefined;
  #onBarrierEvent: (() => void) | undefined;
  #passing: Promise<void> = Promise.resolve();

  constructor(deps: WatcherDeps) {
    this.#deps = deps;
  }

  /** @throws Error with code `ENOSPC` or `EMFILE` if the system's limit of watches is reached */
  watch(target: string, stats: Stats): void {
    if (this.#watches.get(target)?.inode === stats.ino) return;
    this.forget(target);
    const prefix = stats.isDirectory() ? path.join(target, "/") : undefined;
    const watcher = watch(target, (event, name) => {
      this.#countEvent();
      if (name === null) return this.#deps.onLost();
      const file = prefix === undefined ? target : prefix + name;
      const isMoved = event === "rename" && prefix !== undefined;
      // A new directory can get the inode of a deleted one.
      if (isMoved) this.forget(file);
      this.#deps.onChange(file, isMoved);
    });
    watcher.on("error", () => this.#deps.onLost());
    this.#watches.set(target, { watcher, inode: stats.ino, children: new Set() });
    this.#watches.get(path.dirname(target))?.children.add(target);
  }

  /** With the watches below it, which would follow their directories to other paths. */
  forget(target: string): void {
    const known = this.#watches.get(target);
    if (known === undefined) return;
    known.watcher.close();
    this.#watches.delete(target);
    this.#watches.get(path.dirname(target))?.children.delete(target);
    for (const child of known.children) this.forget(child);
    // The kernel queues `IN_IGNORED` for it, which reaches no callback.
    this.#countEvent();
  }

  forgetAll(): void {
    for (const directory of this.#watches.keys()) this.forget(directory);
  }

  /** On Linux, resolves when every change before this call has been reported. */
  passBarrier(): Promise<void> {
    if (!HAS_ORDERED_EVENTS) return this.#passing;
    // The kernel merges equal events, so only one write may be outstanding.
    this.#passing = this.#passing.then(() => this.#awaitEvent());
    return this.#passing;
  }

  close(): void {
    this.forgetAll();
    this.#closeBarrier();
  }

  #awaitEvent(): Promise<void> {
    return new Promise((resolve) => {
      const giveUp = (): void => {
        // A late event must not pass the next barrier.
        this.#closeBarrier();
        this.#deps.onLost();
        this.#onBarrierEvent?.();
      };
      const cancel = systemTimers.after(FILE_LIMITS.barrierMs, giveUp);
      this.#onBarrierEvent = () => {
        this.#onBarrierEvent = undefined;
        cancel();
        resolve();
      };
      try {
        writeSync(this.#openBarrier(), "x", 0);
      } catch {
        giveUp();
      }
    });
  }

  #openBarrier(): number {
    if (this.#barrier !== undefined) return this.#barrier.descriptor;
    const { barrierFile } = this.#deps;
    rmSync(barrierFile, { force: true });
    const descriptor = openSync(barrierFile, "wx", 0o600);
    try {
      const watcher = watch(barrierFile, () => this.#onBarrierEvent?.()).on("error", () => {});
      this.#barrier = { descriptor, watcher };
      return descriptor;
    } catch (error) {
      closeSync(descriptor);
      throw error;
    }
  }

  #closeBarrier(): void {
    if (this.#barrier === undefined) return;
    this.#barrier.watcher.close();
    closeSync(this.#barrier.descriptor);
    this.#barrier = undefined;
  }

  /** Node.js empties the queue in one turn of the event loop. */
  #countEvent(): void {
    this.#countInQueue();
    if (this.sibling !== undefined) this.sibling.#countInQueue();
  }

  #countInQueue(): void {
    this.#burst += 1;
    if (this.#burst === 1)
      systemTimers.soon(() => {
        this.#burst = 0;
      });
    if (this.#burst === Math.ceil(this.#burstMax)) this.#deps.onLost();
  }
}

function queueLength(): number {
  try {
    return Number(readFileSync("/proc/sys/fs/inotify/max_queued_events", "latin1"));
  } catch {
    return 16_384;
  }
}
