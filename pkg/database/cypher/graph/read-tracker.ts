import type { EntityKind, Key } from "../../../storage/keyed-graph.ts";
import { CYPHER_LIMITS } from "../limits.ts";

export interface SavedReads extends Record<EntityKind, readonly (readonly [Key, number])[]> {
  readonly oldest: number;
  readonly untracked: number;
}

/**
 * Remembers the snapshot in which a transaction first read each entity. If a later statement writes
 * an entity with a newer version, it may be overwriting a change that the client has not seen.
 */
export class ReadTracker {
  readonly #versions = { node: new Map<Key, number>(), edge: new Map<Key, number>() };
  #oldest = Infinity;
  /** Any entity may have been read in this snapshot or a later one. */
  #untracked = Infinity;

  /** @param version - that of the snapshot */
  add(kind: EntityKind, key: Key, version: number): void {
    const versions = this.#versions[kind];
    this.#oldest = Math.min(this.#oldest, version);
    if (versions.has(key)) return;
    if (versions.size < CYPHER_LIMITS.readSetMax)
      versions.set(key, Math.min(version, this.#untracked));
    else this.#untracked = Math.min(this.#untracked, version);
  }

  /** Infinity if the entity has not been read. */
  readAt(kind: EntityKind, key: Key): number {
    return this.#versions[kind].get(key) ?? this.#untracked;
  }

  save(): SavedReads {
    const { node, edge } = this.#versions;
    return { node: [...node], edge: [...edge], oldest: this.#oldest, untracked: this.#untracked };
  }

  load({ node, edge, oldest, untracked }: SavedReads): void {
    this.#versions.node = new Map(node);
    this.#versions.edge = new Map(edge);
    this.#oldest = oldest;
    this.#untracked = untracked;
  }

  /** Call when the keys have lost their meaning. */
  forgetKeys(): void {
    const oldest = this.#oldest;
    this.clear();
    [this.#oldest, this.#untracked] = [oldest, oldest];
  }

  clear(): void {
    this.#versions.node.clear();
    this.#versions.edge.clear();
    [this.#oldest, this.#untracked] = [Infinity, Infinity];
  }
}
