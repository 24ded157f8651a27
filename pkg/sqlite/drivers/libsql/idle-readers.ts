import type { LocalReader } from "../local-reader.ts";

/** Enough for the pool of an ORM, or for a client's concurrent transactions. */
const IDLE_READERS_MAX = 16;

/**
 * `@libsql/client` opens a handle for each transaction, and leaves it to the garbage collector, which
 * does not see its descriptors and its page cache. Only the handles in recent use keep those. Any
 * other one opens its reader again when it needs it.
 */
export class IdleReaders {
  /** The least recently used one first. */
  readonly #readers = new Set<LocalReader>();

  use(reader: LocalReader): void {
    this.#readers.delete(reader);
    for (const other of this.#readers) {
      if (this.#readers.size < IDLE_READERS_MAX) break;
      if (other.state.transaction !== "none") continue;
      other.close();
      this.#readers.delete(other);
    }
    this.#readers.add(reader);
  }
}
