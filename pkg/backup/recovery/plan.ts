import {
  type History,
  type PointObject,
  type Segment,
  segmentsBetween,
  type Timeline,
} from "../catalog.ts";
import { isMissing, missingObject } from "../errors.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import { segmentPrefix, timelineDirectory } from "../names.ts";
import type { Repository, SegmentContent } from "../repository.ts";
import { MergedSegments } from "./merged-segments.ts";

/** The objects that reproduce the state at `position`. */
export interface RecoveryPlan {
  /** The id of the history. */
  readonly timeline: string;
  readonly snapshot: PointObject;
  readonly segments: readonly Segment[];
  readonly position: number;
}

/**
 * The oldest snapshot of a history.
 * @throws BackupError `BACKUP_MISSING` if it has none
 */
export function startOf({ snapshots, timelines }: History): PointObject {
  if (snapshots[0] !== undefined) return snapshots[0];
  const root = timelines[0] as Timeline;
  const directory = root.parent === undefined ? timelineDirectory(root) : `${root.parent}-*`;
  throw missingObject(`${directory}/snapshot-*`, ": no snapshot precedes the log");
}

/** @throws BackupError `BACKUP_MISSING`, naming the first absent segment */
export function requireSegments(history: History, after: number, upTo: number): Segment[] {
  const found = segmentsBetween(history, after, upTo);
  if ("segments" in found) return found.segments;
  const [first, last] = found.gap;
  const next = history.segments.find((segment) => segment.first > first);
  const end = Math.max(last, (next?.first ?? history.end.index + 1) - 1);
  const { timelines } = history;
  const timeline = timelines.findLast(({ start }) => start < first) ?? (timelines[0] as Timeline);
  const detail = `: no segment holds the entries ${first} to ${end}`;
  throw missingObject(`${segmentPrefix(timeline, first, end)}*`, detail);
}

/**
 * @param snapshotUpTo - the latest position at which the replay may begin
 * @throws BackupError `BACKUP_MISSING`
 */
export function planRecovery(
  history: History,
  position: number,
  snapshotUpTo = position,
): RecoveryPlan {
  const snapshot =
    history.snapshots.findLast(({ index }) => index <= snapshotUpTo) ?? startOf(history);
  const segments = requireSegments(history, snapshot.index, position);
  return { timeline: history.id, snapshot, segments, position };
}

/** Reads segments in order, downloading several ahead. */
export async function* readSegments(
  segments: readonly Segment[],
  repository: Repository,
): AsyncGenerator<SegmentContent & { readonly segment: Segment }> {
  const merged = new MergedSegments(repository);
  const ahead: Promise<SegmentContent>[] = [];
  for (const [at, segment] of segments.entries()) {
    for (const next of segments.slice(at + ahead.length, at + BACKUP_LIMITS.prefetchSegments)) {
      const content = repository.readSegment(next);
      // The error is thrown when the segment's turn comes, if it does.
      content.catch(() => {});
      ahead.push(content);
    }
    const content = await (ahead.shift() as Promise<SegmentContent>).catch(async (error) => {
      const found = isMissing(error) ? await merged.read(segment) : undefined;
      if (found === undefined) throw error;
      return found;
    });
    yield { ...content, segment };
  }
}

/** Reads the entries after `after` up to `upTo`, once each, from segments that may overlap. */
export async function* readRange(
  segments: readonly Segment[],
  repository: Repository,
  after: number,
  upTo: number,
): AsyncGenerator<SegmentContent> {
  let last = after;
  for await (const { segment, entries, digest } of readSegments(segments, repository)) {
    const due = entries.slice(last + 1 - segment.first, upTo + 1 - segment.first);
    last += due.length;
    if (due.length > 0) yield { entries: due, digest: last === segment.index ? digest : undefined };
  }
}
