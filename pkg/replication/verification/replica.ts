import { type Deferred, deferred, type LogIndex, type NodeId } from "../../base/index.js";
import type { Cancel, Clock, Logger, Timers } from "../../runtime/index.js";
import {
  type ContentCheck,
  type ContentRecord,
  type Digest,
  type Entry,
  type SnapshotReader,
  type StateMachine,
  StateMachineError,
} from "../ports/index.js";
import { majoritySums, sumOfNobody } from "./core/judge.js";
import { VERIFY_LIMITS } from "./core/limits.js";
import type { Marker, VerifyAnswers, VerifyQuery, VerifyReply } from "./core/messages.js";
import { DivergenceDiagnosis } from "./divergence-diagnosis.js";
import { decodeMarker } from "./wire.js";

/** The membership used to compute majorities. */
export interface Members {
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
  /** A joint configuration is in force. No round can report `equal` until it ends. */
  readonly joint: boolean;
}

/** A complete snapshot received from another node. Call `done` after installing or rejecting it. */
export interface ArrivedCopy {
  readonly index: LogIndex;
  chunks(): AsyncIterable<Uint8Array>;
  done(used: boolean): Promise<void>;
}

export interface ReplicaHost {
  readonly self: NodeId;
  members(): Members;
  leads(): boolean;
  applied(): LogIndex;
  ask<Kind extends keyof VerifyAnswers>(
    to: NodeId,
    index: LogIndex,
    query: VerifyQuery & { readonly kind: Kind },
    timeoutMs: number,
  ): Promise<VerifyReply<Kind>>;
  /** Sends and closes the snapshot. Resolves when the transfer has succeeded or failed. */
  sendCopy(to: NodeId, copy: SnapshotReader): Promise<void>;
  fail(error: unknown): void;
}

export interface ReplicaParts {
  readonly stateMachine: StateMachine;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly host: ReplicaHost;
  onRepaired(how: "repair" | "sync"): void;
}

interface Fixed {
  readonly index: LogIndex;
  readonly shards: readonly number[];
  /** A read snapshot of the content is open for queries. */
  content: boolean;
}

interface Waiting {
  readonly index: LogIndex;
  readonly reached: Deferred<void>;
}

/**
 * The replica's side of verification: pins its content at each marker, answers queries about it,
 * and repairs itself at markers that name it. Apply is paused at the marker during a repair, so the
 * fetched data has exactly that position and later entries apply on top of it.
 */
export class Replica {
  readonly #parts: ReplicaParts;
  #fixed: Fixed | undefined;
  #waiting: Waiting[] = [];
  readonly #divergence: DivergenceDiagnosis;
  #idle: Cancel | undefined;
  #questions = 0;
  #quarantined = false;
  #damage: ContentCheck | undefined;
  #started = false;
  #closed = false;
  /** Resolves when this node closes. */
  readonly #stop: Deferred<undefined> = deferred();
  #barrier: Promise<void> = Promise.resolve();
  /** The status of this replica's latest repair. */
  #progress: { readonly index: LogIndex; state: VerifyAnswers["progress"] } | undefined;
  /** The marker index of the snapshot being sent, if any. */
  #outgoing: LogIndex | undefined;
  #arrived: ArrivedCopy | undefined;
  #arrival: Deferred<void> | undefined;
  /** Called with the id of every marker that this node has applied. */
  onMarker: (id: string, index: LogIndex) => void = () => {};

  constructor(parts: ReplicaParts) {
    this.#parts = parts;
    this.#divergence = new DivergenceDiagnosis(parts.logger);
  }

  /** The defect of the application's state machine that repairs cannot fix, if one was found. */
  get defect(): string | undefined {
    return this.#divergence.defect;
  }

  /** Enables marker handling, once peers are reachable. */
  start(): void {
    this.#started = true;
  }

  /**
   * The content is known to be wrong, so the replica refuses strong reads and must not lead
   * (FC-130).
   */
  get quarantined(): boolean {
    return this.#quarantined || this.#parts.stateMachine.lost !== undefined;
  }

  /** The replica must not lead, and needs a full verification. */
  get isUnfit(): boolean {
    return this.quarantined || this.#damage !== undefined;
  }

  /** VF-15: records corruption that this node cannot repair locally. Undefined clears it. */
  setDamage(found: ContentCheck | undefined): void {
    const { voters, learners } = this.#parts.host.members();
    // A single node has no peer to fail over to, so it only refuses reads of the corrupt records.
    this.#damage = voters.length + learners.length > 1 ? found : undefined;
    // A record with a bad hash is refused when read. Missing or stale records look valid, so they
    // require quarantine.
    const { shards = [], lookUps = 0, other = [] } = this.#damage ?? {};
    if (shards.length + lookUps + other.length > 0) this.#quarantined = true;
  }

