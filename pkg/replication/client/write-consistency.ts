import type { JsonValue } from "../../base/index.ts";
import { type Clock, delay, type Timers } from "../../runtime/index.ts";
import type { Command } from "../command.ts";
import { ReplicationError } from "../errors.ts";
import {
  DURABILITIES,
  type Durability,
  type Mode,
  type Receipt,
  type WriteOptions,
} from "../replicator.ts";
import { PendingWrites } from "./pending-writes.ts";
import { fetchReplicaStatus, type ReplicaProgress, type ReplicaStatus } from "./replica-status.ts";

/**
 * The write consistency required of every write, in addition to the replication mode's default
 * acknowledgement rule, such as Raft's majority.
 */
export interface WritePolicy {
  /** The name of the configured write consistency level, for error messages. */
  readonly level: string;
  /** The minimum durability of each write. */
  readonly durability: Durability;
  /**
   * Nodes besides the leader that must have the write on disk. If undefined, reaching `durability`
   * is sufficient.
   */
  readonly replicas?: number | "all" | undefined;
}

export interface WriteConsistencyDeps {
  readonly mode: Mode;
  readonly policy: WritePolicy;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Replicates a write and resolves once the replication mode has acknowledged it. */
  submit(command: Command, timeoutMs: number, options: WriteOptions): Promise<Receipt>;
  request(action: string, timeoutMs: number): Promise<JsonValue>;
}

interface Waiter {
  readonly call: number;
  readonly receipt: Receipt;
  /**
   * Multi-region only: true if the write was acknowledged as stored in a second region. Only then
   * is the write certain to be included in the sequence number that the leader reports for this
   * region's outgoing changes.
   */
  readonly isCounted: boolean;
  /**
   * Multi-region only: the sequence number in this region's change stream that every other region
   * must have applied to confirm the write. Taken from the first status fetched from the leader
   * after the commit.
   */
  regionSeq?: number;
  missing: readonly string[];
}

/**
 * How long the leader's report that enough replicas are reachable is trusted. During this time,
 * writes are admitted without another check.
 */
const STATUS_VALID_MS = 250;
const ADMISSION_TIMEOUT_MS = 250;
const STATUS_TIMEOUT_MS = 2_000;
const POLL_MS_MAX = 20;

/**
 * Delays the acknowledgement of a committed write until the leader reports it on enough replicas.
 * The check runs on the node that accepted the write and uses only requests that every release
 * supports, so it works with a leader of any version or configuration. All waiting writes share one
 * status request at a time.
 */
export class WriteConsistency {
  readonly #deps: WriteConsistencyDeps;
  readonly #waiters = new Set<Waiter>();
  readonly #deadlines: PendingWrites;
  /** Writes that wait for admission, in call order. */
  #queue: ((refusal: ReplicationError | undefined) => void)[] = [];
  #admitUntilMs = Number.NEGATIVE_INFINITY;
  #hasRegions = true;
  #isPolling = false;
  #lastCall = 0;
  #inFlight = 0;
  #drained: PromiseWithResolvers<void> | undefined;

  constructor(deps: WriteConsistencyDeps) {
    this.#deps = deps;
    this.#deadlines = new PendingWrites(deps.clock, deps.timers);
  }

  /** Number of writes that wait for admission or for confirmation by replicas. */
  get size(): number {
    return this.#queue.length + this.#waiters.size;
  }

