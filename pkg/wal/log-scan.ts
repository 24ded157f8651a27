import { join } from "node:path";
import type { LogIndex } from "../base/index.ts";
import { sh } from "../base/shell.ts";
import { type HardState, LogError } from "../replication/ports/index.ts";
import type { File, FileSystem } from "../runtime/index.ts";
import {
  decodeHardState,
  entryKind,
  FORMAT_VERSION,
  HEADER_BYTES,
  isKnownType,
  parseSegmentName,
  RECORD_TYPES,
  type RecordView,
  type SegmentHeader,
} from "./format.ts";
import { LOG_LIMITS } from "./limits.ts";
import { LogMap } from "./log-map.ts";
import { findDurabilityProof, readHeader, ScanBuffer, scanRecords } from "./segment-scan.ts";

export interface Segment {
  readonly sequence: number;
  readonly name: string;
  readonly path: string;
  sizeBytes: number;
  /**
   * Bytes at the start of this segment that are known to have been synced. Each record stores how
   * much of the segment was synced when it was written; this is the highest such value.
   */
  provenBytes: number;
}

export interface Identity {
  readonly clusterId: string;
  readonly group: number;
}

/** The result of scanning all segments, up to the first `problem`. */
export interface LogScan {
  readonly map: LogMap;
  hardState: HardState;
  readonly segments: Segment[];
  /** Obsolete segment files, written before the log was last reset to a new starting position. */
  readonly superseded: Segment[];
  /** Whether the log ends with a clean-shutdown record. */
  sealed: boolean;
  problem?: Problem | undefined;
  /** Problems after the first one. Collected only by an exhaustive scan. */
  readonly laterProblems: Problem[];
}

export interface Problem {
  /** Index of the affected segment in `LogScan.segments`. */
  readonly at: number;
  /** Offset of the first invalid byte; 0 if the header is invalid. */
  readonly offset: number;
  readonly reason: string;
  /**
   * Evidence that the invalid bytes had been synced, which makes them corruption. Undefined for a
   * torn tail.
   */
  readonly proof?: string | undefined;
}

export const NO_HARD_STATE: HardState = {
  term: 0 as HardState["term"],
  votedFor: null,
  commit: 0 as LogIndex,
  epoch: 0,
};

export function listSegments(fileSystem: FileSystem, directory: string): Segment[] {
  const found: Segment[] = [];
  for (const name of fileSystem.list(directory)) {
    const parsed = parseSegmentName(name);
    if (parsed === undefined) continue;
    found.push({
      sequence: parsed.sequence,
      name,
      path: join(directory, name),
      sizeBytes: 0,
      provenBytes: 0,
    });
  }
  return found.sort((a, b) => a.sequence - b.sequence);
}

export function corruptLogError(segment: string, offset: number, reason: string): LogError {
  const hint = `run nornicctl doctor for a recovery plan; as a last resort: ${sh`nornicctl wal verify --cut ${segment}:${offset}`} (entries from there on are lost)`;
  return new LogError(
    "LOG_DAMAGED",
    `the log is corrupt in segment ${segment} at byte ${offset}: ${reason}`,
    { segment, offset, hint },
  );
}

/** @throws LogError `LOG_DAMAGED` if the scan ended at corruption rather than at a torn tail */
export function assertNotCorrupt({ problem, segments }: LogScan): void {
  if (problem?.proof === undefined) return;
  const { name } = segments[problem.at] as Segment;
  throw corruptLogError(name, problem.offset, `${problem.reason}; ${problem.proof}`);
}

/** Called before a segment's records are read. `header` is undefined if it is invalid. */
type OnSegment = (segment: Segment, header: SegmentHeader | undefined) => void;

/**
 * Reads all records in order up to the first invalid one, and classifies that as either a torn tail
 * of unacknowledged writes or corruption. Read-only.
 * @param exhaustive - continue after the first problem and collect the others
 */
export function scanLog(
  fileSystem: FileSystem,
  segments: readonly Segment[],
  identity: Identity | undefined,
  onSegment: OnSegment = () => {},
  exhaustive = false,
): LogScan {
  const files = segments.map((segment) => fileSystem.open(segment.path, "read"));
  try {
    segments.forEach((segment, i) => {
      segment.sizeBytes = (files[i] as File).sizeBytes();
    });
    return new LogScanner(segments, files, identity, onSegment).run(exhaustive);
  } finally {
    for (const file of files) file.close();
  }
}

