import type { NodeId } from "../../../base/index.ts";
import { type EntriesSent, markSent, requestEntries } from "../../core/sending.ts";
import { leadershipOf, setPeer } from "../../core/turn.ts";
import { maySend, onDisconnected } from "../../progress/index.ts";
import type { Turn } from "./turn.ts";

/** HA-12: sends the standby its next entries, as far as its flow-control window allows. */
export function replicateTo(turn: Turn, to: NodeId): void {
  const { s, options } = turn;
  const peer = leadershipOf(turn).peers.get(to);
  if (peer === undefined || !peer.aligned || !maySend(peer.progress, options.limits)) return;
  if (peer.progress.next > s.log.last) return;
  // If the entries that the standby needs are compacted, stop streaming. The standby sees that in
  // the next heartbeat and requests a snapshot.
  if (!requestEntries(turn, to, peer.progress)) setPeer(turn, to, { aligned: false });
}

export function replicateAll(turn: Turn): void {
  for (const id of leadershipOf(turn).peers.keys()) replicateTo(turn, id);
}

export function onEntriesSent(turn: Turn, input: EntriesSent): void {
  if (markSent(turn, input)) replicateTo(turn, input.to);
}

/**
 * Pauses the stream to an unreachable standby until its next heartbeat response, because the
 * batches in flight may be lost.
 */
export function onUnreachable(turn: Turn, id: NodeId): void {
  const peer = turn.s.lead?.peers.get(id);
  if (peer === undefined) return;
  setPeer(turn, id, { progress: onDisconnected(peer.progress) });
}
