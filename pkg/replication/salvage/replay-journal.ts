import type { File, FileSystem } from "../../runtime/index.ts";
import { LineReader } from "./line-reader.ts";

/** Maps a write that was lost in a failover to the log index at which it was replayed. */
export interface Relocation {
  /** The write's original index, in the log tail that was truncated. */
  readonly from: number;
  readonly to: number;
  /**
   * The versions, by key, of the records that the replayed write targeted but did not modify. Every
   * record that it did modify has the write's new log index as its version.
   */
  readonly unchanged: Readonly<Record<string, number>>;
}

/**
 * Records the old and new log index of each write replayed from one salvage file, one JSON line
 * each. An interrupted replay can then resume in the middle of a chain of dependent writes. If a
 * line is lost, the writes that depend on it fail their version checks; none is applied wrongly.
 */
export class ReplayJournal {
  readonly #file: File;
  readonly #relocations = new Map<number, Relocation>();
  #sizeBytes: number;

  constructor(fileSystem: FileSystem, path: string) {
    this.#file = fileSystem.open(path, fileSystem.exists(path) ? "write" : "create");
    this.#sizeBytes = this.#file.sizeBytes();
    const reader = new LineReader(this.#file);
    for (let line = reader.next(); line !== undefined; line = reader.next()) this.#load(line);
  }

  #load(line: string): void {
    try {
      const relocation: Relocation = JSON.parse(line);
      this.#relocations.set(relocation.from, relocation);
    } catch {
      // Skip a line that is empty or that a crash left incomplete.
    }
  }

  get(from: number): Relocation | undefined {
    return this.#relocations.get(from);
  }

  add(relocations: readonly Relocation[]): void {
    if (relocations.length === 0) return;
    for (const one of relocations) this.#relocations.set(one.from, one);
    // The leading newline terminates a last line that a crash may have left incomplete.
    const bytes = Buffer.from(`\n${relocations.map((one) => JSON.stringify(one)).join("\n")}\n`);
    this.#file.write(bytes, this.#sizeBytes);
    this.#sizeBytes += bytes.length;
  }

  async close(): Promise<void> {
    try {
      await this.#file.sync();
    } finally {
      this.#file.close();
    }
  }
}
