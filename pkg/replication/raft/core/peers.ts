import type { LogIndex, NodeId } from "../../../base/index.ts";
import { leadershipOf, note, setLead, setPeer } from "../../core/turn.ts";
import { createProgress } from "../../progress/index.ts";
import { memberIds } from "./membership.ts";
import type { Grant, Peer } from "./state.ts";
import { membershipOf, type Turn } from "./turn.ts";

const NO_GRANT: Grant = {
  requestedAt: Number.NEGATIVE_INFINITY,
  roundTripTicks: 0,
  readTicks: 0,
  taskTicks: 0,
};

/** Updates the leader's peer map to match the newest configuration. */
export function syncPeers(turn: Turn): void {
  const { s, options } = turn;
  const lead = leadershipOf(turn);
  const peers = new Map<NodeId, Peer>();
  for (const id of memberIds(membershipOf(s))) {
    if (id === options.id) continue;
    const fresh: Peer = {
      progress: createProgress(s.log.last),
      disk: null,
      lastContactAt: s.now,
      round: 0,
      grant: NO_GRANT,
      stopping: false,
      applyDelayMs: null,
      lost: false,
      full: false,
      cutOff: false,
    };
    peers.set(id, lead.peers.get(id) ?? fresh);
  }
  setLead(turn, { peers });
}

/**
 * Records that a peer responded in the current term, and returns its updated state; undefined if it
 * is not a known peer. A changed disk id means that its data directory was wiped, so its
 * replication progress is reset.
 */
export function recordPeerContact(turn: Turn, from: NodeId, disk: string): Peer | undefined {
  const { s } = turn;
  const peer = leadershipOf(turn).peers.get(from);
  if (peer === undefined) return undefined;
  if (peer.disk === disk && peer.lastContactAt === s.now && !peer.cutOff) return peer;
  if (peer.disk === disk) setPeer(turn, from, { lastContactAt: s.now, cutOff: false });
  else {
    if (peer.disk !== null) note(turn, "member_wiped", `${from} returned with a different disk`);
    const progress = createProgress((s.log.last + 1) as LogIndex);
    setPeer(turn, from, { lastContactAt: s.now, disk, progress, lost: false, cutOff: false });
  }
  return leadershipOf(turn).peers.get(from);
}
