import type { PeerHealth } from "../health-types.ts";

/** The limit of the cause in a heartbeat response, which must be printable ASCII. */
export const UNREADY_CHARS_MAX = 256;

export function toWireCause(cause: string): string {
  return cause.slice(0, UNREADY_CHARS_MAX).replace(/[^\x20-\x7e]/g, "?");
}

/** DR-52: a member that replicates but cannot serve is not healthy. */
export function withReadiness(peer: PeerHealth, unready: string | undefined): PeerHealth {
  return peer.healthy && unready !== undefined ? { ...peer, healthy: false, unready } : peer;
}

/** Whether the member receives the log, ready or not. */
export function isReplicating({
  healthy,
  unready,
}: Pick<PeerHealth, "healthy" | "unready">): boolean {
  return healthy || unready !== undefined;
}
