import { describeFailure } from "../errors.ts";
import { encodeIdentity, type Identity } from "../identity.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import { identityName } from "../names.ts";
import type { Admission, Ownership } from "../ownership/ownership.ts";
import type { ArchiverDeps } from "./archiver-deps.ts";
import { Housekeeper } from "./housekeeper.ts";
import type { LeftBehindReport } from "./left-behind-report.ts";
import type { NewTimeline } from "./new-timeline.ts";
import type { Rounds } from "./rounds.ts";
import type { SnapshotSource } from "./snapshot-source.ts";
import type { SourceStatus } from "./source.ts";
import { snapshotAt, type TimelineWriter, uploadSnapshot } from "./timeline-writer.ts";

interface OpenTimelineDeps extends ArchiverDeps {
  readonly ownership: Ownership;
  readonly snapshots: SnapshotSource;
  readonly rounds: Rounds;
  readonly leftBehind: LeftBehindReport;
  /** The node's previous timeline, whose background work may not have ended. */
  readonly previous: Pick<OpenTimeline, "maintenance" | "retentionFromMs"> | undefined;
}

/**
 * A timeline that this node owns. Its snapshots and housekeeping run beside the rounds, so that a
 * long upload does not delay the segments.
 */
export class OpenTimeline {
  readonly writer: TimelineWriter;
  readonly housekeeper: Housekeeper;
  /** A copy with a shorter retention must not prune before the running original has noticed it. */
  readonly retentionFromMs: number;
  maintenance: Promise<void> | undefined;
  readonly #deps: Omit<OpenTimelineDeps, "previous">;
  readonly #identity: Identity;
  #phase: "open" | "finishing" | "closed" = "open";
  /** As in `NewTimeline`, for the newest snapshot. */
  #modifications: number;
  #snapshotError: string | null = null;
  #isFailing = false;

  constructor({ previous, ...deps }: OpenTimelineDeps, created: NewTimeline) {
    const { admission, writer } = created;
    const { identity, catalog, manifest } = admission;
    this.#deps = deps;
    this.writer = writer;
    this.#identity = identity;
    this.#modifications = created.modifications;
    const isShorter = identity.retentionMs < (catalog.histories[0]?.identity?.retentionMs ?? 0);
    this.retentionFromMs = isShorter
      ? deps.clock.monotonicMs() + BACKUP_LIMITS.retentionDelayMs
      : (previous?.retentionFromMs ?? Number.NEGATIVE_INFINITY);
    if (previous?.maintenance !== undefined) this.#runInBackground(previous.maintenance);
    this.housekeeper = new Housekeeper(deps, {
      writer,
      manifest,
      isCancelled: () => this.#isEnding(),
      onOtherWriter: () => deps.ownership.recheck(),
    });
    deps.ownership.opened(writer.name.id, admission);
    this.#logStart(admission);
  }