  /** The content is unusable and must be replaced by a snapshot. */
  get #needsCopy(): boolean {
    const { lookUps = 0, other = [] } = this.#damage ?? {};
    return this.#parts.stateMachine.lost !== undefined || lookUps > 0 || other.length > 0;
  }

  quarantine(): void {
    this.#quarantined = true;
  }

  /** VF-1: handles a marker entry. Apply is paused until the promise resolves. */
  atMarker(entry: Entry, replayedUpTo: number): Promise<void> {
    if (!this.#started || this.#closed) return Promise.resolve();
    const isReplayed = entry.index <= replayedUpTo;
    this.#barrier = isReplayed ? this.#replay(entry.index, replayedUpTo) : this.#atMarker(entry);
    return this.#barrier;
  }

  /**
   * VF-17: handles a marker committed before this replica's contact with the leader. Repairs are
   * only assigned to replicas that responded, so any repair in it is obsolete. A comparison at a
   * recent marker may still be running, so the content is pinned for it.
   */
  async #replay(index: LogIndex, replayedUpTo: number): Promise<void> {
    const isAsked = this.#waiting.some((one) => one.index <= index);
    if (isAsked || replayedUpTo - index <= VERIFY_LIMITS.gapEntriesMax) await this.#fix(index);
  }

  async #atMarker(entry: Entry): Promise<void> {
    const marker = decodeMarker(entry.payload);
    if (marker === undefined) return;
    const concerns = marker.action !== "compare" && marker.node === this.#parts.host.self;
    if (concerns) this.#progress = { index: entry.index, state: "running" };
    await this.#fix(entry.index);
    this.onMarker(marker.id, entry.index);
    if (marker.action === "sync" && marker.source === this.#parts.host.self) {
      await this.#offerCopy(marker.node, entry.index);
    }
    if (concerns) {
      const isRight = await this.#putRight(marker, entry.index);
      this.#progress = { index: entry.index, state: isRight ? "done" : "failed" };
    }
    if (this.#arrived !== undefined && this.#arrived.index <= entry.index)
      await this.#dropArrived();
  }

  async #dropArrived(): Promise<void> {
    const copy = this.#arrived;
    this.#arrived = undefined;
    await copy?.done(false);
  }

  async #fix(index: LogIndex): Promise<void> {
    const { stateMachine } = this.#parts;
    let content = false;
    const digest = await this.#digest();
    try {
      content = (await stateMachine.content?.fix())?.index === index;
    } catch (error) {
      this.#note("content_not_fixed", error);
    }
    this.#fixed =
      digest?.position.index === index ? { index, shards: digest.shards, content } : undefined;
    this.#touch();
    const reached = this.#waiting.filter((one) => one.index <= index);
    this.#waiting = this.#waiting.filter((one) => one.index > index);
    for (const one of reached) one.reached.resolve();
  }

  /** Every replica applies the same marker, so a `digest` that throws must not stop the node. */
  async #digest(): Promise<Digest | undefined> {
    try {
      return await this.#parts.stateMachine.digest();
    } catch (error) {
      this.#note("digest_failed", error);
      return undefined;
    }
  }

  /** Answers a query. Never rejects: a failure is returned as `unknown`. */
  async answer<Kind extends keyof VerifyAnswers>(
    index: LogIndex,
    query: VerifyQuery & { readonly kind: Kind },
  ): Promise<VerifyReply<Kind>> {
    const { host } = this.#parts;
    try {
      await this.#reach(index);
      this.#touch();
      this.#questions += 1;
      const result = (await this.#look(index, query)) as VerifyAnswers[Kind];
      const applied = host.applied();
      return { status: "ready", applied, quarantined: this.isUnfit, result };
    } catch (error) {
      return { status: "unknown", reason: error instanceof Error ? error.message : String(error) };
    } finally {
      this.#questions = Math.max(0, this.#questions - 1);
    }
  }

  async #look(index: LogIndex, query: VerifyQuery): Promise<VerifyAnswers[keyof VerifyAnswers]> {
    if (query.kind === "snapshot") return this.#outgoing === index;
    if (query.kind === "progress") {
      return this.#progress?.index === index ? this.#progress.state : "failed";
    }
    const fixed = this.#fixed;
    if (fixed?.index !== index) throw new Error("no content is pinned at the marker");
    if (query.kind === "end") {
      if (query.matchesMajority && this.#damage === undefined) this.#quarantined = false;
      await this.#release();
      return null;
    }
    if (this.#needsCopy) return contentOfNobody(this.#parts.host.self, query);
    const { content } = this.#parts.stateMachine;
    if (query.kind === "digest" && (query.sample === null || content === undefined)) {
      return { shards: fixed.shards, sample: null };
    }
    // Without inspectable content, the incremental checksums stand in for the recomputed ones.
    if (query.kind === "sums" && content === undefined) {
      return { sums: fixed.shards, counts: fixed.shards.map(() => 0) };
    }
    if (content === undefined || !fixed.content) {
      throw new Error("this replica's content cannot be inspected");
    }
    if (query.kind !== "digest") return content.inspect(query);
    const sample = query.sample === null ? null : await content.inspect(query.sample);
    return { shards: fixed.shards, sample };
  }

  async #reach(index: LogIndex): Promise<void> {
    if (Math.max(this.#fixed?.index ?? 0, this.#parts.host.applied()) >= index) return;
    if (this.#waiting.length >= VERIFY_LIMITS.waitingMax)
      throw new Error("too many queries are waiting");
    const reached = deferred();
    const one = { index, reached };
    this.#waiting.push(one);
    const cancel = this.#parts.timers.after(VERIFY_LIMITS.reachMsMax, () => reached.resolve());
    await reached.promise;
    cancel();
    this.#waiting = this.#waiting.filter((other) => other !== one);
  }

  async #putRight(
    marker: Exclude<Marker, { readonly action: "compare" }>,
    index: LogIndex,
  ): Promise<boolean> {
    const { host, logger, clock } = this.#parts;
    this.#quarantined = true;
    // A leader must not pause apply, so it transfers leadership before it is repaired.
    if (host.leads()) return false;
    const startMs = clock.monotonicMs();
    const how = marker.action;
    const before = this.#needsCopy ? undefined : this.#fixed?.shards;
    const problem =
      how === "repair"
        ? await this.#repair(marker.keys, index)
        : await this.#takeCopy(marker.source, index);
    const fields = { index, durationMs: Math.round(clock.monotonicMs() - startMs) };
    if (problem !== null) {
      const text = `[verification] The ${how} failed`;
      logger.log("warn", "replica_not_repaired", text, { ...fields, reason: problem });
      return false;
    }
    await this.#diagnose(marker, index, before);
    this.#quarantined = false;
    this.#damage = undefined;
    this.#parts.onRepaired(how);
    logger.log("warn", "replica_repaired", `[verification] This replica was repaired`, {
      ...fields,
      how,
    });
    return true;
  }

  /** A store that checks its own files diverges through corruption, which is reported elsewhere. */
  async #diagnose(marker: Marker, index: LogIndex, before: Fixed["shards"] | undefined) {
    const { stateMachine } = this.#parts;
    if (stateMachine.content?.check !== undefined) return;
    const after = (await this.#digest())?.shards;
    const sources = marker.action === "sync" ? [marker.source] : [];
    const [source] = await this.#askAll(sources, index, { kind: "digest", sample: null });
    const correct = source?.result.shards ?? after;
    if (after && correct) this.#divergence.onRepaired(index, { before, after, correct });
  }

  /**
   * VF-7: fetches the records as of this marker from any peer. A peer's version is accepted only if
   * the result matches the incremental checksums of a majority of voters (FC-125).
   */
  async #repair(keys: readonly string[], index: LogIndex): Promise<string | null> {
    const { host, stateMachine } = this.#parts;
    const { content } = stateMachine;
    if (content === undefined) return "this state machine cannot be repaired";
    const { voters, learners } = host.members();
    const others = [...voters, ...learners].filter((id) => id !== host.self);
    const [digests, records] = await Promise.all([
      this.#askAll(others, index, { kind: "digest", sample: null }),
      this.#askAll(others, index, { kind: "records", keys }),
    ]);
    const own = voters.includes(host.self) ? [this.#fixed?.shards ?? []] : [];
    const kept = digests.flatMap(({ id, result }) => (voters.includes(id) ? [result.shards] : []));
    const proof = majoritySums([...own, ...kept], voters.length);
    if (proof === undefined) {
      const answered = digests.map(({ id }) => id).join(", ") || "nobody";
      return `no majority agrees on the checksums; responses from: ${answered}`;
    }
    const texts = new Set(records.map(({ result }) => JSON.stringify(result)));
    let problem = "no peer returned the records";
    for (const text of texts) {
      try {
        await content.repair(JSON.parse(text) as readonly ContentRecord[], proof);
        return null;
      } catch (error) {
        problem = error instanceof Error ? error.message : String(error);
      }
    }
    return problem;
  }

  /** @returns the results of the nodes that responded */
  async #askAll<Kind extends keyof VerifyAnswers>(
    nodes: readonly NodeId[],
    index: LogIndex,
    query: VerifyQuery & { readonly kind: Kind },
  ): Promise<readonly { readonly id: NodeId; readonly result: VerifyAnswers[Kind] }[]> {
    const { host } = this.#parts;
    const ask = async (id: NodeId) => {
      const reply = await host.ask<Kind>(id, index, query, VERIFY_LIMITS.repairMsMax);
      return reply.status === "ready" ? [{ id, result: reply.result }] : [];
    };
    return ((await this.#unlessClosing(Promise.all(nodes.map(ask)))) ?? []).flat();
  }

  /**
   * Takes a snapshot at the marker and starts sending it. Apply is paused only while the snapshot
   * is taken.
   */
  async #offerCopy(to: NodeId, index: LogIndex): Promise<void> {
    const { host, stateMachine } = this.#parts;
    if (this.#outgoing !== undefined) return;
    try {
      const copy = await stateMachine.snapshot();
      if (copy.position.index !== index) {
        await copy.close();
        return;
      }
      this.#outgoing = index;
      void host.sendCopy(to, copy).finally(() => {
        this.#outgoing = undefined;
      });
    } catch (error) {
      this.#note("copy_failed", error);
    }
  }

  /** @returns true if the snapshot is kept for the current marker or a later one */
  takeArrived(copy: ArrivedCopy): boolean {
    if (copy.index <= this.#parts.host.applied() || this.#closed) return false;
    void this.#dropArrived();
    this.#arrived = copy;
    this.#arrival?.resolve();
    return true;
  }

  async #takeCopy(source: NodeId, index: LogIndex): Promise<string | null> {
    await this.#awaitCopy(source, index);
    const copy = this.#arrived;
    this.#arrived = undefined;
    if (copy === undefined) return `no snapshot arrived from ${source}`;
    const { stateMachine } = this.#parts;
    const usable = copy.index === index && !this.#closed;
    try {
      if (usable) await stateMachine.restore(copy.chunks(), await stateMachine.getWALPosition());
      await copy.done(usable);
    } catch (error) {
      if (error instanceof StateMachineError && error.code === "SNAPSHOT_INVALID") {
        await copy.done(false);
        return error.message;
      }
      // The store now holds either the old or the new state. Fail the node; recovery determines
      // which.
      this.#parts.host.fail(error);
    }
    return usable
      ? (stateMachine.lost ?? null)
      : "the snapshot has another position than the marker";
  }

  async #awaitCopy(source: NodeId, index: LogIndex): Promise<void> {
    const { host, timers } = this.#parts;
    const { copyPollMs, copyMissesMax } = VERIFY_LIMITS;
    for (let misses = 0; misses < copyMissesMax && !this.#closed; ) {
      if (this.#arrived?.index === index) return;
      const arrival = deferred();
      this.#arrival = arrival;
      const cancel = timers.after(copyPollMs, () => arrival.resolve());
      await this.#unlessClosing(arrival.promise);
      cancel();
      this.#arrival = undefined;
      if (this.#arrived?.index === index) return;
      const reply = await this.#unlessClosing(
        host.ask(source, index, { kind: "snapshot" }, VERIFY_LIMITS.reachMsMax),
      );
      misses = reply?.status === "ready" && reply.result ? 0 : misses + 1;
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
    await this.#dropArrived();
  }

  #touch(): void {
    this.#idle?.();
    this.#idle = this.#parts.timers.after(VERIFY_LIMITS.idleMsMax, () => {
      if (this.#questions > 0) this.#touch();
      else void this.#release();
    });
  }

  async #release(): Promise<void> {
    const fixed = this.#fixed;
    if (fixed === undefined || !fixed.content) return;
    fixed.content = false;
    try {
      await this.#parts.stateMachine.content?.release();
    } catch (error) {
      this.#note("content_not_released", error);
    }
  }

  #note(event: string, error: unknown): void {
    const reason = error instanceof Error ? error.message : String(error);
    this.#parts.logger.log("warn", event, `[verification] ${event.replaceAll("_", " ")}`, {
      reason,
    });
  }
}

/**
 * Placeholder checksums for unusable data. A leader of any release sees every shard differ, and
 * sends a snapshot.
 */
function contentOfNobody(self: NodeId, { kind }: VerifyQuery): VerifyAnswers[keyof VerifyAnswers] {
  const sums = new Array<number>(VERIFY_LIMITS.shards).fill(sumOfNobody(self));
  if (kind === "digest") return { shards: sums, sample: null };
  if (kind === "sums") return { sums, counts: sums.map(() => 0) };
  throw new Error("the data of this node is corrupt");
}
