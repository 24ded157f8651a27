import { delay } from "../../runtime/index.ts";
import { describeFailure } from "../errors.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import { WHOLE_TIMELINE } from "../ownership/core/state.ts";
import { Handover } from "../ownership/handover.ts";
import { NotOwner, Ownership, type Standing } from "../ownership/ownership.ts";
import type { ArchiverDeps } from "./archiver-deps.ts";
import { FormerTimeline } from "./former-timeline.ts";
import { LeftBehindReport } from "./left-behind-report.ts";
import { createTimeline, type NewTimeline } from "./new-timeline.ts";
import { Observer } from "./observer.ts";
import { OpenTimeline } from "./open-timeline.ts";
import { TimelineReservation } from "./reservation.ts";
import { Rounds } from "./rounds.ts";
import { SnapshotSource } from "./snapshot-source.ts";
import type { SourceStatus, WritePermit } from "./source.ts";
import { StoreRehearsal } from "./store-rehearsal.ts";
import { TimelineBroken } from "./timeline-writer.ts";
import { permitOf, type RoundFailure } from "./write-permit.ts";

type Phase =
  /** Another node is responsible for the backup. */
  | { readonly name: "passive" }
  /** `gap`: why the backup cannot be restored until the next timeline has its snapshot. */
  | { readonly name: "opening"; readonly gap?: string }
  | { readonly name: "reserved"; readonly reservation: TimelineReservation }
  | { readonly name: "archiving"; readonly timeline: OpenTimeline };

/** Attempts of one round to open a timeline, if other instances do so at the same time. */
const ATTEMPTS_MAX = 10;

/** Copies the log of a node to the backup while the node leads. */
export class Archiver {
  readonly #rounds: Rounds;
  readonly #observer = new Observer();
  readonly #rehearsal: StoreRehearsal;
  readonly #snapshots: SnapshotSource;
  readonly #leftBehind: LeftBehindReport;
  /** Set if an instance on an empty disk may replace this node. */
  readonly #handover: Handover | undefined;
  #deps: ArchiverDeps;
  #phase: Phase = { name: "passive" };
  #failure: RoundFailure | undefined;
  #ownership: Ownership | undefined;
  /** The newest timeline that this node has owned. */
  #lastTimeline: OpenTimeline | undefined;
  /** Set from the loss of a timeline until the node owns another. */
  #former: FormerTimeline | undefined;
  /** The node's status in the last round, and the monotonic time since which it has not written. */
  #seen: { readonly status: SourceStatus; readonly idleSinceMs: number } | undefined;
  /** The last term of leadership whose entries have been archived or left to the next leader. */
  #finishedTerm: number | undefined;
  #completeAtMs: number | undefined;
  #observeAtMs: number;

