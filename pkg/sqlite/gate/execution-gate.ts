import { type Deferred, deferred, type JsonValue, toLogIndex } from "../../base/index.js";
import { STABLE_SHAPE } from "../../base/stable-shape.js";
import { decodeEnvelope } from "../../replication/command-envelope.js";
import type { WriteResult } from "../../replication/driver/tickets.js";
import type {
  GatedWrite,
  GateHost,
  WriteGate,
  WriterGateDeps,
} from "../../replication/driver/write-gate.js";
import { ReplicationError } from "../../replication/errors.js";
import type { Entry } from "../../replication/ports/index.js";
import type { Cancel } from "../../runtime/index.js";
import { packEntries, unpackEntries } from "../../state-machine/packed-entries.js";
import { connectCalls, type Remote } from "../../threads/thread-calls.js";
import { EXECUTE_FIRST_LEVEL, NOT_EXECUTED, STALE, withoutEffect } from "../execution.js";
import type { GateHandlers } from "../handlers.js";
import { SQLITE_LIMITS } from "../limits.js";
import { type GateRequest, lockedError, lockWaitMs, type WriteClaim } from "./protocol.js";
import { WriteLock } from "./write-lock.js";
import { WriterCalls } from "./writer-calls.js";

interface Queued extends WriteClaim {
  readonly write: GatedWrite;
  readonly arrivedMs: number;
  /** When it stops waiting for the write lock. */
  readonly deadlineMs: number;
  /** How often its entry was stale although it was the first of its group. */
  staleCount: number;
}

const LOCK_CHECK_MS = 50;
/** A part of a large call has no caller. If the log refuses it, the call is stale. */
const PART: Queued = {
  write: { payload: new Uint8Array(), onResult: () => {} },
  arrivedMs: 0,
  deadlineMs: 0,
  staleCount: 0,
};

/**
 * Has the leader's writer execute each write before it is logged. SQLite cannot commit a part of a
 * transaction, so one group of writes is in flight at a time, and the next forms meanwhile.
 */
export class ExecutionGate implements WriteGate {
  readonly #host: GateHost;
  readonly #deps: WriterGateDeps;
  readonly #writer: Remote<GateHandlers>;
  readonly #calls: WriterCalls;
  readonly #lock: WriteLock;
  #append: (writes: readonly GatedWrite[]) => void = () => {};
  #queue: Queued[] = [];
  /** The writes that the writer is executing, while they can still be logged. */
  #executing: readonly GatedWrite[] = [];
  /** The term in which the queued work was accepted. */
  #term = 0;
  /** The last group, which the log may not show yet. If it may be stale, the next awaits its results. */
  #inFlight = { lastIndex: 0, unanswered: 0, sinceMs: 0, mayBeStale: false };
  /** Transactions and groups alternate, so that neither starves. */
  #isLockTurn = false;
  /** A refused write makes the rest of its group stale, so writes then go one by one for a while. */
  #ungroupedUntilMs = 0;
  /** The last group left writes in the queue, so the next has no reason to wait. */
  #isBacklogged = false;
  #gathering: Cancel | undefined;
  #lockCheck: Cancel | undefined;
  #drained: Deferred | undefined;

  constructor(host: GateHost, deps: WriterGateDeps) {
    this.#host = host;
    this.#deps = deps;
    this.#writer = connectCalls(deps.port);
    this.#calls = new WriterCalls(deps, () => this.stepped());
    this.#lock = new WriteLock({ ...deps, writer: this.#writer, calls: this.#calls });
  }

  get stall(): string | undefined {
    return this.#calls.stall;
  }

