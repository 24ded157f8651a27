/** Turns what a cut has read of a file into changes against its logged version. */

import { chunkCount, sumOf } from "../../../sqlite/format/file-digest.ts";
import {
  chunkAt,
  FILE_BLOCK_BYTES,
  FILE_CHUNK_BYTES,
  type FileContent,
  type FilePatch,
} from "../../../sqlite/format/files.ts";
import { FILE_LIMITS } from "../../limits.ts";
import type { ReplicaAccess } from "../shared/replica-access.ts";
import type { Spool, Spooled } from "./spool.ts";

/** A range costs about this much in an entry, so a shorter gap is sent too. */
const GAP_BYTES = 16;
const KNOWN_MAX = { files: 4, blocks: 1_024 };

/** How a file differs from its logged version. */
export interface Edits {
  readonly chunks: Map<number, string>;
  /** By their offset, and on top of the chunks. Each lies within one block. */
  readonly writes: Map<number, Spooled>;
}

/** Where `after` differs from `before`, or goes beyond it. */
export function rangesOf(before: Buffer, after: Buffer): [start: number, end: number][] {
  const ranges: [number, number][] = [];
  if (after.equals(before)) return ranges;
  const common = Math.min(before.length, after.length);
  const old = new DataView(before.buffer, before.byteOffset, common);
  const now = new DataView(after.buffer, after.byteOffset, common);
  let last: [number, number] | undefined;
  for (let at = 0; at < after.length; at += 1) {
    while (at + 4 < common && old.getInt32(at, true) === now.getInt32(at, true)) at += 4;
    if (at < common && before[at] === after[at]) continue;
    if (last === undefined || at - last[1] > GAP_BYTES) {
      last = [at, at];
      ranges.push(last);
    }
    last[1] = at + 1;
  }
  return ranges;
}

/** @returns undefined if the content must be, or is better, sent as a patch */
export function wholeOf(
  content: FileContent,
  { chunks, writes }: Edits,
  before: FileContent | undefined,
): FileContent | undefined {
  const count = chunkCount(content.size);
  const isUntouched = chunks.size === 0 && before?.size === content.size;
  const keepsChunks = before?.digest === undefined && isUntouched;
  if (writes.size > 0 || (chunks.size < count && !keepsChunks)) return undefined;
  const hashAt = (_: unknown, at: number): string | undefined =>
    chunks.get(at) ?? (before && chunkAt(before, at));
  return { ...content, data: Array.from({ length: count }, hashAt).join("") };
}

/** The blocks of the last patches, by the digest of their file. A busy database changes the same ones again. */
export type KnownBlocks = Map<
  string,
  Map<number, { readonly bytes: Buffer; readonly sum: bigint }>
>;

export interface PatchDeps {
  readonly knownBlocks: KnownBlocks;
  readonly replica: ReplicaAccess;
  readonly spool: Spool;
}

/** As much of a patch as fits an entry. Only the digest of the last one is that of the file. */
export interface PatchPart {
  readonly patch: FilePatch;
  readonly bytes: readonly Buffer[];
  readonly digest: string;
}

export function* partsOf(
  deps: PatchDeps,
  { size }: FileContent,
  { chunks, writes }: Edits,
  before: FileContent | undefined,
): Iterable<PatchPart> {
  const { replica, spool, knownBlocks } = deps;
  const keepsChunks = chunks.size === 0 && size >= (before?.size ?? 0);
  const kept = keepsChunks ? knownBlocks.get(before?.digest ?? "") : undefined;
  const known = kept ?? new Map<number, { readonly bytes: Buffer; readonly sum: bigint }>();
  knownBlocks.delete(before?.digest ?? "");
  const byBlock = new Map<number, [start: number, bytes: Spooled][]>();
  for (const [offset, bytes] of writes) {
    const block = Math.floor(offset / FILE_BLOCK_BYTES);
    byBlock.set(block, [...(byBlock.get(block) ?? []), [offset % FILE_BLOCK_BYTES, bytes]]);
  }
  let sum = sumWithChunks(deps, size, chunks, before);
  let part = { chunks: [...chunks], ranges: [] as [number, number][], bytes: [] as Buffer[] };
  let partBytes = 0;
  const finish = (): PatchPart => {
    const { bytes, ...patch } = part;
    [part, partBytes] = [{ chunks: [], ranges: [], bytes: [] }, 0];
    return { patch, bytes, digest: sum.toString(16) };
  };
  for (const [block, written] of byBlock) {
    if (partBytes >= FILE_LIMITS.entryBytesMax) yield finish();
    const offset = block * FILE_BLOCK_BYTES;
    const hash = chunks.get(Math.floor(offset / FILE_CHUNK_BYTES));
    const start = offset % FILE_CHUNK_BYTES;
    const cached = known.get(block);
    const old =
      hash === undefined
        ? (cached?.bytes ?? (before && replica.files.readBlock(before, block)) ?? Buffer.alloc(0))
        : chunkOf(deps, hash).subarray(start, start + FILE_BLOCK_BYTES);
    const now = Buffer.concat([old], Math.min(size - offset, FILE_BLOCK_BYTES));
    for (const [at, bytes] of written) spool.get(bytes).copy(now, at);
    const ranges = rangesOf(old, now);
    if (ranges.length === 0) continue;
    const next = { bytes: now, sum: sumOf(now, offset) };
    sum ^= (cached?.sum ?? sumOf(old, offset)) ^ next.sum;
    if (cached === undefined && known.size >= KNOWN_MAX.blocks) known.clear();
    known.set(block, next);
    for (const [from, to] of ranges) {
      part.ranges.push([offset + from, to - from]);
      part.bytes.push(now.subarray(from, to));
      partBytes += to - from + GAP_BYTES;
    }
  }
  const [oldest = ""] = knownBlocks.keys();
  if (knownBlocks.size === KNOWN_MAX.files) knownBlocks.delete(oldest);
  knownBlocks.set(sum.toString(16), known);
  yield finish();
}

function chunkOf({ replica, spool }: PatchDeps, hash: string): Buffer {
  const spooled = spool.chunks.get(hash);
  // The log refuses the cut if it has dropped the chunk.
  return spooled ? spool.get(spooled) : (replica.files.chunk(hash) ?? Buffer.alloc(0));
}

/** The digest before the writes. A whole version has none, so its first patch reads it once. */
function sumWithChunks(
  deps: PatchDeps,
  size: number,
  chunks: Edits["chunks"],
  before: FileContent | undefined,
): bigint {
  let sum = BigInt(`0x${before?.digest ?? 0}`);
  for (let number = 0; before && number < chunkCount(before.size); number += 1) {
    const isKept = number < chunkCount(size) && !chunks.has(number);
    if (isKept === (before.digest === undefined))
      sum ^= sumOf(deps.replica.files.readChunk(before, number), number * FILE_CHUNK_BYTES);
  }
  for (const [number, hash] of chunks) sum ^= sumOf(chunkOf(deps, hash), number * FILE_CHUNK_BYTES);
  return sum;
}
