import { join } from "node:path";
import type { Position } from "../base/index.ts";
import { messageOf } from "../base/message-of.ts";
import { type HardState, LogError } from "../replication/ports/index.ts";
import type { FileSystem } from "../runtime/index.ts";
import { parseSegmentName, type SegmentHeader } from "./format.ts";
import { LOG_LIMITS } from "./limits.ts";
import { type LogScan, listSegments, type Segment, scanLog } from "./log-scan.ts";
import { truncateFile } from "./recover.ts";

export interface LogLocation {
  readonly directory: string;
  readonly fileSystem: FileSystem;
}

export interface SegmentInfo {
  readonly segment: string;
  readonly sizeBytes: number;
  /** Index and term of the entry that precedes this segment. */
  readonly base: Position;
}

export interface LogProblem {
  readonly segment: string;
  readonly offset: number;
  readonly reason: string;
  /**
   * `torn`: an interrupted write, truncated on open. `damage`: corruption, which prevents opening.
   */
  readonly kind: "torn" | "damage";
}

/** The result of verifying a log that no process has open. */
export interface LogInfo {
  readonly clusterId: string | undefined;
  readonly group: number | undefined;
  /** The segments with a valid header. */
  readonly segments: readonly SegmentInfo[];
  readonly firstIndex: number;
  readonly base: Position;
  readonly last: Position;
  readonly sizeBytes: number;
  readonly hardState: HardState;
  /** `clean`: shut down cleanly. `open-ended`: not shut down cleanly, but all records are valid. */
  readonly state: "empty" | "clean" | "open-ended" | "torn" | "damaged";
  /** All problems, in log order. The other fields describe the log up to the first problem. */
  readonly problems: readonly LogProblem[];
}

/** The log's first index according to its file names; undefined if there is no log. */
export function firstIndexOf({ directory, fileSystem }: LogLocation): number | undefined {
  if (!fileSystem.exists(directory)) return undefined;
  const firsts = fileSystem
    .list(directory)
    .flatMap((name) => parseSegmentName(name)?.firstIndex ?? []);
  return firsts.length === 0 ? undefined : Math.min(...firsts);
}

/**
 * Verifies every record of a stopped log without modifying it, holding the log's lock. `onSegment`
 * is called before each segment is read, to report progress.
 * @throws LogError `LOG_LOCKED` if a process has the log open; `LOG_FOREIGN` for a newer format
 */
export function verifyLog(
  location: LogLocation,
  onSegment: (segment: string, sizeBytes: number) => void = () => {},
): LogInfo {
  const lock = takeLock(location);
  try {
    const all = listSegments(location.fileSystem, location.directory);
    const headers: [Segment, SegmentHeader][] = [];
    const note = (segment: Segment, header: SegmentHeader | undefined) => {
      onSegment(segment.name, segment.sizeBytes);
      if (header !== undefined) headers.push([segment, header]);
    };
    return describe(scanLog(location.fileSystem, all, undefined, note, true), headers);
  } finally {
    lock.release();
  }
}

function describe(scan: LogScan, headers: readonly [Segment, SegmentHeader][]): LogInfo {
  const { map, hardState, problem } = scan;
  const found = problem === undefined ? [] : [problem, ...scan.laterProblems];
  const problems = found.map(({ at, offset, reason, proof }): LogProblem => {
    const segment = (scan.segments[at] as Segment).name;
    return proof === undefined
      ? { segment, offset, reason, kind: "torn" }
      : { segment, offset, reason: `${reason}; ${proof}`, kind: "damage" };
  });
  const header = headers[0]?.[1];
  return {
    clusterId: header?.clusterId,
    group: header?.group,
    segments: headers.map(([segment, { base }]) => ({
      segment: segment.name,
      sizeBytes: segment.sizeBytes,
      base,
    })),
    firstIndex: map.base.index + 1,
    base: map.base,
    last: map.last,
    sizeBytes: scan.segments.reduce((sum, segment) => sum + segment.sizeBytes, 0),
    hardState,
    state: stateOf(scan, problems[0]),
    problems,
  };
}

function stateOf(scan: LogScan, problem: LogProblem | undefined): LogInfo["state"] {
  if (scan.segments.length === 0) return "empty";
  if (problem !== undefined) return problem.kind === "damage" ? "damaged" : "torn";
  return scan.sealed ? "clean" : "open-ended";
}

export interface CutAt {
  /** Segment name, as reported by `verifyLog` or a `LOG_DAMAGED` error. */
  readonly segment: string;
  /** Offset of the first byte to remove. */
  readonly offset: number;
}

/**
 * Truncates the log at an offset chosen by an operator, and removes all later segments. The removed
 * bytes are saved in `.cut` files. They may include acknowledged entries, so the node must not vote
 * or serve until it has caught up from its peers.
 * @returns the paths of the `.cut` files
 * @throws LogError `LOG_LOCKED`; `LOG_DAMAGED` if the segment is missing or nothing would remain
 */
export async function cutLog(location: LogLocation, cutAt: CutAt): Promise<readonly string[]> {
  const { fileSystem, directory } = location;
  const lock = takeLock(location);
  try {
    const segments = listSegments(fileSystem, directory);
    const at = segments.findIndex(({ name }) => name === cutAt.segment);
    if (at < 0 || (at === 0 && cutAt.offset === 0)) {
      throw new LogError(
        "LOG_DAMAGED",
        at < 0
          ? `there is no segment ${cutAt.segment} in ${directory}`
          : "cutting the first segment at byte 0 would leave nothing; empty the directory instead",
      );
    }
    const saved: string[] = [];
    for (const segment of segments.slice(at).reverse()) {
      const from = segment.name === cutAt.segment ? cutAt.offset : 0;
      saved.push(await saveTail(fileSystem, segment.path, from));
      await fileSystem.syncDirectory(directory);
      if (from === 0) fileSystem.remove(segment.path);
      else await truncateFile(fileSystem, segment.path, from);
      await fileSystem.syncDirectory(directory);
    }
    return saved;
  } finally {
    lock.release();
  }
}

async function saveTail(fileSystem: FileSystem, path: string, from: number): Promise<string> {
  let cutPath = `${path}.${from}.cut`;
  for (let n = 2; fileSystem.exists(cutPath); n += 1) cutPath = `${path}.${from}.${n}.cut`;
  const source = fileSystem.open(path, "read");
  const target = fileSystem.open(cutPath, "create");
  try {
    const buffer = new Uint8Array(LOG_LIMITS.scanBytes);
    for (let at = from, count = 1; count > 0; at += count) {
      count = source.read(buffer, at);
      if (count > 0) target.write(buffer.subarray(0, count), at - from);
    }
    await target.sync();
  } finally {
    source.close();
    target.close();
  }
  return cutPath;
}

export function takeLock({ fileSystem, directory }: LogLocation) {
  try {
    return fileSystem.lock(join(directory, "LOCK"));
  } catch (cause) {
    const reason = messageOf(cause);
    const message = `the log in ${directory} cannot be locked: ${reason}`;
    throw new LogError("LOG_LOCKED", message, {}, { cause });
  }
}
