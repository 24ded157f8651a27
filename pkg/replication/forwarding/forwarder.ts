import { invariant, type NodeId } from "../../base/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import { expiredUnsent } from "../mode/expiry.ts";
import { GRACE_MS_MAX } from "../mode/large-entries.ts";
import { toLeaderCallError } from "../mode/leader-call-error.ts";
import { isFenced } from "../mode/term-fence.ts";
import type { Write, WriteResult } from "../mode/tickets.ts";
import { Backoff } from "./backoff.ts";
import { ROUTING_RULES } from "./rules.ts";

export interface ForwarderDeps {
  readonly clock: Clock;
  /** How long a write with the default timeout waits for a leader, in milliseconds. */
  readonly leaderWaitMs: number;
  /** How long a write with an unknown outcome is retried under its request id, in milliseconds. */
  readonly retryMs: number;
  /** How much longer such a write is retried, because large entries are ahead of it. */
  graceMs?(): number;
  readonly self: NodeId;
  /** The leader known to this node. */
  leader(): NodeId | null;
  /** True while this node still leads but briefly accepts no writes. Fenced writes then wait too. */
  isPaused?(): boolean;
  /** Proposes writes to this node's own replication protocol, without forwarding them. */
  append(writes: readonly Write[]): void;
  /** Sends writes to the leader. Rejects if no response arrives; their outcome is then unknown. */
  forward(
    leader: NodeId,
    writes: readonly ForwardedWrite[],
    link: Link,
  ): Promise<readonly WriteResult[] | "out of order">;
  /** Builds the error for writes that timed out waiting for a leader. */
  noLeader(): ReplicationError;
}

/** A message's place among those of its sender. */
export interface Link {
  readonly seq: number;
  /** The preceding message, unless all earlier ones have been answered. */
  readonly after: number | undefined;
}

/** The fields of a write that are sent to the leader, and how long to await its response. */
export type ForwardedWrite = Omit<Write, "kind" | "call" | "onResult">;

/**
 * A write that is tracked until its last retry ends. `onResult` receives the result of each
 * attempt.
 */
interface PendingWrite extends Write {
  readonly onFinalResult: Write["onResult"];
  /**
   * From when `leaderWaitMs` and `retryMs` count: the call or, for a write with its caller's deadline,
   * the first attempt that may have been logged.
   */
  sinceMs: number;
  /** Its place in call order. */
  readonly order: number;
  /** Set while the write is in flight. */
  attempt: Attempt | undefined;
  /**
   * True if an earlier attempt may have reached the leader's log. A later refusal then does not
   * prove that the write had no effect.
   */
  isRetry: boolean;
  /** The write has waited for a leader. */
  hasWaited: boolean;
  /** Why its last attempt failed. */
  refusal: ReplicationError | undefined;
  /** When it was first refused for lack of a standby. */
  noStandbyMs: number | undefined;
}

/** Writes that were sent together to `leader`, which may be this node. */
interface Attempt {
  readonly leader: NodeId;
  readonly writes: readonly PendingWrite[];
  unanswered: number;
  /** When this node, having proposed the writes itself, learned of its successor. */
  deposedMs: number | undefined;
}

/** A queue is never empty, and is bounded by the node's limit of pending writes. */
type State =
  /** No write waits, and new ones are sent at once. */
  | { readonly kind: "streaming"; readonly queue: readonly [] }
  /** Writes queue until the attempts in flight have ended, because those may need a retry too. */
  | { readonly kind: "draining"; readonly queue: PendingWrite[] }
  /** Writes queue until a leader is known and the backoff has passed. */
  | { readonly kind: "waiting"; readonly queue: PendingWrite[] };

const STREAMING: State = { kind: "streaming", queue: [] };

/**
 * Errors that do not concern the write itself, and are therefore retried. A key is blocked only until
 * an earlier write of it is committed or truncated.
 */
const RETRIED_ERRORS: ReadonlySet<string> = new Set([
  "NOT_LEADER",
  "NO_LEADER",
  "KEY_BLOCKED",
  "COMMIT_UNKNOWN",
]);

