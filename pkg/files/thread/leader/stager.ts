/** Sends the chunks of large files beside the cuts, so that the cut which takes one is quick. */

import type { Stats } from "node:fs";
import { delay } from "../../../runtime/index.ts";
import { systemClock, systemTimers } from "../../../runtime/node/time.ts";
import { chunkCount, hashOf } from "../../../sqlite/format/file-digest.ts";
import { FILE_CHUNK_BYTES } from "../../../sqlite/format/files.ts";
import { FileImage } from "../../disk/file-image.ts";
import { type Pause, statOf } from "../../disk/read-disk.ts";
import { FILE_LIMITS } from "../../limits.ts";
import type { MemberDeps } from "../shared/deps.ts";
import { checkSpace, Publisher, type Sending } from "./publisher.ts";

/** Above the resolution of a file's times, where they have fractions of a second. */
const TICK_MS = 20;

interface Staged {
  hashes: string[];
  /** The hashes stand for the file while it has this version. */
  version: string | undefined;
  work: Promise<unknown> | undefined;
  usedMs: number;
}

const keyOf = ({ dev, ino }: Stats): string => `${dev} ${ino}`;
const versionOf = ({ size, mtimeMs }: Stats): string => `${size} ${mtimeMs}`;

/** A new file often gets the inode of a deleted one, and may be given its time. */
function hasEnds(image: FileImage, hashes: readonly string[]): boolean {
  const has = (number: number): boolean => hashOf(image.read(number)) === hashes[number];
  const count = hashes.length;
  return count > 0 && count <= chunkCount(image.size) && has(0) && has(count - 1);
}

export class Stager {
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
    return this.#staged.size > 0;
  }

  /** Whether `stage` has sent the file as it is now. */
  isComplete(stats: Stats): boolean {
    return this.#staged.get(keyOf(stats))?.version === versionOf(stats);
  }

  /** The hashes of its chunks, if they are known without a read. */
  hashesOf(image: FileImage): readonly string[] {
    const staged = this.#staged.get(keyOf(image.stats));
    const isKnown = staged?.version === versionOf(image.stats);
    return isKnown && hasEnds(image, staged.hashes) ? [...staged.hashes] : [];
  }

  /** Reads a file that has come to rest. Never rejects: the cut that takes it reports any error. */
  async stage(file: string): Promise<void> {
    const stats = statOf(file);
    if (!stats?.isFile()) return;
    const staged = this.#entryOf(stats);
    const resolutionMs = stats.mtimeMs % 1_000 === 0 ? FILE_LIMITS.racyMs : TICK_MS;
    await this.#run(staged, async () => {
      if (Math.abs(systemClock.wallMs() - stats.mtimeMs) < resolutionMs)
        await delay(systemTimers, resolutionMs);
      Object.assign(staged, { hashes: [], version: undefined });
      await this.#send(file, stats, staged);
      staged.version = versionOf(stats);
    });
  }

  #entryOf(stats: Stats): Staged {
    const empty = { hashes: [], version: undefined, work: undefined };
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

  #send(file: string, stats: Stats, { hashes }: Staged): Promise<void> {
    const { replica } = this.#deps;
    const publisher = new Publisher(this.#deps, this.#sending);
    return FileImage.use(file, async (image) => {
      if (keyOf(image.stats) !== keyOf(stats) || image.cursor) throw new Error("another file");
      if (stats.size > FILE_LIMITS.totalBytesMax) throw new Error("too large");
      for (let number = 0, isChecked = false; number < chunkCount(stats.size); number += 1) {
        await this.#pause();
        const bytes = image.read(number, stats.size);
        const [hash, offset] = [hashOf(bytes), number * FILE_CHUNK_BYTES];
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
