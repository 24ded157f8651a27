export type IndexEntry = readonly (string | number | Uint8Array | null)[];

const FLOAT = new Float64Array(1);
const FLOAT_WORDS = new Int32Array(FLOAT.buffer);

/** A 64-bit checksum of index entries that does not depend on their order. It is never stored. */
export class EntrySum {
  /** Two words of the sum, then two of the current entry's hash. */
  readonly #words = new Int32Array(4);

  add(entry: IndexEntry): void {
    const words = this.#words;
    words[2] = 0x2f6b7c1d;
    words[3] = 0x165667b1;
    for (const value of entry) this.#mixValue(value);
    words[0] = (words[0] as number) + words[2];
    words[1] = (words[1] as number) + words[3];
  }

  equals(other: EntrySum): boolean {
    return this.#words[0] === other.#words[0] && this.#words[1] === other.#words[1];
  }

  /** A negative word ends each value and identifies its type. */
  #mixValue(value: IndexEntry[number]): void {
    if (typeof value === "number") {
      FLOAT[0] = value;
      this.#mix(FLOAT_WORDS[0] as number);
      this.#mix(FLOAT_WORDS[1] as number);
      this.#mix(-1);
    } else if (typeof value === "string") {
      for (let at = 0; at < value.length; at += 1) this.#mix(value.charCodeAt(at));
      this.#mix(-2);
    } else {
      for (const byte of value ?? []) this.#mix(byte);
      this.#mix(value === null ? -3 : -4);
    }
  }

  #mix(word: number): void {
    const words = this.#words;
    const low = Math.imul((words[2] as number) ^ word, 0x9e3779b1);
    const high = Math.imul(((words[3] as number) + word) ^ (low >>> 11), 0x85ebca6b);
    words[2] = low ^ (low >>> 15);
    words[3] = high ^ (high >>> 13);
  }
}
