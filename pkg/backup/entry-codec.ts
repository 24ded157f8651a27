/**
 * The body of a segment: for each entry a u8 kind, a big-endian u32 length and the payload. The
 * segment's name gives the indexes and the term.
 */

import { createHash } from "node:crypto";
import { asBuffer } from "../base/bytes.ts";
import { type JsonObject, toLogIndex, toTerm } from "../base/index.ts";
import { type AcknowledgedEntry, UNKNOWN_OUTCOME } from "../replication/outcomes/outcome-files.ts";
import {
  type Digest,
  decodeLevel,
  type Entry,
  type EntryKind,
} from "../replication/ports/index.ts";
import { BACKUP_LIMITS } from "./limits.ts";
import type { Range } from "./names.ts";

/** By their code. */
const KINDS: readonly EntryKind[] = ["command", "noop", "config", "marker", "level"];
const HEADER_BYTES = 5;
/** The metadata is one frame, in which an outcome takes less than 6 bytes. */
const OUTCOMES_MAX = BACKUP_LIMITS.frameBytesMax / 6;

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
  const bytes = asBuffer(packed);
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

/**
 * Encodes one big-endian i32 per entry, in base64.
 * @returns undefined if no outcome is known, or they would not fit in an object's metadata
 */
export function encodeOutcomes(outcomes: readonly (number | undefined)[]): string | undefined {
  if (!outcomes.some(Boolean) || outcomes.length > OUTCOMES_MAX) return undefined;
  const bytes = Buffer.alloc(4 * outcomes.length);
  for (const [at, outcome] of outcomes.entries())
    bytes.writeInt32BE(outcome ?? UNKNOWN_OUTCOME, 4 * at);
  return bytes.toString("base64");
}

/** Without `encoded`, every outcome is unknown. */
export function withOutcomes(entries: readonly Entry[], encoded = ""): AcknowledgedEntry[] {
  const bytes = Buffer.from(encoded, "base64");
  return entries.map((entry, at) => ({
    ...entry,
    outcome: 4 * at < bytes.length ? bytes.readInt32BE(4 * at) : UNKNOWN_OUTCOME,
  }));
}

export function segmentMetadata(
  digest: string | undefined,
  known: readonly (number | undefined)[],
): JsonObject {
  const outcomes = encodeOutcomes(known);
  return { ...(digest !== undefined && { digest }), ...(outcomes !== undefined && { outcomes }) };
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
