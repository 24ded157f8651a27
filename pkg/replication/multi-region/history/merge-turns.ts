/**
 * MR-71: a region refuses requests during a large merge, so regions take turns. A leader is `idle`,
 * `claiming` the next turn, or `merging`. It becomes `claiming` before it queries the others, and
 * merges only if all that respond are `idle`. Of two leaders that can reach each other, the later one
 * therefore sees the earlier one's claim. If both do, the one with the higher id withdraws, and
 * claims again only after the other has finished, so that the two cannot block each other in step.
 */

import type { RegionId } from "../../../base/index.ts";

export type MergeTurn = "idle" | "claiming" | "merging";

export interface PeerTurn {
  readonly region: RegionId;
  readonly turn: MergeTurn;
}

/** The next state of a leader that waits for its turn, given the responses to its latest query. */
export function nextTurn(own: PeerTurn, peers: readonly PeerTurn[]): MergeTurn {
  const busy = peers.filter(({ turn }) => turn !== "idle");
  if (busy.some(({ region }) => region < own.region)) return "idle";
  return own.turn === "claiming" && busy.length === 0 ? "merging" : "claiming";
}