const BAD_HEADER = "the segment header is invalid";
const BAD_RECORD = "the record is invalid";

class LogScanner {
  readonly #buffer: ScanBuffer;
  readonly #files: readonly File[];
  readonly #headers: readonly (SegmentHeader | undefined)[];
  readonly #result: LogScan;
  readonly #onSegment: OnSegment;

  constructor(
    all: readonly Segment[],
    files: readonly File[],
    identity: Identity | undefined,
    onSegment: OnSegment,
  ) {
    const headers = files.map((file, i) => {
      const header = readHeader(file);
      if (header !== undefined) refuseForeign((all[i] as Segment).name, header, identity);
      return header?.sequence === all[i]?.sequence ? header : undefined;
    });
    const start = Math.max(
      0,
      headers.findLastIndex((header) => header?.reset === true),
    );
    this.#headers = headers.slice(start);
    this.#files = files.slice(start);
    this.#onSegment = onSegment;
    const largestBytes = files.reduce((most, file) => Math.max(most, file.sizeBytes()), 1);
    this.#buffer = new ScanBuffer(Math.min(LOG_LIMITS.scanBytes, largestBytes));
    this.#result = {
      map: new LogMap(),
      hardState: NO_HARD_STATE,
      segments: all.slice(start),
      superseded: all.slice(0, start),
      sealed: false,
      laterProblems: [],
    };
  }

  run(exhaustive: boolean): LogScan {
    const scan = this.#result;
    for (let at = 0; at < scan.segments.length; at += 1) {
      this.#onSegment(scan.segments[at] as Segment, this.#headers[at]);
      const found = this.#checkHead(at) ?? this.#scanSegment(at);
      if (found === undefined) continue;
      scan.problem = { at, ...found, proof: this.#findProof(at, found.offset) };
      if (exhaustive) this.#findLaterProblems(at, found.offset);
      break;
    }
    return scan;
  }

  /**
   * Collects the problems that follow the first one. Past invalid bytes only checksums can be
   * verified, not the order of entries.
   */
  #findLaterProblems(first: number, offset: number): void {
    const { segments } = this.#result;
    for (let at = first; at < segments.length; at += 1) {
      const segment = segments[at] as Segment;
      let from = offset;
      if (at > first) {
        this.#onSegment(segment, this.#headers[at]);
        if (this.#headers[at] === undefined) this.#addLaterProblem(at, 0, BAD_HEADER);
        from = this.#scanFrom(at, HEADER_BYTES);
        if (from < segment.sizeBytes) this.#addLaterProblem(at, from);
      }
      while (from < segment.sizeBytes) {
        const intact = findDurabilityProof(this.#files[at] as File, this.#buffer, from + 1, 0);
        if (intact === undefined) break;
        from = this.#scanFrom(at, intact);
        if (from < segment.sizeBytes) this.#addLaterProblem(at, from);
      }
    }
  }

  #scanFrom(at: number, offset: number): number {
    return scanRecords(this.#files[at] as File, this.#buffer, offset, () => true);
  }

  #addLaterProblem(at: number, offset: number, reason = BAD_RECORD): void {
    this.#result.laterProblems.push({ at, offset, reason, proof: this.#findProof(at, offset) });
  }

  #checkHead(at: number): { offset: number; reason: string } | undefined {
    const { map, segments } = this.#result;
    const header = this.#headers[at];
    if (header === undefined) return { offset: 0, reason: BAD_HEADER };
    if (at === 0) {
      map.reset(header.base);
      return undefined;
    }
    const before = segments[at - 1] as Segment;
    const expected = before.sequence + 1;
    if (header.sequence !== expected) {
      return { offset: 0, reason: `the preceding segment, number ${expected}, is missing` };
    }
    if (header.previousBytes !== before.sizeBytes) {
      const had = `${before.sizeBytes} instead of ${header.previousBytes} bytes`;
      return { offset: 0, reason: `the preceding segment ${before.name} has ${had}` };
    }
    if (header.base.index !== map.lastIndex || header.base.term !== map.lastTerm) {
      return {
        offset: 0,
        reason: "the segment does not follow the last entry of the preceding one",
      };
    }
    return undefined;
  }

  #scanSegment(at: number): { offset: number; reason: string } | undefined {
    const scan = this.#result;
    const segment = scan.segments[at] as Segment;
    let reason = BAD_RECORD;
    const end = scanRecords(this.#files[at] as File, this.#buffer, HEADER_BYTES, (record) => {
      const violation = this.#replayRecord(segment, record);
      if (violation !== undefined) reason = violation;
      return violation === undefined;
    });
    if (end !== segment.sizeBytes) return { offset: end, reason };
    if (end === HEADER_BYTES)
      return { offset: end, reason: "the segment does not begin with a hard state" };
    return undefined;
  }

  /**
   * Replays a record with a valid checksum.
   * @returns a description of the log invariant that the record violates, if any
   */
  #replayRecord(segment: Segment, record: RecordView): string | undefined {
    const scan = this.#result;
    const { type, index, term } = record;
    const { map } = scan;
    if (!isKnownType(type)) {
      throw new LogError(
        "LOG_FOREIGN",
        `record type ${type} in segment ${segment.name} at byte ${record.offset} is of a newer version of this program; start that version`,
        { segment: segment.name, offset: record.offset },
      );
    }
    const isState = type === RECORD_TYPES.hardState || type === RECORD_TYPES.seal;
    if (record.offset === HEADER_BYTES && !isState)
      return "the segment does not begin with a hard state";
    const kind = entryKind(type);
    if (kind !== undefined) {
      if (index !== map.lastIndex + 1) return `entry ${index} follows entry ${map.lastIndex}`;
      if (term < map.lastTerm) return `the term decreases to ${term} at entry ${index}`;
      map.add(segment.sequence, index, term, record.offset);
      if (kind === "config") map.markConfig();
    } else if (type === RECORD_TYPES.truncate) {
      if (index > map.lastIndex)
        return `a truncation at ${index} is beyond the last entry, ${map.lastIndex}`;
      map.truncate(index, term);
    } else {
      scan.hardState = decodeHardState(record);
    }
    scan.sealed = type === RECORD_TYPES.seal;
    segment.provenBytes = Math.max(segment.provenBytes, record.durableBytes);
    return undefined;
  }

  /**
   * Looks for a later record or segment whose contents show that the invalid bytes had already been
   * synced.
   * @returns a description of that evidence; undefined if there is none, so the bytes are a torn
   * tail
   */
  #findProof(at: number, offset: number): string | undefined {
    const { segments } = this.#result;
    if (at === 0 && offset <= HEADER_BYTES)
      return "the head of the first segment is always durable";
    const own = findDurabilityProof(this.#files[at] as File, this.#buffer, offset, offset + 1);
    if (own !== undefined) {
      return `the record at byte ${own} shows that these bytes had been synced`;
    }
    for (let later = at + 1; later < segments.length; later += 1) {
      const { name } = segments[later] as Segment;
      if (later >= at + 2 && this.#headers[later] !== undefined) {
        return `segment ${name} was created after this one had been synced`;
      }
      const found = findDurabilityProof(this.#files[later] as File, this.#buffer, 0, HEADER_BYTES);
      if (found !== undefined) {
        return `the record at byte ${found} of segment ${name} shows that this segment had been synced`;
      }
    }
    return undefined;
  }
}

function refuseForeign(name: string, header: SegmentHeader, identity: Identity | undefined): void {
  const foreign = (problem: string) =>
    new LogError("LOG_FOREIGN", `segment ${name} ${problem}`, { segment: name });
  if (header.version > FORMAT_VERSION) {
    throw foreign(
      `has format version ${header.version}, this program supports ${FORMAT_VERSION}; start the newer version`,
    );
  }
  if (identity === undefined) return;
  if (header.clusterId !== identity.clusterId) {
    throw foreign(
      `belongs to cluster "${header.clusterId}", this node to cluster "${identity.clusterId}"; check the data directory and the cluster id`,
    );
  }
  if (header.group !== identity.group) {
    throw foreign(`belongs to group ${header.group}, not to group ${identity.group}`);
  }
}
