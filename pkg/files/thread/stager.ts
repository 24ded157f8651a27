/** Sends the chunks of large files beside the cuts, so that the cut which takes one is quick. */

import type { Stats } from "node:fs";
import { delay } from "../../runtime/index.js";
import { systemClock, systemTimers } from "../../runtime/node/time.js";
import { chunkCount, hashOf, sumOf } from "../../sqlite/format/file-digest.js";
import { FILE_CHUNK_BYTES } from "../../sqlite/format/files.js";
import { FileImage } from "../disk/file-image.js";
import { type Pause, statOf } from "../disk/read-disk.js";
import { FILE_LIMITS } from "../limits.js";
import type { MemberDeps } from "./deps.js";
import { checkSpace, Publisher, type Sending } from "./publisher.js";

/** Above the resolution of a file's times, where they have fractions of a second. */
const TICK_MS = 20;

interface Staged {
  hashes: string[];
  /** The hashes stand for the file while this descriptor appends to it, or while it has this version. */
  appender: string | undefined;
  version: string | undefined;
  work: Promise<unknown> | undefined;
  usedMs: number;
}

const keyOf = ({ dev, ino }: Stats): string => `${dev} ${ino}`;
const versionOf = ({ size, mtimeMs }: Stats): string => `${size} ${mtimeMs}`;

/** A file may have been truncated, and a new one often gets the inode and descriptor of a deleted one. */
function hasEnds(image: FileImage, hashes: readonly string[]): boolean {
  const has = (number: number): boolean => hashOf(image.read(number)) === hashes[number];
  const count = hashes.length;
  return count > 0 && count <= chunkCount(image.size) && has(0) && has(count - 1);
}

export class Stager {
  /** The digests of the chunks of growing files, by their number and hash, which their next patch needs. */
  readonly sums = new Map<string, bigint>();
  readonly #deps: MemberDeps;
  readonly #sending: Sending;
  readonly #pause: Pause;
  readonly #staged = new Map<string, Staged>();

  constructor(deps: MemberDeps, sending: Sending, pause: Pause) {
    this.#deps = deps;
    this.#sending = { ...sending, isAwaited: () => false, onFailure: () => {} };
    this.#pause = pause;
  }

  /** Then the log may have chunks that no file uses yet. */
  get isBusy(): boolean {
    const oldestMs = systemClock.monotonicMs() - FILE_LIMITS.stagedMs;
    for (const [key, { work, usedMs }] of this.#staged)
      if (work === undefined && usedMs < oldestMs) this.#staged.delete(key);
    if (this.#staged.size === 0) this.sums.clear();
    return this.#staged.size > 0;
  }

  /** Whether `stage` has sent the file as it is now. */
  isComplete(stats: Stats): boolean {
    return this.#staged.get(keyOf(stats))?.version === versionOf(stats);
  }

  /** How much of the file a cut need not send. Chunks that are under way are not in the replica yet. */
  bytesOf(stats: Stats): number {
    const staged = this.#staged.get(keyOf(stats));
    return staged && !staged.work ? staged.hashes.length * FILE_CHUNK_BYTES : 0;
  }

  /** The hashes of its first chunks, as far as they are known without a read. */
  hashesOf(image: FileImage, appender: string | undefined): readonly string[] {
    const staged = this.#staged.get(keyOf(image.stats));
    const isAppended = appender !== undefined && staged?.appender === appender;
    const isKnown = isAppended || staged?.version === versionOf(image.stats);
    return staged && isKnown && hasEnds(image, staged.hashes) ? [...staged.hashes] : [];
  }

  /** Continues in the background with an open file. The cut that takes it reports any error. */
  advance(file: string, stats: Stats, appender: string | undefined): void {
    const staged = this.#entryOf(stats);
    if (staged.work !== undefined) return;
    if (staged.appender !== appender || staged.version) staged.hashes = [];
    Object.assign(staged, { appender, version: undefined });
    const count = Math.floor(stats.size / FILE_CHUNK_BYTES);
    void this.#run(staged, () => this.#send(file, stats, staged, count));
  }

  /** Reads a file that has come to rest. Never rejects, for the same reason. */
  async stage(file: string): Promise<void> {
    const stats = statOf(file);
    if (!stats?.isFile()) return;
    const staged = this.#entryOf(stats);
    const resolutionMs = stats.mtimeMs % 1_000 === 0 ? FILE_LIMITS.racyMs : TICK_MS;
    await this.#run(staged, async () => {
      if (Math.abs(systemClock.wallMs() - stats.mtimeMs) < resolutionMs)
        await delay(systemTimers, resolutionMs);
      Object.assign(staged, { hashes: [], appender: undefined, version: undefined });
      await this.#send(file, stats, staged, chunkCount(stats.size));
      staged.version = versionOf(stats);
    });
  }

  #entryOf(stats: Stats): Staged {
    const empty = { hashes: [], appender: undefined, version: undefined, work: undefined };
    const staged = this.#staged.get(keyOf(stats)) ?? { ...empty, usedMs: 0 };
    this.#staged.set(keyOf(stats), staged);
    return staged;
  }

  async #run(staged: Staged, run: () => Promise<void>): Promise<void> {
    const work = Promise.resolve(staged.work)
      .then(run)
      .catch(() => Object.assign(staged, { hashes: [] }));
    staged.work = work;
    await work;
    staged.usedMs = systemClock.monotonicMs();
    if (staged.work === work) staged.work = undefined;
  }

  #send(file: string, stats: Stats, { hashes, appender }: Staged, count: number): Promise<void> {
    const { replica } = this.#deps;
    const publisher = new Publisher(this.#deps, this.#sending);
    return FileImage.use(file, async (image) => {
      if (keyOf(image.stats) !== keyOf(stats) || image.cursor) throw new Error("another file");
      if (stats.size > FILE_LIMITS.totalBytesMax) throw new Error("too large");
      if (!hasEnds(image, hashes)) hashes.length = 0;
      for (let number = hashes.length, isChecked = false; number < count; number += 1) {
        await this.#pause();
        const bytes = image.read(number, stats.size);
        const [hash, offset] = [hashOf(bytes), number * FILE_CHUNK_BYTES];
        if (appender !== undefined) this.sums.set(`${number} ${hash}`, sumOf(bytes, offset));
        if (!replica.files.hasChunk(hash)) {
          if (!isChecked) checkSpace(this.#deps, stats.size - offset);
          isChecked = true;
          await publisher.addChunk(hash, bytes);
        }
        hashes.push(hash);
      }
      await publisher.finish();
    });
  }
}
