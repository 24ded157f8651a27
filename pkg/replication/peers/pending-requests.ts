import type { NodeId } from "../../base/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import { MessageType, type PeerMessage } from "../ports/index.ts";

/** Maximum number of pending requests per peer and kind. One more evicts the oldest. */
const PENDING_REQUESTS_MAX = 4_096;
/** The empty response to a message that needs no response of its own. */
export const EMPTY_ACK: PeerMessage = { type: MessageType.taken, payload: null };

interface PendingRequest {
  readonly response: PromiseWithResolvers<PeerMessage>;
  /** The index of the last log entry in the request; 0 if the request had no entries. */
  readonly upTo: number;
  readonly sinceMs: number;
}

/** Requests from peers that are waiting for the replication protocol's response. */
export class PendingPeerRequests {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #queues: {
    readonly from: NodeId;
    readonly kind: string;
    readonly requests: PendingRequest[];
  }[] = [];

  constructor(clock: Clock, timeoutMs: number) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
  }

  add(from: NodeId, kind: string, upTo: number): Promise<PeerMessage> {
    let requests = this.#of(from, kind);
    if (requests === undefined) {
      requests = [];
      this.#queues.push({ from, kind, requests });
    }
    if (requests.length >= PENDING_REQUESTS_MAX)
      drop(requests.shift(), "too many pending requests");
    const response = Promise.withResolvers<PeerMessage>();
    requests.push({ response, upTo, sinceMs: this.#clock.monotonicMs() });
    return response.promise;
  }

  /**
   * Responds with `message` to the peer's oldest pending request of this kind. One log fsync may
   * cover several append requests, so later requests whose entries end at or before index `upTo`
   * are completed too, with an empty acknowledgement.
   * @returns false if no request was pending
   */
  respond(to: NodeId, kind: string, message: PeerMessage, upTo: number): boolean {
    const requests = this.#of(to, kind);
    const oldest = requests?.shift();
    oldest?.response.resolve(message);
    let next = requests?.[0];
    while (next !== undefined && next.upTo > 0 && next.upTo <= upTo) {
      requests?.shift()?.response.resolve(EMPTY_ACK);
      next = requests?.[0];
    }
    return oldest !== undefined;
  }

  #of(from: NodeId, kind: string): PendingRequest[] | undefined {
    return this.#queues.find((queue) => queue.kind === kind && queue.from === from)?.requests;
  }

  /** Fails the requests whose caller has timed out. Call periodically. */
  sweep(): void {
    const beforeMs = this.#clock.monotonicMs() - this.#timeoutMs;
    for (const { requests } of this.#queues) {
      while (requests[0] !== undefined && requests[0].sinceMs < beforeMs) {
        drop(requests.shift(), "the request timed out");
      }
    }
  }

  close(): void {
    for (const { requests } of this.#queues) {
      for (const request of requests.splice(0)) drop(request, "this node is stopping");
    }
  }
}

function drop(request: PendingRequest | undefined, reason: string): void {
  request?.response.reject(new ReplicationError("NO_LEADER", reason));
}
