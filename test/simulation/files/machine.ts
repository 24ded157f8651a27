/**
 * What one machine's kernel shows to a member, apart from the bytes of its files: their times, the
 * queue of events, the mounts, the free space and the processes.
 */

import path from "node:path";
import type { VirtualTime } from "../../../pkg/simulation/index.ts";

/** No real process has it. */
export const APPLICATION_PID = 2 ** 30;
/** The resolution of file times. */
const TICK_MS = 4;

type Listener = (event: "change" | "rename", name: string) => void;

export interface Watch {
  readonly inode: number;
  readonly name: string;
  listener: Listener | undefined;
}

type Event = readonly [watch: Watch, kind: "change" | "rename", name: string];

export class Machine {
  readonly directory: string;
  bootId = 1;
  /** The mount id of each mount point. */
  readonly mounts = new Map<string, number>();
  freeBytes = 2 ** 40;
  /** The member's writes to the listed directory fail. */
  isFull = false;
  /** The node's process has ended, so none of its calls takes effect. */
  isDown = false;
  aliveMs = 0;
  watchesMax = Number.POSITIVE_INFINITY;
  readonly queueLength: number;
  /** The application's open files, and those that it has mapped. */
  readonly descriptors = new Set<number>();
  readonly mapped = new Set<number>();
  /** Runs before each system call of the member. */
  onCall = (_name: string): void => {};
  onOverflow = (): void => {};
  readonly times = new Map<number, { mtimeMs: number; ctimeMs: number }>();
  readonly #time: VirtualTime;
  readonly #watches = new Set<Watch>();
  #queue: Event[] = [];

  constructor(directory: string, time: VirtualTime, queueLength: number) {
    this.directory = directory;
    this.#time = time;
    this.queueLength = queueLength;
  }

  at(name: string): string {
    return path.join(this.directory, name);
  }

  /** @param mtimeMs - undefined keeps it, as a change of attributes does */
  touch(inode: number, nowMs: number, mtimeMs: number | "now" | undefined): void {
    const ctimeMs = nowMs - (nowMs % TICK_MS);
    const kept = mtimeMs ?? this.times.get(inode)?.mtimeMs ?? "now";
    this.times.set(inode, { ctimeMs, mtimeMs: kept === "now" ? ctimeMs : kept });
  }

  /** @returns undefined if the limit of watches is reached */
  watch(inode: number, name: string, listener: Listener): Watch | undefined {
    if (this.#watches.size >= this.watchesMax) return undefined;
    const watch = { inode, name, listener };
    this.#watches.add(watch);
    return watch;
  }

  /** The kernel queues an event for the end of a watch, which reaches no listener. */
  unwatch(watch: Watch): void {
    if (!this.#watches.delete(watch)) return;
    watch.listener = undefined;
    this.#enqueue([watch, "change", ""]);
  }

  /** @param name - of an entry, if the inode is that of its directory */
  notify(inode: number | undefined, kind: Event[1], name?: string): void {
    for (const watch of this.#watches)
      if (watch.inode === inode) this.#enqueue([watch, kind, name ?? watch.name]);
  }

  endProcess(): void {
    for (const watch of this.#watches) watch.listener = undefined;
    this.#watches.clear();
    this.#queue = [];
  }

  #enqueue(event: Event): void {
    if (event.every((part, at) => part === this.#queue.at(-1)?.[at])) return;
    if (this.#queue.length === 0) this.#time.after(0.1, () => this.#deliver());
    if (this.#queue.length < this.queueLength) this.#queue.push(event);
    else this.onOverflow();
  }

  #deliver(): void {
    for (const [watch, kind, name] of this.#queue.splice(0)) watch.listener?.(kind, name);
  }
}
