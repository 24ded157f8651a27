import type { NodeId } from "../../../base/index.js";
import type { Entry } from "../../ports/index.js";

/**
 * Maximum unacknowledged payload per peer, in bytes. It is twice the replication protocol's flow
 * control window, to allow for a retransmission while the connection still carries the original.
 */
export const IN_FLIGHT_BYTES_MAX = 16_777_216;

/** Counts the entry bytes in flight to each peer. */
export class InFlightBytes {
  readonly #bytes = new Map<NodeId, number>();

  /** False while the peer is at the limit, so that no more entries are read for it. */
  hasCapacity(to: NodeId): boolean {
    return (this.#bytes.get(to) ?? 0) < IN_FLIGHT_BYTES_MAX;
  }

  /** @returns a function to call when these entries are acknowledged or their call fails */
  sent(to: NodeId, entries: readonly Entry[]): () => void {
    const bytes = payloadBytes(entries);
    this.#bytes.set(to, (this.#bytes.get(to) ?? 0) + bytes);
    return () => void this.#bytes.set(to, (this.#bytes.get(to) ?? 0) - bytes);
  }
}

export function payloadBytes(entries: readonly Entry[]): number {
  return entries.reduce((sum, { payload }) => sum + payload.length, 0);
}
