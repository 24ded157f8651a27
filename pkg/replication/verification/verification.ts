import type { JsonValue, LogIndex, NodeId } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import { sh } from "../../base/shell.ts";
import { delay, type FileSystem, type Metrics } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import type { Divergence } from "../health-types.ts";
import type { Write } from "../mode/tickets.ts";
import type { ContentCheck, Entry, PeerConnection, PeerMessage } from "../ports/index.ts";
import type { IncomingSnapshot } from "../snapshot/index.ts";
import { VERIFY_LIMITS } from "./core/limits.ts";
import type { VerifyAnswers, VerifyQuery, VerifyReply } from "./core/messages.ts";
import { DIVERGENCE_CAUSES, NOT_DETERMINISTIC_HINT } from "./divergence-diagnosis.ts";
import { writeDump } from "./dump.ts";
import { Markers } from "./markers.ts";
import { OutcomeReview } from "./outcome-review.ts";
import { Replica, type ReplicaDeps, type ReplicaHost } from "./replica.ts";
import type { KeepReplicaResult, RoundReport } from "./report.ts";
import { Rounds } from "./rounds.ts";
import { replyFromPeer, replyToPeer, requestFromPeer, requestToPeer } from "./wire.ts";

/** Callbacks from replica verification into the replication mode. */
export interface VerificationHost extends Omit<ReplicaHost, "ask"> {
  leader(): NodeId | null;
  append(write: Write): void;
  connection(id: NodeId): PeerConnection | undefined;
  handOver(): void;
  /**
   * Asks the leader to run a full verification.
   * @param isOverruled - asks for its snapshot instead.
   */
  verifyAtLeader(leader: NodeId, isOverruled?: boolean): Promise<JsonValue>;
  /** Whether a received snapshot is about to replace this node's state. */
  isSnapshotWaiting(): boolean;
  /** Asks the successor of a leader that differed from `source` to complete `keep`. */
  keepAtLeader(leader: NodeId, source: NodeId): Promise<JsonValue>;
}

export interface VerificationDeps extends Omit<ReplicaDeps, "host" | "onRepaired"> {
  readonly fileSystem: FileSystem;
  /** A dedicated directory for report files. */
  readonly directory: string;
  readonly metrics: Metrics;
  /** Interval between periodic verification rounds, each of which compares all replicas. */
  readonly intervalMs: number;
  /** Fraction of the shards that a periodic round samples. Default: 0.1. */
  readonly sampleRatio?: number | undefined;
}

const DURATION_BUCKETS = [0.01, 0.05, 0.1, 0.5, 1, 5, 10, 30];
/** Poll interval and timeout for finding the new leader after a leadership transfer. */
const LEADER_POLL_MS = 100;
const LEADER_WAIT_MS_MAX = 10_000;

/** The outcome of a verification round, for diagnostics. */
export interface RoundSummary extends Pick<RoundReport, "result" | "depth" | "index"> {
  /** Wall clock time at which the round ended. */
  readonly at: number;
  readonly nodes: readonly Pick<RoundReport["nodes"][number], "id" | "status" | "reason">[];
}

/** A lost state's requests to one leader. */
interface SnapshotRequest {
  readonly leader: NodeId;
  nextMs: number;
  backoffMs: number;
  /** The marker of the last response. A snapshot may arrive until this node has passed it. */
  marker: number;
}

/**
 * Replica verification on one node: answers queries as a replica, and runs the rounds while it is
 * leader.
 */
export class Verification {
  readonly #deps: VerificationDeps;
  readonly #host: VerificationHost;
  readonly #replica: Replica;
  readonly #rounds: Rounds;
  readonly #metrics: ReturnType<typeof declareMetrics>;
  readonly #markers: Markers;
  #round: number;
  #nextMs: number | undefined;
  #isUrgent = false;
  #nextHandOverMs: number = Number.NEGATIVE_INFINITY;
  #request: SnapshotRequest | undefined;
  readonly #unresponsive = new Map<NodeId, string>();
  #running: PromiseWithResolvers<void> | undefined;
  #lastRound: RoundSummary | undefined;
  #closed = false;

