/** Reads what has changed in one regular file: by its WAL file, from its former end, or whole. */

import { chunkCount, hashOf } from "../../../sqlite/format/file-digest.ts";
import {
  FILE_BLOCK_BYTES,
  FILE_CHUNK_BYTES,
  type FileContent,
  nameOf,
} from "../../../sqlite/format/files.ts";
import { describe, type FileImage } from "../../disk/file-image.ts";
import type { Pause } from "../../disk/read-disk.ts";
import { belongsToDatabase } from "../../disk/side-files.ts";
import { FILE_LIMITS } from "../../limits.ts";
import type { MemberDeps } from "../shared/deps.ts";
import type { Place } from "../shared/directories.ts";
import type { ReadCursor } from "../shared/path-states.ts";
import { type Edits, rangesOf } from "./patches.ts";
import { checkSpace } from "./publisher.ts";
import type { Spool } from "./spool.ts";

/** These last bytes distinguish an append from a truncation that was followed by new writes. */
const TAIL_BYTES = 1024;

export interface FileState {
  /** Without its `data`. */
  readonly content: FileContent;
  readonly edits: Edits;
  readonly cursor: ReadCursor | undefined;
}

export interface FileRead {
  readonly at: Place;
  readonly image: FileImage;
  readonly logged: FileContent | undefined;
  /** The last reading of this inode, in this cut or as it was logged. */
  readonly prior: FileState | undefined;
  readonly spool: Spool;
  /** It also sends the spool's chunks, unless the instance is suspended. */
  readonly pause: Pause;
}

/** @returns undefined if the database must be read whole */
export function followWal({ image, prior, spool }: FileRead): FileState | undefined {
  const { wal, inode = 0 } = prior?.cursor ?? {};
  const found = prior && wal && image.follow(wal, prior.content.size, FILE_LIMITS.memoryBytesMax);
  if (!found) return undefined;
  const { content, edits } = prior;
  const { pageSize } = found.cursor.generation;
  const unit = Math.min(pageSize, FILE_BLOCK_BYTES);
  const write = (offset: number, page: Buffer): void => {
    for (let at = 0; at < pageSize; at += unit)
      edits.writes.set(offset + at, spool.put(page.subarray(at, at + unit)));
  };
  // SQLite does not write every page by which a database grows.
  for (let offset = content.size; offset < found.size; offset += pageSize)
    if (!found.pages.has(offset)) write(offset, Buffer.alloc(pageSize));
  for (const [offset, page] of found.pages) write(offset, page);
  // A checkpoint changes only the time, and logs nothing.
  const mtimeMs = found.pages.size > 0 ? Math.round(image.stats.mtimeMs) : content.mtimeMs;
  const now = { ...describe("", image.stats), size: found.size, mtimeMs };
  return { content: now, edits, cursor: { inode, wal: found.cursor } };
}

/**
 * @param appender - the link of the descriptor that writes at its end, if no other one can write it
 * @param staged - the hashes of its first chunks
 */
export async function compareFile(
  deps: MemberDeps,
  read: FileRead,
  appender: string | undefined,
  staged: readonly string[],
): Promise<FileState> {
  const { at, image, logged, prior, spool, pause } = read;
  const { size, cursor: wal } = image;
  const tailAt = (end: number): string =>
    hashOf(image.read(Math.max(chunkCount(end) - 1, 0), end).subarray(-TAIL_BYTES));
  const known = prior?.cursor?.appender;
  const content = { ...describe(at.file, image.stats), size };
  const { size: formerSize = 0, mtimeMs } = prior?.content ?? {};
  // A write that has not made it longer was no append.
  const isAppended = size > formerSize || (size === formerSize && mtimeMs === content.mtimeMs);
  const hasGrown =
    known && known.link === appender && isAppended && tailAt(formerSize) === known.tail;
  const first = hasGrown ? Math.floor(formerSize / FILE_CHUNK_BYTES) : 0;
  const kept = hasGrown ? prior?.edits : undefined;
  const edits: Edits = {
    chunks: new Map([...(kept?.chunks ?? [])].filter(([number]) => number < first)),
    writes: new Map(
      [...(kept?.writes ?? [])].filter(([start]) => start < first * FILE_CHUNK_BYTES),
    ),
  };
  const tail = appender && tailAt(size);
  let hasSpace = false;
  for (let number = first; number < chunkCount(size); number += 1) {
    const start = number * FILE_CHUNK_BYTES;
    const { files } = deps.replica;
    let hash = staged[number];
    if (hash === undefined || !files.hasChunk(hash)) {
      const bytes = image.read(number);
      hash = hashOf(bytes);
      const isNew = !files.hasChunk(hash);
      if (isNew && patchChunk(deps, read, number, bytes, edits)) hash = undefined;
      else if (isNew) {
        if (!hasSpace && !(logged && belongsToDatabase(at.file)))
          checkSpace(deps, size - Math.max(start, logged?.size ?? 0));
        hasSpace = true;
        spool.addChunk(hash, bytes);
      }
      if (number > first) {
        deps.progress.transfer = { path: nameOf(at), doneBytes: start, totalBytes: size };
        await pause();
      }
    }
    const loggedHash = logged && deps.replica.files.hashAt(logged, number);
    if (hash !== undefined && hash !== loggedHash) edits.chunks.set(number, hash);
  }
  const inode = image.stats.ino;
  const followed = wal && !image.hasRestarted ? { inode, wal } : undefined;
  const appended = appender && tail ? { inode, appender: { link: appender, tail } } : undefined;
  return { content, edits, cursor: followed ?? appended };
}

/**
 * A chunk is sent whole if most of it has changed. So is one that an append has completed, which keeps
 * the rename of a log free.
 * @returns whether its changed blocks were added to the edits
 */
function patchChunk(
  { replica }: MemberDeps,
  { image, logged, spool }: FileRead,
  number: number,
  bytes: Buffer,
  { writes }: Edits,
): boolean {
  const start = number * FILE_CHUNK_BYTES;
  if (logged === undefined || start >= logged.size) return false;
  const old = replica.files.readChunk(logged, number);
  if (old.length > bytes.length || (old.length < bytes.length && bytes.length === FILE_CHUNK_BYTES))
    return false;
  const unit = Math.min(image.cursor?.generation.pageSize ?? Infinity, FILE_BLOCK_BYTES);
  const changed: number[] = [];
  let changedBytes = 0;
  for (let at = 0; at < bytes.length; at += unit) {
    const ranges = rangesOf(old.subarray(at, at + unit), bytes.subarray(at, at + unit));
    if (ranges.length > 0) changed.push(at);
    for (const [from, to] of ranges) changedBytes += to - from;
    if (changedBytes > bytes.length / 2) return false;
  }
  for (const at of changed)
    writes.set(start + at, spool.put(Buffer.from(bytes.subarray(at, at + unit))));
  return true;
}
