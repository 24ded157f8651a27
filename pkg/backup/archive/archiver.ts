import { type Deferred, deferred } from "../../base/index.js";
import type { SnapshotReader } from "../../replication/ports/index.js";
import type { Cancel, Logger, Random, Timers } from "../../runtime/index.js";
import { type Catalog, type History, isRestorable, isUnused } from "../catalog.js";
import { messageOf } from "../errors.js";
import { BACKUP_LIMITS } from "../limits.js";
import { type Point, pointName, sequenceOf, timelineId } from "../names.js";
import { findContinuation } from "./continuation.js";
import { expiredObjects, type RetentionPolicy } from "./retention.js";
import {
  TimelineBroken,
  type TimelineDeps,
  type TimelineStart,
  TimelineWriter,
  uploadSnapshot,
} from "./timeline-writer.js";

export interface ArchiveSchedule extends RetentionPolicy {
  /** Interval between rounds, each of which archives the entries applied since the last one. */
  readonly intervalMs: number;
  readonly snapshotIntervalMs: number;
}

export interface ArchiverDeps extends TimelineDeps {
  readonly schedule: ArchiveSchedule;
  /** The last entry after which the store was modified offline, which no replay reproduces. */
  readonly modifiedAt: number;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
}

/** After a failure, this multiple of the time that the attempt took passes before the next one. */
const SNAPSHOT_BACKOFF_FACTOR = 10;
const INCOMPLETE_UPLOAD_MS = 86_400_000;

/**
 * Copies the log of a node to the backup while the node leads. Rounds run one at a time. Periodic
 * snapshots and retention run beside them, so that a long upload does not delay the segments.
 */
export class Archiver {
  readonly #deps: ArchiverDeps;
  #writer: TimelineWriter | undefined;
  /** The last term of leadership whose entries have been archived or left to the next leader. */
  #finishedTerm: number | undefined;
  #isActive = false;
  #running: Promise<void> = Promise.resolve();
  #timer: Cancel | undefined;
  #isStopping = false;
  #failedRounds = 0;
  #roundError: string | null = null;
  #maintenanceError: string | null = null;
  #isMaintaining = false;
  /** Monotonic times before which no snapshot is attempted, and retention is not applied again. */
  #snapshotNotBeforeMs = Number.NEGATIVE_INFINITY;
  #pruneNotBeforeMs = Number.NEGATIVE_INFINITY;
  #roundEnded: Deferred = deferred();

  constructor(deps: ArchiverDeps) {
    this.#deps = deps;
  }

  start(): void {
    this.#schedule(0);
  }

