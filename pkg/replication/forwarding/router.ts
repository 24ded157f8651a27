import type { NodeId } from "../../base/index.ts";
import { extraTimeoutMs, GRACE_MS_MAX } from "../mode/large-entries.ts";
import type { Write, WriteResult } from "../mode/tickets.ts";
import type { PeerMessage } from "../ports/index.ts";
import { decodeForwardResponse, forwardMessage, isOutOfOrder } from "./forward-wire.ts";
import {
  type ForwardedWrite,
  Forwarder,
  type ForwarderDeps,
  type Link,
  REFUSAL_MS,
} from "./forwarder.ts";
import { LeaderReads, type LeaderReadsDeps } from "./leader-reads.ts";
import { ReadLevels, type ReadLevelsDeps } from "./read-levels.ts";
import { RemoteWrites } from "./remote-writes.ts";

export interface RouterDeps
  extends Omit<ForwarderDeps, "forward">,
    ReadLevelsDeps,
    Pick<LeaderReadsDeps, "confirm"> {
  /** For a mode whose leader may serve reads while it accepts no writes. */
  readonly forReads?: Pick<LeaderReadsDeps, "leader" | "noLeader">;
  call(to: NodeId, message: PeerMessage, timeoutMs: number): Promise<PeerMessage>;
}

/** Routes a node's reads and writes to the leader. Reads never queue behind writes. */
export class Router {
  readonly reads: ReadLevels;
  readonly remote: RemoteWrites;
  readonly #deps: RouterDeps;
  readonly #leaderReads: LeaderReads;
  readonly #writes: Forwarder;
  /** A commit that releases the write lock must not queue behind the writes that wait for it. */
  #commits: Forwarder | undefined;

  constructor(deps: RouterDeps) {
    this.#deps = deps;
    this.#leaderReads = new LeaderReads({ ...deps, ...deps.forReads });
    this.reads = new ReadLevels(deps, this.#leaderReads);
    this.remote = new RemoteWrites(deps.append, deps.clock);
    this.#writes = new Forwarder({
      ...deps,
      forward: async (leader, writes, link) => {
        const response = await this.#call(leader, writes, link);
        return isOutOfOrder(response) ? "out of order" : decodeForwardResponse(response);
      },
    });
  }

  submit(writes: readonly Write[]): void {
    let from = 0;
    for (let at = 0; at < writes.length; at += 1) {
      const write = writes[at] as Write;
      if (write.routing?.ordering !== "write lock") continue;
      this.#writes.submit(writes.slice(from, at));
      this.#commits ??= new Forwarder({
        ...this.#deps,
        forward: (leader, commits) => this.#call(leader, commits).then(decodeForwardResponse),
      });
      this.#commits.submit([write]);
      from = at + 1;
    }
    this.#writes.submit(from === 0 ? writes : writes.slice(from));
  }

  /**
   * Sends writes to the leader once, without retries. Rejects if no leader is known, or if no
   * response arrives and the outcome is unknown.
   */
  async offer(writes: readonly ForwardedWrite[]): Promise<readonly WriteResult[]> {
    const leader = this.#deps.leader();
    if (leader === null) throw this.#deps.noLeader();
    if (leader === this.#deps.self) return this.remote.append(writes);
    return decodeForwardResponse(await this.#call(leader, writes));
  }

  #call(leader: NodeId, writes: readonly ForwardedWrite[], link?: Link): Promise<PeerMessage> {
    const { call, clock, retryMs, graceMs } = this.#deps;
    const extraMs = writes.reduce(
      (sum, { payload }) => sum + extraTimeoutMs(payload.byteLength),
      0,
    );
    let callerMs = 0;
    let holdMs: number | undefined;
    for (const { deadlineMs, routing } of writes) {
      if (deadlineMs === undefined) continue;
      const leftMs = Math.ceil(deadlineMs - clock.monotonicMs());
      callerMs = Math.max(callerMs, leftMs);
      if (!routing?.isDefaultTimeout)
        holdMs = Math.max(0, Math.min(holdMs ?? leftMs, leftMs - REFUSAL_MS));
    }
    const timeoutMs = Math.max(retryMs, callerMs, graceMs?.() ?? 0) + extraMs;
    // How long the leader takes to replicate a large write depends on links that this node cannot see.
    const slowLinkMs = extraMs > 0 ? GRACE_MS_MAX : 0;
    return call(leader, forwardMessage(writes, link, holdMs), timeoutMs + slowLinkMs);
  }

  /** Retries the requests that wait for a leader. Called on every tick and on leader change. */
  retry(): void {
    this.#commits?.retry();
    this.#writes.retry();
    this.#leaderReads.retry();
  }

  /** Refuses the writes of these calls that wait for an attempt. */
  expire(calls: ReadonlySet<number>): void {
    this.#commits?.expire(calls);
    this.#writes.expire(calls);
  }

  /** Refuses the requests that still wait for a leader. */
  close(): void {
    this.#commits?.close();
    this.#writes.close();
    this.#leaderReads.close();
  }
}
