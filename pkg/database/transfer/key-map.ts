import { readSync, writeFileSync } from "node:fs";
import { KeySet } from "./key-set.ts";
import { openScratchFile, type ScratchFile } from "./scratch-file.ts";

/** Offsets are stored in this unit, so that 32 bits address 128 GiB. */
const UNIT_BYTES = 32;
const LENGTH_BYTES = 4;
const OFFSETS = 0;
const COUNTERS = 1;

/** Strings and counters by key, in bounded memory. The strings are appended to a temporary file. */
export class KeyMap {
  readonly #memoryBytes: number | undefined;
  #keys: KeySet | undefined;
  #file: ScratchFile | undefined;
  #units = 0;

  constructor(memoryBytes?: number) {
    this.#memoryBytes = memoryBytes;
  }

  get(key: string): string | undefined {
    const unit = this.#keys?.get(OFFSETS, key);
    if (!unit) return undefined;
    const read = (length: number) => {
      const bytes = Buffer.allocUnsafe(length);
      readSync((this.#file as ScratchFile).descriptor, bytes, 0, length, (unit - 1) * UNIT_BYTES);
      return bytes;
    };
    const start = read(4 * UNIT_BYTES);
    const end = start.readUInt32LE();
    return (end > start.length ? read(end) : start).toString("utf8", LENGTH_BYTES, end);
  }

  set(key: string, value: string): void {
    const end = LENGTH_BYTES + Buffer.byteLength(value);
    const units = Math.ceil(end / UNIT_BYTES);
    const bytes = Buffer.alloc(units * UNIT_BYTES);
    bytes.writeUInt32LE(end);
    bytes.write(value, LENGTH_BYTES);
    this.#file ??= openScratchFile();
    writeFileSync(this.#file.descriptor, bytes);
    this.#table().set(OFFSETS, key, this.#units + 1);
    this.#units += units;
  }

  /** @returns the number of earlier calls with this key */
  increment(key: string): number {
    const count = this.#table().get(COUNTERS, key);
    this.#table().set(COUNTERS, key, count + 1);
    return count;
  }

  close(): void {
    this.#keys?.close();
    this.#file?.close();
  }

  #table(): KeySet {
    this.#keys ??= new KeySet(this.#memoryBytes, true);
    return this.#keys;
  }
}
