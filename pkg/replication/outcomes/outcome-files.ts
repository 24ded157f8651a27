import type { File, FileSystem } from "../../runtime/index.ts";
import type { Entry } from "../ports/index.ts";
import { openOrCreate, readMark, writeMark } from "./mark-file.ts";

/** In the replication directory. */
export const OUTCOMES_DIRECTORY = "outcomes";
/** Part of the format: entry N is record N % SEGMENT_ENTRIES of file N / SEGMENT_ENTRIES. */
export const SEGMENT_ENTRIES = 32_768;
/** Three little-endian u32: the entry's checksum, the outcome, and a checksum of the record. */
const RECORD_BYTES = 12;
const SEGMENT_NAME = /^\d{12}$/;

/** An outcome is a hash of the result, whose lowest bit is set if the command was accepted. */
export const isAccepted = (outcome: number): boolean => (outcome & 1) === 1;

/** In place of an outcome that has no record. */
export const UNKNOWN_OUTCOME = 0;

export type OutcomeKey = readonly [index: number, entryChecksum: number];

export interface AcknowledgedEntry extends Entry {
  /** From a backup or a peer. Undefined if no other node has applied the entry first. */
  readonly outcome?: number | undefined;
}

const offsetOf = (index: number): number => (index % SEGMENT_ENTRIES) * RECORD_BYTES;

/** Never 0, so that an unwritten record is invalid. */
function checksumOf(index: number, entry: number, outcome: number): number {
  const sum = Math.imul(Math.imul(index ^ entry, 0x9e3779b1) ^ outcome, 0x85ebca6b);
  return (sum ^ (sum >>> 15)) | 1;
}

/** The records of one file, in memory. */
export class OutcomeSegment {
  readonly first: number;
  readonly bytes = new Uint8Array(SEGMENT_ENTRIES * RECORD_BYTES);
  readonly #view = new DataView(this.bytes.buffer);

  constructor(index: number) {
    this.first = index - (index % SEGMENT_ENTRIES);
  }

  covers(index: number): boolean {
    return index >= this.first && index < this.first + SEGMENT_ENTRIES;
  }

  /** @returns undefined if the record is missing or torn, or has another checksum than `entry` */
  get(index: number, entry?: number): number | undefined {
    const offset = offsetOf(index);
    const stored = this.#view.getInt32(offset, true);
    if (entry !== undefined && stored !== entry) return undefined;
    const outcome = this.#view.getInt32(offset + 4, true);
    const isIntact = this.#view.getInt32(offset + 8, true) === checksumOf(index, stored, outcome);
    return isIntact ? outcome : undefined;
  }

  set(index: number, entry: number, outcome: number): void {
    const offset = offsetOf(index);
    this.#view.setInt32(offset, entry, true);
    this.#view.setInt32(offset + 4, outcome, true);
    this.#view.setInt32(offset + 8, checksumOf(index, entry, outcome), true);
  }

  writeTo(file: File, from: number, to: number): void {
    file.write(this.bytes.subarray(offsetOf(from), offsetOf(to) + RECORD_BYTES), offsetOf(from));
  }
}

/** The outcome directory. Nothing in it is synced, and nothing is cached: two threads use it. */
export class OutcomeFiles {
  readonly directory: string;
  readonly #fileSystem: FileSystem;

  constructor(fileSystem: FileSystem, replicationDir: string) {
    this.#fileSystem = fileSystem;
    this.directory = `${replicationDir}/${OUTCOMES_DIRECTORY}`;
  }

  /** False if the state machine records no outcomes. */
  exists(): boolean {
    return this.#fileSystem.exists(this.directory);
  }

  /** @param keys - in ascending order */
  lookUp(keys: readonly OutcomeKey[]): number[] {
    let segment: OutcomeSegment | undefined;
    return keys.map(([index, checksum]) => {
      if (!segment?.covers(index)) segment = this.read(index, offsetOf(index));
      return segment.get(index, checksum) ?? UNKNOWN_OUTCOME;
    });
  }

  /** @param offset - the records before this byte are not read */
  read(index: number, offset = 0): OutcomeSegment {
    const segment = new OutcomeSegment(index);
    if (!this.#fileSystem.exists(this.#pathOf(index))) return segment;
    const file = this.#fileSystem.open(this.#pathOf(index), "read");
    try {
      file.read(segment.bytes.subarray(offset), offset);
    } finally {
      file.close();
    }
    return segment;
  }

  openForWriting(index: number): File {
    return openOrCreate(this.#fileSystem, this.#pathOf(index));
  }

  /** The first index of each file, in ascending order. */
  segments(): number[] {
    const names = this.#fileSystem.list(this.directory).filter((name) => SEGMENT_NAME.test(name));
    return names.map((name) => Number(name) * SEGMENT_ENTRIES);
  }

  removeBefore(index: number): void {
    for (const first of this.segments()) {
      if (first + SEGMENT_ENTRIES <= index) this.#fileSystem.remove(this.#pathOf(first));
    }
  }

  removeFrom(index: number): void {
    for (const first of this.segments())
      if (first > index) this.#fileSystem.remove(this.#pathOf(first));
    const file = this.openForWriting(index);
    try {
      file.truncate(offsetOf(index));
    } finally {
      file.close();
    }
  }

  /** The last index at which the state equalled the majority's, or was installed from a snapshot. */
  verifiedIndex(): number {
    return readMark(this.#fileSystem, `${this.directory}/verified`)?.[0] ?? 0;
  }

  markVerified(index: number): void {
    const file = openOrCreate(this.#fileSystem, `${this.directory}/verified`);
    try {
      writeMark(file, [index]);
    } finally {
      file.close();
    }
    if (this.hasReplayed()) this.#fileSystem.remove(`${this.directory}/replayed`);
  }

  /** Whether commands were applied again, possibly by other code, since the state was verified. */
  hasReplayed(): boolean {
    return this.#fileSystem.exists(`${this.directory}/replayed`);
  }

  markReplayed(): void {
    openOrCreate(this.#fileSystem, `${this.directory}/replayed`).close();
  }

  #pathOf(index: number): string {
    return `${this.directory}/${String(Math.floor(index / SEGMENT_ENTRIES)).padStart(12, "0")}`;
  }
}