/** The leader stops holding a write this long before its deadline, so that the refusal is in time. */
export const REFUSAL_MS = 100;
/** A backlog is resent in messages of about this size, because a frame is limited. */
const MESSAGE_BYTES = 8 * 1024 * 1024;
/**
 * A deposed leader refuses its uncommitted writes within a tick. Those that are unanswered after this
 * time are committed, and wait only for its state machine.
 */
const DEPOSED_MS = 100;

/**
 * DR-40: routes this node's writes to the leader in call order, and retries them across leader
 * changes. The request id makes a write take effect once, even if it is appended several times.
 *
 * Each message names its predecessor, so the leader refuses all that follow a lost or refused one.
 * The first write that needs a retry ends streaming, which resumes when the queue has been resent in
 * call order.
 */
export class Forwarder {
  readonly #deps: ForwarderDeps;
  readonly #inFlight = new Set<Attempt>();
  readonly #backoff = new Backoff();
  /** DR-51: refused writes that await their deadline, at which a retry could still be unanswered. */
  #ending: PendingWrite[] = [];
  #state = STREAMING;
  #lastOrder = 0;
  /** The order of the latest call that has a result. */
  #appliedOrder = 0;
  #lastSeq: number;
  #messagesInFlight = 0;
  /** The node to which writes were last sent. */
  #leader: NodeId | null = null;

  constructor(deps: ForwarderDeps) {
    this.#deps = deps;
    // The leader may still remember a sequence number of this node's previous process.
    this.#lastSeq = Math.floor(deps.clock.wallMs());
  }