  /**
   * @throws ReplicationError `NO_QUORUM` or `NO_STANDBY`, not applied, if a required replica is
   * known to be unreachable; `COMMIT_UNKNOWN` with `details.committed` if one fails to confirm
   */
  write(command: Command, timeoutMs: number, options: WriteOptions): Promise<Receipt> {
    const { clock, policy, submit } = this.#deps;
    if (policy.replicas === undefined) {
      const durability = stronger(options.durability, policy.durability);
      return submit(command, timeoutMs, { ...options, durability });
    }
    const nowMs = clock.monotonicMs();
    const deadlineMs = nowMs + timeoutMs;
    if (this.#queue.length === 0 && nowMs < this.#admitUntilMs) {
      return this.#replicate(command, deadlineMs, options);
    }
    // The caller may reuse its buffer once the call has returned.
    const copy = { ...command, data: Buffer.from(command.data) };
    return new Promise((resolve, reject) => {
      this.#queue.push((refusal) =>
        refusal ? reject(refusal) : resolve(this.#replicate(copy, deadlineMs, options)),
      );
      if (this.#queue.length === 1) void this.#admit();
    });
  }

  /** Makes the next write fetch the leader's report again, because the replicas have changed. */
  invalidate(): void {
    this.#admitUntilMs = Number.NEGATIVE_INFINITY;
  }

  /** Resolves when no admitted write is in flight, or after `timeoutMs`. */
  async drain(timeoutMs: number): Promise<void> {
    if (this.#inFlight === 0) return;
    const drained = Promise.withResolvers<void>();
    this.#drained = drained;
    const cancel = this.#deps.timers.after(timeoutMs, () => drained.resolve());
    await drained.promise;
    cancel();
  }

  /** Fails the writes that wait for confirmation. */
  abandon(): void {
    this.#deadlines.abandon("the node stopped");
  }

  /**
   * Admits the queued writes, or refuses them if a required replica is unreachable. If no leader
   * reports a replica status, they are admitted and wait for a leader like any other write.
   */
  async #admit(): Promise<void> {
    const status = await this.#fetchStatus(ADMISSION_TIMEOUT_MS);
    const unreachable = status === undefined ? [] : this.#unreachable(status);
    const refusal = unreachable.length === 0 ? undefined : this.#refusal(unreachable);
    const queue = this.#queue;
    this.#queue = [];
    for (const proceed of queue) proceed(refusal);
  }

  async #replicate(command: Command, deadlineMs: number, options: WriteOptions): Promise<Receipt> {
    const { clock, policy, submit } = this.#deps;
    const leftMs = () => Math.max(0, deadlineMs - clock.monotonicMs());
    const minimum =
      policy.durability === "region" && !this.#hasRegions ? "quorum" : policy.durability;
    const durability = stronger(options.durability, minimum);
    this.#inFlight += 1;
    try {
      const receipt = await submit(command, leftMs(), { ...options, durability });
      return await this.#confirm(receipt, leftMs(), options.signal);
    } finally {
      this.#inFlight -= 1;
      if (this.#inFlight === 0) this.#drained?.resolve();
    }
  }

  async #confirm(receipt: Receipt, timeoutMs: number, signal?: AbortSignal): Promise<Receipt> {
    this.#lastCall += 1;
    const isCounted = receipt.durability === "region";
    const waiter: Waiter = { call: this.#lastCall, receipt, isCounted, missing: [] };
    if (signal?.aborted === true) throw this.#unconfirmed(waiter);
    this.#waiters.add(waiter);
    const confirmed = this.#deadlines.wait(waiter.call, timeoutMs, signal);
    if (!this.#isPolling) void this.#poll();
    try {
      return await confirmed;
    } catch (error) {
      // If the write is still registered as waiting, the error came from a timeout, an abort or a
      // shutdown. Report the write as committed but not confirmed by enough replicas.
      throw this.#waiters.delete(waiter) ? this.#unconfirmed(waiter) : error;
    }
  }

  async #poll(): Promise<void> {
    this.#isPolling = true;
    let pauseMs = 1;
    while (this.#waiters.size > 0) {
      const waiters = [...this.#waiters];
      const status = await this.#fetchStatus(STATUS_TIMEOUT_MS);
      const left = waiters.filter(
        (waiter) => status === undefined || !this.#settle(waiter, status),
      );
      if (left.length < waiters.length) pauseMs = 1;
      if (left.length === 0) continue;
      await delay(this.#deps.timers, pauseMs);
      pauseMs = Math.min(2 * pauseMs, POLL_MS_MAX);
    }
    this.#isPolling = false;
  }

  /**
   * Ends a write's wait for replicas if `status` confirms the write or shows that it can no longer
   * be confirmed.
   * @returns true if the wait is over
   */
  #settle(waiter: Waiter, status: ReplicaStatus): boolean {
    const { call, receipt } = waiter;
    if (!this.#waiters.has(waiter)) return true;
    if (status.term < receipt.term) return false;
    const error = this.#unprovable(waiter, status);
    if (error === undefined) {
      waiter.regionSeq ??= status.regionSeq;
      const { regionSeq } = waiter;
      waiter.missing = [
        ...this.#shortfall(status.nodes, ({ reached }) => reached >= receipt.index),
        ...namesFailing(status.regions, ({ reached }) => reached >= regionSeq),
      ];
      if (waiter.missing.length > 0 || status.durableIndex < receipt.index) return false;
    }
    this.#waiters.delete(waiter);
    if (error === undefined) this.#deadlines.resolve(call, receipt);
    else this.#deadlines.reject(call, error);
    return true;
  }

  /**
   * Returns an error if a leader change makes the write impossible to confirm. Confirmation
   * compares each replica's progress with the write's position. In Raft, a committed entry keeps
   * its index under every later leader. After a hot standby failover, however, the index may hold
   * another write. In multi-region mode, the sequence number that a new leader reports may not
   * include this write.
   */
  #unprovable(waiter: Waiter, status: ReplicaStatus): ReplicationError | undefined {
    const isLater = status.term > waiter.receipt.term;
    if (this.#deps.mode === "ha_standby" && isLater) {
      return new ReplicationError(
        "COMMIT_UNKNOWN",
        "the write may or may not take effect: the primary changed before enough standbys confirmed it",
        { reason: "unconfirmed", hint: "retry with the same request id: it is applied once" },
      );
    }
    if (status.regions.length === 0 || waiter.regionSeq !== undefined) return undefined;
    return isLater || !waiter.isCounted ? this.#unconfirmed(waiter) : undefined;
  }

  async #fetchStatus(timeoutMs: number): Promise<ReplicaStatus | undefined> {
    const { mode, clock, request } = this.#deps;
    const status = await fetchReplicaStatus(mode, (action) => request(action, timeoutMs));
    if (status === undefined) return undefined;
    this.#hasRegions = status.regions.length > 0;
    const isEnough = this.#unreachable(status).length === 0;
    this.#admitUntilMs = isEnough
      ? clock.monotonicMs() + STATUS_VALID_MS
      : Number.NEGATIVE_INFINITY;
    return status;
  }

  #unreachable({ nodes, regions }: ReplicaStatus): readonly string[] {
    const passes = ({ isReachable }: ReplicaProgress) => isReachable;
    return [...this.#shortfall(nodes, passes), ...namesFailing(regions, passes)];
  }

  /**
   * Returns the nodes that fail the predicate, or an empty list if the number of nodes that pass
   * meets the required replica count.
   */
  #shortfall(nodes: readonly ReplicaProgress[], passes: (node: ReplicaProgress) => boolean) {
    const { replicas } = this.#deps.policy;
    const failing = namesFailing(nodes, passes);
    return typeof replicas === "number" && nodes.length - failing.length >= replicas ? [] : failing;
  }