  #logStart({ catalog, right }: Admission): void {
    const { logger, repository } = this.#deps;
    const { id: timeline, parent, start: index } = this.writer.name;
    if (right === "reclaim") {
      const text = `A copy of this database has written to the backup; timeline ${timeline} takes it back. Stop the copy, or give it another NORNICDB_BACKUP_URL`;
      logger.log("warn", "backup_reclaimed", text, { timeline });
    } else if (right === "restore" || right === "command") {
      const cause = right === "restore" ? "a restore" : "nornicctl backup replace";
      const text = `Backup timeline ${timeline} supersedes ${catalog.histories[0]?.id} after ${cause}`;
      logger.log("info", "backup_replaced", text, { timeline });
    }
    const origin = parent === undefined ? "with a snapshot" : `from timeline ${parent}`;
    const text = `Backup timeline ${timeline} starts ${origin} at position ${index}`;
    logger.log("info", "backup_started", text, { url: repository.store.url, timeline, index });
  }

  close(): void {
    this.#phase = "closed";
  }

  #isEnding(): boolean {
    return this.#phase !== "open" || this.#deps.rounds.isStopped;
  }

  needsSnapshot({ modifications = 0 }: SourceStatus): boolean {
    return this.#modifications < modifications;
  }

  /** The failure beside the rounds, if any. It is logged when it begins. */
  checkMaintenance(): string | null {
    const error = this.writer.deletionError ?? this.#snapshotError ?? this.housekeeper.error;
    if (error !== null && !this.#isFailing) {
      const text = `The backup is failing and will be retried: ${error}`;
      this.#deps.logger.log("error", "backup_failed", text);
    }
    this.#isFailing = error !== null;
    return error;
  }

  /** Starts a snapshot if one is due, and then a step of housekeeping. */
  maintain(status: SourceStatus): void {
    if (this.maintenance === undefined) this.#runInBackground(this.#maintain(status));
  }

  #runInBackground(work: Promise<void>): void {
    this.maintenance = work.finally(() => {
      this.maintenance = undefined;
    });
  }

  /** Never rejects. */
  async #maintain(status: SourceStatus): Promise<void> {
    const { clock, schedule, snapshots } = this.#deps;
    const mayPrune = clock.monotonicMs() >= this.retentionFromMs;
    const { snapshot, archived } = this.writer;
    const isOld =
      clock.wallMs() - snapshot.timeMs >= schedule.snapshotIntervalMs ||
      snapshot.index < (status.chosenIndex ?? 0);
    const isDue =
      this.needsSnapshot(status) || (mayPrune && isOld && archived.index > snapshot.index);
    try {
      if (isDue && snapshots.backoff === undefined) {
        await this.#addSnapshot(status, false);
        this.#snapshotError = null;
        this.housekeeper.onSnapshot();
      }
    } catch (error) {
      if (!this.#isEnding()) this.#snapshotError = `snapshot: ${describeFailure(error)}`;
    }
    if (mayPrune && !this.#isEnding()) await this.housekeeper.step();
  }

  /** BK-18: ends the timeline so that the application's next release can restore it. */
  async finish(status: SourceStatus): Promise<void> {
    const { claimant, runsUserCode, rounds, source } = this.#deps;
    const { writer } = this;
    this.#phase = "finishing";
    const isDue = (): boolean =>
      this.needsSnapshot(status) ||
      Boolean(claimant && runsUserCode && writer.archived.index > writer.snapshot.index);
    if (isDue()) {
      rounds.announce(true);
      await this.maintenance;
    }
    try {
      // A state machine that has failed in an entry may hold a part of its effects.
      if (isDue() && (await source.status()).isDrained) await this.#addSnapshot(status, true);
    } catch (error) {
      // The log is complete, and the running release can replay it.
      if (this.needsSnapshot(status)) throw error;
    }
  }

  #addSnapshot({ modifications = 0 }: SourceStatus, isLast: boolean): Promise<void> {
    const { source, logger, schedule, repository, snapshots, rounds, runsUserCode } = this.#deps;
    const { writer } = this;
    return snapshots.use(async (reader, at) => {
      // In a later term the state may have come from another history.
      const { term, isLeader } = await source.status();
      if (term !== writer.term || !(isLeader || isLast)) return;
      // A snapshot beyond the last segment would make the segments in between look lost.
      while (writer.archived.index < at.index)
        if (this.#isEnding() || !(await rounds.next()) || this.#phase === "closed") return;
      const now = await source.status();
      const isRedundant = !now.modifications && writer.snapshot.index >= (now.chosenIndex ?? 0);
      await uploadSnapshot(this.#deps, writer.name, reader, at, isRedundant && runsUserCode);
      // A lifecycle rule must not expire the identity before the objects that it describes.
      if (schedule.appendOnly)
        await repository.writePlain(
          `${identityName(writer.name)}-${Math.floor(at.timeMs)}`,
          encodeIdentity(this.#identity),
        );
      writer.snapshot = snapshotAt(writer.name, at);
      this.#modifications = modifications;
      const fields = { index: at.index, bytes: reader.sizeBytes };
      logger.log("info", "backup_snapshot", `Backed up a snapshot at position ${at.index}`, fields);
    }, BACKUP_LIMITS.retryMsMax);
  }
}
