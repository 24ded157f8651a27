/**
 * The map is copied into a new `Map` once its deletions since the last copy exceed its size by
 * about this number. The margin amortizes the cost of copying.
 */
const RENEWAL_DELETIONS = 256;

/**
 * A long-lived map with short-lived entries, designed to reduce garbage collection work. Once a
 * `Map` is in V8's old generation, its discarded hash tables keep deleted values alive until a full
 * GC, so those values also move to the old generation. Recreating the `Map` periodically keeps it
 * in the young generation.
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

  /** A copy of the current values, in insertion order. */
  values(): Value[] {
    return [...this.#map.values()];
  }
}
