/** Deletions after which the map is made anew, beside one for each entry that must be copied. */
const RENEWAL_DELETIONS = 256;

/**
 * A map that lives long while its entries come and go. V8 keeps the tables of an old `Map` in the old
 * generation, and those that it has replaced keep their values alive until a full collection: so
 * every value would be copied there too. This one never lets its `Map` grow old under load.
 */
export class InFlightMap<Key, Value> {
  #map = new Map<Key, Value>();
  #deletions = 0;

  get size(): number {
    return this.#map.size;
  }

  get(key: Key): Value | undefined {
    return this.#map.get(key);
  }

  has(key: Key): boolean {
    return this.#map.has(key);
  }

  set(key: Key, value: Value): void {
    this.#map.set(key, value);
  }

  /** Deletes the entry. @returns its value */
  take(key: Key): Value | undefined {
    const value = this.#map.get(key);
    this.#map.delete(key);
    this.#deletions += 1;
    if (this.#deletions >= RENEWAL_DELETIONS + this.#map.size) {
      this.#map = new Map(this.#map);
      this.#deletions = 0;
    }
    return value;
  }

  /** As they are now, oldest first. */
  values(): Value[] {
    return [...this.#map.values()];
  }
}
