import type { LogIndex, NodeId } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import type { Cancel, RuntimeDeps } from "../../runtime/index.ts";
import type { Overruling } from "../abort/overruling.ts";
import type { Divergence } from "../health-types.ts";
import {
  type ComparableContent,
  type ContentCheck,
  type ContentRecord,
  type Digest,
  type Entry,
  type SnapshotReader,
  type StateMachine,
  StateMachineError,
} from "../ports/index.ts";
import type { KeptCopy, SetAside } from "../set-aside/index.ts";
import type { IncomingSnapshot } from "../snapshot/index.ts";
import { awaitsVersion } from "../upgrade/application-rules.ts";
import { differences, majorityChecksums, NO_CHECKSUM, placeholderChecksum } from "./core/judge.ts";
import { VERIFY_LIMITS } from "./core/limits.ts";
import type { Marker, VerifyAnswers, VerifyQuery, VerifyReply } from "./core/messages.ts";
import type { SelfCheck } from "./core/self-check.ts";
import { DivergenceDiagnosis } from "./divergence-diagnosis.ts";
import { type EvidenceDeps, readEvidence } from "./evidence.ts";
import { UNCHECKED_PRIMARY, UncheckedPrimary } from "./unchecked-primary.ts";
import { decodeMarker, FULL_SUFFIX } from "./wire.ts";

/** A reseed ends on its receiver, so the next may begin while earlier snapshots are still open. */
const OUTGOING_SNAPSHOTS_MAX = 4;

/** The membership used to compute majorities. */
export interface Members {
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
  /**
   * True during a joint consensus membership change. Until it ends, verification cannot report the
   * replicas as equal.
   */
  readonly joint: boolean;
  /** True if the only voter is a primary, and the learners are its standbys. */
  readonly isPair?: boolean;
}

export interface ReplicaHost {
  readonly self: NodeId;
  members(): Members;
  /** This node is the leader and is serving clients. */
  leads(): boolean;
  applied(): LogIndex;
  ask<Kind extends keyof VerifyAnswers>(
    to: NodeId,
    index: LogIndex,
    query: VerifyQuery & { readonly kind: Kind },
    timeoutMs: number,
  ): Promise<VerifyReply<Kind>>;
  /**
   * Sends a snapshot that overwrites the receiver's state regardless of its applied index, then
   * closes the snapshot. Resolves when the transfer has succeeded or failed.
   */
  sendSnapshot(to: NodeId, snapshot: SnapshotReader): Promise<void>;
  /** The name by which operators know a member. Defaults to its id. */
  nameOf?(id: NodeId): string;
  fail(error: unknown): void;
}

/** What verification must know about aborted commands. */
export interface AbortView {
  readonly overruling: Overruling;
  isInsideAbort(index: LogIndex): boolean;
  /** Rebuilds the state at `upTo` as aborts and skips have left it, beside the replica's own. */
  replay(verifiedIndex: number, upTo: LogIndex): Promise<SelfCheck | undefined>;
}

export interface ReplicaDeps extends RuntimeDeps {
  readonly stateMachine: StateMachine;
  readonly setAside: SetAside;
  readonly evidence?: EvidenceDeps | undefined;
  readonly aborting?: AbortView | undefined;
  readonly host: ReplicaHost;
  onRepaired(how: "repair" | "sync"): void;
}

interface PinnedContent {
  readonly index: LogIndex;
  readonly shards: readonly number[];
  /** True while a read snapshot of the replica's data is open for verification queries. */
  content: boolean;
}

interface Waiting {
  readonly index: LogIndex;
  readonly reached: PromiseWithResolvers<void>;
}

/**
 * The replica's side of replica verification, which compares the data of all replicas. At each
 * marker, the replica pins a read snapshot and answers queries about it. If the marker orders this
 * replica to repair itself, apply pauses there while correct data is fetched from peers as of that
 * log position. Later entries then apply on top of the repaired data.
 */
