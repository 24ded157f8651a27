/**
 * Majority and joint consensus quorums, for votes and for indexes. Any two quorums of a
 * configuration intersect.
 */

export {
  countVotes,
  type Electorate,
  hasQuorum,
  majority,
  quorumReached,
  reachedBy,
  type VoteResult,
} from "./quorum.js";
