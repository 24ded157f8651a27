import type { Entry, LogStore } from "../replication/ports/index.ts";
import { EntryReader, type ReadBatch } from "./entry-reader.ts";
import type { LogLocation } from "./inspect.ts";
import { LOG_LIMITS } from "./limits.ts";
import { assertNotCorrupt, type LogScan, listSegments, type Segment, scanLog } from "./log-scan.ts";

/** A read-only view of a log, in the state that recovery would produce. */
export interface LogView
  extends Pick<LogStore, "base" | "last" | "hardState" | "outline" | "read"> {
  /** The entries after `index` that the log still holds, in batches of bounded size. */
  batchesAfter(index: number): Iterable<readonly Entry[]>;
}

/**
 * Reads a log without locking, recovering or modifying it. A missing log reads as empty.
 * @param clusterId - if omitted, the log of any cluster is accepted
 * @throws LogError `LOG_DAMAGED` | `LOG_FOREIGN`, as opening the log would
 */
export function readLog({ directory, fileSystem }: LogLocation, clusterId?: string): LogView {
  const segments = fileSystem.exists(directory) ? listSegments(fileSystem, directory) : [];
  const identity = clusterId === undefined ? undefined : { clusterId, group: 0 };
  const scan = scanLog(fileSystem, segments, identity);
  assertNotCorrupt(scan);
  return viewOf({ directory, fileSystem }, scan);
}

export function viewOf(
  { directory, fileSystem }: LogLocation,
  { map, hardState, segments }: Pick<LogScan, "map" | "hardState" | "segments">,
): LogView {
  const nameOf = (sequence: number) =>
    (segments.find((segment) => segment.sequence === sequence) as Segment).name;
  function* batches(from: number, to: number, bytesMax: number): Iterable<Entry[]> {
    const reader = new EntryReader(fileSystem, directory, nameOf);
    try {
      for (let next = Math.max(from, map.base.index + 1); next <= to;) {
        const batch: ReadBatch = { entries: [], bytesLeft: bytesMax };
        reader.readInto(map, next, to, batch);
        next += batch.entries.length;
        yield batch.entries;
      }
    } finally {
      reader.reset();
    }
  }
  return {
    base: map.base,
    last: map.last,
    hardState,
    outline: () => map.outline(),
    read: (from, to, bytesMax) => {
      const [first = []] = batches(from, Math.min(to, map.lastIndex), bytesMax);
      return first;
    },
    batchesAfter: (index) => batches(index + 1, map.lastIndex, LOG_LIMITS.scanBytes),
  };
}
