import { messageOf } from "../../base/message-of.ts";
import type { SnapshotReader } from "../../replication/ports/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { segmentMetadata } from "../entry-codec.ts";
import { BackupError } from "../errors.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import { type Point, pointName, segmentName, type TimelineName } from "../names.ts";
import type { Repository, SnapshotOrigin } from "../repository.ts";
import type { ArchiveSource, PackedRange } from "./source.ts";

export interface TimelineDeps {
  readonly source: ArchiveSource;
  readonly repository: Repository;
  readonly origin: SnapshotOrigin;
  readonly schedule: { readonly appendOnly: boolean };
  readonly clock: Clock;
}

interface NamedPoint extends Point {
  readonly name: string;
}

export const snapshotAt = (timeline: TimelineName, at: Point): NamedPoint => ({
  ...at,
  name: pointName(timeline, "snapshot", at),
});

export interface TimelineStart {
  readonly name: TimelineName;
  /** The term in which this node leads. */
  readonly term: number;
  readonly archived: Point;
  readonly snapshot: NamedPoint;
  readonly proofFrom: number;
}

/** The timeline cannot be continued, and the backup must start again with a snapshot. */
export class TimelineBroken extends Error {
  override readonly name = "TimelineBroken";
}

export async function uploadSnapshot(
  { repository, origin, source }: TimelineDeps,
  timeline: TimelineName,
  reader: SnapshotReader,
  at: Point,
  isRedundant = false,
): Promise<void> {
  const { replaysWithoutCode } = await source.status();
  const metadata: SnapshotOrigin = {
    ...origin,
    sizeBytes: reader.sizeBytes,
    ...(isRedundant && { isRedundant }),
    ...(replaysWithoutCode && { replaysWithoutCode }),
  };
  const content = { metadata, body: reader.chunks() };
  return repository.write(pointName(timeline, "snapshot", at), content, reader.sizeBytes);
}

/** Appends to one timeline. No other process appends to it, so the store needs no locks. */
export class TimelineWriter {
  readonly name: TimelineName;
  readonly term: number;
  /** The last archived entry. */
  archived: Point;
  /** The time up to which the last round has completed the backup. */
  completeAtMs: number | undefined;
  snapshot: NamedPoint;
  /** The segments and head markers written so far. */
  uploads = 0;
  /** Set while old head markers cannot be deleted. */
  deletionError: string | null = null;
  /** The next writer needs the log from here on to prove that it continues this timeline. */
  proofFrom: number;
  readonly #deps: TimelineDeps;
  #head: Point | undefined;
  /** Set during a round, so that it stays set after a failure. */
  #isUncertain = false;
  #abandoned: string | undefined;
  #staleHead: string | undefined;
  #probeAtMs = Number.NEGATIVE_INFINITY;

  constructor(deps: TimelineDeps, start: TimelineStart) {
    this.#deps = deps;
    this.name = start.name;
    this.term = start.term;
    this.archived = start.archived;
    this.snapshot = start.snapshot;
    this.proofFrom = start.proofFrom;
  }

