import { invariant, type NodeId } from "../../base/index.js";
import type { Clock } from "../../runtime/index.js";
import { GRACE_MS_MAX } from "../driver/large-entries.js";
import { isFenced } from "../driver/term-fence.js";
import type { Write, WriteResult } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import { toLeaderCallError } from "../leader-call-error.js";
import { Backoff } from "./backoff.js";
import { ROUTING_RULES } from "./rules.js";

export interface ForwarderDeps {
  readonly clock: Clock;
  /** How long a write waits for a leader before it is refused, in milliseconds. */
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

/** A message's place among those of its sender. Releases up to 0.5.0 neither send nor read it. */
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
  readonly sinceMs: number;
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

/** Errors that concern routing, not the write itself, and are therefore retried. */
const ROUTING_ERRORS: ReadonlySet<string> = new Set(["NOT_LEADER", "NO_LEADER"]);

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
      ({ call, payload, durability, routing, claim, timeoutMs, onResult: onFinalResult }) => {
        const onResult = (result: WriteResult) => this.#onAttemptResult(write, result);
        const write: PendingWrite = {
          call,
          payload,
          durability,
          routing,
          claim,
          timeoutMs,
          onResult,
          onFinalResult,
          sinceMs,
          order: ++this.#lastOrder,
          attempt: undefined,
          isRetry: false,
          hasWaited: false,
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
      this.#enqueue(write);
    } else refuse(write, result.refused);
  }

  /** Retries the writes that wait for a leader. Called on every tick and on leader change. */
  retry(): void {
    if (this.#state.kind === "streaming" && this.#inFlight.size === 0) return;
    const { self, clock, noLeader, append } = this.#deps;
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
    if (leader === null || isDraining) {
      const late = this.#take((write) => this.#hasTimedOut(write));
      if (late.length === 0) return;
      const error =
        leader === null ? noLeader() : unordered("an earlier write has no response yet");
      for (const write of late) refuse(write, error);
    } else if (leader === self || this.#backoff.take(leader, clock.monotonicMs()))
      this.#resend(leader);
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
  #resend(leader: NodeId): void {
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
    this.#send(
      leader,
      this.#take(() => true).sort((a, b) => a.order - b.order),
    );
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
  }

  #shouldRetry(write: PendingWrite, error: ReplicationError): boolean {
    if (error.details.committed !== undefined) return false;
    if (isFenced(write) && !(error.code === "NO_LEADER" && this.#deps.isPaused?.())) return false;
    const unknown = error.code === "COMMIT_UNKNOWN";
    if (unknown) write.isRetry = true;
    // `KEY_BLOCKED` means that an uncommitted write holds the key. That may be this write's own
    // earlier attempt, so retry until that attempt is committed or truncated.
    const blockedByItself = write.isRetry && error.code === "KEY_BLOCKED";
    // A new primary serves a moment before its standby is in sync.
    const isEarly = write.hasWaited && error.code === "NO_STANDBY";
    if (!unknown && !blockedByItself && !isEarly && !ROUTING_ERRORS.has(error.code)) return false;
    return !this.#hasTimedOut(write);
  }

  #hasTimedOut(write: PendingWrite): boolean {
    const { clock, leaderWaitMs, retryMs } = this.#deps;
    const elapsedMs = clock.monotonicMs() - write.sinceMs;
    if (!write.isRetry) return elapsedMs >= leaderWaitMs;
    const isDelayed = (this.#deps.graceMs?.() ?? 0) > 0;
    return elapsedMs >= retryMs + (isDelayed ? GRACE_MS_MAX : 0);
  }

  #send(leader: NodeId, writes: readonly PendingWrite[]): void {
    const isLocal = leader === this.#deps.self;
    for (let start = 0; start < writes.length; ) {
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
    const { payload, durability } = writes[end] as ForwardedWrite;
    const needsStandby = durability === "received" || durability === "persisted";
    if (bytes >= MESSAGE_BYTES || (mayBeRefused && !needsStandby)) return end;
    mayBeRefused = needsStandby;
    bytes += payload.length;
  }
  return writes.length;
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
