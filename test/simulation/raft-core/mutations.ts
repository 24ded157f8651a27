import { RULES, type Rules } from "../../../pkg/replication/raft/index.ts";

/** A planted bug: the production rules with one decision replaced by a wrong one. */
export interface Mutation {
  readonly name: string;
  /** A seed that detects it within 4,000 steps. */
  readonly seed: number;
  readonly rules: Partial<Rules>;
}

const never = () => false;
const always = () => true;

/** Typical bugs of Raft implementations. The checkers must detect every one. */
export const MUTATIONS: readonly Mutation[] = [
  {
    name: "the longer log wins, whatever its last term (FC-005)",
    seed: 9,
    rules: { upToDate: (candidate, own) => candidate.index >= own.index },
  },
  { name: "any log wins", seed: 1, rules: { upToDate: always } },
  { name: "a second vote in one term (FC-003)", seed: 2, rules: { mayVote: always } },
  { name: "every step down clears the vote (FC-003)", seed: 1, rules: { voteAfter: () => null } },
  {
    name: "the vote is kept into the next term",
    seed: 2,
    rules: { voteAfter: (votedFor) => votedFor },
  },
  { name: "no leader stickiness (FC-020)", seed: 29, rules: { hasLiveLeader: never } },
  {
    name: "messages are sent before the term and vote are durable (FC-002)",
    seed: 1,
    rules: { mustHold: never },
  },
  {
    name: "a follower acknowledges before its sync (FC-007)",
    seed: 1,
    rules: { acknowledged: (verified) => verified },
  },
  {
    name: "a follower acknowledges its whole log (FC-009)",
    seed: 32,
    rules: { acknowledged: (_, durable) => durable },
  },
  {
    name: "a leader counts itself before its sync (FC-007)",
    seed: 2,
    rules: { ownMatch: (_, last) => last },
  },
  {
    name: "entries of older terms commit by counting (FC-001)",
    seed: 1,
    rules: { commitsByCounting: always },
  },
  {
    name: "a follower commits beyond its matched index (FC-011)",
    seed: 1,
    rules: { commitBound: (leaderCommit) => leaderCommit },
  },
  { name: "no log consistency check", seed: 1, rules: { matchesPrevEntry: always } },
  {
    name: "a conflicting tail is kept",
    seed: 1,
    rules: { cutFrom: () => null },
  },
  {
    name: "every append truncates the log after it (FC-006)",
    seed: 4,
    rules: { cutFrom: (_, afterPrev) => afterPrev },
  },
  {
    name: "a leader of an older term is followed (FC-016)",
    seed: 1,
    rules: { acceptsLeaderTerm: always },
  },
  {
    name: "votes of another term count (FC-010)",
    seed: 82,
    rules: { isCurrentTermResponse: always },
  },
  {
    name: "joint consensus uses only the new voters",
    seed: 43,
    rules: { electorate: ({ voters }) => ({ voters, outgoing: [] }) },
  },
  {
    name: "joint consensus uses only the old voters",
    seed: 6,
    rules: {
      electorate: ({ voters, outgoing }) => ({
        voters: outgoing.length > 0 ? outgoing : voters,
        outgoing: [],
      }),
    },
  },
  {
    name: "learners count (FC-068)",
    seed: 6,
    rules: {
      electorate: ({ voters, outgoing, learners }) => ({
        voters: [...voters, ...learners],
        outgoing,
      }),
    },
  },
  {
    name: "a wiped voter still counts toward quorum (FC-071)",
    seed: 25,
    rules: { matchesDisk: always },
  },
  {
    name: "a membership change starts before the last one is committed (FC-063)",
    seed: 8,
    rules: { mayChange: always },
  },
  {
    name: "a truncated configuration stays in effect (FC-064)",
    seed: 29,
    rules: { keepsConfig: always },
  },
  {
    name: "reads before the first commit of the term (FC-075)",
    seed: 8,
    rules: { mayRead: always },
  },
  { name: "reads without a heartbeat round (FC-074)", seed: 231, rules: { confirms: always } },
  { name: "a lease that never expires (FC-074)", seed: 21, rules: { leaseHolds: always } },
  {
    name: "a lease as long as two election timeouts",
    seed: 21,
    rules: {
      leaseHolds: ({ now, deadline }) => now < deadline + 18,
    },
  },
  {
    name: "the lease survives a leadership transfer",
    seed: 11,
    rules: { leaseHolds: (lease) => RULES.leaseHolds({ ...lease, forfeited: false }) },
  },
  {
    name: "the lease survives a stall (FC-079)",
    seed: 16,
    rules: { leaseFloor: (_, before) => before },
  },
  {
    name: "a read is served before its index is applied (FC-076)",
    seed: 1,
    rules: { hasReached: always },
  },
  {
    name: "a committed entry is applied before it is durable locally",
    seed: 2,
    rules: { mayApply: (commit) => commit },
  },
  {
    name: "uncommitted writes stay pending after leadership is lost (FC-012)",
    seed: 1,
    rules: { staysPending: always },
  },
  {
    name: "the leader assumes its own lease",
    seed: 376,
    rules: { leaseTicks: (_, configured) => configured },
  },
  { name: "a new leader starts its tasks at once", seed: 53, rules: { mayRunTasks: always } },
  { name: "an old snapshot is installed (FC-055)", seed: 1, rules: { isNewerSnapshot: always } },
];

export function mutate(mutation: Mutation): Rules {
  return { ...RULES, ...mutation.rules };
}
