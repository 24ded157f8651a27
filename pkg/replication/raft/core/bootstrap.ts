import type { LogIndex, Term } from "../../../base/index.ts";
import { truncateLog } from "../../core/log.ts";
import { note } from "../../core/turn.ts";
import type { Entry } from "../../ports/index.ts";
import { bootstrapMembership, encodeMembership, type Membership } from "./membership.ts";
import { restartElectionTimer } from "./roles.ts";
import type { RaftState } from "./state.ts";
import { appendAll, appendMembership, isBootstrapLog, type Turn } from "./turn.ts";

const FIRST_INDEX = 1 as LogIndex;
const FIRST_TERM = 1 as Term;

/** RA-18, RA-32: writes the first membership if the options allow that without asking a peer. */
export function bootstrapAtStart(turn: Turn): void {
  const { s, options } = turn;
  if (options.discovery !== undefined && s.log.last === FIRST_INDEX && holdsNoData(s)) {
    // A start without peers, or of an earlier release, wrote this entry, which would pass for a membership.
    truncateLog(turn, FIRST_INDEX);
    s.configs = [];
  }
  // In a data directory converted from HA standby mode, `votedFor` names the last primary. That is
  // not a Raft vote, so it must not prevent bootstrap.
  const hasVoted = s.hard.votedFor !== null && s.hard.epoch < s.hard.term;
  if (!options.bootstrap || s.configs.length > 0 || hasVoted || s.lost) return;
  if (s.log.last === 0 && s.hard.term <= 1)
    writeFirstEntry(turn, bootstrapMembership(options.initialVoters));
  else if (options.initialVoters.length === 1) bootstrapOverLog(turn);
}

/**
 * RA-18: writes the initial configuration as log entry 1. Every initial voter writes an identical
 * entry, so they form one cluster whatever order they start in.
 */
function writeFirstEntry(turn: Turn, membership: Membership): void {
  const { s } = turn;
  if (s.hard.term < FIRST_TERM) {
    s.hard = { ...s.hard, term: FIRST_TERM };
    turn.persist.promise = true;
  }
  const payload = encodeMembership(membership);
  appendAll(turn, [{ index: FIRST_INDEX, term: FIRST_TERM, kind: "config", payload }]);
  const members = membership.voters.map((member) => member.id).join(", ");
  note(turn, "founded", `${turn.options.id} bootstraps the cluster of ${members}`);
}

/**
 * RA-32: bootstraps a single-node cluster from a standalone node's log, by appending the first
 * configuration in a new term.
 */
function bootstrapOverLog(turn: Turn): void {
  const { s, options } = turn;
  const voters = options.initialVoters.map((member) => ({ ...member, disk: s.disk }));
  s.hard = { ...s.hard, term: (s.hard.term + 1) as Term, votedFor: null };
  const existingEntries = s.log.last;
  appendMembership(turn, { voters, outgoing: [], learners: [] });
  note(
    turn,
    "founded",
    `${options.id} bootstraps the cluster from its ${existingEntries} existing entries`,
  );
}

/** RA-44: writes the membership of initial voters that have all reported an empty disk. */
export function onBootstrap(turn: Turn, membership: Membership): void {
  const { s } = turn;
  if (s.phase !== "ready" || s.log.last > 0 || s.leader !== null || s.installing !== null) return;
  writeFirstEntry(turn, membership);
  restartElectionTimer(turn);
  // There is no leader to wait for, only for the other voters to copy the entry.
  s.electionElapsed = Math.floor(turn.options.ticks.electionTicks / 2);
}

/** True if the log is empty, or holds only a bootstrap entry to which no other node has agreed. */
export function holdsNoData(s: RaftState): boolean {
  if (s.lost || !isBootstrapLog(s)) return false;
  return (
    s.log.last === 0 || (unverifiedBootstrap(s)?.voters.every(({ disk }) => disk === null) ?? false)
  );
}

/**
 * RA-46: the membership in entry 1, unless it is known to be the leader's. No leader wrote that
 * entry, so its index and term do not identify it.
 */
export function unverifiedBootstrap(s: RaftState): Membership | undefined {
  if (s.hard.commit > 0 || s.verified > 0) return undefined;
  const [first] = s.configs;
  return first?.index === FIRST_INDEX ? first.membership : undefined;
}

/** RA-46: true if `entry` is the leader's entry 1 and differs from this node's bootstrap entry. */
export function replacesBootstrap(s: RaftState, entry: Entry): boolean {
  const own = entry.index === FIRST_INDEX ? unverifiedBootstrap(s) : undefined;
  if (own === undefined) return false;
  return entry.kind !== "config" || Buffer.compare(encodeMembership(own), entry.payload) !== 0;
}
