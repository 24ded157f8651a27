/** The cached data of a range of consecutive keys. */
export abstract class Page {
  readonly size: number;
  /** The bytes that are reserved for it. */
  bytes = 0;
  /** The cache's clock at the last read. */
  usedAt = 0;
  /** The newest commit that changed one of its keys. Every later snapshot can use all of it. */
  changedAt: number;
  /** How often it has been patched since it was built. */
  patches = 0;
  readonly #validFrom: number;
  /** The commit that last changed each key, once there is one. */
  #stamps: Float64Array | undefined;

  /** @param validFrom - the oldest commit at which its keys had this content */
  constructor(size: number, validFrom: number) {
    this.size = size;
    this.#validFrom = validFrom;
    this.changedAt = validFrom;
  }

  /** Whether the snapshot of a commit has the content that is cached for one key. */
  isValidAt(offset: number, sequence: number): boolean {
    if (this.changedAt <= sequence) return true;
    return this.#validFrom <= sequence && (this.#stamps?.[offset] ?? 0) <= sequence;
  }

  /** @returns the bytes that this allocated */
  protected stamp(offset: number, sequence: number): number {
    const bytes = this.#stamps === undefined ? 8 * this.size : 0;
    this.#stamps ??= new Float64Array(this.size);
    this.#stamps[offset] = sequence;
    this.changedAt = sequence;
    this.patches += 1;
    return bytes;
  }
}
