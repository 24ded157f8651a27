/**
 * The body of `pending-restore.log`. Each segment is two big-endian u32 lengths, a JSON header and
 * the packed entries.
 */

import {
  encodeOutcomes,
  packEntries,
  unpackEntries,
  withOutcomes,
} from "../../backup/entry-codec.ts";
import type { SegmentContent } from "../../backup/repository.ts";
import { ByteReader } from "../../base/byte-reader.ts";
import { StateMachineError } from "../../replication/ports/state-machine.ts";

export const PENDING_LOG_FORMAT = "pending-log-1";

/** @param segment - at least one entry, all of one term */
export function encodeSegment({ entries, digest }: SegmentContent): Uint8Array {
  const { index: first, term } = entries[0]!;
  const outcomes = encodeOutcomes(entries.map(({ outcome }) => outcome));
  const header = Buffer.from(
    JSON.stringify({ first, index: first + entries.length - 1, term, digest, outcomes }),
  );
  const packed = packEntries(entries);
  const lengths = Buffer.alloc(8);
  lengths.writeUInt32BE(header.length, 0);
  lengths.writeUInt32BE(packed.length, 4);
  return Buffer.concat([lengths, header, packed]);
}

/** Reads the segments that hold the entries after `after`, up to `upTo`. */
export async function* decodeSegments(
  body: AsyncIterable<Uint8Array>,
  after: number,
  upTo: number,
): AsyncGenerator<SegmentContent> {
  const invalid = (what: string) =>
    new StateMachineError("SNAPSHOT_INVALID", `the staged files lack ${what}`);
  const reader = new ByteReader(body, invalid);
  for (let last = after; last < upTo;) {
    const what = `entry ${last + 1}`;
    const lengths = await reader.take(8, what);
    const header = JSON.parse((await reader.take(lengths.readUInt32BE(0), what)).toString());
    const entries = unpackEntries(await reader.take(lengths.readUInt32BE(4), what), header);
    if (entries === undefined || header.first !== last + 1) throw invalid(what);
    last = header.index;
    yield { entries: withOutcomes(entries, header.outcomes), digest: header.digest };
  }
}