  constructor(deps: VerificationDeps, host: VerificationHost) {
    this.#deps = deps;
    this.#host = host;
    const { metrics, clock } = deps;
    this.#round = Math.floor(clock.wallMs() / deps.intervalMs);
    this.#metrics = declareMetrics(metrics);
    for (const result of ["equal", "different", "unknown"] as const)
      this.#metrics.rounds.add(0, { result });
    for (const how of ["repair", "sync"] as const) this.#metrics.repairs.add(0, { how });
    const ask = this.#query.bind(this);
    this.#replica = new Replica({
      ...deps,
      host: { ...host, ask },
      onRepaired: (how) => this.#metrics.repairs.add(1, { how }),
    });
    this.#markers = new Markers({ ...host, clock, timers: deps.timers });
    this.#replica.onMarker = (id, index) => this.#markers.applied(id, index);
    this.#rounds = new Rounds({
      ...host,
      ask,
      nameOf: (id) => this.#nameOf(id),
      isInsideAbort: (index) => deps.aborting?.isInsideAbort(index) === true,
      isUnresolved: () => this.divergence !== undefined,
      review: new OutcomeReview({
        ask,
        hasContent: deps.stateMachine.content !== undefined,
        recordsOutcomes: deps.evidence !== undefined,
        resultsShard: () => this.#replica.resultsShard,
        logger: deps.logger,
      }),
      mark: (request, isFull) => this.#markers.propose(request, isFull),
      handOver: () => {
        this.#replica.quarantine();
        host.handOver();
      },
      pause: (ms) => delay(deps.timers, ms),
    });
  }

  /** Enables verification on this node. Call once peers are reachable. */
  start(): void {
    this.#replica.start();
  }

  /**
   * Handles a verification marker. No later entry may be applied until the promise resolves.
   * @param replayedUpTo - the leader's commit index when this node first contacted it; markers up
   * to that index are old ones that this node replays while catching up
   */
  atMarker(entry: Entry, replayedUpTo = 0): Promise<void> {
    return this.#replica.atMarker(entry, replayedUpTo);
  }

  /** Records corruption that this node cannot repair locally. Undefined clears the record. */
  setCorruption(found: ContentCheck | undefined): void {
    this.#replica.setCorruption(found);
  }

  /**
   * VF-9: returns the error for linearizable reads while this replica is known to differ from the
   * majority; otherwise undefined.
   */
  quarantine(): ReplicationError | undefined {
    if (!this.#replica.quarantined) return undefined;
    const message = this.#replica.isOverruled
      ? "this node cannot catch up from the log, and needs the leader's snapshot"
      : "this node's data is known to be wrong and is being repaired";
    const details = { retryAfterMs: VERIFY_LIMITS.recheckMs, hint: "read from another node" };
    return new ReplicationError("LAGGING", message, details);
  }

  /**
   * Describes the state machine bug, such as nondeterministic apply, that repairs cannot fix, or
   * why a repair cannot start; otherwise undefined.
   */
  get defect(): string | undefined {
    return this.#replica.defect ?? this.#deps.setAside.blocked;
  }

  get divergence(): Divergence | undefined {
    return this.#replica.unresolved;
  }

  /** The last round that this node ran as leader; undefined if it ran none since startup. */
  get lastRound(): RoundSummary | undefined {
    return this.#lastRound;
  }

  async handle(message: PeerMessage): Promise<PeerMessage> {
    const { index, query } = requestFromPeer(message);
    return replyToPeer(await this.#replica.answer(index, query));
  }

  acceptSnapshot(snapshot: IncomingSnapshot): boolean {
    return this.#replica.acceptSnapshot(snapshot);
  }

  withdrawSnapshot(): boolean {
    return this.#replica.withdrawSnapshot();
  }

  onNoSpace(shortage: string): void {
    this.#replica.onNoSpace(shortage);
  }

  /** Runs the periodic verification work that is due. Call about every 100 ms. */
  tick(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    if (!this.#host.leads()) {
      this.#nextMs = undefined;
      this.#requestSnapshot(nowMs);
      return;
    }
    this.#nextMs ??= nowMs + this.#intervalMs;
    if (this.#replica.isOverruled) {
      // The member with the state may not have joined yet, and the successor need not verify.
      if (nowMs < this.#nextHandOverMs) return;
      this.#nextHandOverMs = nowMs + VERIFY_LIMITS.recheckMs;
      this.#host.handOver();
      return;
    }
    if (this.#running !== undefined) return;
    if (this.#replica.isUnfit) {
      // This node became leader although its data is corrupt or divergent, so it steps down.
      void this.#exclusively(() => this.#stepDown());
      return;
    }
    if (nowMs < this.#nextMs) return;
    void this.#exclusively(() => this.#periodic());
  }

  /**
   * Runs a full verification, waits for the repairs, and returns the reports. Leader only.
   * @throws ReplicationError `NO_LEADER` | `NOT_LEADER` | `SHUTTING_DOWN` | …: nothing was compared
   */
  async verify(): Promise<JsonValue> {
    return this.#runCommand(async () => {
      const rounds: RoundReport[] = [];
      for (let left = VERIFY_LIMITS.commandRoundsMax; left > 0; left -= 1) {
        const report = await this.#publish(() => this.#rounds.full());
        rounds.push(report);
        const actions = new Set(report.nodes.map(({ action }) => action));
        if (actions.has("hand_over")) return toJson(rounds, await this.#verifyAtNextLeader());
        const hasRepairs = ["repair", "recount", "sync", "wait"].some((one) =>
          actions.has(one as never),
        );
        if (!hasRepairs && (rounds.length === 1 || report.result === "equal")) break;
      }
      return toJson(rounds, null);
    });
  }

  /**
   * Replaces a replica's data with a snapshot of a correct replica. The replica keeps its log and
   * its vote meanwhile. Leader only.
   * @throws ReplicationError if the replica's data is unchanged
   */
  async reseed(node: NodeId): Promise<JsonValue> {
    return this.#runCommand(async () => {
      const report = await this.#publish(() =>
        this.#rounds.sample(this.#round, this.#deps.sampleRatio),
      );
      return { index: await this.#rounds.reseed(node, report) };
    });
  }

  /**
   * VF-24: sends this leader's snapshot to an overruled member. Returns at the marker, so that a
   * transfer delays neither another member's snapshot nor a comparison.
   */
  async sendStateTo(node: NodeId): Promise<JsonValue> {
    return this.#runCommand(async () => {
      const refusal = this.quarantine();
      if (refusal !== undefined) throw refusal;
      const source = this.#host.self;
      return {
        index: await this.#markers.propose({ action: "sync", node, source, overruled: true }),
      };
    });
  }

  /**
   * Makes all reachable replicas copies of `source`. Leader only. A leader cannot install a snapshot,
   * so one that differs hands over last, and its successor replaces it.
   * @param isSuccessor - prevents endless transfers while new writes keep diverging
   */
  async keep(source: NodeId, isSuccessor: boolean): Promise<KeepReplicaResult> {
    return this.#runCommand(async () => {
      const aligned = await this.#rounds.alignWith(source);
      const kept = this.#nameOf(source);
      const replaced = aligned.replaced.map((id) => this.#nameOf(id));
      const text = "[verification] An operator has named the replica to keep";
      this.#deps.logger.log("warn", "replica_kept", text, {
        peer: kept,
        replaced: replaced.join(", "),
      });
      if (aligned.leaderDiffers && !isSuccessor) {
        this.#host.handOver();
        const next = (await this.#atNextLeader((leader) =>
          this.#host.keepAtLeader(leader, source),
        )) as KeepReplicaResult | null;
        if (next !== null)
          return { ...next, replaced: [...new Set([...replaced, ...next.replaced])] };
        const hint = `run ${sh`nornicctl transfer-leader ${kept}`}, then the command again`;
        throw new ReplicationError(
          "CONFLICT",
          "the leader still differs, because no other node took over",
          { hint },
        );
      }
      const { result, index } = await this.#publish(() => this.#rounds.full());
      return { kept, replaced, result, index };
    });
  }

  /** SM-36: the configured interval, or a longer one that limits the share of time spent on digests. */
  get #intervalMs(): number {
    const { costFactor, lengthenedMsMax } = VERIFY_LIMITS;
    const affordableMs = Math.min(costFactor * this.#replica.digestCostMs, lengthenedMsMax);
    return Math.max(this.#deps.intervalMs, affordableMs);
  }

  #nameOf(id: NodeId): string {
    return this.#host.nameOf?.(id) ?? id;
  }

  /** Cancels pending markers and queries. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#markers.close();
    await this.#replica.close();
  }

  /**
   * VF-14: if this replica has lost its data, requests a verification from the leader at once, so
   * that the repair by snapshot need not wait for the next periodic round. VF-24: an overruled
   * replica requests the leader's snapshot instead.
   */
  #requestSnapshot(nowMs: number): void {
    const { stateMachine, clock, intervalMs, aborting } = this.#deps;
    const leader = this.#host.leader();
    if (stateMachine.lost === undefined || leader === null || leader === this.#host.self) {
      this.#request = undefined;
      return;
    }
    if (this.#request?.leader !== leader)
      this.#request = { leader, nextMs: nowMs, backoffMs: VERIFY_LIMITS.recheckMs, marker: 0 };
    const request = this.#request;
    const isUnderWay = this.#host.applied() < request.marker || this.#host.isSnapshotWaiting();
    if (nowMs < request.nextMs || isUnderWay || aborting?.overruling.isCopyUseless) return;
    request.nextMs = Number.POSITIVE_INFINITY;
    const backOff = (): void => {
      request.nextMs = clock.monotonicMs() + request.backoffMs;
      request.backoffMs = Math.min(2 * request.backoffMs, intervalMs);
    };
    this.#host.verifyAtLeader(leader, this.#replica.isOverruled).then((response) => {
      request.marker = (response as { readonly index?: number }).index ?? 0;
      backOff();
    }, backOff);
  }

  /** Runs an operator's command after the current round. */
  async #runCommand<T>(body: () => Promise<T>): Promise<T> {
    const { clock, timers } = this.#deps;
    const host = this.#host;
    const untilMs = clock.monotonicMs() + LEADER_WAIT_MS_MAX;
    // A new leader is known to its predecessor before it accepts entries.
    while (
      host.leader() === host.self &&
      !host.leads() &&
      !this.#closed &&
      clock.monotonicMs() < untilMs
    )
      await delay(timers, LEADER_POLL_MS);
    while (this.#running !== undefined) await this.#running.promise;
    return this.#exclusively(body);
  }

  async #exclusively<T>(body: () => Promise<T>): Promise<T> {
    const running = Promise.withResolvers<void>();
    this.#running = running;
    try {
      return await body();
    } finally {
      running.resolve();
      if (this.#running === running) this.#running = undefined;
    }
  }

  async #stepDown(): Promise<void> {
    this.#host.handOver();
    await this.#verifyAtNextLeader().catch(() => {});
  }

  async #periodic(): Promise<void> {
    const { clock, logger } = this.#deps;
    const isUrgent = this.#isUrgent;
    this.#isUrgent = false;
    try {
      const report = await this.#publish(() =>
        isUrgent ? this.#rounds.full() : this.#rounds.sample(this.#round, this.#deps.sampleRatio),
      );
      if (report.depth === "sample") this.#round += 1;
      const actions = report.nodes.map(({ action }) => action);
      this.#isUrgent = actions.some((action) => action !== "none" && action !== "report");
      if (actions.includes("hand_over")) await this.#verifyAtNextLeader();
    } catch (error) {
      const reason = messageOf(error);
      this.#metrics.rounds.add(1, { result: "unknown" });
      logger.log("debug", "verification_skipped", "[verification] The replicas were not compared", {
        reason,
      });
    }
    this.#nextMs =
      clock.monotonicMs() + (this.#isUrgent ? VERIFY_LIMITS.recheckMs : this.#intervalMs);
  }

  /** Runs one round, and reports its findings before any repair starts. */
  async #publish(round: () => Promise<RoundReport>): Promise<RoundReport> {
    const { clock } = this.#deps;
    const startMs = clock.monotonicMs();
    const report = await round();
    this.#metrics.duration.observe((clock.monotonicMs() - startMs) / 1_000);
    this.#metrics.rounds.add(1, { result: report.result });
    this.#logUnresponsive(report);
    const published = report.result === "different" ? await this.#reportDivergence(report) : report;
    const { index, depth, result } = report;
    const nodes = report.nodes.map(({ id, status, reason }) => ({ id, status, reason }));
    this.#lastRound = { at: clock.wallMs(), result, depth, index, nodes };
    const text = `[verification] Replicas: ${report.result}`;
    this.#deps.logger.log("debug", "replicas_compared", text, { index, depth });
    await this.#rounds.finish();
    return published;
  }

  /** Warns of a replica that cannot be compared, and again whenever the cause changes. */
  #logUnresponsive(report: RoundReport): void {
    for (const { id, reason } of report.nodes) {
      if (reason === null) this.#unresponsive.delete(id);
      else if (this.#unresponsive.get(id) !== reason) {
        this.#unresponsive.set(id, reason);
        const text = "[verification] A replica could not be compared";
        const fields = { index: report.index, peer: id, reason };
        this.#deps.logger.log("warn", "replica_not_compared", text, fields);
      }
    }
  }

  async #reportDivergence(report: RoundReport): Promise<RoundReport> {
    const { index, depth } = report;
    const dump = await this.#dump(report);
    for (const { id, status, action, mismatches, shards, more } of report.nodes) {
      if (status !== "different") continue;
      const differences = mismatches.length > 0 ? mismatches.length : shards.length;
      this.#metrics.mismatches.add(differences);
      const text = "[verification] A replica differs from the others";
      const fields = { index, depth, peer: id, differences, more, action, dump };
      this.#deps.logger.log("error", "replica_differs", text, fields);
    }
    if (report.undecided.length > 0 && this.#deps.stateMachine.content?.check === undefined) {
      const text = `[verification] The replicas applied the same log, and none is known to be correct: ${DIVERGENCE_CAUSES}`;
      const fields = { index, dump, hint: NOT_DETERMINISTIC_HINT };
      this.#deps.logger.log("error", "apply_not_deterministic", text, fields);
    }
    return { ...report, dump };
  }

  async #dump(report: RoundReport): Promise<string | null> {
    const { fileSystem, directory, clock, logger } = this.#deps;
    try {
      return await writeDump(fileSystem, directory, { at: clock.wallMs(), ...report });
    } catch (error) {
      logger.log(
        "warn",
        "dump_failed",
        "[verification] The report of differing replicas could not be written",
        {
          reason: messageOf(error),
        },
      );
      return null;
    }
  }

  async #query<Kind extends keyof VerifyAnswers>(
    to: NodeId,
    index: LogIndex,
    query: VerifyQuery & { readonly kind: Kind },
    timeoutMs: number,
  ): Promise<VerifyReply<Kind>> {
    if (to === this.#host.self) return this.#replica.answer<Kind>(index, query);
    const connection = this.#host.connection(to);
    if (connection === undefined) return { status: "unknown", reason: "its address is not known" };
    try {
      const message = requestToPeer({ index, query });
      return replyFromPeer<Kind>(
        await connection.call(message, { timeoutMs, priority: "bulk" }),
        query,
      );
    } catch (error) {
      return { status: "unknown", reason: messageOf(error) };
    }
  }

  /** VF-8: after a divergent leader has stepped down, asks its successor to verify again. */
  #verifyAtNextLeader(): Promise<JsonValue> {
    return this.#atNextLeader((leader) => this.#host.verifyAtLeader(leader));
  }

  /** @returns null if no other node becomes leader */
  async #atNextLeader(call: (leader: NodeId) => Promise<JsonValue>): Promise<JsonValue> {
    const { timers, clock } = this.#deps;
    const untilMs = clock.monotonicMs() + LEADER_WAIT_MS_MAX;
    while (clock.monotonicMs() < untilMs && !this.#closed) {
      const leader = this.#host.leader();
      if (leader !== null && leader !== this.#host.self) {
        // Release the lock that serializes verification rounds before calling the new leader.
        // Otherwise two nodes that transfer leadership to each other would deadlock.
        this.#running?.resolve();
        this.#running = undefined;
        return call(leader);
      }
      await delay(timers, LEADER_POLL_MS);
    }
    return null;
  }
}