export class Replica {
  readonly #deps: ReplicaDeps;
  #pinned: PinnedContent | undefined;
  /** The last marker at which a migration was pending. It may run before the leader asks. */
  #unmigratedMarker: LogIndex | undefined;
  /** The last marker at which this node was overruled. A snapshot may arrive before the query. */
  #overruledMarker: LogIndex | undefined;
  #waiting: Waiting[] = [];
  readonly #divergence: DivergenceDiagnosis;
  readonly #uncheckedPrimary = new UncheckedPrimary();
  #idle: Cancel | undefined;
  #activeQueries = 0;
  #quarantined = false;
  #corruption: ContentCheck | undefined;
  #started = false;
  #closed = false;
  /** Resolves when this node closes. */
  readonly #stop = Promise.withResolvers<undefined>();
  #barrier: Promise<void> = Promise.resolve();
  /** The status of this replica's latest repair. */
  #progress: { readonly index: LogIndex; state: VerifyAnswers["progress"] } | undefined;
  /** The marker indexes of the snapshots that are being sent or wait to be sent. */
  readonly #outgoing = new Set<LogIndex>();
  #failure: { readonly index: LogIndex; readonly reason: string } | undefined;
  #shortage: string | undefined;
  #incoming: IncomingSnapshot | undefined;
  #cancelDiscard: Cancel | undefined;
  #arrival: PromiseWithResolvers<void> | undefined;
  /** VF-21: the unresolved difference that the leader last reported. */
  unresolved: Divergence | undefined;
  /** See `Digest.resultsShard`. Known from the first marker on. */
  resultsShard: number | undefined;
  /** See `Digest.costMs`; as of the last marker. */
  digestCostMs = 0;
  /** Called with the id of every marker that this node has applied. */
  onMarker: (id: string, index: LogIndex) => void = () => {};

  constructor(deps: ReplicaDeps) {
    this.#deps = deps;
    this.#divergence = new DivergenceDiagnosis(deps.logger);
  }

  /**
   * Describes a bug found in the application's state machine, such as a nondeterministic `apply`,
   * that repairing data cannot fix. Undefined if none was found.
   */
  get defect(): string | undefined {
    return this.#divergence.defect;
  }

  /** Enables the handling of marker entries. Call once peers are reachable. */
  start(): void {
    this.#started = true;
  }

  /**
   * True if this replica is quarantined because its data is known to be wrong. It then refuses
   * linearizable reads and must not be leader (FC-130).
   */
  get quarantined(): boolean {
    return this.#quarantined || this.#deps.stateMachine.lost !== undefined;
  }

  /**
   * True if the replica is quarantined or has corrupt records. It then must not be leader, and
   * needs a full verification.
   */
  get isUnfit(): boolean {
    return this.quarantined || this.#corruption !== undefined;
  }

  /** VF-15: records corruption that this node cannot repair locally. Undefined clears it. */
  setCorruption(found: ContentCheck | undefined): void {
    const { voters, learners } = this.#deps.host.members();
    // A single node has no peer to fail over to, so it only refuses reads of the corrupt records.
    this.#corruption = voters.length + learners.length > 1 ? found : undefined;
    // A record with a bad hash is refused when read. Missing or stale records cannot be detected by
    // a read, so the whole replica is quarantined: it refuses linearizable reads.
    const { shards = [], lookUps = 0, other = [] } = this.#corruption ?? {};
    if (shards.length + lookUps + other.length > 0) this.#quarantined = true;
  }

