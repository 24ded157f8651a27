import { toLogIndex } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { History, NodeHistory } from "../../replication/history/index.ts";
import type { ArchiveHost, BackupHealth, LogArchive, LogHold } from "../../replication/index.ts";
import type { OutcomeFiles } from "../../replication/outcomes/outcome-files.ts";
import { outcomeKey } from "../../replication/outcomes/outcome-log.ts";
import type { Entry } from "../../replication/ports/entry.ts";
import type { Digest, LogStore, StateMachine } from "../../replication/ports/index.ts";
import type { SkipList } from "../../replication/skip/skip-list.ts";
import { decodeMarker } from "../../replication/verification/wire.ts";
import type { RuntimeDeps } from "../../runtime/index.ts";
import { commandOf, digestHash, packEntries } from "../entry-codec.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import type { ClaimFile } from "../ownership/claim-file.ts";
import type { LagTest } from "../ownership/outdated.ts";
import { Activation } from "./activation.ts";
import type { CompletionFile } from "./completion-file.ts";
import type { ArchiveProgress, ArchiveSource, PackedRange, SourceStatus } from "./source.ts";

/** An `Archiver` in this thread or in another. */
export interface RunningArchiver {
  wake(): void;
  stop(): Promise<void>;
  /** Releases its resources, whether or not `stop` has finished. */
  close(): void;
}

export interface NodeArchiveDeps extends RuntimeDeps {
  readonly host: ArchiveHost;
  readonly log: LogStore;
  readonly stateMachine: StateMachine;
  readonly history: Pick<NodeHistory, "withOpenTimeline">;
  /** A skipped entry is archived without its command, so that a restore does not fail at it. */
  readonly skips?: Pick<SkipList, "filter"> | undefined;
  readonly url: string;
  readonly logBytesMax: number;
  readonly intervalMs: number;
  readonly completionFile: CompletionFile;
  /** Risks that follow from the settings. */
  readonly warnings: readonly string[];
  /** Undefined if the state machine has no format levels. */
  readonly formatLevel: () => number | undefined;
  /** The format level from which a replay runs none of the application's code, if there is one. */
  readonly replayLevel?: number | undefined;
  /** Whether the store had no data when the node started. */
  readonly startedEmpty: boolean;
  readonly outcomes?: OutcomeFiles | undefined;
  /** Replaces the state machine's `digest`. A checkpoint for which it returns undefined has none. */
  readonly digest?: (() => Promise<Digest | undefined>) | undefined;
  /** BK-17: whether the node refuses writes while it does not own the backup. */
  readonly requiresOwnership: boolean;
  /** Whether an outdated log catches up without the backup, as that of a region does. */
  readonly copiesRegions: boolean;
  /** Set for a member that was behind the backup when it started. */
  readonly lagAtStart: LagTest | undefined;
  /** Set if an instance on an empty disk may replace this node. */
  readonly claimFile: ClaimFile | undefined;
  readonly startArchiver: (source: ArchiveSource) => RunningArchiver;
}

/** The node's side of the backup: serves the archiver, and holds the log for it. */
export class NodeArchive implements LogArchive, ArchiveSource {
  readonly #deps: NodeArchiveDeps;
  readonly #startedAtMs: number;
  #archiver: RunningArchiver | undefined;
  #progress: ArchiveProgress | undefined;
  #led: { readonly term: number; untilMs: number } | undefined;
  /** Recent compaction targets, oldest first. */
  readonly #targets: { readonly upTo: number; readonly atMs: number }[] = [];
  /** The log may be compacted up to this index. */
  #released = 0;
  #chosenIndex: number | undefined;
  #modifications = 0;
  readonly #activation = new Activation();
  #atStart = { index: 0, level: 0 };
  /** The last entry that this process has seen in the backup. */
  #uploadedIndex = 0;
  readonly #ownershipKnown: PromiseWithResolvers<void> = Promise.withResolvers<void>();
  #isClosed = false;
  /** Decides about the writes of a new leader until the archiver has admitted or refused it. */
  #lags: LagTest | undefined;
  /** When the backup last held every committed write, or else when it was first configured. */
  #completeAtMs: number;
  #savedAtMs: number | undefined;
  /** The monotonic time of the archiver's last report. */
  #reportedAtMs = 0;

