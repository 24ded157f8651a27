import type { NodeId } from "../../../base/index.ts";
import type { Turn } from "./turn.ts";

/** A leader that refuses connections but still sends heartbeats is alive. */
const SILENT_HEARTBEATS_MIN = 3;

/** RA-48: notes that the leader's host refuses connections, so its process has probably ended. */
export function onRefused({ s }: Turn, peer: NodeId): void {
  if (s.role !== "follower" || s.leader !== peer) return;
  s.suspicion ??= { term: s.hard.term, hasYielded: false };
}

/** RA-5, RA-48: the ticks after the last leader contact during which this node refuses votes. */
export function stickinessTicks({ s, options, rules }: Turn): number {
  const { electionTicks, heartbeatTicks } = options.ticks;
  if (s.suspicion === null) return electionTicks;
  const promised = s.promisedUntil - s.lastLeaderAt;
  const silence = rules.silenceAfterHint(promised, SILENT_HEARTBEATS_MIN * heartbeatTicks);
  return Math.min(electionTicks, silence);
}

/**
 * RA-48: whether to request pre-votes now. The request is repeated until the election timer takes
 * over, because the other voters' promises end at slightly different times.
 */
export function isEarlyElectionDue(turn: Turn): boolean {
  const { suspicion, hard, sinceLeader } = turn.s;
  const { electionTicks, heartbeatTicks } = turn.options.ticks;
  if (suspicion?.term !== hard.term || suspicion.hasYielded) return false;
  const overdue = sinceLeader - stickinessTicks(turn);
  return overdue >= 0 && overdue % heartbeatTicks === 0 && sinceLeader < electionTicks;
}
