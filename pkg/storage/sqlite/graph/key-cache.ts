const SLOTS_MIN = 1_024;
/** An entry starts with the length of its id and three 16-bit parts of its key. */
const HEADER = 4;
const PART = 2 ** 16;
/** An id that finds no slot within this distance is not cached, which bounds hash collisions. */
const PROBES_MAX = 32;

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

  /** @param bytesMax - the cache is emptied when it would outgrow this size */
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

  #reserve(units: number): void {
    const slots = this.#slots.length * (2 * this.#count < this.#slots.length ? 1 : 2);
    if (4 * slots + 3 * (this.#used + units) > this.#bytesMax) this.clear();
    else if (slots > this.#slots.length) this.#rehash(slots);
    if (this.#used + units <= this.#entries.length) return;
    const entries = new Uint16Array(Math.ceil(1.5 * (this.#used + units)));
    entries.set(this.#entries);
    this.#entries = entries;
  }

  /** Reinserts only the reachable entries: `delete` cannot have updated the others. */
  #rehash(size: number): void {
    const entries = this.#entries;
    const slots = new Uint32Array(size);
    for (const at of this.#slots) {
      if (at === 0) continue;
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
