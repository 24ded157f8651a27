/** Reads exact byte counts from a stream of arbitrarily sized buffers. */
export class ByteReader {
  readonly #pieces: AsyncIterator<Uint8Array>;
  readonly #truncated: (what: string) => Error;
  #rest: Buffer = Buffer.alloc(0);

  /** @param truncated - builds the error for a stream that ends within `what` */
  constructor(source: AsyncIterable<Uint8Array>, truncated: (what: string) => Error) {
    this.#pieces = source[Symbol.asyncIterator]();
    this.#truncated = truncated;
  }

  async take(bytes: number, what: string): Promise<Buffer> {
    const parts = [this.#rest];
    let have = this.#rest.length;
    while (have < bytes) {
      const next = await this.#pieces.next();
      if (next.done) throw this.#truncated(what);
      const { buffer, byteOffset, byteLength } = next.value;
      parts.push(Buffer.from(buffer, byteOffset, byteLength));
      have += byteLength;
    }
    const all = parts.length === 1 ? this.#rest : Buffer.concat(parts);
    this.#rest = all.subarray(bytes);
    return all.subarray(0, bytes);
  }

  async ended(): Promise<boolean> {
    if (this.#rest.length > 0) return false;
    while (true) {
      const next = await this.#pieces.next();
      if (next.done) return true;
      if (next.value.length > 0) return false;
    }
  }

  /** Releases the stream, which need not have ended. */
  async close(): Promise<void> {
    await this.#pieces.return?.();
  }
}
