import type { NodeId } from "../../base/index.js";
import type { Clock } from "../../runtime/index.js";
import { GRACE_MS_MAX } from "../driver/large-entries.js";
import { isFenced } from "../driver/term-fence.js";
import type { Write, WriteResult } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import { toLeaderCallError } from "../leader-call-error.js";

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
  /** Proposes writes to this node's own replication protocol, without forwarding them. */
  append(writes: readonly Write[]): void;
  /** Sends writes to the leader. Rejects if no response arrives; their outcome is then unknown. */
  forward(leader: NodeId, writes: readonly ForwardedWrite[]): Promise<readonly WriteResult[]>;
  /** Builds the error for writes that timed out waiting for a leader. */
  noLeader(): ReplicationError;
}

/** The fields of a write that are sent to the leader. */
export type ForwardedWrite = Pick<Write, "payload" | "durability" | "claim" | "isRetry">;

/**
 * A write that is tracked until its last retry ends. `onResult` receives the result of each
 * attempt.
 */
interface PendingWrite extends Write {
  readonly onFinalResult: Write["onResult"];
  readonly sinceMs: number;
  /**
   * True if an earlier attempt may have reached the leader's log. A later refusal then does not
   * prove that the write had no effect.
   */
  isRetry: boolean;
  /** The write has waited for a leader. */
  hasWaited: boolean;
}

/** Forwarded writes that wait for the response of `leader`. */
interface InFlightCall {
  readonly leader: NodeId;
  readonly writes: readonly Write[];
}

/** Errors that concern routing, not the write itself, and are therefore retried. */
const ROUTING_ERRORS: ReadonlySet<string> = new Set(["NOT_LEADER", "NO_LEADER"]);

/** Maximum pause before writes are sent again to a leader that has refused them. */
const BACKOFF_MS_MAX = 200;
/** The pause is this share of the time for which it has refused, so a handover stays short. */
const BACKOFF_SHARE = 1 / 4;

/**
 * Routes this node's writes to the leader and retries them across leader changes. The request id
 * makes a write take effect once, even if it is appended several times.
 */
export class Forwarder {
  readonly #deps: ForwarderDeps;
  readonly #inFlight = new Set<InFlightCall>();
  #parked: PendingWrite[] = [];
  #backoff: { readonly leader: NodeId; readonly sinceMs: number; untilMs: number } | undefined;

  constructor(deps: ForwarderDeps) {
    this.#deps = deps;
  }

  submit(writes: readonly Write[]): void {
    const sinceMs = this.#deps.clock.monotonicMs();
    const pending = writes.map(({ call, payload, durability, claim, onResult: onFinalResult }) => {
      const onResult = (result: WriteResult) => this.#onAttemptResult(write, result);
      const write: PendingWrite = {
        call,
        payload,
        durability,
        claim,
        onResult,
        onFinalResult,
        sinceMs,
        isRetry: false,
        hasWaited: false,
      };
      return write;
    });
    this.#send(pending);
  }

  #onAttemptResult(write: PendingWrite, result: WriteResult): void {
    if (!("refused" in result)) write.onFinalResult(result);
    else if (this.#shouldRetry(write, result.refused)) this.#parked.push(write);
    else refuse(write, result.refused);
  }

  /** Retries the writes that wait for a leader. Called on every tick and on leader change. */
  retry(): void {
    const leader = this.#deps.leader();
    if (leader !== null) this.#abandonCalls(leader);
    if (this.#parked.length === 0) return;
    for (const write of this.#parked) write.hasWaited = true;
    if (leader === null) this.#expire();
    else if (this.#mayResend(leader))
      this.#send(this.#parked.splice(0).sort((a, b) => a.sinceMs - b.sinceMs));
  }

  /** A leader that does not serve yet would otherwise be sent every waiting write on every tick. */
  #mayResend(leader: NodeId): boolean {
    const nowMs = this.#deps.clock.monotonicMs();
    if (this.#backoff?.leader !== leader)
      this.#backoff = { leader, sinceMs: nowMs, untilMs: nowMs };
    const backoff = this.#backoff;
    if (leader !== this.#deps.self && nowMs < backoff.untilMs) return false;
    backoff.untilMs = nowMs + Math.min(BACKOFF_SHARE * (nowMs - backoff.sinceMs), BACKOFF_MS_MAX);
    return true;
  }

  /**
   * Stops waiting for former leaders. One that is suspended, cut off or unable to apply entries
   * would hold its writes until they time out.
   */
  #abandonCalls(successor: NodeId): void {
    for (const call of this.#inFlight) {
      if (call.leader === successor) continue;
      this.#inFlight.delete(call);
      const refused = toLeaderCallError(call.leader, new Error("it is no longer the leader"));
      for (const write of call.writes) write.onResult({ refused });
    }
  }

  /** Refuses the writes that still wait for a leader. */
  close(): void {
    const error = new ReplicationError("SHUTTING_DOWN", "this node is stopping");
    for (const write of this.#parked.splice(0)) refuse(write, error);
  }

  #shouldRetry(write: PendingWrite, error: ReplicationError): boolean {
    if (error.details.committed !== undefined || isFenced(write)) return false;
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

  #send(writes: readonly PendingWrite[]): void {
    const leader = this.#deps.leader();
    if (leader === this.#deps.self) this.#deps.append(writes);
    else if (writes.some(isFenced)) {
      this.#deps.append(writes.filter(isFenced));
      if (!writes.every(isFenced)) this.#send(writes.filter((write) => !isFenced(write)));
    } else if (leader === null) this.#parked.push(...writes);
    else void this.#forward(leader, writes);
  }

  async #forward(leader: NodeId, writes: readonly Write[]): Promise<void> {
    const call: InFlightCall = { leader, writes };
    this.#inFlight.add(call);
    let results: readonly WriteResult[];
    try {
      results = await this.#deps.forward(leader, writes);
    } catch (error) {
      const refused = toLeaderCallError(leader, error);
      results = writes.map(() => ({ refused }));
    }
    if (!this.#inFlight.delete(call)) return;
    if (results.some((result) => !("refused" in result))) this.#backoff = undefined;
    for (const [at, write] of writes.entries()) write.onResult(fromLeader(results[at]));
  }

  #expire(): void {
    const late = this.#parked.filter((write) => this.#hasTimedOut(write));
    if (late.length === 0) return;
    this.#parked = this.#parked.filter((write) => !late.includes(write));
    const error = this.#deps.noLeader();
    for (const write of late) refuse(write, error);
  }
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
