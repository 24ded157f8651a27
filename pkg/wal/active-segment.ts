import { join } from "node:path";
import { isNoSpace, type Position } from "../base/index.ts";
import type { HardState } from "../replication/ports/index.ts";
import { replaceFile } from "../runtime/files.ts";
import type { File, FileSystem } from "../runtime/index.ts";
import { toLogError } from "./errors.ts";
import {
  encodeHardState,
  encodeHeader,
  FORMAT_VERSION,
  HEADER_BYTES,
  RECORD_TYPES,
  segmentName,
} from "./format.ts";
import type { LogMap } from "./log-map.ts";
import type { Identity, Segment } from "./log-scan.ts";
import { RecordBatch } from "./record-batch.ts";

/** The segment that receives appends. */
export interface ActiveSegment {
  readonly sequence: number;
  readonly name: string;
  readonly path: string;
  readonly file: File;
  /** End offset of the last complete append, where the next record is written. */
  sizeBytes: number;
  /**
   * Bytes covered by the last completed fsync. It stays 0 until all earlier segments, this
   * segment's header and its initial hard state (term, vote and commit index) are durable.
   */
  durableBytes: number;
}

export function toSegment({ sequence, name, path, sizeBytes }: ActiveSegment): Segment {
  return { sequence, name, path, sizeBytes, provenBytes: 0 };
}

export interface SegmentStart {
  readonly identity: Identity;
  readonly sequence: number;
  readonly base: Position;
  readonly previousBytes: number;
  readonly reset: boolean;
  readonly hardState: HardState;
}

export function segmentHead(start: SegmentStart): Uint8Array {
  const { identity, sequence, base, previousBytes, reset, hardState } = start;
  const batch = new RecordBatch();
  const { term, commit } = hardState;
  batch.add(RECORD_TYPES.hardState, commit, term, 0, encodeHardState(hardState));
  const head = new Uint8Array(HEADER_BYTES + batch.usedBytes);
  encodeHeader(
    { version: FORMAT_VERSION, ...identity, sequence, base, previousBytes, reset },
    head,
  );
  head.set(batch.bytes(), HEADER_BYTES);
  return head;
}

/**
 * Creates the next segment in a rotation. The file may be visible before its header and initial
 * hard state are durable.
 */
export function createNextSegment(
  fileSystem: FileSystem,
  directory: string,
  start: SegmentStart,
): ActiveSegment {
  const name = segmentName(start.sequence, start.base.index + 1);
  const path = join(directory, name);
  const file = fileSystem.open(path, "create");
  try {
    const head = segmentHead(start);
    file.write(head, 0);
    const { sequence } = start;
    return { sequence, name, path, file, sizeBytes: head.length, durableBytes: 0 };
  } catch (error) {
    file.close();
    fileSystem.remove(path);
    throw error;
  }
}

/**
 * Creates a segment without a predecessor: the first one, or the first after the whole log is
 * discarded. The file is renamed into place only after its header and initial hard state are
 * durable, so finding either invalid always means corruption.
 * @throws LogError `LOG_FULL`: the log is unchanged
 */
export async function createInitialSegment(
  fileSystem: FileSystem,
  directory: string,
  start: SegmentStart,
): Promise<ActiveSegment> {
  const name = segmentName(start.sequence, start.base.index + 1);
  const path = join(directory, name);
  const head = segmentHead(start);
  try {
    await replaceFile(fileSystem, path, head);
  } catch (error) {
    const isUnchanged = isNoSpace(error) && !fileSystem.exists(path);
    throw isUnchanged ? toLogError("no space for a segment", error) : error;
  }
  const file = fileSystem.open(path, "write");
  const { sequence } = start;
  return { sequence, name, path, file, sizeBytes: head.length, durableBytes: head.length };
}

/** The recovered state with which a log is opened. */
export interface RecoveredLog {
  readonly map: LogMap;
  readonly hardState: HardState;
  readonly older: Segment[];
  readonly active: ActiveSegment;
  readonly sealed: boolean;
}
