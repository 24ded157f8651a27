/**
 * A map for entries that are deleted soon after they are added. When a `Map` replaces its hash table,
 * V8 leaves the entries in the old table and links it to the new one. Once one such table is in the
 * old generation, every value that passes through the map survives until a major collection. Here a
 * deleted entry no longer refers to its value.
 */
export class TransientMap<K, V> {
  readonly #cells = new Map<K, { value: V | undefined }>();

  get size(): number {
    return this.#cells.size;
  }

  has(key: K): boolean {
    return this.#cells.has(key);
  }

  get(key: K): V | undefined {
    return this.#cells.get(key)?.value;
  }

  set(key: K, value: V): void {
    const cell = this.#cells.get(key);
    if (cell === undefined) this.#cells.set(key, { value });
    else cell.value = value;
  }

  delete(key: K): boolean {
    const cell = this.#cells.get(key);
    if (cell !== undefined) cell.value = undefined;
    return this.#cells.delete(key);
  }

  clear(): void {
    this.#cells.clear();
  }

  keys(): IterableIterator<K> {
    return this.#cells.keys();
  }

  *values(): IterableIterator<V> {
    for (const { value } of this.#cells.values()) yield value as V;
  }
}
