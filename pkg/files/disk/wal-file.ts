/** Reads the committed frames of a SQLite WAL file as SQLite's recovery does, without a lock. */

import { closeSync, fstatSync } from "node:fs";
import { endianness } from "node:os";
import { ChangedMeanwhile, headOf, openToRead, readAt, statOf } from "./read-disk.ts";

const HEADER_BYTES = 32;
const FRAME_HEADER_BYTES = 24;
/** The lowest bit gives the byte order of the checksums. */
const MAGIC = 0x377f0682;
/** The index begins with two copies of its header. */
const INDEX_HEADER_BYTES = 48;
/** Most reads find a few frames, before a long tail from the previous generation. */
const FRAMES_PER_READ = { first: 8, max: 256 };

/** The place of a frame, with the running checksum before it. */
interface Position {
  readonly offset: number;
  readonly sums: readonly [number, number];
}

/** The frames between two restarts of the file. */
interface Generation {
  readonly salt: bigint;
  readonly pageSize: number;
  readonly isLittleEndian: boolean;
  readonly start: Position;
}

/** Around the last commit that was read. SQLite overwrites one whose writer died before publishing it. */
export interface WalCursor {
  readonly generation: Generation;
  readonly from: Position;
  readonly to: Position;
  /** SQLite's count of commits at `to`, which continues across restarts. Undefined without an index. */
  readonly commitCount: number | undefined;
}

/** From the header of the index: the end of the last published commit, and the count at it. */
interface Published {
  readonly offset: number;
  readonly commitCount: number;
}

interface Commit extends Omit<WalCursor, "commitCount"> {
  /** Of the database after it, in bytes. */
  readonly size: number;
  /** By their offset in the database: their bytes, or beyond a budget their offset in the WAL file. */
  readonly pages: Map<number, Buffer | number>;
}

export interface WalPages<Page> {
  readonly cursor: WalCursor;
  readonly size: number;
  readonly pages: ReadonlyMap<number, Page>;
}

export class WalFile {
  readonly #database: string;
  readonly #descriptor: number;
  readonly #generation: Generation;

  private constructor(database: string, descriptor: number, generation: Generation) {
    this.#database = database;
    this.#descriptor = descriptor;
    this.#generation = generation;
  }

  /** @returns undefined if the database has no WAL file with a header */
  static open(database: string): WalFile | undefined {
    const stats = statOf(`${database}-wal`);
    if (!stats?.isFile() || stats.size < HEADER_BYTES) return undefined;
    const descriptor = openToRead(`${database}-wal`);
    const generation = generationOf(descriptor);
    if (generation !== undefined) return new WalFile(database, descriptor, generation);
    closeSync(descriptor);
    return undefined;
  }

