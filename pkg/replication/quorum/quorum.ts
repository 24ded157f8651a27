/**
 * The voters of a configuration. While `outgoing` is not empty (joint consensus), a decision needs
 * a majority of each list.
 */
export interface Electorate<Member> {
  readonly voters: readonly Member[];
  readonly outgoing: readonly Member[];
}

export type VoteResult = "won" | "lost" | "pending";

export function majority(count: number): number {
  return Math.floor(count / 2) + 1;
}

/** The highest value that a majority of `members` has reached; -Infinity when there are none. */
export function reachedBy<Member>(
  members: readonly Member[],
  reached: (member: Member) => number,
): number {
  const values = members.map(reached);
  const needed = majority(values.length);
  // Counting for each value how many members have reached it is quadratic, but faster than sorting
  // for a few members.
  let highest = Number.NEGATIVE_INFINITY;
  for (const value of values) {
    let count = 0;
    for (const other of values) if (other >= value) count += 1;
    if (count >= needed && value > highest) highest = value;
  }
  return highest;
}

/**
 * The highest value that a quorum has reached; in joint consensus, both majorities. Returns
 * -Infinity if there are no voters.
 */
export function quorumReached<Member>(
  electorate: Electorate<Member>,
  reached: (member: Member) => number,
): number {
  const incoming = reachedBy(electorate.voters, reached);
  if (electorate.outgoing.length === 0) return incoming;
  return Math.min(incoming, reachedBy(electorate.outgoing, reached));
}

/** True if the members that satisfy `has` form a quorum. */
export function hasQuorum<Member>(
  electorate: Electorate<Member>,
  has: (member: Member) => boolean,
): boolean {
  return quorumReached(electorate, (member) => (has(member) ? 1 : 0)) === 1;
}

/**
 * Tallies an election and returns `won`, `lost` or `pending`. `voteOf` returns undefined for a
 * member that has not responded.
 */
export function countVotes<Member>(
  electorate: Electorate<Member>,
  voteOf: (member: Member) => boolean | undefined,
): VoteResult {
  if (hasQuorum(electorate, (member) => voteOf(member) === true)) return "won";
  if (hasQuorum(electorate, (member) => voteOf(member) !== false)) return "pending";
  return "lost";
}