  /** True if the data cannot be repaired record by record. */
  get #needsSnapshot(): boolean {
    const { lookUps = 0, other = [] } = this.#corruption ?? {};
    return this.#deps.stateMachine.lost !== undefined || lookUps > 0 || other.length > 0;
  }

  /** SM-26: true while this node cannot repeat the leader's outcome of a command. */
  get isOverruled(): boolean {
    return this.#deps.aborting?.overruling.isActive === true;
  }

  quarantine(): void {
    this.#quarantined = true;
  }

  /** VF-1: handles a marker entry. Apply is paused until the promise resolves. */
  atMarker(entry: Entry, replayedUpTo: number): Promise<void> {
    const marker = decodeMarker(entry.payload);
    // An abort is a marker too, and must not cost a replay the checksums of the whole state.
    if (!this.#started || this.#closed || marker === undefined) return Promise.resolve();
    const isReplayed = entry.index <= replayedUpTo;
    this.#barrier = isReplayed
      ? this.#replay(entry.index, replayedUpTo)
      : this.#atMarker(entry, marker);
    return this.#barrier;
  }

  /**
   * VF-17: handles a marker that was committed before this replica made contact with the leader.
   * Any repair that the marker orders is obsolete and is skipped, because the leader repairs only
   * connected replicas. A recent marker still gets a read snapshot, because the leader may still be
   * comparing replicas at it.
   */
  async #replay(index: LogIndex, replayedUpTo: number): Promise<void> {
    const isQueried = this.#waiting.some((one) => one.index <= index);
    if (isQueried || replayedUpTo - index <= VERIFY_LIMITS.gapEntriesMax) await this.#pin(index);
  }

  async #atMarker(entry: Entry, marker: Marker): Promise<void> {
    const isObsolete = marker.action === "sync" && marker.overruled && !this.isOverruled;
    const isTarget =
      marker.action !== "compare" && marker.node === this.#deps.host.self && !isObsolete;
    if (isTarget) this.#progress = { index: entry.index, state: "running" };
    const isFull = marker.id.endsWith(FULL_SUFFIX);
    if (marker.action === "compare") this.#uncheckedPrimary.onComparison(entry.term, isFull);
    if (isFull) await this.#deps.stateMachine.invalidateDigest?.();
    await this.#pin(entry.index);
    this.onMarker(marker.id, entry.index);
    if (marker.action === "sync" && marker.source === this.#deps.host.self) {
      await this.#sendSnapshot(marker.node, entry.index);
      if (marker.chosen) await this.#flush();
    }
    if (isTarget) {
      const isRefused = await this.#refuseIfUnchecked(marker, entry);
      const isRepaired = !isRefused && (await this.#runRepair(marker, entry.index));
      this.#progress = { index: entry.index, state: isRepaired ? "done" : "failed" };
    }
    if (this.#incoming !== undefined && this.#incoming.index <= entry.index)
      await this.#discardIncoming();
  }

  /**
   * VF-26: keeps a usable state that a 0.10.0 primary would replace with a different one. Such a
   * primary checks itself only if its state machine maintains checksums beside its data.
   * @returns whether the repair is refused
   */
  async #refuseIfUnchecked(marker: Marker, { index, term }: Entry): Promise<boolean> {
    const { host, stateMachine, logger } = this.#deps;
    if (marker.action !== "sync" || marker.checked || marker.chosen || marker.overruled)
      return false;
    const hasChecksums = stateMachine.content && this.#pinned?.shards[0] !== NO_CHECKSUM;
    if (!host.members().isPair || hasChecksums || this.isUnfit) return false;
    const nodes = [host.self, marker.source];
    const [own, theirs] = await Promise.all(
      nodes.map(async (id) => {
        const query = host.ask(id, index, { kind: "sums" }, VERIFY_LIMITS.responseMsMax);
        const reply = await this.#unlessClosing(query);
        return reply?.status === "ready" ? reply.result.sums : undefined;
      }),
    );
    if (own?.every((sum) => sum === placeholderChecksum(host.self))) return false;
    if (own && theirs && differences(own, theirs).every((shard) => shard === this.resultsShard))
      return false;
    this.#uncheckedPrimary.onRefused(term);
    this.#failure = { index, reason: UNCHECKED_PRIMARY };
    this.unresolved ??= { index, nodes: nodes.map((id) => host.nameOf?.(id) ?? id).sort() };
    const text = `[verification] This standby is not replaced: ${UNCHECKED_PRIMARY}`;
    logger.log("error", "repair_withheld", text, { index });
    return true;
  }

  /** After a crash, a replay of the log would not reproduce the state that the operator chose. */
  async #flush(): Promise<void> {
    try {
      await this.#deps.stateMachine.flush();
    } catch (error) {
      this.#logFailure("flush_failed", error);
    }
  }

  async #discardIncoming(): Promise<void> {
    const snapshot = this.#incoming;
    this.#incoming = undefined;
    await snapshot?.done(false);
  }

  async #pin(index: LogIndex): Promise<void> {
    const { stateMachine } = this.#deps;
    let content = false;
    const digest = await this.#digest();
    this.resultsShard = digest?.resultsShard;
    this.digestCostMs = Number(digest?.costMs) || 0;
    if (this.isOverruled) this.#overruledMarker = index;
    if (awaitsVersion(this.#deps.evidence?.level.current)) this.#unmigratedMarker = index;
    try {
      content = (await stateMachine.content?.fix())?.index === index;
    } catch (error) {
      this.#logFailure("content_not_fixed", error);
    }
    this.#pinned =
      digest?.position.index === index ? { index, shards: digest.shards, content } : undefined;
    this.#resetIdleTimer();
    const reached = this.#waiting.filter((one) => one.index <= index);
    this.#waiting = this.#waiting.filter((one) => one.index > index);
    for (const one of reached) one.reached.resolve();
  }

  /**
   * Returns the state machine's checksums, or undefined if `digest` throws. The error is only
   * logged: every replica applies the same marker, so a fatal error could stop them all.
   */
  async #digest(): Promise<Digest | undefined> {
    try {
      const { stateMachine } = this.#deps;
      if (stateMachine.content === undefined || !(await stateMachine.digestScans?.()))
        return await stateMachine.digest();
      const shards = new Array<number>(VERIFY_LIMITS.shards).fill(NO_CHECKSUM);
      return { position: await stateMachine.getWALPosition(), shards };
    } catch (error) {
      this.#logFailure("digest_failed", error);
      return undefined;
    }
  }

  /** Never rejects: a failure is returned as the status `unknown`. */
  async answer<Kind extends keyof VerifyAnswers>(
    index: LogIndex,
    query: VerifyQuery & { readonly kind: Kind },
  ): Promise<VerifyReply<Kind>> {
    const { host } = this.#deps;
    try {
      await this.#waitForMarker(index);
      this.#resetIdleTimer();
      this.#activeQueries += 1;
      const wasOverruled = this.isOverruled || this.#overruledMarker === index;
      const result = (await this.#evaluate(index, query)) as VerifyAnswers[Kind];
      const applied = host.applied();
      const failure = this.#failure?.index === index && { failure: this.#failure.reason };
      const flags = { ...failure, ...(wasOverruled && { overruled: true as const }) };
      return { status: "ready", applied, quarantined: this.isUnfit, result, ...flags };
    } catch (error) {
      return { status: "unknown", reason: messageOf(error) };
    } finally {
      this.#activeQueries = Math.max(0, this.#activeQueries - 1);
    }
  }

  async #evaluate(
    index: LogIndex,
    query: VerifyQuery,
  ): Promise<VerifyAnswers[keyof VerifyAnswers]> {
    if (query.kind === "snapshot") return this.#outgoing.has(index);
    if (query.kind === "progress") {
      return this.#progress?.index === index ? this.#progress.state : "failed";
    }
    if (query.kind === "outcomes") return this.#evidence(index);
    if (query.kind === "replay") return this.#replayLog(index);
    const pinned = this.#pinned;
    if (pinned?.index !== index) throw new Error("no content is pinned at the marker");
    if (query.kind === "end") {
      if (query.matchesMajority && this.#corruption === undefined) this.#quarantined = false;
      await this.#release();
      this.#recordVerdict(index, query);
      this.#recordDivergence(index, query);
      return null;
    }
    // VF-20: a leader of any release orders no repair for a replica that it cannot compare.
    const { blocked } = this.#deps.setAside;
    if (blocked !== undefined) throw new Error(blocked);
    if (this.#needsSnapshot || this.#overruledMarker === index)
      return placeholderContent(this.#deps.host.self, query);
    if (this.#uncheckedPrimary.isAvoided) throw new Error(UNCHECKED_PRIMARY);
    const { content } = this.#deps.stateMachine;
    if (query.kind === "digest" && (query.sample === null || content === undefined)) {
      return { shards: pinned.shards, sample: null };
    }
    // If the state machine cannot scan its records, return the checksums that it maintains during
    // apply instead of recomputing them.
    if (query.kind === "sums" && content === undefined) {
      return { sums: pinned.shards, counts: pinned.shards.map(() => 0) };
    }
    if (content === undefined || !pinned.content) {
      throw new Error("this replica's content cannot be inspected");
    }
    if (query.kind === "sums") return this.#storedChecksums(content, index);
    if (query.kind !== "digest") return content.inspect(query);
    const sample = query.sample === null ? null : await content.inspect(query.sample);
    return { shards: pinned.shards, sample };
  }

  async #storedChecksums(
    content: ComparableContent,
    index: LogIndex,
  ): Promise<VerifyAnswers[keyof VerifyAnswers]> {
    const sums = await content.inspect({ kind: "sums" });
    if (sums.corruption === undefined) return sums;
    const text = "[storage] Data on this node's disk is damaged";
    this.#deps.logger.log("error", "storage_damaged", text, { what: sums.corruption, index });
    return placeholderContent(this.#deps.host.self, { kind: "sums" });
  }

  async #replayLog(index: LogIndex): Promise<SelfCheck | null> {
    const { aborting, evidence } = this.#deps;
    return (await aborting?.replay(evidence?.files.verifiedIndex() ?? 0, index)) ?? null;
  }

  #evidence(index: LogIndex): VerifyAnswers["outcomes"] {
    const { evidence } = this.#deps;
    if (evidence === undefined) throw new Error("this state machine records no outcomes");
    const found = readEvidence(evidence, index);
    return this.#unmigratedMarker === index ? { ...found, awaitsVersion: true } : found;
  }

  /** A diverged replica stays listed while it is unreachable. */
  #recordDivergence(
    index: LogIndex,
    { diverged = [], unconfirmed = [] }: VerifyQuery & { kind: "end" },
  ): void {
    const known = this.unresolved;
    const nodes = unconfirmed.filter((id) => diverged.includes(id) || known?.nodes.includes(id));
    this.unresolved = nodes.length === 0 ? undefined : { index: known?.index ?? index, nodes };
  }

  #recordVerdict(index: LogIndex, { verified, rejected = 0 }: VerifyQuery & { kind: "end" }): void {
    const { evidence } = this.#deps;
    if (evidence === undefined) return;
    // An earlier entry was rejected by an earlier process, whose code may have been replaced.
    if (rejected > evidence.startIndex) this.#divergence.onRejected(rejected);
    if (verified) evidence.files.markVerified(index);
  }

  async #waitForMarker(index: LogIndex): Promise<void> {
    if (Math.max(this.#pinned?.index ?? 0, this.#deps.host.applied()) >= index) return;
    if (this.#waiting.length >= VERIFY_LIMITS.waitingMax)
      throw new Error("too many queries are waiting");
    const reached = Promise.withResolvers<void>();
    const one = { index, reached };
    this.#waiting.push(one);
    const cancel = this.#deps.timers.after(VERIFY_LIMITS.reachMsMax, () => reached.resolve());
    await reached.promise;
    cancel();
    this.#waiting = this.#waiting.filter((other) => other !== one);
  }

  async #runRepair(
    marker: Exclude<Marker, { readonly action: "compare" }>,
    index: LogIndex,
  ): Promise<boolean> {
    const { host, logger, clock } = this.#deps;
    // An overruled state refuses reads anyway, and any snapshot ends that.
    if (!this.isOverruled) this.#quarantined = true;
    // A leader must not pause apply, so it transfers leadership before it is repaired.
    if (host.leads()) return false;
    const startMs = clock.monotonicMs();
    const how = marker.action;
    const before = this.#needsSnapshot ? undefined : this.#pinned?.shards;
    const problem =
      how === "repair"
        ? await this.#repair(marker.keys, index)
        : await this.#installSnapshot(marker.source, index);
    const fields = { index, durationMs: Math.round(clock.monotonicMs() - startMs) };
    if (problem !== null) {
      this.#failure = { index, reason: problem };
      const text = `[verification] The ${how} failed`;
      logger.log("warn", "replica_not_repaired", text, { ...fields, reason: problem });
      return false;
    }
    await this.#diagnose(marker, index, before);
    this.#quarantined = false;
    this.#corruption = undefined;
    this.#uncheckedPrimary.onRepaired();
    this.#deps.onRepaired(how);
    logger.log("warn", "replica_repaired", `[verification] This replica was repaired`, {
      ...fields,
      how,
    });
    return true;
  }

  /**
   * Checks after a repair whether a state machine bug caused the divergence. Skipped for a state
   * machine that scrubs its own data: its divergence is attributed to corruption, which the
   * scrubber reports.
   */
  async #diagnose(marker: Marker, index: LogIndex, before: PinnedContent["shards"] | undefined) {
    const { stateMachine } = this.#deps;
    if (stateMachine.content?.check !== undefined) return;
    const after = (await this.#digest())?.shards;
    const sources = marker.action === "sync" ? [marker.source] : [];
    const [source] = await this.#queryAll(sources, index, { kind: "digest", sample: null });
    const correct = source?.result.shards ?? after;
    if (after && correct) this.#divergence.onRepaired(index, { before, after, correct });
  }

  /**
   * VF-7: repairs the given keys with records fetched from any peer as of this marker. A peer's
   * records are accepted only if this replica's checksums then match those that a majority of
   * voters maintain during apply (FC-125).
   * @returns null on success, otherwise why the repair failed
   */
  async #repair(keys: readonly string[], index: LogIndex): Promise<string | null> {
    const { host, stateMachine } = this.#deps;
    const { content } = stateMachine;
    if (content === undefined) return "this state machine cannot be repaired";
    const { voters, learners } = host.members();
    const others = [...voters, ...learners].filter((id) => id !== host.self);
    const [digests, records] = await Promise.all([
      this.#queryAll(others, index, { kind: "digest", sample: null }),
      this.#queryAll(others, index, { kind: "records", keys }),
    ]);
    const own = voters.includes(host.self) ? [this.#pinned?.shards ?? []] : [];
    const checksums = digests.flatMap(({ id, result }) =>
      voters.includes(id) ? [result.shards] : [],
    );
    const proof = majorityChecksums([...own, ...checksums], voters.length);
    if (proof === undefined) {
      const answered = digests.map(({ id }) => id).join(", ") || "none";
      return `no majority agrees on the checksums; responses from: ${answered}`;
    }
    const texts = new Set(records.map(({ result }) => JSON.stringify(result)));
    if (texts.size === 0) return "no peer returned the records";
    const copy = await this.#keepRecords(content, keys, index).catch(notKept);
    if (typeof copy === "string") return copy;
    let problem = "";
    let isUnchanged = true;
    for (const text of texts) {
      try {
        await content.repair(JSON.parse(text) as readonly ContentRecord[], proof);
        return null;
      } catch (error) {
        problem = messageOf(error);
        isUnchanged &&= error instanceof StateMachineError && error.code === "STORAGE_DAMAGED";
      }
    }
    if (isUnchanged) this.#deps.setAside.withdraw(copy);
    return problem;
  }

  /** Sets the records aside, or the whole state if they cannot be read. */
  async #keepRecords(
    content: ComparableContent,
    keys: readonly string[],
    index: LogIndex,
  ): Promise<KeptCopy> {
    const { setAside, stateMachine } = this.#deps;
    const records = this.#pinned?.content
      ? await content.inspect({ kind: "records", keys }).catch(() => undefined)
      : undefined;
    if (records !== undefined) return setAside.keepRecords(index, records);
    return setAside.keepState(stateMachine.lost !== undefined);
  }

  /** @returns the results of the nodes that responded */
  async #queryAll<Kind extends keyof VerifyAnswers>(
    nodes: readonly NodeId[],
    index: LogIndex,
    query: VerifyQuery & { readonly kind: Kind },
  ): Promise<readonly { readonly id: NodeId; readonly result: VerifyAnswers[Kind] }[]> {
    const { host } = this.#deps;
    const ask = async (id: NodeId) => {
      const reply = await host.ask<Kind>(id, index, query, VERIFY_LIMITS.repairMsMax);
      return reply.status === "ready" ? [{ id, result: reply.result }] : [];
    };
    return ((await this.#unlessClosing(Promise.all(nodes.map(ask)))) ?? []).flat();
  }

  /** Apply is paused only while the snapshot is taken, not while it is sent. */
  async #sendSnapshot(to: NodeId, index: LogIndex): Promise<void> {
    const { host, stateMachine } = this.#deps;
    if (this.#outgoing.size >= OUTGOING_SNAPSHOTS_MAX) return;
    try {
      const snapshot = await stateMachine.snapshot();
      if (snapshot.position.index !== index) {
        await snapshot.close();
        return;
      }
      this.#outgoing.add(index);
      void host.sendSnapshot(to, snapshot).finally(() => this.#outgoing.delete(index));
    } catch (error) {
      this.#logFailure("copy_failed", error);
    }
  }

  /**
   * Keeps a snapshot received from a peer until apply reaches the marker that installs it.
   * @returns false if the snapshot is not ahead of the applied index, or this node is closed
   */
  acceptSnapshot(snapshot: IncomingSnapshot): boolean {
    if (snapshot.index <= this.#deps.host.applied() || this.#closed) return false;
    void this.#discardIncoming();
    this.#incoming = snapshot;
    this.#arrival?.resolve();
    this.#discardIncomingIfUseless();
    return true;
  }

  /** @returns whether the accepted snapshot was still waiting; the caller then owns it again */
  withdrawSnapshot(): boolean {
    const wasWaiting = this.#incoming !== undefined;
    this.#incoming = undefined;
    return wasWaiting;
  }

  /**
   * A waiting snapshot blocks other transfers, and this node may need one to reach the marker. The
   * snapshot of an interrupted full sync has no marker, so apply passes its index.
   */
  #discardIncomingIfUseless(idleMs = 0): void {
    const { host, timers } = this.#deps;
    const { transferPollMs, idleMsMax } = VERIFY_LIMITS;
    const applied = host.applied();
    this.#cancelDiscard?.();
    this.#cancelDiscard = timers.after(transferPollMs, () => {
      if (this.#incoming === undefined) return;
      const stalledMs = host.applied() === applied ? idleMs + transferPollMs : 0;
      const isPassed = host.applied() >= this.#incoming.index;
      if (isPassed || stalledMs >= idleMsMax) void this.#discardIncoming();
      else this.#discardIncomingIfUseless(stalledMs);
    });
  }

  /** Records why an offered snapshot was refused, for the repair that waits for it. */
  onNoSpace(shortage: string): void {
    this.#shortage = `${shortage}; keeping the old data needs about as much again`;
  }

  async #installSnapshot(source: NodeId, index: LogIndex): Promise<string | null> {
    await this.#awaitSnapshot(source, index);
    const snapshot = this.#incoming;
    this.#incoming = undefined;
    const shortage = this.#shortage;
    this.#shortage = undefined;
    if (snapshot === undefined) return shortage ?? `no snapshot arrived from ${source}`;
    const { stateMachine, setAside } = this.#deps;
    const copy =
      snapshot.index === index && !this.#closed
        ? await setAside.keepState(stateMachine.lost !== undefined).catch(notKept)
        : "the snapshot has another position than the marker";
    if (typeof copy === "string") {
      await snapshot.done(false);
      return copy;
    }
    try {
      await stateMachine.restore(snapshot.chunks(), await stateMachine.getWALPosition());
      await snapshot.done(true);
    } catch (error) {
      if (error instanceof StateMachineError && error.code === "SNAPSHOT_INVALID") {
        setAside.withdraw(copy);
        await snapshot.done(false);
        return error.message;
      }
      // The restore failed midway, so the store holds either the old or the new state. Fail the
      // node; crash recovery determines which.
      this.#deps.host.fail(error);
    }
    return stateMachine.lost ?? null;
  }

  async #awaitSnapshot(source: NodeId, index: LogIndex): Promise<void> {
    const { host, timers } = this.#deps;
    const { transferPollMs, pollFailuresMax } = VERIFY_LIMITS;
    for (let misses = 0; misses < pollFailuresMax && !this.#closed;) {
      if (this.#incoming?.index === index) return;
      const arrival = Promise.withResolvers<void>();
      this.#arrival = arrival;
      const cancel = timers.after(transferPollMs, () => arrival.resolve());
      await this.#unlessClosing(arrival.promise);
      cancel();
      this.#arrival = undefined;
      if (this.#incoming?.index === index) return;
      const reply = await this.#unlessClosing(
        host.ask(source, index, { kind: "snapshot" }, VERIFY_LIMITS.reachMsMax),
      );
      misses = reply?.status === "ready" && reply.result ? 0 : misses + 1;
      // The source cannot send its snapshot while another one waits here.
      if (misses === 0 && this.#incoming?.index !== index) await this.#discardIncoming();
    }
  }

  #unlessClosing<T>(wait: Promise<T>): Promise<T | undefined> {
    return Promise.race([wait, this.#stop.promise]);
  }

  /** Cancels pending waits, and resumes apply if it is paused at a marker. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#stop.resolve(undefined);
    for (const { reached } of this.#waiting) reached.resolve();
    await this.#barrier;
    this.#idle?.();
    this.#cancelDiscard?.();
    await this.#discardIncoming();
  }

  #resetIdleTimer(): void {
    this.#idle?.();
    this.#idle = this.#deps.timers.after(VERIFY_LIMITS.idleMsMax, () => {
      if (this.#activeQueries > 0) this.#resetIdleTimer();
      else void this.#release();
    });
  }

  async #release(): Promise<void> {
    const pinned = this.#pinned;
    if (pinned === undefined || !pinned.content) return;
    pinned.content = false;
    try {
      await this.#deps.stateMachine.content?.release();
    } catch (error) {
      this.#logFailure("content_not_released", error);
    }
  }

  #logFailure(event: string, error: unknown): void {
    const reason = messageOf(error);
    this.#deps.logger.log("warn", event, `[verification] ${event.replaceAll("_", " ")}`, {
      reason,
    });
  }
}

function notKept(error: unknown): string {
  return `nothing was replaced: ${messageOf(error)}`;
}

/**
 * Answers a query with placeholder checksums while this replica's data is unusable. The leader,
 * even on an older release, then sees every checksum differ, and sends a snapshot.
 */
function placeholderContent(
  self: NodeId,
  { kind }: VerifyQuery,
): VerifyAnswers[keyof VerifyAnswers] {
  const sums = new Array<number>(VERIFY_LIMITS.shards).fill(placeholderChecksum(self));
  if (kind === "digest") return { shards: sums, sample: null };
  if (kind === "sums") return { sums, counts: sums.map(() => 0) };
  throw new Error("the data of this node is corrupt");
}
