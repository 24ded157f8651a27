import { readSync, writeSync } from "node:fs";
import { TRANSFER_LIMITS } from "./limits.ts";
import { openScratchFile, type ScratchFile } from "./scratch-file.ts";

/** A page holds a count, and slots of three words for a hash and optionally one for a value. */
const PAGE_WORDS = 256;
const PAGE_BYTES = PAGE_WORDS * 4;
const FREE_SLOTS_MIN = 5;

/**
 * A set of strings in bounded memory: a hash table of pages, which are cached in a direct-mapped
 * buffer and otherwise kept in a temporary file. It stores 95-bit hashes, so among a billion keys
 * a collision has a probability of about 10^-11.
 */
export class KeySet {
  #words = new Int32Array(PAGE_WORDS);
  /** For each frame of the buffer, the page that it holds. */
  #pageOf = new Int32Array(1);
  #isDirty = new Uint8Array(1);
  readonly #framesMax: number;
  readonly #slotWords: number;
  readonly #slots: number;
  #pages = 1;
  #file: ScratchFile | undefined;
  #a = 0;
  #b = 0;
  #c = 0;

  /**
   * @param memoryBytes - a power of two
   * @param hasValues - reserves the space that `get` and `set` need
   */
  constructor(memoryBytes: number = TRANSFER_LIMITS.keySetBytes, hasValues = false) {
    this.#slotWords = hasValues ? 4 : 3;
    this.#slots = Math.floor((PAGE_WORDS - 1) / this.#slotWords);
    this.#framesMax = memoryBytes / PAGE_BYTES;
  }

  /** @param space - separates kinds of keys, without the cost of concatenating a prefix */
  has(space: number, key: string): boolean {
    this.#hash(space, key);
    return this.#words[this.#find(this.#a, this.#b, this.#c) + 2] !== 0;
  }

  /** @returns false if the key was present */
  add(space: number, key: string): boolean {
    if (this.has(space, key)) return false;
    while (this.#words[this.#load(this.#a & (this.#pages - 1))] === this.#slots - FREE_SLOTS_MIN)
      this.#grow();
    this.#insert(this.#a, this.#b, this.#c, 0);
    return true;
  }

  /** @returns the key's unsigned 32-bit value; 0 if the key is absent */
  get(space: number, key: string): number {
    this.#hash(space, key);
    return (this.#words[this.#find(this.#a, this.#b, this.#c) + 3] as number) >>> 0;
  }

  set(space: number, key: string, value: number): void {
    this.add(space, key);
    const at = this.#find(this.#a, this.#b, this.#c);
    this.#words[at + 3] = value;
    this.#isDirty[Math.floor(at / PAGE_WORDS)] = 1;
  }

  close(): void {
    this.#file?.close();
    this.#file = undefined;
  }

  #hash(space: number, key: string): void {
    let a = 0x243f6a88;
    let b = 0x13198a2e ^ key.length;
    let c = 0x299f31d0 ^ space;
    // Each round is a bijection of the state. Four extra rounds mix in the last character.
    for (let at = 0; at < key.length + 4; at += 1) {
      a = Math.imul(a ^ (at < key.length ? key.charCodeAt(at) : 0), 0x85ebca6b) + c;
      a ^= a >>> 15;
      b = Math.imul(b ^ a, 0xc2b2ae35);
      b ^= b >>> 13;
      c = Math.imul(c ^ b, 0x27d4eb2f);
      c ^= c >>> 16;
    }
    this.#a = a;
    this.#b = b;
    // A third word of zero marks an empty slot.
    this.#c = c | 1;
  }

  /** The offset of the hash, or of the empty slot where it belongs. */
  #find(a: number, b: number, c: number): number {
    const words = this.#words;
    const first = this.#load(a & (this.#pages - 1)) + 1;
    for (let slot = (b >>> 1) % this.#slots; ; slot = (slot + 1) % this.#slots) {
      const at = first + this.#slotWords * slot;
      const third = words[at + 2];
      if (third === 0 || (third === c && words[at] === a && words[at + 1] === b)) return at;
    }
  }

  #insert(a: number, b: number, c: number, value: number): void {
    const words = this.#words;
    const at = this.#find(a, b, c);
    const frame = Math.floor(at / PAGE_WORDS);
    words[at] = a;
    words[at + 1] = b;
    words[at + 2] = c;
    if (this.#slotWords === 4) words[at + 3] = value;
    words[frame * PAGE_WORDS] = (words[frame * PAGE_WORDS] as number) + 1;
    this.#isDirty[frame] = 1;
  }

  /** Doubles the table by splitting each page. */
  #grow(): void {
    const half = this.#pages;
    this.#pages *= 2;
    if (this.#pages <= this.#framesMax) {
      const words = this.#words;
      this.#words = new Int32Array(2 * words.length);
      this.#words.set(words);
      this.#pageOf = new Int32Array(this.#pages).map((_, frame) => frame);
      this.#isDirty = new Uint8Array(this.#pages);
    }
    for (let page = 0; page < half; page += 1) {
      const start = this.#load(page);
      const old = this.#words.slice(start, start + PAGE_WORDS);
      this.#words.fill(0, start, start + PAGE_WORDS);
      this.#isDirty[start / PAGE_WORDS] = 1;
      // The two halves may share a frame, so each is filled in one go.
      for (const bit of [0, half])
        for (let at = 1; at < PAGE_WORDS; at += this.#slotWords) {
          const a = old[at] as number;
          if (old[at + 2] !== 0 && (a & half) === bit)
            this.#insert(a, old[at + 1] as number, old[at + 2] as number, old[at + 3] ?? 0);
        }
    }
  }

  /** @returns the offset of the page in the buffer */
  #load(page: number): number {
    const frame = page & (this.#pageOf.length - 1);
    const start = frame * PAGE_WORDS;
    const held = this.#pageOf[frame] as number;
    if (held === page) return start;
    this.#file ??= openScratchFile();
    const { descriptor } = this.#file;
    if (this.#isDirty[frame] === 1)
      for (let done = 0; done < PAGE_BYTES;)
        done += writeSync(
          descriptor,
          this.#words,
          start * 4 + done,
          PAGE_BYTES - done,
          held * PAGE_BYTES + done,
        );
    const count = readSync(descriptor, this.#words, start * 4, PAGE_BYTES, page * PAGE_BYTES);
    if (count === 0) this.#words.fill(0, start, start + PAGE_WORDS);
    this.#pageOf[frame] = page;
    this.#isDirty[frame] = 0;
    return start;
  }
}
