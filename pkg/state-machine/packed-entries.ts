import { allocateBytes } from "../base/bytes.ts";
import type { LogIndex, Term } from "../base/index.ts";
import type { Entry, EntryKind } from "../replication/ports/index.ts";

/** Consecutive entries with all payloads in one buffer, which is transferred between threads. */
export interface PackedEntries {
  readonly firstIndex: number;
  /**
   * The size of each payload, preceded by the kind and the term wherever either changes. A plain
   * array is cheaper to send than typed arrays, each of which needs an allocation outside the heap.
   */
  readonly headers: readonly (number | EntryKind)[];
  readonly bytes: Uint8Array;
}

export function packEntries(entries: readonly Entry[]): PackedEntries {
  const headers: (number | EntryKind)[] = [];
  let size = 0;
  for (const { payload } of entries) size += payload.length;
  const bytes = allocateBytes(size);
  let end = 0;
  let previous: Entry | undefined;
  for (const entry of entries) {
    const { term, kind, payload } = entry;
    if (term !== previous?.term || kind !== previous.kind) headers.push(kind, term);
    headers.push(payload.length);
    bytes.set(payload, end);
    end += payload.length;
    previous = entry;
  }
  return { firstIndex: entries[0]?.index ?? 0, headers, bytes };
}

export function unpackEntries({ firstIndex, headers, bytes }: PackedEntries): Entry[] {
  const entries: Entry[] = [];
  const { buffer } = bytes;
  let start = bytes.byteOffset;
  for (let at = 0; at < headers.length;) {
    // A cloned string is compared character by character, and a constant by its address.
    const kind = headers[at] === "command" ? "command" : (headers[at] as EntryKind);
    const term = headers[at + 1] as Term;
    for (at += 2; at < headers.length && typeof headers[at] === "number"; at += 1) {
      const payload = new Uint8Array(buffer, start, headers[at] as number);
      entries.push({ index: (firstIndex + entries.length) as LogIndex, term, kind, payload });
      start += payload.length;
    }
  }
  return entries;
}