  close(): void {
    closeSync(this.#descriptor);
  }

  get hasRestarted(): boolean {
    return !isSameGeneration(generationOf(this.#descriptor), this.#generation);
  }

  /** Some ciphers take the checksums before they encrypt. Such a file is replicated as a plain one. */
  get isOpaque(): boolean {
    const generation = this.#generation;
    for (const { sums, size } of this.#frames(generation, generation.start)) {
      if (sums !== undefined) return false;
      if (size > 0) return true;
    }
    return false;
  }

  /** @returns the offset of each page's newest version in the WAL file */
  index(databaseSize: number): WalPages<number> {
    const generation = this.#generation;
    const pages = new Map<number, number>();
    const published = this.#readPublished();
    const ends = [generation.start.offset];
    let last = { generation, from: generation.start, to: generation.start, size: databaseSize };
    for (const commit of this.#commits(generation, generation.start, { bytes: 0 })) {
      for (const [offset, page] of commit.pages) pages.set(offset, page as number);
      last = commit;
      ends.push(commit.to.offset);
    }
    const commitCount = countAtEnd(published, ends);
    return {
      cursor: { generation, from: last.from, to: last.to, commitCount },
      size: last.size,
      pages,
    };
  }

  /** @throws ChangedMeanwhile */
  readPage(offset: number): Buffer {
    const page = readAt(this.#descriptor, offset, this.#generation.pageSize);
    if (page.length < this.#generation.pageSize) throw new ChangedMeanwhile();
    return page;
  }

  /**
   * The pages that were committed after a cursor, at which the database had `size` bytes.
   * @param readDatabase - reads the database's own file
   * @returns undefined if it cannot prove that it has seen every commit, or the database has shrunk
   */
  follow(
    known: { readonly cursor: WalCursor; readonly size: number },
    bytesMax: number,
    readDatabase: (offset: number, length: number) => Buffer,
  ): WalPages<Buffer> | undefined {
    const { generation, from, to } = known.cursor;
    const [now, budget, pages] = [this.#generation, { bytes: bytesMax }, new Map<number, Buffer>()];
    const fileSize = fstatSync(this.#descriptor).size;
    const commits = [...this.#commits(generation, from, budget)];
    const [first] = commits;
    const hasCommit = to.offset > from.offset;
    if (hasCommit && (first?.to.offset !== to.offset || `${first.to.sums}` !== `${to.sums}`))
      return undefined;
    let last: Omit<WalCursor, "commitCount"> = commits.at(-1) ?? known.cursor;
    const before = known.cursor.commitCount;
    let commitCount =
      before === undefined ? undefined : before + commits.length - Number(hasCommit);
    if (!isSameGeneration(now, generation)) {
      const isCheckpointed = [...(commits.at(-1)?.pages ?? [])].every(
        ([offset, page]) =>
          typeof page !== "number" && page.equals(readDatabase(offset, page.length)),
      );
      if (!hasCommit || !isCheckpointed || !this.#hasTail(known.cursor, fileSize)) return undefined;
      const published = this.#readPublished();
      const newer = [...this.#commits(now, now.start, budget)];
      const actual = countAtEnd(published, [now.start.offset, ...newer.map(({ to }) => to.offset)]);
      const isCounted = commitCount !== undefined && commitCount + newer.length === actual;
      // `journal_size_limit` may have cut the file exactly behind a frame, and before further commits.
      if (!isCounted && this.#endsWith(generation, fileSize)) return undefined;
      commitCount = actual;
      last = newer.at(-1) ?? { generation: now, from: now.start, to: now.start };
      for (const one of newer) commits.push(one);
    }
    let { size } = known;
    for (const commit of commits.slice(Number(hasCommit))) {
      if (commit.size < size) return undefined;
      size = commit.size;
      for (const [offset, page] of commit.pages) {
        if (typeof page === "number") return undefined;
        if (offset < size) pages.set(offset, page);
      }
    }
    const cursor = { generation: last.generation, from: last.from, to: last.to, commitCount };
    return this.hasRestarted ? undefined : { cursor, size, pages };
  }

  /** After one restart, the new generation has not reached the cursor, and the file has not been cut. */
  #hasTail({ generation, from }: WalCursor, sizeBefore: number): boolean {
    const frame = readAt(this.#descriptor, from.offset, FRAME_HEADER_BYTES);
    return (
      this.#generation.salt >> 32n === BigInt.asUintN(32, (generation.salt >> 32n) + 1n) &&
      frame.length === FRAME_HEADER_BYTES &&
      frame.readBigUInt64BE(8) === generation.salt &&
      fstatSync(this.#descriptor).size >= sizeBefore &&
      (sizeBefore - HEADER_BYTES) % (FRAME_HEADER_BYTES + generation.pageSize) === 0
    );
  }

  /** Whether the last frame of the file may be of that generation. */
  #endsWith({ salt, pageSize }: Generation, fileSize: number): boolean {
    const offset = fileSize - pageSize - FRAME_HEADER_BYTES;
    const frame = readAt(this.#descriptor, offset, FRAME_HEADER_BYTES);
    return frame.length < FRAME_HEADER_BYTES || frame.readBigUInt64BE(8) === salt;
  }

  /** Call before the frames are read, so that they include that commit. */
  #readPublished(): Published | undefined {
    const { salt, pageSize } = this.#generation;
    const both = headOf(`${this.#database}-shm`, 2 * INDEX_HEADER_BYTES);
    const header = both.subarray(INDEX_HEADER_BYTES);
    if (header.length < INDEX_HEADER_BYTES || both.indexOf(header) !== 0) return undefined;
    if (header.readBigUInt64BE(32) !== salt) return undefined;
    const integerAt = (at: number): number => header[`readUInt32${endianness()}`](at);
    const offset = HEADER_BYTES + integerAt(16) * (FRAME_HEADER_BYTES + pageSize);
    return { offset, commitCount: integerAt(8) };
  }

  *#commits(generation: Generation, start: Position, budget: { bytes: number }): Iterable<Commit> {
    const { pageSize } = generation;
    let [from, pages] = [start, new Map<number, Buffer | number>()];
    for (const { frame, end, sums, size } of this.#frames(generation, start)) {
      if (sums === undefined) return;
      budget.bytes -= pageSize;
      const page = budget.bytes < 0 ? end - pageSize : frame.subarray(FRAME_HEADER_BYTES);
      pages.set((frame.readUInt32BE(0) - 1) * pageSize, page);
      if (size === 0) continue;
      const to = { offset: end, sums };
      yield { generation, from, to, size, pages };
      [from, pages] = [to, new Map()];
    }
  }

  /** The frames with the generation's salt. From the first wrong checksum on, they have no `sums`. */
  *#frames(
    { salt, pageSize, isLittleEndian }: Generation,
    start: Position,
  ): Iterable<{ frame: Buffer; end: number; size: number; sums: Position["sums"] | undefined }> {
    const length = FRAME_HEADER_BYTES + pageSize;
    let sums: Position["sums"] | undefined = start.sums;
    let end = start.offset;
    for (let count = FRAMES_PER_READ.first; ; count = Math.min(2 * count, FRAMES_PER_READ.max)) {
      const bytes = readAt(this.#descriptor, end, count * length);
      for (let at = 0; at < count * length; at += length) {
        const frame = bytes.subarray(at, at + length);
        if (frame.length < length || frame.readBigUInt64BE(8) !== salt) return;
        sums &&= checksum(frame.subarray(0, 8), isLittleEndian, sums);
        sums &&= checksum(frame.subarray(FRAME_HEADER_BYTES), isLittleEndian, sums);
        if (sums && !hasSums(frame, 16, sums)) sums = undefined;
        end += length;
        yield { frame, end, sums, size: frame.readUInt32BE(4) * pageSize };
      }
    }
  }
}

/** @param ends - the start of a generation, and the end of each of its commits */
function countAtEnd(published: Published | undefined, ends: readonly number[]): number | undefined {
  const at = published ? ends.indexOf(published.offset) : -1;
  return published && at >= 0 ? published.commitCount + ends.length - 1 - at : undefined;
}

function generationOf(descriptor: number): Generation | undefined {
  const header = readAt(descriptor, 0, HEADER_BYTES);
  if (header.length < HEADER_BYTES || (header.readUInt32BE(0) & ~1) !== MAGIC) return undefined;
  const isLittleEndian = header.readUInt32BE(0) === MAGIC;
  const pageSize = header.readUInt32BE(8);
  const sums = checksum(header.subarray(0, 24), isLittleEndian, [0, 0]);
  if (!hasSums(header, 24, sums) || pageSize < 512 || 65_536 % pageSize !== 0) return undefined;
  const start = { offset: HEADER_BYTES, sums };
  return { salt: header.readBigUInt64BE(16), pageSize, isLittleEndian, start };
}

/**
 * Until the first commit, each writer writes the header again, with the same salt but with its own
 * count of restarts. The frames' checksums continue that of the header.
 */
function isSameGeneration(one: Generation | undefined, other: Generation): boolean {
  return one?.salt === other.salt && `${one.start.sums}` === `${other.start.sums}`;
}

function hasSums(bytes: Buffer, at: number, [first, second]: Position["sums"]): boolean {
  return bytes.readUInt32BE(at) === first && bytes.readUInt32BE(at + 4) === second;
}

function checksum(
  bytes: Buffer,
  isLittleEndian: boolean,
  sums: Position["sums"],
): Position["sums"] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let first = sums[0] | 0;
  let second = sums[1] | 0;
  for (let at = 0; at < bytes.length; at += 8) {
    first = (first + view.getInt32(at, isLittleEndian) + second) | 0;
    second = (second + view.getInt32(at + 4, isLittleEndian) + first) | 0;
  }
  return [first >>> 0, second >>> 0];
}
