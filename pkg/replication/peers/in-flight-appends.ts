import type { LogIndex, NodeId, Term } from "../../base/index.ts";
import type { Entry } from "../ports/index.ts";

/**
 * Maximum unacknowledged payload per peer, in bytes. It is twice the replication protocol's flow
 * control window, because the connection may still carry the window of an earlier term.
 */
export const IN_FLIGHT_BYTES_MAX = 16_777_216;

/** Consecutive entries that a leader sent in `term`. */
export interface SentRange {
  readonly term: Term;
  readonly from: number;
  readonly upTo: LogIndex;
  readonly bytes: number;
}

interface PeerAppends {
  readonly pending: Set<SentRange>;
  bytes: number;
  /** The highest index ever sent, which spares new entries the search of `pending`. */
  highest: number;
  received: SentRange | undefined;
}

/**
 * RA-24, HB-51: tracks the appends to each peer whose calls are pending. The protocol cores cannot
 * tell a slow append from a lost one. A connection can: it delivers in order, or fails the call.
 */
export class InFlightAppends {
  readonly #peers = new Map<NodeId, PeerAppends>();

  /** False while the peer is at the limit, so that no more entries are read for it. */
  hasCapacity(to: NodeId): boolean {
    return this.#of(to).bytes < IN_FLIGHT_BYTES_MAX;
  }

  /** @returns a function to call when these entries are acknowledged or their call fails */
  sent(to: NodeId, term: Term, entries: readonly Entry[]): () => void {
    const peer = this.#of(to);
    const upTo = entries.at(-1)?.index ?? (0 as LogIndex);
    const range = { term, from: upTo - entries.length + 1, upTo, bytes: payloadBytes(entries) };
    peer.pending.add(range);
    peer.bytes += range.bytes;
    peer.highest = Math.max(peer.highest, upTo);
    return () => {
      peer.pending.delete(range);
      peer.bytes -= range.bytes;
    };
  }

  /**
   * Records the last index that a peer reports as received, since a call may end before its entries
   * are durable. A lower report replaces a higher one: the peer may have restarted.
   */
  reported(from: NodeId, term: Term, upTo: LogIndex): void {
    this.#of(from).received = { term, from: 1, upTo, bytes: 0 };
  }

  /** Returns the range with this entry, if the peer has received it or is about to. */
  find(to: NodeId, term: Term, index: LogIndex): SentRange | undefined {
    const { pending, highest, received } = this.#of(to);
    if (index > highest) return undefined;
    const matches = (range: SentRange): boolean =>
      range.term === term && range.from <= index && index <= range.upTo;
    for (const range of pending) if (matches(range)) return range;
    return received !== undefined && matches(received) ? received : undefined;
  }

  #of(id: NodeId): PeerAppends {
    let peer = this.#peers.get(id);
    if (peer === undefined) {
      peer = { pending: new Set(), bytes: 0, highest: 0, received: undefined };
      this.#peers.set(id, peer);
    }
    return peer;
  }
}

export function payloadBytes(entries: readonly Entry[]): number {
  return entries.reduce((sum, { payload }) => sum + payload.length, 0);
}
