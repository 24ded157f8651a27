import { allocateBytes } from "../base/bytes.js";
import type { LogIndex, Term } from "../base/index.js";
import type { Entry, EntryKind } from "../replication/ports/index.js";

const KINDS: readonly EntryKind[] = ["command", "noop", "config", "marker", "level"];
const HEADER_FIELDS = 3;

/** Consecutive entries with all payloads in one buffer, which is transferred between threads. */
export interface PackedEntries {
  readonly firstIndex: number;
  /**
   * Term, kind and end offset in `bytes` of each entry. A plain array is cheaper to send than typed
   * arrays, each of which needs an allocation outside the heap.
   */
  readonly headers: readonly number[];
  readonly bytes: Uint8Array;
}

export function packEntries(entries: readonly Entry[]): PackedEntries {
  const headers: number[] = [];
  let size = 0;
  for (const { payload } of entries) size += payload.length;
  const bytes = allocateBytes(size);
  let end = 0;
  for (const { term, kind, payload } of entries) {
    bytes.set(payload, end);
    end += payload.length;
    headers.push(term, KINDS.indexOf(kind), end);
  }
  return { firstIndex: entries[0]?.index ?? 0, headers, bytes };
}

export function unpackEntries({ firstIndex, headers, bytes }: PackedEntries): Entry[] {
  const entries: Entry[] = [];
  let start = 0;
  for (let at = 0; at < headers.length; at += HEADER_FIELDS) {
    const end = headers[at + 2] as number;
    entries.push({
      index: (firstIndex + entries.length) as LogIndex,
      term: headers[at] as Term,
      kind: KINDS[headers[at + 1] as number] as EntryKind,
      payload: bytes.subarray(start, end),
    });
    start = end;
  }
  return entries;
}
