import type { Key } from "../keyed-graph.ts";
import { Page } from "./page.ts";

/** Older snapshots than those of this many extensions read the ids from the store. */
const EXTENSIONS_KEPT = 1_024;

/** The keys of all entities up to some key, by the hash of their id. Deleted ones are not removed. */
export class HashedIdPage extends Page {
  readonly #keys = new Map<number, Key | readonly Key[]>();
  /** In ascending order of both. An extension lacks the entities deleted before its version. */
  readonly #extensions: { readonly version: number; upTo: Key }[] = [];

  constructor() {
    super(0, 0);
  }

  get entries(): number {
    return this.#keys.size;
  }

  /** The key up to which it has every entity of a snapshot. */
  completeUpTo(version: number): Key {
    return this.#extensions.findLast((one) => one.version <= version)?.upTo ?? 0;
  }

  keysOf(hash: number): readonly Key[] {
    const keys = this.#keys.get(hash) ?? [];
    return typeof keys === "number" ? [keys] : keys;
  }

  /** Adds the keys and hashes that a snapshot has between the last key so far and `upTo`. */
  extend(hashed: readonly (readonly [Key, number])[], upTo: Key, version: number): void {
    for (const [key, hash] of hashed)
      this.#keys.set(hash, this.#keys.has(hash) ? [...this.keysOf(hash), key] : key);
    const last = this.#extensions.at(-1);
    if (last !== undefined && last.version >= version) last.upTo = upTo;
    else if (this.#extensions.push({ version, upTo }) > EXTENSIONS_KEPT) this.#extensions.shift();
  }
}
