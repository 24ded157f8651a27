import { toLogIndex, toTerm } from "../base/index.ts";
import {
  decodeHardState,
  entryKind,
  HEADER_BYTES,
  RECORD_TYPES,
  type RecordView,
} from "./format.ts";
import type { LogLocation } from "./inspect.ts";
import { LOG_LIMITS } from "./limits.ts";
import { LogMap } from "./log-map.ts";
import { listSegments, type Segment, scanLog } from "./log-scan.ts";
import { type LogView, viewOf } from "./read-log.ts";
import { findDurabilityProof, ScanBuffer, scanRecords } from "./segment-scan.ts";

export interface LogFragments {
  readonly state: "valid" | "corrupt" | "missing";
  /**
   * The runs of consecutive valid entries, oldest first; a valid log is one run. After a corrupt
   * record the term of `base` is unknown, and given as 0.
   */
  readonly fragments: readonly LogView[];
  /** False if entries may have followed the last fragment. */
  readonly isEndKnown: boolean;
}

/**
 * Reads what is left of a log, including the entries after corrupt records. Changes nothing.
 * @throws LogError `LOG_FOREIGN` for a newer format
 */
export function readFragments(location: LogLocation): LogFragments {
  const { fileSystem, directory } = location;
  const all = fileSystem.exists(directory) ? listSegments(fileSystem, directory) : [];
  if (all.length === 0) return { state: "missing", fragments: [], isEndKnown: false };
  const scan = scanLog(fileSystem, all, undefined);
  const { problem, segments } = scan;
  if (problem?.proof === undefined)
    return { state: "valid", fragments: [viewOf(location, scan)], isEndKnown: true };
  const runs = new EntryRuns(scan.map);
  let { hardState } = scan;
  for (const [at, segment] of segments.slice(problem.at).entries()) {
    const from = Math.max(HEADER_BYTES, at === 0 ? problem.offset : 0);
    visitRecords(location, segment, from, (record) => {
      if (record === undefined) runs.interrupt();
      else if (record.type === RECORD_TYPES.truncate) runs.truncate(record.index);
      else if (entryKind(record.type) !== undefined) runs.add(segment, record);
      else if (record.type === RECORD_TYPES.hardState || record.type === RECORD_TYPES.seal)
        hardState = decodeHardState(record);
    });
  }
  if (runs.isContradictory) {
    const prefix = viewOf(location, scanLog(fileSystem, all, undefined));
    return { state: "corrupt", fragments: [prefix], isEndKnown: false };
  }
  const fragments = runs.maps.map((map) => viewOf(location, { map, hardState, segments }));
  return { state: "corrupt", fragments, isEndKnown: runs.isOpen };
}

/** @param visit - receives undefined for each range of invalid bytes */
function visitRecords(
  { fileSystem }: LogLocation,
  segment: Segment,
  from: number,
  visit: (record: RecordView | undefined) => void,
): void {
  const buffer = new ScanBuffer(Math.min(LOG_LIMITS.scanBytes, segment.sizeBytes));
  const file = fileSystem.open(segment.path, "read");
  try {
    for (let offset: number | undefined = from; offset !== undefined;) {
      const end = scanRecords(file, buffer, offset, (record) => {
        visit(record);
        return true;
      });
      if (end === segment.sizeBytes) return;
      visit(undefined);
      offset = findDurabilityProof(file, buffer, end + 1, 0);
    }
  } finally {
    file.close();
  }
}

class EntryRuns {
  maps: LogMap[];
  /** Whether only valid records have followed the last entry. */
  isOpen = false;
  /** The records cannot all be this log's: a corrupt entry's payload may contain another log. */
  isContradictory = false;

  constructor(prefix: LogMap) {
    this.maps = [prefix];
  }

  interrupt(): void {
    this.isOpen = false;
  }

  truncate(from: number): void {
    this.maps = this.maps.filter(({ base }) => base.index + 1 < from);
    const map = this.maps.at(-1);
    if (map !== undefined && from <= map.lastIndex) map.truncate(from, map.termAt(from - 1) ?? 0);
    else this.interrupt();
  }

  add({ sequence }: Segment, { type, index, term, offset }: RecordView): void {
    // An index repeats if the record that truncated it is among the corrupt ones.
    const last = this.maps.at(-1)?.last;
    if (last !== undefined && index <= last.index) {
      this.isContradictory ||= term <= last.term;
      this.truncate(index);
    }
    let map = this.maps.at(-1);
    if (!this.isOpen || map?.lastIndex !== index - 1) {
      map = new LogMap();
      map.reset({ index: toLogIndex(index - 1), term: toTerm(0) });
      this.maps.push(map);
    }
    map.add(sequence, index, term, offset);
    if (entryKind(type) === "config") map.markConfig();
    this.isOpen = true;
  }
}
