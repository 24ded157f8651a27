import { dirname } from "node:path";
import type { File, FileSystem } from "../../runtime/index.ts";

/**
 * One logical file in the segments `path`, `path.1`, `path.2` and so on, so that its start can be
 * freed while the rest is read. Node.js cannot punch a hole into a file.
 */
export class SegmentedFile {
  readonly #fileSystem: FileSystem;
  readonly #path: string;
  readonly #segmentBytes: number;
  readonly #segments = new Map<number, File>();
  readonly #unsynced = new Set<File>();
  #hasNewNames = true;
  #freed = 0;

  constructor(fileSystem: FileSystem, first: File, segmentBytes: number) {
    this.#fileSystem = fileSystem;
    this.#path = first.path;
    this.#segmentBytes = segmentBytes;
    this.#segments.set(0, first);
    this.#unsynced.add(first);
  }

  /** @returns false if a part of the range is missing */
  read(target: Uint8Array, position: number): boolean {
    for (const [number, part, offset] of this.#split(target, position)) {
      if (!this.#segments.has(number) && !this.#fileSystem.exists(this.#pathOf(number)))
        return false;
      if (this.#segment(number).read(part, offset) < part.length) return false;
    }
    return true;
  }

  write(source: Uint8Array, position: number): void {
    for (const [number, part, offset] of this.#split(source, position)) {
      const segment = this.#segment(number);
      this.#unsynced.add(segment);
      segment.write(part, offset);
    }
  }

  /** Makes all earlier writes and the segments' names durable. Calls must not overlap. */
  async sync(): Promise<void> {
    const segments = [...this.#unsynced];
    const hasNewNames = this.#hasNewNames;
    this.#unsynced.clear();
    this.#hasNewNames = false;
    for (const segment of segments) await segment.sync();
    if (hasNewNames) await this.#fileSystem.syncDirectory(dirname(this.#path));
  }

  /** Empties the segments that end at or before `position`. */
  freeBefore(position: number): void {
    for (; (this.#freed + 1) * this.#segmentBytes <= position; this.#freed += 1)
      this.#segment(this.#freed).truncate(0);
  }

  close(): void {
    for (const segment of this.#segments.values()) segment.close();
  }

  *#split(
    bytes: Uint8Array,
    position: number,
  ): Generator<[segment: number, part: Uint8Array, offset: number]> {
    for (let done = 0; done < bytes.length;) {
      const offset = (position + done) % this.#segmentBytes;
      const part = bytes.subarray(done, done + this.#segmentBytes - offset);
      yield [Math.floor((position + done) / this.#segmentBytes), part, offset];
      done += part.length;
    }
  }

  #segment(number: number): File {
    let segment = this.#segments.get(number);
    if (segment === undefined) {
      const path = this.#pathOf(number);
      segment = this.#fileSystem.open(path, this.#fileSystem.exists(path) ? "write" : "create");
      this.#segments.set(number, segment);
      // An earlier process may have left it unsynced.
      this.#unsynced.add(segment);
      this.#hasNewNames = true;
    }
    return segment;
  }

  #pathOf(number: number): string {
    return `${this.#path}.${number}`;
  }
}
