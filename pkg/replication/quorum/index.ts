/**
 * Majority and joint consensus quorums, for votes and for indexes. Any two quorums of a
 * configuration intersect.
 */

export { countVotes, type Electorate, hasQuorum, quorumReached } from "./quorum.ts";
