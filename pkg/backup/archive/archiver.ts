import { type Deferred, deferred } from "../../base/index.js";
import type { SnapshotReader } from "../../replication/ports/index.js";
import type { Cancel, Logger, Random, Timers } from "../../runtime/index.js";
import { type Catalog, isUnused, newestTimelineId } from "../catalog.js";
import { describeFailure } from "../errors.js";
import { Handover } from "../handover/handover.js";
import { PendingRequest } from "../handover/request.js";
import { encodeIdentity, type Identity } from "../identity.js";
import { BACKUP_LIMITS } from "../limits.js";
import { identityName, type Point, sequenceOf, timelineId } from "../names.js";
import {
  type Admission,
  NotOwner,
  Ownership,
  type OwnershipDeps,
  type Standing,
} from "../ownership/ownership.js";
import { type Continuation, findContinuation } from "./continuation.js";
import { Housekeeper } from "./housekeeper.js";
import { observeCompletion } from "./observer.js";
import type { RetentionPolicy } from "./retention.js";
import {
  snapshotAt,
  TimelineBroken,
  type TimelineStart,
  TimelineWriter,
  uploadSnapshot,
} from "./timeline-writer.js";

export interface ArchiveSchedule extends RetentionPolicy {
  /** Interval between rounds, each of which archives the entries applied since the last one. */
  readonly intervalMs: number;
  readonly snapshotIntervalMs: number;
  /** Whether nothing may be deleted. */
  readonly appendOnly: boolean;
}

export interface ArchiverDeps extends OwnershipDeps {
  readonly schedule: ArchiveSchedule;
  /** The last entry after which the store was modified offline, which no replay reproduces. */
  readonly modifiedAt: number;
  /** Whether replaying the log runs the application's code, which any restart can change. */
  readonly runsUserCode?: boolean | undefined;
  /** Returns the key that its file holds now, or undefined if there is no such file. */
  readonly readKey?: (() => string | undefined) | undefined;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
}

/**
 * Copies the log of a node to the backup while the node leads. Rounds run one at a time. Periodic
 * snapshots and housekeeping run beside them, so that a long upload does not delay the segments.
 */
export class Archiver {
  #deps: ArchiverDeps;
  #handover: Handover | undefined;
  #request: PendingRequest | undefined;
  #writer: TimelineWriter | undefined;
  #housekeeper: Housekeeper | undefined;
  #identity: Identity | undefined;
  #ownership: Ownership | undefined;
  #isRefused = false;
  /** The last refusal, which stays in force while the store is unavailable. */
  #disowned: string | null | undefined;
  /** The last term of leadership whose entries have been archived or left to the next leader. */
  #finishedTerm: number | undefined;
  #isActive = false;
  #running: Promise<void> = Promise.resolve();
  #timer: Cancel | undefined;
  #isStopping = false;
  #failedRounds = 0;
  #roundError: string | null = null;
  #snapshotError: string | null = null;
  /** Why the backup cannot be restored until the next timeline has its snapshot. */
  #gapError: string | null = null;
  #isMaintenanceFailing = false;
  #completeAtMs: number | undefined;
  #observeAtMs: number;
  #maintenance: Promise<void> | undefined;
  #modifications = 0;
  /** Those that the newest snapshot includes; -1 if another program may have written it. */
  #snapshotModifications = 0;
  #lastWrite = { index: -1, atMs: 0 };
  /** The monotonic time before which no snapshot is attempted. */
  #snapshotNotBeforeMs = Number.NEGATIVE_INFINITY;
  /** A copy with a shorter retention must not prune before the running original has noticed it. */
  #retentionFromMs = Number.NEGATIVE_INFINITY;
  #roundEnded: Deferred = deferred();

  constructor(deps: ArchiverDeps) {
    const { repository, schedule } = deps;
    this.#deps = { ...deps, repository: schedule.appendOnly ? repository.writeOnce() : repository };
    this.#observeAtMs = deps.clock.monotonicMs() + BACKUP_LIMITS.probeMs;
  }

  start(): void {
    const { takeoverFile } = this.#deps;
    this.#handover =
      takeoverFile &&
      new Handover({
        ...this.#deps,
        takeoverFile,
        pollMs: () => this.#ownerCheckMs(),
        runRound: () => this.#runNow(),
      });
    this.#schedule(0);
  }

  #runNow(): void {
    if (this.#timer === undefined) return;
    this.#timer();
    this.#schedule(0);
  }

