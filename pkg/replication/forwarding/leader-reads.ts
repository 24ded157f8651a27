import type { NodeId } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { SettleRead } from "../mode/mode.ts";
import { Backoff } from "./backoff.ts";
import type { ForwarderDeps } from "./forwarder.ts";
import { ROUTING_RULES } from "./rules.ts";

export interface LeaderRead {
  readonly level: "LEADER" | "QUORUM";
  /** The key that is read, for a single-key read. */
  readonly key: string | undefined;
}

export interface LeaderReadsDeps
  extends Pick<
    ForwarderDeps,
    "clock" | "leaderWaitMs" | "retryMs" | "self" | "leader" | "noLeader"
  > {
  /** Makes one attempt to obtain the position that the read must see. */
  confirm(leader: NodeId, read: LeaderRead, settle: SettleRead): void;
}

interface PendingRead extends LeaderRead {
  readonly settle: SettleRead;
  readonly sinceMs: number;
  attempts: number;
  /** The node of the last attempt. */
  leader: NodeId | null;
}

/** Maximum number of reads that wait for a leader. Further ones fail with `OVERLOADED`. */
const WAITING_READS_MAX = 10_000;
/** A read ends this long before the default timeout, so that the caller learns the cause. */
const REPORT_MS = 100;

/**
 * DR-41: has the leader confirm reads, and retries them across leader changes for as long as a write
 * would be. A read is either in flight or waiting. Reads have no order.
 */
export class LeaderReads {
  readonly #deps: LeaderReadsDeps;
  readonly #backoff = new Backoff();
  readonly #inFlight = new Set<PendingRead>();
  #waiting: PendingRead[] = [];
  /** The node to which all reads in flight were sent; null if that is not known. */
  #leader: NodeId | null = null;
  #isClosed = false;

  constructor(deps: LeaderReadsDeps) {
    this.#deps = deps;
  }

  begin(level: LeaderRead["level"], key: string | undefined, settle: SettleRead): void {
    const sinceMs = this.#deps.clock.monotonicMs();
    const read = { level, key, settle, sinceMs, attempts: 0, leader: null };
    const leader = this.#deps.leader();
    if (leader === null) this.#wait(read);
    else this.#send(read, leader);
  }

  #send(read: PendingRead, leader: NodeId): void {
    const attempt = ++read.attempts;
    read.leader = leader;
    if (leader !== this.#leader) this.#leader = null;
    this.#inFlight.add(read);
    this.#deps.confirm(leader, read, (outcome) => {
      if (attempt !== read.attempts || !this.#inFlight.delete(read)) return;
      if (!(outcome instanceof ReplicationError)) this.#backoff.leader = undefined;
      else if (ROUTING_RULES.retriesRead(outcome.code) && !this.#hasTimedOut(read))
        return this.#wait(read);
      read.settle(outcome);
    });
  }

  #wait(read: PendingRead): void {
    if (this.#isClosed) read.settle(new ReplicationError("SHUTTING_DOWN", "this node is stopping"));
    else if (this.#waiting.length < WAITING_READS_MAX) this.#waiting.push(read);
    else {
      const text = `${WAITING_READS_MAX} reads are already waiting for a leader`;
      read.settle(new ReplicationError("OVERLOADED", text, { retryAfterMs: 100 }));
    }
  }

  retry(): void {
    if (this.#waiting.length === 0 && this.#inFlight.size === 0) return;
    const { self, clock, noLeader } = this.#deps;
    const leader = this.#deps.leader();
    if (leader !== null && leader !== this.#leader) {
      this.#leader = leader;
      // A former leader that is suspended or cut off would hold its reads until they time out.
      for (const read of this.#inFlight) if (read.leader !== leader) this.#send(read, leader);
    }
    if (this.#waiting.length === 0) return;
    const isDue =
      leader !== null && (leader === self || this.#backoff.take(leader, clock.monotonicMs()));
    for (const read of this.#waiting.splice(0)) {
      if (isDue) this.#send(read, leader);
      else if (this.#hasTimedOut(read)) read.settle(noLeader());
      else this.#waiting.push(read);
    }
  }

  /** Refuses the reads that wait for a leader, now and later. */
  close(): void {
    this.#isClosed = true;
    for (const read of this.#waiting.splice(0)) this.#wait(read);
  }

  #hasTimedOut({ sinceMs, attempts }: PendingRead): boolean {
    const { clock, leaderWaitMs, retryMs } = this.#deps;
    const limitMs = attempts === 0 ? leaderWaitMs : Math.max(leaderWaitMs, retryMs - REPORT_MS);
    return clock.monotonicMs() - sinceMs >= limitMs;
  }
}