  /**
   * A slow write cannot be told from an endless one, and is lost if the node steps down. It may
   * therefore finish while it delays no other write, or while its caller keeps retrying it.
   */
  get toleratesStall(): boolean {
    if (this.stall === undefined || this.#executing.length === 0) return false;
    const { clock, applyTimeoutMs, commitTimeoutMs } = this.#deps;
    const idOf = ({ payload }: GatedWrite): string => decodeEnvelope(payload).requestId;
    const ids = new Set(this.#executing.map(idOf).filter(Boolean));
    const waiting = this.#queue.filter(({ write }) => write.kind === undefined);
    const retries = waiting.filter(({ write }) => ids.has(idOf(write)));
    if (retries.length === waiting.length && !this.#lock.hasWaiters) return true;
    return retries.some(
      ({ arrivedMs, timeoutMs = commitTimeoutMs }) =>
        clock.monotonicMs() - arrivedMs < timeoutMs + applyTimeoutMs,
    );
  }

  admit<W extends GatedWrite>(writes: readonly W[], append: (writes: readonly W[]) => void): void {
    const { clock, commitTimeoutMs } = this.#deps;
    this.#append = append as (writes: readonly GatedWrite[]) => void;
    if (!this.#checkLeadership() || (!this.#executesFirst() && this.#isIdle())) {
      this.#appendUnexecuted(writes);
      return;
    }
    this.#endGathering();
    const nowMs = clock.monotonicMs();
    for (const write of writes) {
      const claim = write.claim as WriteClaim | undefined;
      const waitMs = claim?.waitMs ?? lockWaitMs(claim?.timeoutMs ?? commitTimeoutMs);
      if (this.#drained !== undefined) write.onResult({ refused: stopping() });
      else
        this.#queue.push({
          ...STABLE_SHAPE,
          ...claim,
          write,
          arrivedMs: nowMs,
          deadlineMs: nowMs + waitMs,
          staleCount: 0,
        });
    }
    this.stepped();
  }

  async handle(given: JsonValue): Promise<JsonValue> {
    const request = given as GateRequest;
    const leads = this.#checkLeadership();
    if (request.kind === "rollback") {
      // A commit whose client has timed out may still be queued.
      if (!this.#queue.some(({ transaction }) => transaction === request.id))
        this.#lock.rollBack(request.id);
      this.stepped();
      return null;
    }
    if ("sql" in request) return this.#lock.execute(request);
    if (request.kind !== "begin") return this.#lock.keepAlive(request.id);
    if (!leads || this.#drained !== undefined) throw notLeading();
    const granted = this.#lock.acquire(request);
    this.stepped();
    return granted;
  }

  stepped(): void {
    if (!this.#isIdle()) this.#checkLeadership();
    if (this.#isIdle()) {
      this.#drained?.resolve();
      return;
    }
    if (this.#calls.isBusy || !this.#isApplied()) return;
    const { holder, hasWaiters } = this.#lock;
    if (holder !== undefined) this.#continueLocked(holder.id);
    else if (hasWaiters && (this.#isLockTurn || this.#queue.length === 0)) {
      this.#isLockTurn = false;
      this.#lock.grant();
      this.#scheduleLockCheck();
    } else if (this.#gathering === undefined) {
      this.#isLockTurn = true;
      this.#execute(this.#takeGroup());
    }
  }

  tick(): void {
    const { inner, clock } = this.#deps;
    inner.tick();
    this.#calls.tick();
    // The sender must have the error before the node steps down, or it would forward the write again.
    if (this.stall !== undefined && this.#host.isReplicated && !this.toleratesStall)
      this.#calls.abandon(notLeading());
    const isOverdue = clock.monotonicMs() - this.#inFlight.sinceMs >= SQLITE_LIMITS.slowStatementMs;
    // The protocol knows why the log does not advance, such as a full disk, and refuses them.
    if (isOverdue && !this.#isApplied() && this.#host.view().state !== "ready")
      this.#appendUnexecuted(this.#queue.splice(0).map(({ write }) => write));
    this.stepped();
  }

  health(): { readonly clockSkewMs: number } {
    return this.#deps.inner.health?.() ?? { clockSkewMs: 0 };
  }

  async drain(timeoutMs: number): Promise<void> {
    const drained = deferred();
    this.#drained = drained;
    this.#lock.refuseWaiters(notLeading());
    const cancel = this.#deps.timers.after(timeoutMs, () => drained.resolve());
    this.stepped();
    await drained.promise;
    cancel();
    this.#lockCheck?.();
    this.#refuseAll(stopping());
  }

  #executesFirst(): boolean {
    return (this.#deps.level.current?.level ?? 0) >= EXECUTE_FIRST_LEVEL;
  }

  #isIdle(): boolean {
    const { holder, hasWaiters } = this.#lock;
    return this.#queue.length === 0 && !holder && !hasWaiters && !this.#calls.isBusy;
  }

  #lastIndex(): number {
    return this.#host.view().lastIndex ?? this.#host.log.last.index;
  }

  #isApplied(): boolean {
    const { lastIndex, unanswered, mayBeStale } = this.#inFlight;
    if (mayBeStale && unanswered > 0) return false;
    return this.#host.appliedIndex() >= Math.max(this.#lastIndex(), unanswered && lastIndex);
  }

  /** Refuses the work of an ended term. A new leader queues writes while it applies its backlog. */
  #checkLeadership(): boolean {
    const { term, isLeader, role, appliedIndex, commitIndex } = this.#host.view();
    const isTakingOver = (role === "leader" || role === "primary") && appliedIndex < commitIndex;
    const leads = isLeader || isTakingOver;
    // A primary that pauses to renew its lease keeps its open transaction.
    if (!(leads || role === "primary") || term !== this.#term) this.#refuseAll(notLeading());
    this.#term = term;
    return leads;
  }

  #refuseAll(refused: ReplicationError): void {
    this.#inFlight = { ...this.#inFlight, unanswered: 0 };
    this.#calls.abandon(refused);
    this.#lock.refuseWaiters(notLeading());
    if (this.#lock.holder !== undefined) this.#lock.rollBack(this.#lock.holder.id);
    for (const { write } of this.#queue.splice(0)) write.onResult({ refused });
  }

  /** Only the holder's commit and verification markers pass the lock. */
  #continueLocked(id: string): void {
    const at = this.#queue.findIndex(
      (one) => one.transaction === id || one.write.kind === "marker",
    );
    if (at >= 0) this.#execute(this.#queue.splice(at, 1));
    else if (this.#drained !== undefined) {
      this.#lock.rollBack(id);
      this.stepped();
    }
  }

  #scheduleLockCheck(): void {
    const { timers, clock } = this.#deps;
    this.#lockCheck ??= timers.after(LOCK_CHECK_MS, () => {
      this.#lockCheck = undefined;
      this.#lock.expire(this.#queue.some(({ write }) => write.kind === undefined));
      if (this.#lock.holder !== undefined) {
        const nowMs = clock.monotonicMs();
        const isLate = (one: Queued): boolean => one.deadlineMs <= nowMs && !one.transaction;
        const late = this.#queue.filter(isLate);
        this.#queue = this.#queue.filter((one) => !isLate(one));
        for (const { write } of late) write.onResult({ refused: lockedError() });
        this.#scheduleLockCheck();
      }
      this.stepped();
    });
  }

  /**
   * Callers that are divided between two groups would alternate forever, with twice the commits. The
   * queued writes therefore wait briefly for the next writes of those that were just answered.
   */
  #gather(answered: number): void {
    const { gatherMs, gatheredWritesMin, groupWritesMax } = SQLITE_LIMITS;
    const total = answered + this.#queue.length;
    if (total === answered || total < gatheredWritesMin || total > groupWritesMax) return;
    this.#gathering ??= this.#deps.timers.after(gatherMs, () => {
      this.#endGathering();
      this.stepped();
    });
  }

  #endGathering(): void {
    this.#gathering?.();
    this.#gathering = undefined;
  }

  #takeGroup(): Queued[] {
    const isGrouped = this.#deps.clock.monotonicMs() >= this.#ungroupedUntilMs;
    const countMax = isGrouped ? SQLITE_LIMITS.groupWritesMax : 1;
    let bytes = 0;
    const end = this.#queue.findIndex(({ write }, at) => {
      bytes += write.payload.length;
      return at === countMax || bytes > SQLITE_LIMITS.groupBytesMax || write.kind !== undefined;
    });
    this.#isBacklogged = end >= 0;
    return this.#queue.splice(0, end < 0 ? countMax : Math.max(1, end));
  }

  #execute(group: readonly Queued[]): void {
    const writes = group.map(({ write }) => write);
    if (writes[0]?.kind !== undefined) {
      this.#appendGroup(group);
      return;
    }
    // Timestamps are assigned here, in log order, because a commit overtakes waiting writes.
    this.#deps.inner.admit(writes, (stamped) => {
      const base = this.#lastIndex();
      const { term } = this.#host.view();
      const toEntry = ({ payload }: GatedWrite, at: number): Entry => {
        return { index: toLogIndex(base + 1 + at), term, kind: "command", payload };
      };
      const packed = packEntries(stamped.map(toEntry));
      const transfer = [packed.bytes.buffer as ArrayBuffer];
      this.#executing = writes;
      this.#calls.watch(
        this.#writer.call("execute", [packed, this.#lock.holder?.id], transfer),
        Math.max(...group.map(({ timeoutMs = 0 }) => timeoutMs)),
        ({ entries, isLocked, parts, hasDeferredKeys }) => {
          this.#executing = [];
          if (!isLocked) this.#lock.holder = undefined;
          const executed = unpackEntries(entries);
          const logged = group.slice(0, executed.length - parts);
          this.#queue.unshift(...group.slice(logged.length));
          this.#isBacklogged ||= logged.length < group.length;
          logged.splice(-1, 0, ...new Array<Queued>(parts).fill(PART));
          this.#appendGroup(logged, executed, hasDeferredKeys && logged.length > 1);
        },
        (error) => this.#onFailure(writes, error),
      );
    });
  }

  #onFailure(writes: readonly GatedWrite[], error: Error): void {
    this.#executing = [];
    this.#lock.holder = undefined;
    this.#writer.tell("discard", []);
    if (error instanceof ReplicationError) {
      for (const { onResult } of writes) onResult({ refused: error });
      return;
    }
    // The writer has failed. Applying an entry reports that to the node, which repairs or stops.
    this.#appendUnexecuted(writes);
  }

  #appendGroup(
    members: readonly Queued[],
    executed: readonly Entry[] = [],
    mayBeStale = false,
  ): void {
    const lastIndex = this.#lastIndex() + members.length;
    const sinceMs = this.#deps.clock.monotonicMs();
    const group = { lastIndex, unanswered: members.length, sinceMs, mayBeStale };
    const term = this.#term;
    const stale: number[] = [];
    this.#inFlight = group;
    const observe = (at: number, outcome: WriteResult): void => {
      const isRefused = "refused" in outcome;
      const isStale = !isRefused && !outcome.result.ok && outcome.result.message === STALE.message;
      group.unanswered -= 1;
      group.mayBeStale ||= isRefused || isStale;
      if (isStale) stale.push(at);
      if (group.unanswered === 0) {
        if (stale.length > 0) this.#requeue(members, stale, term);
        else if (!this.#isBacklogged) this.#gather(members.length);
        if (group.mayBeStale) void Promise.resolve().then(() => this.stepped());
      }
      if (!isStale) members[at]?.write.onResult(outcome);
    };
    this.#append(
      members.map(({ write }, at) => ({
        ...write,
        payload: (executed[at] ?? write).payload,
        onResult: (outcome: WriteResult) => observe(at, outcome),
      })),
    );
  }

  /** Stale writes return to the head of the queue, so that no later write overtakes them. */
  #requeue(members: readonly Queued[], stale: readonly number[], term: number): void {
    const { ungroupedMs, displacedRetriesMax } = SQLITE_LIMITS;
    this.#ungroupedUntilMs = this.#deps.clock.monotonicMs() + ungroupedMs;
    const first = members.find((one) => one !== PART);
    const again = members.filter((one, at) => {
      if (one === PART || !stale.includes(at)) return false;
      if (one === first) one.staleCount += 1;
      if (term !== this.#term) one.write.onResult({ refused: notLeading() });
      else if (one.staleCount > displacedRetriesMax) one.write.onResult({ refused: changing() });
      else return true;
      return false;
    });
    this.#queue.unshift(...again);
  }

  /** At the current level, such an entry has no effect if the protocol accepts it. */
  #appendUnexecuted(writes: readonly GatedWrite[]): void {
    if (writes.length === 0) return;
    const disarm = (write: GatedWrite): GatedWrite => {
      if (write.kind !== undefined) return write;
      const { data } = decodeEnvelope(write.payload);
      return { ...write, payload: withoutEffect(write.payload, NOT_EXECUTED, data) };
    };
    this.#deps.inner.admit(this.#executesFirst() ? writes.map(disarm) : writes, this.#append);
  }
}

function notLeading(): ReplicationError {
  return new ReplicationError("NO_LEADER", "nothing was written: no leader accepts writes");
}

function stopping(): ReplicationError {
  return new ReplicationError("SHUTTING_DOWN", "the node is stopping");
}

function changing(): ReplicationError {
  return new ReplicationError("OVERLOADED", `${STALE.message}: retry it`);
}