/**
 * Builds the result of the `verify` command. `rounds` holds this node's reports, oldest first. If
 * leadership was transferred, `then` holds the result of the new leader's verification.
 */
function toJson(rounds: readonly RoundReport[], then: JsonValue): JsonValue {
  const first = rounds[0];
  const last = rounds.at(-1);
  const differing = new Set(first?.nodes.flatMap(({ shards }) => shards));
  return JSON.parse(
    JSON.stringify({
      result: last?.result,
      equal: last?.result === "equal",
      index: last?.index,
      shards: VERIFY_LIMITS.shards,
      differing: [...differing, ...(first?.undecided ?? [])],
      rounds,
      then,
    }),
  ) as JsonValue;
}

function declareMetrics(metrics: Metrics) {
  return {
    rounds: metrics.counter(
      "nornicdb_verification_rounds_total",
      "Verification rounds run by this node as leader",
      ["result"],
    ),
    mismatches: metrics.counter(
      "nornicdb_verification_mismatches_total",
      "Records that differed between replicas, or shards if the records could not be identified",
    ),
    repairs: metrics.counter(
      "nornicdb_verification_repairs_total",
      "Times that this node's data was repaired",
      ["how"],
    ),
    duration: metrics.histogram(
      "nornicdb_verification_duration_seconds",
      "Duration of one verification round",
      DURATION_BUCKETS,
    ),
  };
}
