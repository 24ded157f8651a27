import { join } from "node:path";
import type { LogIndex, Term } from "../base/index.ts";
import type { Entry } from "../replication/ports/index.ts";
import type { File, FileSystem } from "../runtime/index.ts";
import { entryKind, RECORD_BYTES } from "./format.ts";
import { LOG_LIMITS } from "./limits.ts";
import type { LogMap } from "./log-map.ts";
import { corruptLogError } from "./log-scan.ts";
import { ScanBuffer, scanRecords } from "./segment-scan.ts";

/**
 * The entries collected by a read. The first entry is returned even if it exceeds the byte limit,
 * which makes `bytesLeft` negative.
 */
export interface ReadBatch {
  readonly entries: Entry[];
  bytesLeft: number;
}

/** Reads and verifies entries from segment files, using one open file and one buffer. */
export class EntryReader {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #nameOf: (sequence: number) => string;
  readonly #buffer = new ScanBuffer(LOG_LIMITS.readBytes);
  #open: { readonly sequence: number; readonly file: File } | undefined;
  /** Where the previous read ended, so that sequential reads for a peer need not seek. */
  #cursor = { sequence: 0, index: 0, offset: 0 };

  constructor(fileSystem: FileSystem, directory: string, nameOf: (sequence: number) => string) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#nameOf = nameOf;
  }

  /**
   * Reads entries from index `from` to `to`. Stops early at the byte limit, or where the entries
   * are no longer stored consecutively in one segment.
   * @returns the next index to read; undefined if the byte limit was reached
   * @throws LogError `LOG_DAMAGED`
   */
  readInto(map: LogMap, from: number, to: number, into: ReadBatch): number | undefined {
    const location = map.locate(from);
    const last = Math.min(to, location.lastInRun);
    const { sequence } = location;
    let next = location.index;
    let start = location.offset;
    const cursor = this.#cursor;
    if (cursor.sequence === sequence && cursor.index <= from && cursor.index > next) {
      next = cursor.index;
      start = cursor.offset;
    }
    let full = false;
    let resume = start;
    const end = scanRecords(this.#file(sequence), this.#buffer, start, (record) => {
      const kind = entryKind(record.type);
      if (kind === undefined) return true;
      if (record.index !== next || next > last) return false;
      if (next >= from) {
        if (record.payload.length > into.bytesLeft && into.entries.length > 0) {
          full = true;
          resume = record.offset;
          return false;
        }
        into.bytesLeft -= record.payload.length;
        into.entries.push({
          index: record.index as LogIndex,
          term: record.term as Term,
          kind,
          payload: record.payload.slice(),
        });
      }
      next += 1;
      resume = record.offset + RECORD_BYTES + record.payload.length;
      return next <= last;
    });
    // A buffer that grew for a large entry would otherwise stay for the life of the process.
    if (this.#buffer.bytes.length > LOG_LIMITS.tailBytesMax)
      this.#buffer.resize(LOG_LIMITS.readBytes);
    if (full || next > last) {
      this.#cursor = { sequence, index: next, offset: resume };
      return full ? undefined : next;
    }
    throw corruptLogError(this.#nameOf(sequence), end, `entry ${next} is missing or invalid`);
  }

  /** Closes the open file and resets the cursor. Call before segments are truncated or removed. */
  reset(): void {
    this.#open?.file.close();
    this.#open = undefined;
    this.#cursor = { sequence: 0, index: 0, offset: 0 };
  }

  #file(sequence: number): File {
    if (this.#open?.sequence !== sequence) {
      this.reset();
      const path = join(this.#directory, this.#nameOf(sequence));
      this.#open = { sequence, file: this.#fileSystem.open(path, "read") };
    }
    return this.#open.file;
  }
}