  #ownerCheckMs(): number {
    const { idleHeadMs, idleOwnerCheckMs, ownerCheckMs } = BACKUP_LIMITS;
    const idleMs = this.#deps.clock.monotonicMs() - this.#lastWrite.atMs;
    return this.#writer !== undefined && idleMs >= idleHeadMs ? idleOwnerCheckMs : ownerCheckMs;
  }

  /** Archives the remaining entries, with one attempt. Never rejects. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#timer?.();
    this.#handover?.close();
    await this.#running;
    await this.#run(true);
    this.#deps.repository.store.close();
  }

  #schedule(delayMs: number): void {
    const { timers, clock, schedule } = this.#deps;
    this.#timer = timers.after(delayMs, () => {
      this.#timer = undefined;
      const beganMs = clock.monotonicMs();
      this.#running = this.#run(false).then(() => {
        if (this.#isStopping) return;
        const { intervalMs } = schedule;
        const backoffMs = Math.min(intervalMs * 2 ** this.#failedRounds, BACKUP_LIMITS.retryMsMax);
        const remainingMs = Math.max(0, beganMs + intervalMs - clock.monotonicMs());
        // A refused writer lists the backup in every round, and waits for `backup replace`.
        const pauseMs = BACKUP_LIMITS.backoffFactor * (clock.monotonicMs() - beganMs);
        if (this.#isRefused) this.#schedule(Math.max(BACKUP_LIMITS.ownerCheckMs, pauseMs));
        else this.#schedule(this.#failedRounds > 0 ? backoffMs : remainingMs);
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
      this.#isRefused = false;
      this.#disowned = null;
    } catch (error) {
      const reason = describeFailure(error);
      const wasRefused = this.#isRefused;
      this.#isRefused = error instanceof NotOwner;
      // The owner's silence proves nothing while the store is unavailable.
      if (!this.#isRefused) this.#request = undefined;
      this.#disowned = this.#isRefused ? reason : (this.#disowned ?? null);
      if (this.#roundError === null || (this.#isRefused && !wasRefused)) {
        const isAtRisk = this.#handover && !this.#handover.takeover && !this.#disowned;
        const risk = isAtRisk
          ? ". An instance that replaces this one now would lack its new writes"
          : "";
        const text = `The backup is failing and will be retried: ${reason}${risk}`;
        logger.log("error", "backup_failed", text, { url });
      }
      this.#roundError = reason;
      this.#failedRounds += 1;
    }
    this.#report();
    this.#endRound();
  }

  #endRound(): void {
    this.#roundEnded.resolve();
    this.#roundEnded = deferred();
  }

  async #round(isLast: boolean): Promise<void> {
    const handover = this.#handover;
    if (!isLast && (await handover?.expire())) this.#writer = undefined;
    const stage = handover?.stage;
    if (stage === "released") return;
    // The node refuses writes from this report on, so a drained status is final.
    if (stage === "requested") this.#report();
    const status = await this.#deps.source.status();
    const { ledTerm, term, isLeader, appliedIndex, chosenIndex = 0 } = status;
    this.#modifications = status.modifications ?? 0;
    if (appliedIndex !== this.#lastWrite.index)
      this.#lastWrite = { index: appliedIndex, atMs: this.#deps.clock.monotonicMs() };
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
    if (ledTerm === undefined || !this.#isActive) {
      this.#gapError = null;
      if (!isLast) void this.#observe();
      return;
    }
    this.#renewKey();
    if (this.#writer === undefined) this.#report();
    if (this.#ownership?.term !== ledTerm) this.#ownership = new Ownership(this.#deps, ledTerm);
    const ownership = this.#ownership;
    try {
      const ends = isLast || (stage === "requested" && status.isDrained === true);
      let standing = await this.#archiveAndCheck(ownership, ends);
      if (standing === "displaced") standing = await this.#archiveAndCheck(ownership, ends);
      const writer = this.#writer;
      // A deposed leader must not add a snapshot to a part of the history that its successor has pruned.
      if (standing !== "owner" || writer === undefined) return;
      if (ends) await this.#finish(writer);
      else if (isLeader)
        this.#maintenance ??= this.#maintain(writer, chosenIndex).finally(() => {
          this.#maintenance = undefined;
        });
    } catch (error) {
      if (!(error instanceof NotOwner) || this.#isRefused) throw error;
      // A former leader is behind its successor, which has archived its entries.
      const now = await this.#deps.source.status();
      if (now.term === ledTerm && (now.isLeader || isLast)) throw error;
      this.#isActive = false;
    }
  }

  /** A history has one key, so a new key starts another. Uploads in flight keep the old one. */
  #renewKey(): void {
    const { repository, readKey } = this.#deps;
    const key = readKey?.();
    if (key === undefined || repository.hasKey(key)) return;
    this.#deps = { ...this.#deps, repository: repository.withKey(key) };
    this.#writer = undefined;
  }

  async #archiveAndCheck(ownership: Ownership, isLast: boolean): Promise<Standing> {
    const writer = await this.#archive(ownership, isLast);
    const standing = await ownership.check(writer.name.id, isLast ? 0 : this.#ownerCheckMs());
    if (standing === "displaced") this.#writer = undefined;
    const handover = this.#handover;
    if (standing === "owner" && handover?.takeover && handover.stage === undefined) {
      const catalog = await this.#deps.repository.catalog();
      this.#writer = undefined;
      await ownership.checkTakeover(handover.takeover, catalog);
      this.#writer = writer;
      await handover.confirm();
    }
    return standing;
  }

  /** BK-18: ends a timeline so that the application's next release can restore it. */
  async #finish(writer: TimelineWriter): Promise<void> {
    const handover = this.#handover;
    const isDue = (): boolean =>
      this.#needsSnapshot() ||
      Boolean(handover && this.#deps.runsUserCode && writer.archived.index > writer.snapshot.index);
    if (isDue()) {
      this.#endRound();
      await this.#maintenance;
    }
    try {
      // A state machine that has failed in an entry may hold a part of its effects.
      if (isDue() && (await this.#deps.source.status()).isDrained)
        await this.#addSnapshot(writer, true);
    } catch (error) {
      // The log is complete, and the running release can replay it.
      if (this.#needsSnapshot()) throw error;
    }
    await handover?.release();
  }

  #needsSnapshot(): boolean {
    return this.#snapshotModifications < this.#modifications;
  }

  /** Never rejects. */
  async #observe(): Promise<void> {
    const { clock } = this.#deps;
    if (clock.monotonicMs() < this.#observeAtMs) return;
    this.#observeAtMs = Number.POSITIVE_INFINITY;
    const timeMs = await observeCompletion(this.#deps).catch(() => undefined);
    if (!this.#isActive) this.#completeAtMs = timeMs ?? this.#completeAtMs;
    this.#observeAtMs = clock.monotonicMs() + BACKUP_LIMITS.observeMs;
  }

  async #archive(ownership: Ownership, isLast: boolean): Promise<TimelineWriter> {
    this.#writer ??= await this.#openTimeline(ownership);
    try {
      await this.#writer.archive(isLast);
    } catch (error) {
      if (!(error instanceof TimelineBroken)) throw error;
      this.#writer = undefined;
      const text = `The backup has a gap and starts again with a snapshot: ${error.message}`;
      this.#deps.logger.log("warn", "backup_gap", text);
      this.#gapError = `waiting for a new snapshot: ${error.message}`;
      this.#report();
      this.#writer = await this.#openTimeline(ownership);
      await this.#writer.archive(isLast);
    }
    this.#completeAtMs = this.#writer.completeAtMs;
    return this.#writer;
  }

  async #admit(
    ownership: Ownership,
    maySummarize: boolean,
  ): Promise<Admission & { readonly found?: Continuation | undefined }> {
    const { repository, source } = this.#deps;
    const admission = await ownership.admit(maySummarize, this.#handover?.takeover);
    const { catalog, right, identity, isSummarized } = admission;
    const end = catalog.histories[0]?.end;
    if (right === "continuation") this.#completeAtMs = end?.timeMs;
    if (this.#gapError !== null || right === "command") return admission;
    const found = await findContinuation(catalog, identity.history, source, repository);
    // The summary may lack the segment from which this log continues.
    const isInDoubt = found === undefined && isSummarized && right === "continuation";
    if (isInDoubt && (await source.status()).firstIndex <= (end?.index ?? 0))
      return this.#admit(ownership, false);
    return { ...admission, found };
  }

  /**
   * BK-17: keeps a node that has started without a handover from superseding a running owner.
   * @throws NotOwner
   */
  async #requireHandover(ownership: Ownership): Promise<void> {
    const takeover = this.#handover?.takeover;
    if (!takeover?.awaitsOwner) return;
    // A node with outdated data is refused here, before it can interrupt the owner.
    if ((await ownership.admit(true, takeover)).right === "command") return;
    this.#request ??= new PendingRequest(this.#deps, takeover.timeline);
    if (await this.#request.poll()) return;
    throw new NotOwner(
      `the writer of timeline ${takeover.timeline} may still be running, and has not handed the backup over. Stop that node, or set another NORNICDB_BACKUP_URL to use this one as a copy`,
    );
  }

  async #openTimeline(ownership: Ownership): Promise<TimelineWriter> {
    const { repository, logger, modifiedAt } = this.#deps;
    const { term } = ownership;
    await this.#requireHandover(ownership);
    const admission = await this.#admit(ownership, true);
    const { catalog, identity, manifest, found } = admission;
    if (admission.right === "command") await this.#handover?.confirm();
    const id = this.#newTimelineId(catalog);
    if (this.#handover) this.#handover.timeline = id;
    let start: TimelineStart;
    if (found === undefined || found.snapshot.index <= modifiedAt) {
      const isFirst =
        this.#gapError === null && this.#modifications === 0 && catalog.histories.every(isUnused);
      start = await this.#startWithSnapshot(id, term, identity, isFirst);
      this.#snapshotModifications = this.#modifications;
    } else {
      const { fork, parent, snapshot, proofFrom } = found;
      const name = { id, start: fork.index, parent };
      await repository.writePlain(identityName(name), encodeIdentity(identity));
      start = { name, term, archived: fork, snapshot, proofFrom };
      if (this.#deps.runsUserCode) this.#snapshotModifications = -1;
    }
    ownership.opened(id, admission);
    this.#onSuccession(admission, id);
    const { parent, start: index } = start.name;
    const origin = parent === undefined ? "with a snapshot" : `from timeline ${parent}`;
    const text = `Backup timeline ${id} starts ${origin} at position ${index}`;
    logger.log("info", "backup_started", text, { url: repository.store.url, timeline: id, index });
    const writer = new TimelineWriter(this.#deps, start);
    this.#housekeeper = new Housekeeper(this.#deps, {
      writer,
      manifest,
      isCancelled: () => this.#writer !== writer || this.#isStopping,
      onOtherWriter: () => ownership.recheck(),
    });
    this.#identity = identity;
    this.#gapError = null;
    this.#snapshotError = null;
    return writer;
  }

  #onSuccession({ catalog, right, identity }: Admission, timeline: string): void {
    const { clock, logger } = this.#deps;
    const [previous] = catalog.histories;
    if (identity.retentionMs < (previous?.identity?.retentionMs ?? 0))
      this.#retentionFromMs = clock.monotonicMs() + BACKUP_LIMITS.retentionDelayMs;
    if (right === "reclaim") {
      const text = `A copy of this database has written to the backup; timeline ${timeline} takes it back. Stop the copy, or give it another NORNICDB_BACKUP_URL`;
      logger.log("warn", "backup_reclaimed", text, { timeline });
    } else if (right === "restore" || right === "command") {
      const cause = right === "restore" ? "a restore" : "nornicctl backup replace";
      const text = `Backup timeline ${timeline} supersedes ${previous?.id} after ${cause}`;
      logger.log("info", "backup_replaced", text, { timeline });
    }
  }

  #newTimelineId(catalog: Catalog): string {
    const suffix = this.#handover?.takeover?.suffix;
    const random = suffix === undefined ? this.#deps.random.bytes(4) : Buffer.from(suffix, "hex");
    return timelineId((sequenceOf(newestTimelineId(catalog)) || 0) + 1, random);
  }

  /** @param isFirst - whether the backup has never had data */
  async #startWithSnapshot(
    id: string,
    term: number,
    identity: Identity,
    isFirst: boolean,
  ): Promise<TimelineStart> {
    const { source, repository, origin, clock } = this.#deps;
    const startAt = async (at: Point): Promise<TimelineStart> => {
      const name = { id, start: at.index, parent: undefined };
      await repository.writePlain(identityName(name), encodeIdentity(identity));
      return { name, term, archived: at, snapshot: snapshotAt(name, at), proofFrom: at.index + 1 };
    };
    // A new database is archived from its first entry, however soon that was written.
    const { emptyAtMs } = await source.status();
    if (emptyAtMs !== undefined && isFirst) {
      const start = await startAt({ index: 0, term: 0, timeMs: emptyAtMs });
      const content = { metadata: { ...origin, isEmpty: true }, body: [] };
      await repository.write(start.snapshot.name, content);
      return start;
    }
    if (clock.monotonicMs() < this.#snapshotNotBeforeMs && !this.#isStopping)
      throw new Error(this.#roundError ?? this.#snapshotError ?? "the last snapshot failed");
    return this.#withSnapshot(async (reader, at) => {
      if (at.term > term) throw new Error("another node has become the leader");
      const start = await startAt(at);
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
      this.#snapshotNotBeforeMs = nowMs + BACKUP_LIMITS.backoffFactor * (copyMs ?? nowMs - beganMs);
      throw error;
    }
  }

  /** Takes a snapshot if one is due, and then does a step of housekeeping. Never rejects. */
  async #maintain(writer: TimelineWriter, chosenIndex: number): Promise<void> {
    const { clock, schedule } = this.#deps;
    const housekeeper = this.#housekeeper as Housekeeper;
    const mayPrune = clock.monotonicMs() >= this.#retentionFromMs;
    const { snapshot, archived } = writer;
    const isDue =
      clock.wallMs() - snapshot.timeMs >= schedule.snapshotIntervalMs ||
      snapshot.index < chosenIndex;
    try {
      if (
        (this.#needsSnapshot() || (mayPrune && isDue && archived.index > snapshot.index)) &&
        clock.monotonicMs() >= this.#snapshotNotBeforeMs
      ) {
        await this.#addSnapshot(writer, false);
        this.#snapshotError = null;
        housekeeper.onSnapshot();
      }
    } catch (error) {
      const retryAtMs = clock.monotonicMs() + BACKUP_LIMITS.retryMsMax;
      this.#snapshotNotBeforeMs = Math.max(this.#snapshotNotBeforeMs, retryAtMs);
      if (this.#writer === writer && !this.#isStopping)
        this.#snapshotError = `snapshot: ${describeFailure(error)}`;
    }
    if (mayPrune && this.#writer === writer && !this.#isStopping) await housekeeper.step();
  }

  #addSnapshot(writer: TimelineWriter, isLast: boolean): Promise<void> {
    const deps = this.#deps;
    const { source, logger, schedule, repository } = deps;
    const modifications = this.#modifications;
    const identity = this.#identity as Identity;
    return this.#withSnapshot(async (reader, at) => {
      // In a later term the state may have come from another history.
      const { term, isLeader } = await source.status();
      if (term !== writer.term || !(isLeader || isLast)) return;
      // A snapshot beyond the last segment would make the segments in between look lost.
      while (writer.archived.index < at.index) {
        if (this.#isStopping || this.#handover?.stage !== undefined) return;
        await this.#roundEnded.promise;
        if (this.#writer !== writer || this.#roundError !== null) return;
      }
      await uploadSnapshot(deps, writer.name, reader, at);
      // A lifecycle rule must not expire the identity before the objects that it describes.
      if (schedule.appendOnly)
        await repository.writePlain(
          `${identityName(writer.name)}-${Math.floor(at.timeMs)}`,
          encodeIdentity(identity),
        );
      writer.snapshot = snapshotAt(writer.name, at);
      if (this.#writer === writer) this.#snapshotModifications = modifications;
      const fields = { index: at.index, bytes: reader.sizeBytes };
      logger.log("info", "backup_snapshot", `Backed up a snapshot at position ${at.index}`, fields);
    });
  }

  /** The failure beside the rounds, if any. It is logged when it begins. */
  #checkMaintenance(): string | null {
    const writer = this.#writer;
    const error =
      writer && (writer.deletionError ?? this.#snapshotError ?? this.#housekeeper?.error);
    if (error && !this.#isMaintenanceFailing) {
      const text = `The backup is failing and will be retried: ${error}`;
      this.#deps.logger.log("error", "backup_failed", text);
    }
    this.#isMaintenanceFailing = Boolean(error);
    return error ?? null;
  }

  #whyDisowned(): string | null | undefined {
    if (this.#disowned) return this.#disowned;
    if (this.#handover?.stage !== undefined) return "another instance is taking it over";
    if (this.#handover?.takeover === undefined) return this.#disowned;
    return this.#roundError ?? undefined;
  }

  #report(): void {
    const writer = this.#writer;
    const isActive = this.#isActive;
    this.#deps.source.report({
      isActive,
      needsSnapshot: this.#needsSnapshot(),
      disowned: this.#whyDisowned(),
      timeline: writer?.name.id ?? null,
      archived: writer?.archived ?? null,
      completeAtMs: this.#completeAtMs,
      warnings: this.#housekeeper?.warnings,
      retainFrom: writer?.proofFrom ?? null,
      snapshotAtMs: writer?.snapshot.timeMs ?? null,
      error: isActive ? (this.#roundError ?? this.#gapError ?? this.#checkMaintenance()) : null,
    });
  }
}