  constructor(deps: ArchiverDeps) {
    const { repository, schedule, claimant, clock, timers } = deps;
    this.#deps = { ...deps, repository: schedule.appendOnly ? repository.writeOnce() : repository };
    this.#observeAtMs = clock.monotonicMs() + BACKUP_LIMITS.probeMs;
    this.#rehearsal = new StoreRehearsal(repository.store, clock);
    this.#snapshots = new SnapshotSource(deps);
    this.#leftBehind = new LeftBehindReport(deps);
    this.#handover = claimant && new Handover(this.#deps, claimant);
    this.#rounds = new Rounds(timers, async () => {
      const beganMs = clock.monotonicMs();
      await this.#run(false);
      if (this.#failure === undefined && !this.#rounds.isStopped)
        void this.#rehearsal.tick(this.#phase.name === "passive" ? "follower" : "leader");
      return this.#pauseAfter(clock.monotonicMs() - beganMs);
    });
  }

  start(): void {
    const onRequest = (): void => {
      this.#report(this.#permit());
      this.wake();
    };
    this.#handover?.watch(() => this.#ownerCheckMs(), onRequest);
    this.wake();
  }

  /** Runs a round now, because a write waits for the activation. */
  wake(): void {
    this.#rounds.wake();
  }

  /** Archives the remaining entries, with one attempt. Never rejects. */
  async stop(): Promise<void> {
    this.#handover?.close();
    await this.#rounds.stop();
    await this.#run(true);
    this.#deps.repository.store.close();
  }

  #ownerCheckMs(): number {
    const { idleHeadMs, idleOwnerCheckMs, ownerCheckMs } = BACKUP_LIMITS;
    const idleMs = this.#deps.clock.monotonicMs() - (this.#seen?.idleSinceMs ?? 0);
    const isIdle = this.#phase.name === "archiving" && idleMs >= idleHeadMs;
    return isIdle ? idleOwnerCheckMs : ownerCheckMs;
  }

  #pauseAfter(roundMs: number): number {
    const { ownerCheckMs, backoffFactor, retryMsMax } = BACKUP_LIMITS;
    const { intervalMs } = this.#deps.schedule;
    const failure = this.#failure;
    // A refused writer lists the backup in every round, and waits for `backup replace`.
    if (failure !== undefined && failure.reason === failure.refusal?.message)
      return Math.max(ownerCheckMs, backoffFactor * roundMs);
    if (failure !== undefined) return Math.min(intervalMs * 2 ** failure.rounds, retryMsMax);
    const name = this.#handover?.state.phase.name ?? "owner";
    if (name === "owner") return Math.max(0, intervalMs - roundMs);
    return name === "releasing" ? Math.min(intervalMs, ownerCheckMs) : ownerCheckMs;
  }

  async #run(isLast: boolean): Promise<void> {
    const { logger, repository } = this.#deps;
    const { url } = repository.store;
    try {
      await this.#round(isLast);
      if (this.#failure !== undefined && this.#phase.name === "archiving")
        logger.log("info", "backup_resumed", "The backup is up to date again", { url });
      this.#failure = undefined;
    } catch (error) {
      await this.#onFailure(error);
    }
    // A node with a claim has acknowledged nothing that the backup lacks.
    if (this.#failure?.refusal && this.#handover && this.#handover.state.claim === undefined)
      this.#former ??= new FormerTimeline(this.#deps);
    this.#report(this.#permit());
    this.#rounds.announce(this.#failure === undefined);
    if (!isLast && this.#phase.name !== "passive") void this.#leftBehind.dropDismissed();
    if (this.#failure?.refusal === undefined || this.#former === undefined) return;
    // The round has reported its failure, and the next one tries again.
    await this.#former.complete().catch(() => {});
    this.#report(this.#permit());
  }

  async #onFailure(error: unknown): Promise<void> {
    const { logger, repository } = this.#deps;
    const before = this.#failure;
    const isRefused = error instanceof NotOwner;
    const refusal = isRefused ? error : before?.refusal;
    const reason = describeFailure(error);
    this.#failure = { reason, refusal, rounds: (before?.rounds ?? 0) + 1 };
    await this.#handover?.input({ kind: isRefused ? "refused" : "failed" });
    const state = this.#handover?.state;
    const isNew = before === undefined || (isRefused && before.refusal === undefined);
    // Every redeployment ends with a replaced owner.
    if (!isNew || (state?.phase.name === "replaced" && state.claim?.index === WHOLE_TIMELINE))
      return;
    const isAtRisk = state !== undefined && state.claim === undefined && refusal === undefined;
    const risk = isAtRisk
      ? ". An instance that replaces this one now would lack its new writes"
      : "";
    const text = `The backup is failing and will be retried: ${reason}${risk}`;
    logger.log("error", "backup_failed", text, { url: repository.store.url });
  }

  async #round(isLast: boolean): Promise<void> {
    const { source, clock } = this.#deps;
    const handover = this.#handover;
    if (handover && !isLast) await handover.input({ kind: "tick", nowMs: clock.monotonicMs() });
    // The node has been told to refuse writes in this phase, so a drained status is final.
    const releasing = handover?.state.phase.name === "releasing" ? handover.state.phase : undefined;
    if (releasing) this.#report(this.#permit());
    const status = await source.status();
    const isIdle = status.appliedIndex === this.#seen?.status.appliedIndex;
    const idleSinceMs = (isIdle ? this.#seen?.idleSinceMs : undefined) ?? clock.monotonicMs();
    this.#seen = { status, idleSinceMs };
    const ownership = await this.#followLeadership(status, isLast);
    if (ownership === undefined) return;
    this.#renewKey();
    if (this.#phase.name === "opening") this.#report(undefined);
    const ends = (): boolean =>
      isLast || Boolean(releasing && releasing === handover?.state.phase && status.isDrained);
    try {
      let standing = await this.#archiveAndCheck(ownership, status, ends());
      if (standing === "displaced")
        standing = await this.#archiveAndCheck(ownership, status, ends());
      const phase = this.#phase;
      if (isLast && handover?.state.claim) await handover.input({ kind: "completed" });
      // A deposed leader must not add a snapshot to a part of the history that its successor has pruned.
      if (standing !== "owner" || phase.name !== "archiving") return;
      if (ends()) {
        await phase.timeline.finish(status);
        await handover?.input({ kind: "completed" });
      } else if (status.isLeader) phase.timeline.maintain(status);
    } catch (error) {
      if (!(error instanceof NotOwner) || this.#failure?.refusal || handover) throw error;
      // A former leader is behind its successor, which has archived its entries.
      const now = await source.status();
      if (now.term === ownership.term && (now.isLeader || isLast)) throw error;
      this.#enter({ name: "passive" });
    }
  }

  #enter(phase: Phase): void {
    if (this.#phase.name === "archiving") this.#phase.timeline.close();
    this.#phase = phase;
  }

  /** @returns undefined if another node is responsible for the backup */
  async #followLeadership(
    { ledTerm, term }: SourceStatus,
    isLast: boolean,
  ): Promise<Ownership | undefined> {
    const previous = this.#phase.name === "archiving" ? this.#phase.timeline.writer : undefined;
    if (previous !== undefined && previous.term !== term) {
      this.#enter({ name: "opening" });
      // This node may hold committed entries that its successor lacks, or be the last one running.
      await previous.archive(true).catch((error: unknown) => {
        if (isLast) throw error;
      });
      this.#finishedTerm = previous.term;
    }
    if (
      ledTerm === undefined ||
      !(ledTerm === term || (isLast && ledTerm !== this.#finishedTerm))
    ) {
      this.#enter({ name: "passive" });
      if (!isLast) void this.#observe();
      return undefined;
    }
    if (this.#phase.name === "passive") this.#enter({ name: "opening" });
    if (this.#ownership?.term !== ledTerm) this.#ownership = new Ownership(this.#deps, ledTerm);
    return this.#ownership;
  }

  /** A history has one key, so a new key starts another. Uploads in flight keep the old one. */
  #renewKey(): void {
    const { repository, readKey } = this.#deps;
    const key = readKey?.();
    if (key === undefined || repository.hasKey(key)) return;
    this.#deps = { ...this.#deps, repository: repository.withKey(key) };
    if (this.#phase.name !== "opening") this.#enter({ name: "opening" });
  }

  /** Never rejects. */
  async #observe(): Promise<void> {
    const { clock } = this.#deps;
    if (clock.monotonicMs() < this.#observeAtMs) return;
    this.#observeAtMs = Number.POSITIVE_INFINITY;
    const timeMs = await this.#observer.observe(this.#deps);
    if (this.#phase.name === "passive") this.#completeAtMs = timeMs ?? this.#completeAtMs;
    this.#observeAtMs = clock.monotonicMs() + BACKUP_LIMITS.observeMs;
  }

  /** @returns undefined if the node owns no timeline */
  async #archiveAndCheck(
    ownership: Ownership,
    status: SourceStatus,
    ends: boolean,
  ): Promise<Standing | undefined> {
    const archive = async (): Promise<OpenTimeline | undefined> => {
      if (this.#handover) await this.#acquire(this.#handover, ownership, status);
      else if (this.#phase.name === "opening") await this.#create(ownership);
      const timeline = this.#phase.name === "archiving" ? this.#phase.timeline : undefined;
      await timeline?.writer.archive(ends);
      return timeline;
    };
    const timeline = await archive().catch((error: unknown) => {
      if (!(error instanceof TimelineBroken)) throw error;
      const text = `The backup has a gap and starts again with a snapshot: ${error.message}`;
      this.#deps.logger.log("warn", "backup_gap", text);
      this.#enter({ name: "opening", gap: `waiting for a new snapshot: ${error.message}` });
      this.#report(undefined);
      return archive();
    });
    if (timeline === undefined) return undefined;
    const { name, completeAtMs } = timeline.writer;
    this.#completeAtMs = completeAtMs;
    const standing = await ownership.check(name.id, ends ? 0 : this.#ownerCheckMs());
    if (standing !== "displaced") return standing;
    this.#enter({ name: "opening" });
    if (this.#handover) this.#former = new FormerTimeline(this.#deps, timeline.writer);
    return standing;
  }

  /** Does what the ownership state machine allows a replaceable node to do. */
  async #acquire(handover: Handover, ownership: Ownership, status: SourceStatus): Promise<void> {
    const { timers, random, clock } = this.#deps;
    const isHolder = (): boolean => "timeline" in handover.state.phase;
    for (let attempt = 1; ; attempt += 1) {
      const beganMs = clock.monotonicMs();
      if (!isHolder() && this.#phase.name !== "opening") this.#enter({ name: "opening" });
      const wasReserved = this.#phase.name === "reserved";
      if (attempt > ATTEMPTS_MAX) throw new Error("other instances claim it at the same time");
      if (this.#phase.name === "opening") {
        await handover.input({ kind: "abandoned" });
        if (!(await this.#mayClaim(handover, ownership))) return;
        await this.#create(ownership);
      }
      if (this.#phase.name === "reserved") {
        const { reservation } = this.#phase;
        await reservation.advance(status, () => this.#reportAcceptance());
        const { name } = handover.state.phase;
        if (name === "reserved") this.#completeAtMs = status.ledUntilMs;
        if (name === "owner" || name === "releasing") this.#open(ownership, reservation.created);
      }
      if (isHolder()) return;
      if (wasReserved) continue;
      // Instances that have fenced each other collide again unless their pauses differ by an attempt.
      const attemptMs = Math.min(clock.monotonicMs() - beganMs, BACKUP_LIMITS.retryMsMax);
      await delay(timers, (attempt * attemptMs * (random.bytes(1)[0] as number)) / 128);
    }
  }

  /** @throws NotOwner if another instance has replaced this one */
  async #mayClaim(handover: Handover, ownership: Ownership): Promise<boolean> {
    if (handover.state.claim === undefined) return true;
    if (this.#rounds.isStopped) return false;
    if (await ownership.takeCommand(await handover.survey()))
      await handover.input({ kind: "chosen" });
    const { phase, claim } = handover.state;
    if (phase.name === "replaced")
      await ownership.refuseReplaced(phase.by, claim?.index === WHOLE_TIMELINE);
    return phase.name === "claiming";
  }

  async #create(ownership: Ownership): Promise<void> {
    const handover = this.#handover;
    const created = await createTimeline({
      ...this.#deps,
      ownership,
      handover,
      snapshots: this.#snapshots,
      hasGap: "gap" in this.#phase,
      isLast: this.#rounds.isStopped,
      onAdmission: ({ right, catalog }) => {
        if (right === "continuation") this.#completeAtMs = catalog.histories[0]?.end.timeMs;
        // A reservation has no audits, and can last until the first write.
        if (handover?.state.claim) this.#leftBehind.update(catalog);
      },
      onUpload: () => this.#reportAcceptance(),
    });
    if (created === undefined) return;
    if (handover !== undefined) {
      const reservation = new TimelineReservation(this.#deps, handover, created);
      return this.#enter({ name: "reserved", reservation });
    }
    await created.prepare?.();
    this.#open(ownership, created);
  }

  #open(ownership: Ownership, created: NewTimeline): void {
    const shared = {
      snapshots: this.#snapshots,
      rounds: this.#rounds,
      leftBehind: this.#leftBehind,
      previous: this.#lastTimeline,
    };
    this.#lastTimeline = new OpenTimeline({ ...this.#deps, ...shared, ownership }, created);
    this.#former = undefined;
    this.#enter({ name: "archiving", timeline: this.#lastTimeline });
    this.#reportAcceptance();
  }

  #permit(): WritePermit | undefined {
    return permitOf(this.#handover?.state, this.#failure);
  }

  /** Lets the writes of a replaceable node proceed before the round ends. */
  #reportAcceptance(): void {
    if (this.#handover && this.#handover.state.claim === undefined) this.#report(this.#permit());
  }

  #report(permit: WritePermit | undefined): void {
    const phase = this.#phase;
    const status = this.#seen?.status;
    const timeline = phase.name === "archiving" ? phase.timeline : undefined;
    const reservation = phase.name === "reserved" ? phase.reservation : undefined;
    const writer = (timeline ?? reservation?.created)?.writer;
    const isActive = phase.name !== "passive";
    const isUnanswered = this.#handover !== undefined && "probedMs" in this.#handover.state.phase;
    const error =
      this.#failure?.reason ??
      (phase.name === "opening" ? phase.gap : timeline?.checkMaintenance()) ??
      (isUnanswered ? this.#permit()?.refusal : undefined);
    this.#deps.source.report({
      isActive,
      rehearsalWarning: (isActive ? undefined : this.#observer.warning) ?? this.#rehearsal.warning,
      permit,
      hasClaim: this.#handover?.state.claim !== undefined,
      needsSnapshot: status && (timeline?.needsSnapshot(status) ?? reservation?.isBehind(status)),
      // A reserved timeline cannot be restored, but its parent has the same data.
      timeline: (reservation && writer?.name.parent) ?? writer?.name.id ?? null,
      archived: writer?.archived ?? null,
      completeAtMs: this.#completeAtMs,
      warnings: this.#lastTimeline?.housekeeper.warnings,
      leftBehind: this.#leftBehind.warnings,
      formerIndex: this.#former?.uploadedIndex,
      retainFrom: writer?.proofFrom ?? null,
      snapshotAtMs: writer?.snapshot.timeMs ?? null,
      error: isActive ? (error ?? null) : null,
    });
  }
}