  /**
   * BK-1: archives the entries that the node has applied.
   * @param isLast - whether this round ends the timeline
   * @throws TimelineBroken
   */
  async archive(isLast: boolean): Promise<void> {
    const { source, clock } = this.#deps;
    if (this.#abandoned !== undefined) throw new TimelineBroken(this.#abandoned);
    const hadFailed = this.#isUncertain;
    this.#isUncertain = true;
    // Every write that was acknowledged by this time is below the checkpoint. A deposed leader keeps
    // its last time as leader, so that its history never looks newer than its successor's.
    const { ledUntilMs: timeMs, appliedIndex } = await source.status();
    const isIdle = appliedIndex <= this.archived.index;
    if (hadFailed) await this.#probe();
    if (!isIdle) {
      const { index, digest } = await source.checkpoint();
      let isOwnTerm = true;
      while (isOwnTerm && this.archived.index < index)
        isOwnTerm = await this.#archiveSegment(index, digest, timeMs);
    }
    const end = { ...this.archived, timeMs };
    const isHeadDue = isLast || this.#isHeadDue(end, isIdle);
    if (isHeadDue || clock.monotonicMs() >= this.#probeAtMs) {
      await this.#probe();
      if (isHeadDue) await this.#writeHead(end);
      await this.#deleteStaleHead();
    }
    this.completeAtMs = end.timeMs;
    this.#isUncertain = false;
  }

  /** Makes the next round fail with `TimelineBroken`. */
  abandon(reason: string): void {
    this.#abandoned = reason;
  }

  /** @returns false if the next entry belongs to a later leader, which archives it itself */
  async #archiveSegment(
    upTo: number,
    digest: string | undefined,
    timeMs: number,
  ): Promise<boolean> {
    const { source, repository } = this.#deps;
    const parts: PackedRange[] = [];
    let last: Pick<Point, "index" | "term"> = this.archived;
    let [bytes, commands] = [0, 0];
    while (last.index < upTo && bytes < BACKUP_LIMITS.segmentBytes) {
      const part = await source.read(last, upTo);
      if (part === undefined)
        throw new TimelineBroken(`entry ${last.index + 1} is no longer in the log`);
      if (parts.length > 0 && part.term !== last.term) break;
      if (part.term > this.term) return false;
      parts.push(part);
      bytes += part.bytes.length;
      commands += part.commands;
      last = part;
    }
    const first = this.archived.index + 1;
    const range = { first, index: last.index, term: last.term, timeMs, commands };
    const outcomes = parts.flatMap((part) => part.outcomes ?? []);
    const metadata = segmentMetadata(last.index === upTo ? digest : undefined, outcomes);
    const body = parts.map((part) => part.bytes);
    await repository.write(segmentName(this.name, range), { metadata, body });
    this.archived = range;
    this.uploads += 1;
    if (commands > 0) this.proofFrom = first;
    return true;
  }

  #isHeadDue(end: Point, isIdle: boolean): boolean {
    if (this.#head === undefined) return true;
    const ageMs = Math.abs(end.timeMs - this.#head.timeMs);
    if (end.index === this.#head.index) return ageMs >= BACKUP_LIMITS.idleHeadMs;
    return isIdle || ageMs >= BACKUP_LIMITS.busyHeadMs;
  }

  /** The head marker records how far the timeline reaches, so that a lost last segment is noticed. */
  async #writeHead(end: Point): Promise<void> {
    const { repository } = this.#deps;
    const name = pointName(this.name, "head", end);
    const previous = this.#head && pointName(this.name, "head", this.#head);
    if (name === previous) return;
    await repository.write(name, { metadata: {}, body: [] });
    this.#head = end;
    this.uploads += 1;
    if (!this.#deps.schedule.appendOnly) this.#staleHead = previous;
  }

  /** A failure must not delay the uploads. Retention deletes the markers that remain. */
  async #deleteStaleHead(): Promise<void> {
    if (this.#staleHead === undefined) return;
    try {
      await this.#deps.repository.store.delete(this.#staleHead);
      this.#staleHead = undefined;
      this.deletionError = null;
    } catch (error) {
      this.deletionError = `uploads succeed, but deleting fails: ${messageOf(error)}; allow it, or set NORNICDB_BACKUP_APPEND_ONLY=true`;
    }
  }

  /** BK-16: detects a lost snapshot, and a store that was emptied or replaced by an older copy. */
  async #probe(): Promise<void> {
    const { repository, clock } = this.#deps;
    const { snapshot } = this;
    try {
      const head = this.#head && repository.read(pointName(this.name, "head", this.#head));
      if (repository.store.concurrency === 1) await head;
      await Promise.all([head, repository.readMetadata(snapshot.name)]);
      this.#probeAtMs = clock.monotonicMs() + BACKUP_LIMITS.probeMs;
    } catch (error) {
      if (!(error instanceof BackupError) || error.code === "BACKUP_UNAVAILABLE") throw error;
      // Retention may have deleted a snapshot that was replaced in the meantime.
      if (snapshot === this.snapshot) throw new TimelineBroken(error.message);
    }
  }
}