  constructor(deps: NodeArchiveDeps) {
    this.#deps = deps;
    this.#lags = deps.lagAtStart;
    this.#startedAtMs = deps.clock.wallMs();
    this.#savedAtMs = deps.completionFile.read();
    this.#completeAtMs = this.#savedAtMs ?? this.#startedAtMs;
  }

  async start(): Promise<void> {
    const { claimFile, timers, host, formatLevel } = this.#deps;
    const isClaimant = claimFile?.read() !== undefined;
    const refusal =
      "its first upload has not finished; if this lasts, check the backup's volume or bucket";
    if (isClaimant) this.#activation.update({ ownership: "claiming", refusal });
    const { index } = host.applied();
    // The first entry of a new log sets the newest level.
    this.#atStart = { index, level: index === 0 ? Number.MAX_SAFE_INTEGER : (formatLevel() ?? 0) };
    for (const warning of this.#deps.warnings)
      this.#deps.logger.log("warn", "backup_warning", `The backup is at risk: ${warning}`);
    this.#archiver = this.#deps.startArchiver(this);
    if (claimFile === undefined) return;
    // An unresponsive store does not block the start. A claimant still refuses writes.
    const { takeoverMsMax, admissionMsMax } = BACKUP_LIMITS;
    const cancel = timers.after(isClaimant ? takeoverMsMax : admissionMsMax, () =>
      this.#ownershipKnown.resolve(),
    );
    await this.#ownershipKnown.promise;
    cancel();
  }

  writeRefusal(): string | undefined {
    const { refusal, permit } = this.#activation;
    const { requiresOwnership, copiesRegions, history } = this.#deps;
    // BK-33: each write would fork the database further from its backup.
    const refuses = requiresOwnership || (permit.isOutdated === true && !copiesRegions);
    if (refusal && refuses) return this.#isResponsible() ? refusal : undefined;
    if (this.#lags === undefined || copiesRegions || !this.#isResponsible()) return undefined;
    if (this.#lags(history.withOpenTimeline()))
      return "this node accepts no writes, because its data is older than its backup";
    this.#lags = undefined;
    return undefined;
  }

  get holdsWrites(): boolean {
    return this.#activation.permit.holdsWrites === true;
  }

  activate(resume: () => void): void {
    if (!this.holdsWrites) {
      resume();
      return;
    }
    if (!this.#activation.isWanted) this.#archiver?.wake();
    this.#activation.hold(resume);
  }

  stateModified(): void {
    this.#modifications += 1;
    if (this.#progress) this.#progress = { ...this.#progress, needsSnapshot: true };
  }

  leadershipChanged({ isLeader, term }: ReturnType<ArchiveHost["view"]>): void {
    const nowMs = this.#deps.clock.wallMs();
    if (isLeader && this.#led?.term !== term) this.#led = { term, untilMs: nowMs };
    if (this.#led !== undefined) this.#led.untilMs = nowMs;
  }

  /** BK-4: the log waits for the backup only while it is small and the disk has room. */
  logHold(upTo: number): LogHold {
    const { logBytesMax, clock } = this.#deps;
    if (this.#isResponsible()) {
      const retainFrom = this.#progress?.retainFrom ?? 0;
      this.#released = Math.max(this.#released, retainFrom - 1);
    } else {
      // A follower does not know how far the leader has archived, and may succeed it at any time.
      const atMs = clock.monotonicMs();
      this.#targets.push({ upTo, atMs });
      while ((this.#targets[0]?.atMs ?? atMs) <= atMs - BACKUP_LIMITS.followerRetainMs)
        this.#released = Math.max(this.#released, this.#targets.shift()?.upTo ?? 0);
    }
    return { holder: "backup", after: this.#released, logBytesMax };
  }

  #isResponsible(): boolean {
    return this.#led?.term === this.#deps.host.view().term;
  }

  health(): BackupHealth {
    const { url, clock } = this.#deps;
    const isResponsible = this.#isResponsible();
    const progress = isResponsible ? this.#progress : undefined;
    const error = progress === undefined ? null : (progress.error ?? this.#stallError(progress));
    const { timeline = null, archived, snapshotAtMs = null, leftBehind = [] } = progress ?? {};
    const { ownership, replaceWith } = this.#activation.permit;
    const isComplete = archived && !progress?.needsSnapshot;
    const active = error !== null ? "failing" : isComplete ? "archiving" : "starting";
    return {
      url,
      state: isResponsible ? active : "passive",
      error,
      timeline,
      archivedIndex: archived?.index ?? null,
      ageMs: isResponsible ? Math.max(0, clock.wallMs() - this.#completeAtMs) : null,
      snapshotAtMs,
      warnings: [...this.#deps.warnings, ...(progress?.warnings ?? []), ...leftBehind].concat(
        (error === null && this.#progress?.rehearsalWarning) || [],
      ),
      ...(leftBehind.length > 0 && { leftBehind }),
      ...(isResponsible && { ownership, ...(replaceWith && { replaceWith }) }),
    };
  }

  /** A hung file system returns no error. A first snapshot may take any time. */
  #stallError({ archived }: ArchiveProgress): string | null {
    const { clock, intervalMs } = this.#deps;
    const silentMs = clock.monotonicMs() - this.#reportedAtMs;
    if (archived === null || silentMs < intervalMs + BACKUP_LIMITS.stalledMs) return null;
    return `an upload has not finished for ${Math.round(silentMs / 1_000)} s; check the backup's volume or bucket`;
  }

  async stop(timeoutMs: number): Promise<void> {
    const { timers } = this.#deps;
    const archiver = this.#archiver;
    if (archiver === undefined) return;
    const isInTime = await new Promise<boolean>((resolve) => {
      const cancel = timers.after(timeoutMs, () => resolve(false));
      const end = () => {
        cancel();
        resolve(true);
      };
      archiver.stop().then(end, end);
    });
    this.#saveCompletion(0);
    this.#isClosed = true;
    archiver.close();
    if (this.holdsWrites)
      this.#activation.update({ ownership: "releasing", refusal: "it is stopping" });
    const error = isInTime ? this.#progress?.error : undefined;
    this.#checkCompleteness(
      error ?? `the upload took more than ${Math.round(timeoutMs / 1_000)} s`,
    );
  }

  /** BK-27 */
  #checkCompleteness(reason: string): void {
    const { logger, host, log, url, claimFile } = this.#deps;
    const { isActive, archived, needsSnapshot, hasClaim, formerIndex } = this.#progress ?? {};
    const { index } = host.applied();
    if (!(isActive || this.#isResponsible())) return;
    if (hasClaim ?? claimFile?.read() !== undefined) return;
    const nextTerm = archived && log.termAt(toLogIndex(archived.index + 1));
    const isComplete = (archived?.index ?? -1) >= index && !needsSnapshot;
    if (isComplete || (nextTerm ?? 0) > (this.#led?.term ?? 0)) return;
    const isRefused = this.#activation.permit.ownership === "refused";
    if (isRefused && index <= (formerIndex ?? -1)) return;
    const text = `The backup lacks the last writes until this node or another leader runs again: ${reason}`;
    logger.log("error", "backup_incomplete", text, { url, archived: archived?.index, index });
    // The backup of another database is expected to lack what the node had at its start.
    const safeIndex = isRefused
      ? Math.max(formerIndex ?? this.#atStart.index, this.#uploadedIndex)
      : archived?.index;
    if (claimFile === undefined || index <= (safeIndex ?? 0)) return;
    const hint = isRefused
      ? "keep the data directory, which has the only copy of these writes; if another start does not upload them, run nornicctl snapshot save --offline FILE"
      : "keep the data directory, correct the cause, and start this node before any other";
    throw new ReplicationError(
      "STORAGE_FAILED",
      `the node has stopped, but its backup lacks acknowledged writes up to position ${index}: ${reason}`,
      { hint },
    );
  }

  status(): SourceStatus {
    const { host, log, clock, startedEmpty } = this.#open();
    const { term, isLeader } = host.view();
    return {
      ledTerm: this.#led?.term,
      term,
      isLeader,
      ledUntilMs: isLeader ? clock.wallMs() : (this.#led?.untilMs ?? 0),
      startedAtMs: this.#startedAtMs,
      emptyAtMs: startedEmpty && log.firstIndex === 1 ? this.#startedAtMs : undefined,
      firstIndex: log.firstIndex,
      chosenIndex: this.#chosenIndex,
      appliedIndex: host.applied().index,
      isDrained: host.isDrained(),
      hasHeldWrites: this.#activation.isWanted,
      replaysWithoutCode:
        Math.min(this.#atStart.level, this.#deps.formatLevel() ?? 0) >=
        (this.#deps.replayLevel ?? Number.POSITIVE_INFINITY),
      modifications: this.#modifications,
    };
  }

  history(): History {
    return this.#open().history.withOpenTimeline();
  }

  async checkpoint(): ReturnType<ArchiveSource["checkpoint"]> {
    const { stateMachine, digest: read = () => stateMachine.digest() } = this.#open();
    const digest = await read();
    // A write can be acknowledged before the node hears that it is applied.
    const position = digest?.position ?? (await stateMachine.getWALPosition());
    return { ...position, digest: digest && digestHash(digest) };
  }

  termsAt(indexes: readonly number[]): (number | null)[] {
    const { log, host } = this.#open();
    const applied = host.applied().index;
    return indexes.map((index) =>
      index > applied ? null : (log.termAt(toLogIndex(index)) ?? null),
    );
  }

  read(after: { index: number; term: number }, upTo: number): PackedRange | undefined {
    const { log } = this.#open();
    if (log.termAt(toLogIndex(after.index)) !== after.term) return undefined;
    const first = toLogIndex(after.index + 1);
    const logged = log.read(first, toLogIndex(upTo), BACKUP_LIMITS.readBytes);
    const read = this.#deps.skips?.filter(logged) ?? logged;
    const term = read[0]?.term;
    if (term === undefined) return undefined;
    const entries = read.at(-1)?.term === term ? read : read.filter((one) => one.term === term);
    this.#chosenIndex = entries.findLast(isChoiceOfReplica)?.index ?? this.#chosenIndex;
    let commands = 0;
    for (const entry of entries) if (commandOf(entry) !== undefined) commands += 1;
    const index = after.index + entries.length;
    const outcomes = this.#deps.outcomes?.lookUp(entries.map(outcomeKey));
    return { first, index, term, commands, bytes: packEntries(entries), outcomes };
  }

  async snapshot(): ReturnType<ArchiveSource["snapshot"]> {
    return this.#open().stateMachine.snapshot();
  }

  report(progress: ArchiveProgress): void {
    this.#progress = progress;
    const { permit, error, archived } = progress;
    this.#uploadedIndex = Math.max(this.#uploadedIndex, archived?.index ?? 0);
    if (!this.#isClosed)
      this.#activation.update(permit ?? this.#activation.permit, error ?? undefined);
    if (archived || permit?.ownership === "refused") this.#lags = undefined;
    if (permit !== undefined || error !== null) this.#ownershipKnown.resolve();
    this.#reportedAtMs = this.#deps.clock.monotonicMs();
    this.#completeAtMs = progress.completeAtMs ?? this.#completeAtMs;
    this.#saveCompletion(progress.error === null ? BACKUP_LIMITS.busyHeadMs : 0);
  }

  #saveCompletion(toleranceMs: number): void {
    if (this.#isClosed || Math.abs(this.#completeAtMs - (this.#savedAtMs ?? 0)) <= toleranceMs)
      return;
    this.#savedAtMs = this.#completeAtMs;
    this.#deps.completionFile.write(this.#completeAtMs);
  }

  /** An archiver that ran out of time may still call, after the log has been closed. */
  #open(): NodeArchiveDeps {
    if (this.#isClosed) throw new Error("the node has stopped");
    return this.#deps;
  }
}

function isChoiceOfReplica({ kind, payload }: Entry): boolean {
  const marker = kind === "marker" ? decodeMarker(payload) : undefined;
  return marker?.action === "sync" && marker.chosen === true;
}
