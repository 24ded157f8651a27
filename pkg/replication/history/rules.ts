import {
  compareHistories,
  type History,
  isDivergent,
  type Relation,
  reusesPosition,
  timelineAt,
} from "./history.ts";
import { supersededSide } from "./supersession.ts";

/** The identity checks between two nodes, one function each, which mutation tests replace. */
export const HISTORY_RULES = {
  /** HI-4: the committed entries of two nodes must not differ. */
  committedDifference(own: History, peer: History): Relation | null {
    const relation = compareHistories(own, peer);
    return isDivergent(relation) ? relation : null;
  },

  /** HI-5: a leader must have everything that its follower has committed. */
  missingAtLeader(committed: History, leader: History): Relation | null {
    // A leader's log grows only on its newest timeline, so its report cannot be outdated.
    const relation = compareHistories(committed, { ...leader, last: Number.MAX_SAFE_INTEGER });
    return isDivergent(relation) ? relation : null;
  },

  /** HI-6: an index and a term must denote the same entry on both nodes, committed or not. */
  reusesPosition,

  /** HI-7: whether a promotion in `winner` accepted the loss of what `loser` has after `common`. */
  isFailoverFork(winner: History, loser: History, common: number): boolean {
    const branch = timelineAt(winner, common + 1);
    const later = winner.timelines.filter(({ first }) => first >= (branch?.first ?? common + 1));
    const causes = new Set(later.map(({ cause }) => cause));
    if (causes.has("restore")) return false;
    if (causes.has("forced")) return true;
    // A node that lacks its own committed entries did not fail over: its disk was rolled back.
    const writer = branch?.writer ?? null;
    if (writer !== null && writer === timelineAt(loser, common + 1)?.writer) return false;
    return causes.has("failover") || causes.has("unknown");
  },

  /** HI-9: whether a peer has committed entries that this log lacks. */
  lacksCommitted(own: History, committedAtPeer: History): boolean {
    const { kind } = compareHistories(own, committedAtPeer);
    return kind !== "equal" && kind !== "descendant";
  },

  /** HI-13: a recovery prevails over the members that it has declared lost. */
  supersededSide,
};
