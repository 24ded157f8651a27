/**
 * The body of a segment: for each entry a u8 kind, a big-endian u32 length and the payload. The
 * segment's name gives the indexes and the term.
 */

import { createHash } from "node:crypto";
import { toLogIndex, toTerm } from "../base/index.js";
import {
  type Digest,
  decodeLevel,
  type Entry,
  type EntryKind,
} from "../replication/ports/index.js";
import type { Range } from "./names.js";

/** By their code. */
const KINDS: readonly EntryKind[] = ["command", "noop", "config", "marker", "level"];
const HEADER_BYTES = 5;

export function packEntries(entries: readonly Entry[]): Uint8Array {
  let size = 0;
  for (const { payload } of entries) size += HEADER_BYTES + payload.length;
  const bytes = Buffer.allocUnsafeSlow(size);
  let at = 0;
  for (const { kind, payload } of entries) {
    bytes[at] = KINDS.indexOf(kind);
    bytes.writeUInt32BE(payload.length, at + 1);
    bytes.set(payload, at + HEADER_BYTES);
    at += HEADER_BYTES + payload.length;
  }
  return bytes;
}

/** @returns undefined if the bytes are not exactly the entries of the range */
export function unpackEntries(
  packed: Uint8Array,
  range: Pick<Range, "first" | "index" | "term">,
): Entry[] | undefined {
  const bytes = Buffer.from(packed.buffer, packed.byteOffset, packed.byteLength);
  const term = toTerm(range.term);
  const entries: Entry[] = [];
  let at = 0;
  while (at + HEADER_BYTES <= bytes.length) {
    const kind = KINDS[bytes[at] as number];
    if (kind === undefined) return undefined;
    const start = at + HEADER_BYTES;
    at = start + bytes.readUInt32BE(at + 1);
    const index = toLogIndex(range.first + entries.length);
    entries.push({ index, term, kind, payload: bytes.subarray(start, at) });
  }
  const isExact = at === bytes.length && entries.length === range.index - range.first + 1;
  return isExact ? entries : undefined;
}

/** A short hash of the checksums of all data, which a replay must reproduce. */
export function digestHash({ shards, resultsShard }: Digest): string {
  // A release may change a result without changing the data.
  const data = shards.filter((_, shard) => shard !== resultsShard);
  return createHash("sha256").update(data.join()).digest("hex").slice(0, 32);
}

/** The command that an entry carries, if any. */
export function commandOf({ kind, payload }: Entry): Uint8Array | undefined {
  if (kind === "level") return decodeLevel(payload)?.command;
  return kind === "command" ? payload : undefined;
}