  #refusal(unreachable: readonly string[]): ReplicationError {
    const { mode, policy } = this.#deps;
    return new ReplicationError(
      mode === "ha_standby" ? "NO_STANDBY" : "NO_QUORUM",
      `the write was not applied: write consistency is ${policy.level}, and the leader cannot reach ${unreachable.join(", ")}`,
      {
        retryAfterMs: 1_000,
        hint: "restore or remove what is unreachable, or lower NORNICDB_CLUSTER_WRITE_CONSISTENCY",
      },
    );
  }

  #unconfirmed({ receipt: { index, term }, missing }: Waiter): ReplicationError {
    const cause =
      missing.length > 0
        ? `${missing.join(", ")} did not confirm it`
        : "the leader did not confirm it";
    return new ReplicationError(
      "COMMIT_UNKNOWN",
      `the write is committed as entry ${index}, but write consistency ${this.#deps.policy.level} was not reached: ${cause}`,
      {
        committed: { index, term },
        reason: "unconfirmed",
        hint: "replication continues; to wait again, retry with the same request id: it is applied once",
      },
    );
  }
}

function stronger(requested: Durability | undefined, minimum: Durability): Durability {
  if (requested === undefined) return minimum;
  return DURABILITIES.indexOf(requested) > DURABILITIES.indexOf(minimum) ? requested : minimum;
}

function namesFailing(
  replicas: readonly ReplicaProgress[],
  passes: (replica: ReplicaProgress) => boolean,
): readonly string[] {
  return replicas.filter((replica) => !passes(replica)).map(({ name }) => name);
}
