import type { Clock } from "../runtime/index.ts";
import { type ClientFlags, changeFlags, type FlagChanges } from "../sqlite/format/client-flags.ts";

/** `acknowledged` includes every write that has returned, on any node. `available` needs no leader. */
export type Freshness = "acknowledged" | "available";

export interface FlagStore {
  read(freshness: Freshness): Promise<ClientFlags>;
  write(changes: FlagChanges): Promise<void>;
}

/**
 * The replicated flags, with those that only this node has: a flag cannot be written while its
 * client holds the write lock, or without a leader.
 */
export class BufferedFlags {
  readonly #store: FlagStore | undefined;
  readonly #clock: Clock;
  #unwritten: ClientFlags = [];
  #lastWrite: Promise<unknown> = Promise.resolve();

  /** @param store - without one, all flags stay in this node's memory */
  constructor(store: FlagStore | undefined, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /** @returns the remaining lifetime of each flag that is set, in milliseconds */
  async read(freshness: Freshness): Promise<ReadonlyMap<string, number>> {
    const unwritten = this.#unwritten;
    const flags = [...((await this.#store?.read(freshness)) ?? []), ...unwritten];
    const nowMs = this.#clock.wallMs();
    return new Map(
      flags.filter(([, atMs]) => atMs > nowMs).map(([name, atMs]) => [name, atMs - nowMs]),
    );
  }

  /** Takes effect on this node at once, and on the others with the next `flush`. */
  set(changes: FlagChanges): void {
    this.#unwritten = changeFlags(this.#unwritten, changes, this.#clock.wallMs());
  }

  flush(): Promise<void> {
    return this.#inOrder(async () => {
      const written = new Map(this.#unwritten);
      if (written.size === 0 || this.#store === undefined) return;
      const nowMs = this.#clock.wallMs();
      const changes = [...written]
        .filter(([, atMs]) => atMs > nowMs)
        .map(([name, atMs]) => [name, Math.ceil(atMs - nowMs)] as const);
      await this.#store.write(changes);
      this.#unwritten = this.#unwritten.filter(([name, atMs]) => written.get(name) !== atMs);
    });
  }

  clear(name: string): Promise<void> {
    this.set([[name, 0]]);
    return this.#inOrder(async () => this.#store?.write([[name, 0]]));
  }

  #inOrder(write: () => Promise<void>): Promise<void> {
    const written = this.#lastWrite.then(write);
    this.#lastWrite = written.catch(() => {});
    return written;
  }
}
