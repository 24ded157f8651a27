const SLOTS_MIN = 1_024;
/** An entry starts with the length of its id and three 16-bit parts of its key. */
const HEADER = 4;
const PART = 2 ** 16;
/** An id that finds no slot within this distance is not cached, which bounds hash collisions. */
const PROBES_MAX = 32;
/** An eviction rehashes all that remains, so it frees this share at once. */
const EVICTED_SHARE = 1 / 4;

/**
 * A cache of local keys by id, in two typed arrays. A `Map` takes three times the memory, which the
 * garbage collector must trace, and a lookup misses the CPU's cache twice as often.
 */
export class KeyCache {
  readonly #bytesMax: number;
  /** Open addressing. A slot holds an offset into `#entries`, or 0. */
  #slots = new Uint32Array(SLOTS_MIN);
  #entries = new Uint16Array(SLOTS_MIN);
  #used = 1;
  #count = 0;

  /** @param bytesMax - at this size the cache evicts its oldest entries */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get(id: string): number | undefined {
    const at = this.#slots[this.#slotOf(id)];
    if (!at) return undefined;
    const entries = this.#entries;
    return entries[at + 1]! + PART * (entries[at + 2]! + PART * entries[at + 3]!) || undefined;
  }

  /** @param key - below 2^48; 0 for none */
  set(id: string, key: number): void {
    this.#reserve(HEADER + id.length);
    const slot = this.#slotOf(id);
    if (slot < 0) return;
    this.#slots[slot] ||= this.#append(id);
    const at = this.#slots[slot]!;
    this.#entries[at + 1] = key;
    this.#entries[at + 2] = key / PART;
    this.#entries[at + 3] = key / PART / PART;
  }

  delete(id: string): void {
    if (this.get(id) !== undefined) this.set(id, 0);
  }

  clear(): void {
    this.#slots = new Uint32Array(SLOTS_MIN);
    this.#entries = new Uint16Array(SLOTS_MIN);
    this.#used = 1;
    this.#count = 0;
  }

  /** The slot that holds the id, or else a free one; -1 if there is neither. */
  #slotOf(id: string): number {
    const slots = this.#slots;
    const entries = this.#entries;
    let hash = 0;
    for (let i = 0; i < id.length; i += 1) hash = mix(hash, id.charCodeAt(i));
    for (let probe = 0; probe < PROBES_MAX; probe += 1) {
      const slot = (hash + probe) & (slots.length - 1);
      const at = slots[slot]!;
      if (at === 0) return slot;
      if (entries[at] !== id.length) continue;
      let rest = id.length;
      while (rest > 0 && entries[at + HEADER + rest - 1] === id.charCodeAt(rest - 1)) rest -= 1;
      if (rest === 0) return slot;
    }
    return -1;
  }

  #append(id: string): number {
    const at = this.#used;
    this.#entries[at] = id.length;
    for (let i = 0; i < id.length; i += 1) this.#entries[at + HEADER + i] = id.charCodeAt(i);
    this.#used += HEADER + id.length;
    this.#count += 1;
    return at;
  }

  /** Makes room for one more entry. */
  #reserve(units: number): void {
    const slots = this.#slots.length * (2 * this.#count < this.#slots.length ? 1 : 2);
    if (4 * slots + 2 * (this.#used + units) > this.#bytesMax)
      this.#rehash(this.#slots.length, Math.floor(this.#used * EVICTED_SHARE));
    else if (slots > this.#slots.length) this.#rehash(slots, 0);
    const needed = this.#used + units;
    const unitsMax = Math.max(needed, (this.#bytesMax - 4 * this.#slots.length) / 2);
    if (needed <= this.#entries.length && this.#entries.length <= unitsMax) return;
    const entries = new Uint16Array(Math.floor(Math.min(1.5 * needed, unitsMax)));
    entries.set(this.#entries.subarray(0, this.#used));
    this.#entries = entries;
  }

  /**
   * Reinserts only the reachable entries: `delete` cannot have updated the others.
   * @param evicted - the units to remove from the start of `#entries`, where the oldest entries are
   */
  #rehash(size: number, evicted: number): void {
    const entries = this.#entries.copyWithin(0, evicted, this.#used);
    const slots = new Uint32Array(size);
    this.#used -= evicted;
    this.#count = 0;
    for (const before of this.#slots) {
      const at = before - evicted;
      if (at <= 0) continue;
      this.#count += 1;
      let hash = 0;
      for (let i = 0; i < entries[at]!; i += 1) hash = mix(hash, entries[at + HEADER + i]!);
      let probe = 0;
      while (probe < PROBES_MAX && slots[(hash + probe) & (size - 1)] !== 0) probe += 1;
      if (probe < PROBES_MAX) slots[(hash + probe) & (size - 1)] = at;
    }
    this.#slots = slots;
  }
}

function mix(hash: number, unit: number): number {
  const product = Math.imul(hash ^ unit, 0x9e3779b1);
  return product ^ (product >>> 15);
}