  submit(writes: readonly Write[]): void {
    const sinceMs = this.#deps.clock.monotonicMs();
    const pending = writes.map(
      ({ call, payload, durability, routing, claim, deadlineMs, onResult: onFinalResult }) => {
        const onResult = (result: WriteResult) => this.#onAttemptResult(write, result);
        const write: PendingWrite = {
          call,
          payload,
          durability,
          routing,
          claim,
          deadlineMs,
          onResult,
          onFinalResult,
          sinceMs,
          order: ++this.#lastOrder,
          attempt: undefined,
          isRetry: false,
          hasWaited: false,
          refusal: undefined,
          noStandbyMs: undefined,
        };
        return write;
      },
    );
    const leader = this.#deps.leader();
    const isSameLeader = leader === this.#leader || this.#inFlight.size === 0;
    // A fenced write is never forwarded: this node refuses it at once unless it leads.
    const routed = leader === this.#deps.self ? pending : this.#withoutFenced(pending);
    if (leader !== null && isSameLeader && ROUTING_RULES.maySendNew(this.#state.queue.length))
      this.#send(leader, routed);
    else for (const write of routed) this.#enqueue(write);
  }

  #enqueue(write: PendingWrite): void {
    invariant(write.attempt === undefined, "a queued write must not be in flight");
    if (this.#state.kind === "streaming") this.#state = { kind: "draining", queue: [write] };
    else this.#state.queue.push(write);
  }

  #withoutFenced(writes: PendingWrite[]): PendingWrite[] {
    if (!writes.some(isFenced) || this.#deps.isPaused?.()) return writes;
    this.#deps.append(writes.filter(isFenced));
    return writes.filter((write) => !isFenced(write));
  }

  #onAttemptResult(write: PendingWrite, result: WriteResult): void {
    const { attempt } = write;
    write.attempt = undefined;
    if (attempt !== undefined && --attempt.unanswered === 0) this.#inFlight.delete(attempt);
    if (!("refused" in result)) {
      this.#appliedOrder = Math.max(this.#appliedOrder, write.order);
      this.#backoff.leader = undefined;
      write.onFinalResult(result);
    } else if (this.#shouldRetry(write, result.refused)) {
      write.hasWaited = true;
      write.refusal = result.refused;
      this.#enqueue(write);
    } else refuse(write, result.refused);
  }

  /** Retries the writes that wait for a leader. Called on every tick and on leader change. */
  retry(): void {
    if (this.#ending.length > 0)
      this.#refuseEnding((write) => this.#hasTimedOut(write, this.#deps.clock.monotonicMs()));
    if (this.#state.kind === "streaming" && this.#inFlight.size === 0) return;
    const { self, clock, append } = this.#deps;
    const leader = this.#deps.leader();
    if (leader !== null) this.#abandonAttempts(leader);
    if (this.#state.kind === "streaming") return;
    const { queue } = this.#state;
    if (leader !== self && queue.some(isFenced) && !this.#deps.isPaused?.()) {
      // Appending can change the leader, so the others wait for the next tick.
      append(this.#take(isFenced));
      return;
    }
    if (leader === null || leader !== this.#leader)
      for (const write of queue) write.hasWaited = true;
    const isDraining = leader !== null && this.#mustDrain(leader, queue);
    this.#state = { kind: isDraining ? "draining" : "waiting", queue };
    const canSend = leader !== null && !isDraining;
    const nowMs = clock.monotonicMs();
    // The client may have extended a default timeout, so such a write gets one more attempt.
    this.#refuseLate(
      (write) => (!canSend || ownDeadline(write) !== undefined) && this.#hasTimedOut(write, nowMs),
    );
    const [first] = queue;
    if (!canSend || first === undefined) return;
    if ((leader === self && !awaitsReplicas(first)) || this.#backoff.take(leader, nowMs))
      this.#resend(leader, nowMs);
  }

  /** Refuses the queued writes of these calls, whose deadline has passed on the client's clock. */
  expire(calls: ReadonlySet<number>): void {
    const isLate = ({ call }: PendingWrite): boolean => call !== undefined && calls.has(call);
    this.#refuseEnding(isLate);
    this.#refuseLate(isLate);
  }

  #refuseEnding(isLate: (write: PendingWrite) => boolean): void {
    const late = new Set(this.#ending.filter(isLate));
    this.#ending = this.#ending.filter((write) => !late.has(write));
    for (const write of late) refuse(write, write.refusal as ReplicationError);
  }

  /** Refuses the matching writes of the queue, each with the cause of its wait. */
  #refuseLate(isLate: (write: PendingWrite) => boolean): void {
    const { kind } = this.#state;
    const late = this.#take(isLate);
    if (late.length === 0) return;
    const noLeader = this.#deps.leader() === null ? this.#deps.noLeader() : undefined;
    const unsent =
      kind === "draining"
        ? unordered("an earlier write has no response yet")
        : expiredUnsent("NO_LEADER");
    for (const write of late) {
      const { refusal = unsent } = write;
      refuse(write, refusal.code === "KEY_BLOCKED" ? refusal : (noLeader ?? refusal));
    }
  }

  /** Removes the matching writes from the queue. */
  #take(matches: (write: PendingWrite) => boolean): PendingWrite[] {
    const taken: PendingWrite[] = [];
    if (this.#state.kind === "streaming") return taken;
    const { queue } = this.#state;
    for (const write of queue.splice(0)) (matches(write) ? taken : queue).push(write);
    if (queue.length === 0) this.#state = STREAMING;
    return taken;
  }

  /** This node's own refusals arrive at once, so as the leader it need not await earlier writes. */
  #mustDrain(leader: NodeId, queue: readonly PendingWrite[]): boolean {
    if (leader !== this.#deps.self) return this.#inFlight.size > 0;
    const first = queue.reduce((min, { order }) => Math.min(min, order), Infinity);
    return [...this.#inFlight].some(({ writes }) =>
      writes.some(({ order, attempt }) => order > first && attempt !== undefined),
    );
  }

  /** An older leader accepts a message after refusing its predecessor, which must then fail. */
  #resend(leader: NodeId, nowMs: number): void {
    invariant(this.#state.kind === "waiting", "the attempts in flight must have been drained");
    invariant(this.#messagesInFlight === 0, "a resent message must have no predecessor");
    const overtaken = this.#take(
      ({ isRetry, order, routing }) =>
        !isRetry &&
        routing?.ordering !== "entity locks" &&
        ROUTING_RULES.isOvertaken(order, this.#appliedOrder),
    );
    for (const write of overtaken)
      refuse(write, unordered("the leader refused it, and then applied a later write"));
    if (leader !== this.#deps.self && leader === this.#leader)
      this.#ending = this.#ending.concat(this.#take((write) => isEnding(write, nowMs)));
    const writes = this.#take(() => true).sort((a, b) => a.order - b.order);
    for (const write of writes)
      if (!write.isRetry && ownDeadline(write) !== undefined) write.sinceMs = nowMs;
    this.#send(leader, writes);
  }

  /**
   * Stops waiting for former leaders. One that is suspended, cut off or unable to apply entries
   * would hold its writes until they time out.
   */
  #abandonAttempts(successor: NodeId): void {
    const { self, clock } = this.#deps;
    for (const attempt of this.#inFlight) {
      if (attempt.leader === successor) continue;
      if (attempt.leader === self) {
        attempt.deposedMs ??= clock.monotonicMs();
        if (clock.monotonicMs() - attempt.deposedMs >= DEPOSED_MS) this.#inFlight.delete(attempt);
        continue;
      }
      this.#messagesInFlight -= 1;
      const refused = toLeaderCallError(attempt.leader, new Error("it is no longer the leader"));
      for (const write of attempt.writes) write.onResult({ refused });
      invariant(attempt.unanswered === 0, "each write of an attempt must get one result");
    }
  }

  /** Refuses the writes that still wait for a leader. */
  close(): void {
    const error = new ReplicationError("SHUTTING_DOWN", "this node is stopping");
    for (const write of this.#take(() => true)) refuse(write, error);
    this.#refuseEnding(() => true);
  }

  #shouldRetry(write: PendingWrite, error: ReplicationError): boolean {
    if (error.details.committed !== undefined) return false;
    if (isFenced(write) && !(error.code === "NO_LEADER" && this.#holdsFenced())) return false;
    if (error.code === "COMMIT_UNKNOWN") write.isRetry = true;
    const nowMs = this.#deps.clock.monotonicMs();
    const isTemporary =
      error.code === "NO_STANDBY"
        ? this.#awaitsStandby(write, nowMs)
        : RETRIED_ERRORS.has(error.code);
    return isTemporary && !this.#hasTimedOut(write, nowMs);
  }

  /** A fenced write waits only for the end of a pause, or behind the write of a blocked key. */
  #holdsFenced(): boolean {
    return this.#deps.isPaused?.() || this.#state.queue[0]?.refusal?.code === "KEY_BLOCKED";
  }

  /**
   * Whether a write waits for a standby. One that requests a standby itself does not wait until its
   * deadline, because it would hold up the writes that need none; nor does a SQLite commit, which the
   * refusal has rolled back.
   */
  #awaitsStandby(write: PendingWrite, nowMs: number): boolean {
    const mayWait = !needsStandby(write) && write.routing?.ordering !== "write lock";
    if (mayWait && ownDeadline(write) !== undefined) return true;
    write.noStandbyMs ??= nowMs;
    // A new primary serves a moment before its standby is in sync.
    return write.hasWaited && nowMs - write.noStandbyMs < this.#deps.leaderWaitMs;
  }

  /** No deadline extends the retries of an unknown outcome, because request ids expire. */
  #hasTimedOut(write: PendingWrite, nowMs: number): boolean {
    const { leaderWaitMs, retryMs, graceMs } = this.#deps;
    const deadlineMs = ownDeadline(write);
    if (!write.isRetry)
      return nowMs >= ROUTING_RULES.waitsUntilMs(deadlineMs, write.sinceMs + leaderWaitMs);
    const extraMs = (graceMs?.() ?? 0) > 0 ? GRACE_MS_MAX : 0;
    return nowMs >= Math.min(deadlineMs ?? Infinity, write.sinceMs + retryMs + extraMs);
  }

  #send(leader: NodeId, writes: readonly PendingWrite[]): void {
    const isLocal = leader === this.#deps.self;
    for (let start = 0; start < writes.length;) {
      const count = isLocal ? writes.length : messageEnd(writes, start) - start;
      const sent = count === writes.length ? writes : writes.slice(start, start + count);
      start += count;
      const attempt: Attempt = { leader, writes: sent, unanswered: count, deposedMs: undefined };
      for (const write of sent) write.attempt = attempt;
      this.#inFlight.add(attempt);
      this.#leader = leader;
      if (isLocal) this.#deps.append(sent);
      else void this.#forward(attempt);
    }
  }

  async #forward(attempt: Attempt): Promise<void> {
    const { leader, writes } = attempt;
    const after = this.#messagesInFlight === 0 ? undefined : this.#lastSeq;
    this.#lastSeq += 1;
    this.#messagesInFlight += 1;
    let results: readonly WriteResult[] | "out of order";
    try {
      results = await this.#deps.forward(leader, writes, { seq: this.#lastSeq, after });
    } catch (error) {
      const refused = toLeaderCallError(leader, error);
      results = writes.map(() => ({ refused }));
    }
    if (!this.#inFlight.delete(attempt)) return;
    this.#messagesInFlight -= 1;
    invariant(this.#messagesInFlight >= 0, "a message must end once");
    for (const [at, write] of writes.entries()) {
      write.attempt = undefined;
      if (results === "out of order") this.#enqueue(write);
      else write.onResult(fromLeader(results[at]));
    }
  }
}

/**
 * The end of the message that begins at `start`. A primary refuses only the writes that need a
 * standby, so they come last: if that response were lost, their retry would follow the others.
 */
function messageEnd(writes: readonly ForwardedWrite[], start: number): number {
  let bytes = 0;
  let mayBeRefused = false;
  for (let end = start; end < writes.length; end += 1) {
    const write = writes[end] as ForwardedWrite;
    const isRefusable = needsStandby(write);
    if (bytes >= MESSAGE_BYTES || (mayBeRefused && !isRefusable)) return end;
    mayBeRefused = isRefusable;
    bytes += write.payload.length;
  }
  return writes.length;
}

function needsStandby({ durability }: ForwardedWrite): boolean {
  return durability === "received" || durability === "persisted";
}

/** The deadline that the caller has chosen, if any. */
function ownDeadline({ deadlineMs, routing }: PendingWrite): number | undefined {
  return routing?.isDefaultTimeout ? undefined : deadlineMs;
}

function isEnding(write: PendingWrite, nowMs: number): boolean {
  const code = write.isRetry ? undefined : write.refusal?.code;
  const isRefused = code === "NO_LEADER" || code === "NO_STANDBY";
  return isRefused && (ownDeadline(write) ?? Infinity) <= nowMs + REFUSAL_MS;
}

/** Whether the leader refused the write for an outage, which lasts much longer than a handover. */
function awaitsReplicas({ refusal }: PendingWrite): boolean {
  return refusal?.code === "KEY_BLOCKED" || refusal?.code === "NO_STANDBY";
}

function unordered(cause: string): ReplicationError {
  return new ReplicationError("NO_LEADER", `the write cannot be applied in call order: ${cause}`, {
    retryAfterMs: 100,
  });
}

function refuse(write: PendingWrite, error: ReplicationError): void {
  const isAccurate = !write.isRetry || error.code === "COMMIT_UNKNOWN";
  const message = `the write may or may not take effect: ${error.message}`;
  write.onFinalResult({
    refused: isAccurate ? error : new ReplicationError("COMMIT_UNKNOWN", message),
  });
}

/**
 * Maps the leader's `SHUTTING_DOWN` to `NO_LEADER`, so that the write is retried on its successor.
 */
function fromLeader(result: WriteResult | undefined): WriteResult {
  if (result === undefined) {
    return {
      refused: new ReplicationError(
        "COMMIT_UNKNOWN",
        "the leader's response has no result for this write",
      ),
    };
  }
  if (!("refused" in result) || result.refused.code !== "SHUTTING_DOWN") return result;
  return { refused: new ReplicationError("NO_LEADER", result.refused.message) };
}
