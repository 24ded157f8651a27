const EMPTY = -1;
const INITIAL_SLOTS = 16;

/**
 * Numbers distinct keys from 0 in the order of their first occurrence. Local keys and other 32-bit
 * integers go into an open-addressing table, which costs a third of a Map's cache misses.
 */
export class Numbering {
  size = 0;
  /** Pairs of a key and its number. At most half of the slots are used. */
  #slots: Int32Array | undefined;
  #shift = 32 - Math.log2(INITIAL_SLOTS);
  #integers = 0;
  #others: Map<unknown, number> | undefined;

  /** A new key gets the number that `size` had before. Keys are equal as in a Map. */
  numberOf(key: unknown): number {
    if (typeof key !== "number" || (key | 0) !== key) return this.#numberOfOther(key);
    this.#slots ??= new Int32Array(2 * INITIAL_SLOTS).fill(EMPTY);
    const slots = this.#slots;
    const at = this.#find(slots, key);
    if (slots[at + 1] !== EMPTY) return slots[at + 1] as number;
    slots[at] = key;
    slots[at + 1] = this.size;
    if (4 * ++this.#integers > slots.length) this.#grow(slots);
    return this.size++;
  }

  #numberOfOther(key: unknown): number {
    this.#others ??= new Map();
    const known = this.#others.get(key);
    if (known !== undefined) return known;
    this.#others.set(key, this.size);
    return this.size++;
  }

  /** The position of the key's pair, or of the free one where it belongs. */
  #find(slots: Int32Array, key: number): number {
    let at = 2 * (Math.imul(key, 0x9e3779b1) >>> this.#shift);
    while (slots[at + 1] !== EMPTY && slots[at] !== key) at = (at + 2) & (slots.length - 1);
    return at;
  }

  #grow(old: Int32Array): void {
    const slots = new Int32Array(2 * old.length).fill(EMPTY);
    this.#shift -= 1;
    for (let from = 0; from < old.length; from += 2) {
      if (old[from + 1] === EMPTY) continue;
      const at = this.#find(slots, old[from] as number);
      slots[at] = old[from] as number;
      slots[at + 1] = old[from + 1] as number;
    }
    this.#slots = slots;
  }
}
