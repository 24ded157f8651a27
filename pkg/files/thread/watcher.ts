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
  watch,
  writeSync,
} from "node:fs";
import { systemTimers } from "../../runtime/node/time.js";
import { FILE_LIMITS } from "../limits.js";

/** Other systems deliver events late, or out of order. */
const HAS_ORDERED_EVENTS = process.platform === "linux";

export interface WatcherDeps {
  readonly barrierFile: string;
  /** Events may have been dropped, so only a scan finds every change. */
  onLost(): void;
}

export class Watcher {
  readonly #deps: WatcherDeps;
  readonly #watches = new Map<string, { readonly watcher: FSWatcher; readonly inode: number }>();
  /** The kernel drops events without an error when its queue is full. */
  readonly #burstMax = queueLength() / 2;
  #burst = 0;
  #barrier: { readonly descriptor: number; readonly watcher: FSWatcher } | undefined;
  #onBarrierEvent: (() => void) | undefined;
  #passing: Promise<void> = Promise.resolve();

  constructor(deps: WatcherDeps) {
    this.#deps = deps;
  }

  isWatching(directory: string, inode: number): boolean {
    return this.#watches.get(directory)?.inode === inode;
  }

  /** @throws Error with code `ENOSPC` or `EMFILE` if the system's limit of watches is reached */
  watch(directory: string, inode: number, onChange: (name: string) => void): void {
    if (this.isWatching(directory, inode)) return;
    this.forget(directory);
    const watcher = watch(directory, (_event, name) => {
      this.#countEvent();
      if (name === null) this.#deps.onLost();
      else onChange(name);
    });
    watcher.on("error", () => this.#deps.onLost());
    this.#watches.set(directory, { watcher, inode });
  }

  /** Call for each event that names a directory: a new one can get the inode of a deleted one. */
  forget(directory: string): void {
    this.#watches.get(directory)?.watcher.close();
    this.#watches.delete(directory);
  }

  forgetAll(): void {
    for (const directory of this.#watches.keys()) this.forget(directory);
  }

  /** Resolves when every change before this call has been reported. */
  passBarrier(): Promise<void> {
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
        if (HAS_ORDERED_EVENTS) writeSync(this.#openBarrier(), "x", 0);
        else giveUp();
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