  /** Archives the remaining entries, with one attempt. Never rejects. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#timer?.();
    await this.#running;
    await this.#run(true);
    this.#deps.repository.store.close();
  }

  #schedule(delayMs: number): void {
    const { timers, clock, schedule } = this.#deps;
    this.#timer = timers.after(delayMs, () => {
      const beganMs = clock.monotonicMs();
      this.#running = this.#run(false).then(() => {
        if (this.#isStopping) return;
        const { intervalMs } = schedule;
        const backoffMs = Math.min(intervalMs * 2 ** this.#failedRounds, BACKUP_LIMITS.retryMsMax);
        const remainingMs = Math.max(0, beganMs + intervalMs - clock.monotonicMs());
        this.#schedule(this.#failedRounds > 0 ? backoffMs : remainingMs);
      });
    });
  }

  async #run(isLast: boolean): Promise<void> {
    const { logger, repository } = this.#deps;
    const { url } = repository.store;
    try {
      await this.#round(isLast);
      if (this.#roundError !== null && this.#isActive)
        logger.log("info", "backup_resumed", "The backup is up to date again", { url });
      this.#roundError = null;
      this.#failedRounds = 0;
    } catch (error) {
      const reason = messageOf(error);
      if (this.#roundError === null) {
        const text = `The backup is failing and will be retried; writes continue: ${reason}`;
        logger.log("error", "backup_failed", text, { url });
      }
      this.#roundError = reason;
      this.#failedRounds += 1;
    }
    this.#report();
    this.#roundEnded.resolve();
    this.#roundEnded = deferred();
  }

  async #round(isLast: boolean): Promise<void> {
    const { ledTerm, term, isLeader } = await this.#deps.source.status();
    const previous = this.#writer;
    if (previous !== undefined && previous.term !== term) {
      this.#writer = undefined;
      // This node may hold committed entries that its successor lacks, or be the last one running.
      await previous.archive(true).catch((error: unknown) => {
        if (isLast) throw error;
      });
      this.#finishedTerm = previous.term;
    }
    this.#isActive = ledTerm === term || (isLast && ledTerm !== this.#finishedTerm);
    if (ledTerm === undefined || !this.#isActive) return;
    if (this.#writer === undefined) this.#report();
    this.#writer ??= await this.#openTimeline(ledTerm, true);
    try {
      await this.#writer.archive(isLast);
    } catch (error) {
      if (!(error instanceof TimelineBroken)) throw error;
      this.#writer = undefined;
      const text = `The backup has a gap and starts again with a snapshot: ${error.message}`;
      this.#deps.logger.log("warn", "backup_gap", text);
      this.#writer = await this.#openTimeline(ledTerm, false);
      await this.#writer.archive(isLast);
    }
    // A deposed leader must not add a snapshot to a part of the history that its successor has pruned.
    if (isLeader && !isLast && !this.#isMaintaining) void this.#maintain(this.#writer);
  }

  async #openTimeline(term: number, mayContinue: boolean): Promise<TimelineWriter> {
    const { repository, source, logger, modifiedAt } = this.#deps;
    const catalog = await repository.catalog();
    const id = this.#newTimelineId(catalog);
    const found = mayContinue ? await findContinuation(catalog, source, repository) : undefined;
    const start: TimelineStart =
      found === undefined || found.snapshot.index <= modifiedAt
        ? await this.#startWithSnapshot(id, term, mayContinue ? catalog : undefined)
        : {
            name: { id, start: found.fork.index, parent: found.parent },
            term,
            archived: found.fork,
            snapshot: found.snapshot,
            proofFrom: found.proofFrom,
          };
    const { parent, start: index } = start.name;
    const origin = parent === undefined ? "with a snapshot" : `from timeline ${parent}`;
    const text = `Backup timeline ${id} starts ${origin} at position ${index}`;
    logger.log("info", "backup_started", text, { url: repository.store.url, timeline: id, index });
    return new TimelineWriter(this.#deps, start);
  }

  #newTimelineId({ timelines }: Catalog): string {
    const last = timelines.reduce((most, { id }) => Math.max(most, sequenceOf(id)), 0);
    return timelineId(last + 1, this.#deps.random.bytes(4));
  }

  /** @param catalog - undefined after a broken timeline, whose objects may be gone */
  async #startWithSnapshot(
    id: string,
    term: number,
    catalog: Catalog | undefined,
  ): Promise<TimelineStart> {
    const { source, repository, origin, clock } = this.#deps;
    const startAt = (at: Point): TimelineStart => {
      const name = { id, start: at.index, parent: undefined };
      return { name, term, archived: at, snapshot: at, proofFrom: at.index + 1 };
    };
    // A new database is archived from its first entry, however soon that was written. It must not overlap
    // an unrelated history in time, though, or neither would be clearly current.
    const { emptyAtMs } = await source.status();
    const isEarlier = (one: History) => isUnused(one) || one.end.timeMs < (emptyAtMs ?? 0);
    if (emptyAtMs !== undefined && catalog?.histories.every(isEarlier)) {
      const start = startAt({ index: 0, term: 0, timeMs: emptyAtMs });
      const content = { metadata: { ...origin, isEmpty: true }, body: [] };
      await repository.write(pointName(start.name, "snapshot", start.snapshot), content);
      return start;
    }
    if (clock.monotonicMs() < this.#snapshotNotBeforeMs && !this.#isStopping)
      throw new Error(this.#roundError ?? this.#maintenanceError ?? "the last snapshot failed");
    return this.#withSnapshot(async (reader, at) => {
      if (at.term > term) throw new Error("another node has become the leader");
      const start = startAt(at);
      await uploadSnapshot(this.#deps, start.name, reader, at);
      return start;
    });
  }

  async #withSnapshot<T>(upload: (reader: SnapshotReader, at: Point) => Promise<T>): Promise<T> {
    const { source, clock } = this.#deps;
    const beganMs = clock.monotonicMs();
    let copyMs: number | undefined;
    try {
      const reader = await source.snapshot();
      copyMs = clock.monotonicMs() - beganMs;
      try {
        const { ledUntilMs } = await source.status();
        return await upload(reader, { ...reader.position, timeMs: ledUntilMs });
      } finally {
        await reader.close();
      }
    } catch (error) {
      const nowMs = clock.monotonicMs();
      this.#snapshotNotBeforeMs = nowMs + SNAPSHOT_BACKOFF_FACTOR * (copyMs ?? nowMs - beganMs);
      throw error;
    }
  }

  /** Takes a snapshot if one is due, and then applies retention. Never rejects. */
  async #maintain(writer: TimelineWriter): Promise<void> {
    const { clock, schedule, logger } = this.#deps;
    if (clock.monotonicMs() < this.#snapshotNotBeforeMs) return;
    const isDue = clock.wallMs() - writer.snapshot.timeMs >= schedule.snapshotIntervalMs;
    const needsSnapshot = isDue && writer.archived.index > writer.snapshot.index;
    if (!needsSnapshot && clock.monotonicMs() < this.#pruneNotBeforeMs) return;
    this.#isMaintaining = true;
    try {
      if (needsSnapshot) await this.#addSnapshot(writer);
      await this.#prune(writer);
      this.#pruneNotBeforeMs = clock.monotonicMs() + schedule.snapshotIntervalMs;
      this.#maintenanceError = null;
    } catch (error) {
      if (this.#isStopping) return;
      const retryAtMs = clock.monotonicMs() + BACKUP_LIMITS.retryMsMax;
      this.#snapshotNotBeforeMs = Math.max(this.#snapshotNotBeforeMs, retryAtMs);
      const reason = `snapshot or retention: ${messageOf(error)}`;
      if (this.#maintenanceError === null)
        logger.log(
          "error",
          "backup_failed",
          `The backup is failing and will be retried: ${reason}`,
        );
      this.#maintenanceError = reason;
    } finally {
      this.#isMaintaining = false;
    }
  }

  #addSnapshot(writer: TimelineWriter): Promise<void> {
    const { source, logger } = this.#deps;
    return this.#withSnapshot(async (reader, at) => {
      // In a later term the state may have come from another history.
      const { term, isLeader } = await source.status();
      if (term !== writer.term || !isLeader) return;
      // A snapshot beyond the last segment would make the segments in between look lost.
      while (writer.archived.index < at.index) {
        await this.#roundEnded.promise;
        if (this.#writer !== writer || this.#roundError !== null || this.#isStopping) return;
      }
      await uploadSnapshot(this.#deps, writer.name, reader, at);
      writer.snapshot = at;
      const fields = { index: at.index, bytes: reader.sizeBytes };
      logger.log("info", "backup_snapshot", `Backed up a snapshot at position ${at.index}`, fields);
    });
  }

  async #prune(writer: TimelineWriter): Promise<void> {
    const { repository, schedule, clock } = this.#deps;
    const { snapshot, archived } = writer;
    const catalog = await repository.catalog();
    if (!isRestorable(catalog, writer.name, snapshot, archived)) {
      writer.abandon("objects that it needs have been deleted");
      return;
    }
    if (catalog.histories[0]?.id !== writer.name.id) return;
    for (const name of expiredObjects(catalog, schedule, clock.wallMs())) {
      if (this.#writer !== writer || this.#isStopping) return;
      await repository.store.delete(name);
    }
    await repository.store.removeIncomplete(clock.wallMs() - INCOMPLETE_UPLOAD_MS);
  }

  #report(): void {
    const writer = this.#writer;
    const isActive = this.#isActive;
    this.#deps.source.report({
      isActive,
      timeline: writer?.name.id ?? null,
      archived: writer ? { ...writer.archived, timeMs: writer.completeAtMs } : null,
      retainFrom: writer?.proofFrom ?? null,
      snapshotAtMs: writer?.snapshot.timeMs ?? null,
      error: isActive ? (this.#roundError ?? this.#maintenanceError) : null,
    });
  }
}
