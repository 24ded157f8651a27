import type { LogIndex } from "../../../base/index.ts";
import { FULL } from "../../core/disk-conditions.ts";
import { markPersisted, recoverLog, refuseTail } from "../../core/log.ts";
import { leadershipOf, note, refuse, releaseHeld, setPeer } from "../../core/turn.ts";
import { onTruncated } from "../../progress/index.ts";
import { bootstrapAtStart } from "./bootstrap.ts";
import { advanceCommit, applyCommitted } from "./commit.ts";
import type { RaftInput } from "./effects.ts";
import { countOwnVote } from "./election.ts";
import { followCommit, sendPendingAck } from "./follower.ts";
import { recordPromise } from "./lease.ts";
import { syncPeers } from "./peers.ts";
import { becomeFollower, restartElectionTimer } from "./roles.ts";
import { isBootstrapLog, type Turn } from "./turn.ts";

type Of<Kind extends RaftInput["kind"]> = Extract<RaftInput, { kind: Kind }>;

/** RA-2, RA-18: syncs the recovered state before the node sends any message. */
export function onRecovered(turn: Turn, input: Of<"recovered">): void {
  const { s, options, rules } = turn;
  const { hard } = input;
  s.configs = input.configs;
  if (!recoverLog(turn, input)) {
    const reason = `entries up to ${hard.commit} were committed, but the log ends before them`;
    note(turn, "log_lost", reason);
  }
  const { electionTicks } = options.ticks;
  s.sinceLeader = isBootstrapLog(s) ? electionTicks : rules.leaderSilenceAtRestart(electionTicks);
  if (!isBootstrapLog(s)) recordPromise(turn);
  bootstrapAtStart(turn);
}

/**
 * RA-2, RA-8: handles the completion of log write number `seq`. Its term, vote and entries are now
 * durable, so the messages that depend on them can be sent.
 */
export function onPersisted(turn: Turn, input: Of<"persisted">): void {
  const { s } = turn;
  if (!markPersisted(turn, input.seq)) return;
  releaseHeld(turn);
  if (s.phase === "starting") {
    s.phase = "ready";
    restartElectionTimer(turn);
  }
  countOwnVote(turn);
  sendPendingAck(turn);
  if (s.role === "follower") followCommit(turn, s.receivedCommit);
  advanceCommit(turn);
  applyCommitted(turn);
}

/**
 * RA-28: handles a log write that failed for lack of disk space by rolling back the entries from
 * index `from` on. A change of term or vote in the same write is kept.
 */
export function onPersistRefused(turn: Turn, { from }: Of<"persist_refused">): void {
  const { s } = turn;
  refuseTail(turn, from);
  s.verified = Math.min(s.verified, from - 1) as LogIndex;
  s.configs = s.configs.filter((config) => config.index < from);
  if (s.lead === null) return;
  if (s.lead.readyIndex >= from) {
    becomeFollower(turn, s.hard.term, null, "the log has no space for the first entry of the term");
    return;
  }
  if (s.lead.changeTicket !== null) {
    refuse(turn, [s.lead.changeTicket], "OVERLOADED", FULL);
    s.lead = { ...s.lead, changeTicket: null };
  }
  syncPeers(turn);
  for (const [id, peer] of leadershipOf(turn).peers) {
    setPeer(turn, id, { progress: onTruncated(peer.progress, from) });
  }
  note(turn, "writes_refused", `entries from ${from} on did not fit`);
}
