import type { LogIndex, Term } from "../../../base/index.ts";
import { markPersisted, recoverLog, refuseTail } from "../../core/log.ts";
import { note, releaseHeld, setLead } from "../../core/turn.ts";
import { onTruncated } from "../../progress/index.ts";
import { advanceCommit, applyCommitted } from "./commit.ts";
import type { HaInput } from "./effects.ts";
import { advancePromotion } from "./failover/promotion.ts";
import { stepDown } from "./failover/roles.ts";
import { promiseTicks } from "./options.ts";
import { acknowledge, followCommit } from "./standby/reported-positions.ts";
import type { Turn } from "./turn.ts";

type Of<Kind extends HaInput["kind"]> = Extract<HaInput, { kind: Kind }>;

/**
 * HA-2, HA-17: loads the state recovered from disk at startup. That state is fsynced again before
 * the node sends any message.
 */
export function onRecovered(turn: Turn, input: Of<"recovered">): void {
  const { s, options, rules } = turn;
  const { hard } = input;
  if (!recoverLog(turn, input)) {
    note(turn, "log_lost", `entries up to ${hard.commit} were committed and are gone`);
  }
  const epoch = Math.max(s.hard.term, hard.epoch) as Term;
  const votedFor = epoch > hard.term ? null : hard.votedFor;
  s.hard = { ...s.hard, term: epoch, votedFor, epoch };
  s.seen = epoch;
  // A failed bootstrap leaves this node's own vote, but no entry.
  s.hasHadPrimary = hard.epoch > 0 && (s.log.last > 0 || votedFor !== options.id);
  s.logged = s.applied;
  s.fenced = epoch > 0 && votedFor !== options.id && options.startsAsPrimary;
  s.promiseUntil =
    s.now + Math.max(promiseTicks(options), promiseTicks(options, options.inheritedPromiseMs));
  const ownsEpoch = votedFor === options.id;
  if (ownsEpoch || rules.startsAsPrimary(options.startsAsPrimary, epoch)) {
    s.quietSince = Number.NEGATIVE_INFINITY;
  }
}

/**
 * HA-2, HA-12: handles the completed fsync of all disk writes up to number `seq`, which hold log
 * entries and the hard state (epoch, vote and commit index). Sends the messages that waited for it.
 */
export function onPersisted(turn: Turn, input: Of<"persisted">): void {
  const { s } = turn;
  const before = s.durable;
  if (!markPersisted(turn, input.seq)) return;
  s.isSyncOverdue = false;
  s.logged = Math.max(s.logged, s.durable) as LogIndex;
  if (s.phase === "starting") s.phase = "ready";
  if (s.lead === null && s.aligned && s.follow !== null) {
    followCommit(turn);
    if (s.durable > before && s.follow.epoch === s.hard.term && !isAckCoveredByNextSync(turn)) {
      acknowledge(turn, s.follow.primary, null);
    }
  }
  releaseHeld(turn);
  advanceCommit(turn);
  applyCommitted(turn);
  advancePromotion(turn);
}

/**
 * Whether a standby may skip acknowledging this fsync to the primary. In `semi_sync` mode commits
 * do not wait for the standby's fsync, so if another fsync is pending, one acknowledgement after
 * that fsync is enough.
 */
function isAckCoveredByNextSync({ s, options }: Turn): boolean {
  return options.syncMode === "semi_sync" && s.durable < s.log.last;
}

/**
 * HA-26: handles an append that the log refused for lack of space. Drops the entries from index
 * `from` on; the hard state that was submitted with them is still persisted.
 */
export function onPersistRefused(turn: Turn, { from }: Of<"persist_refused">): void {
  const { s } = turn;
  refuseTail(turn, from);
  s.logged = Math.min(s.logged, from - 1) as LogIndex;
  s.early = [];
  if (s.lead === null) return;
  if (s.lead.readyIndex >= from) {
    stepDown(turn, "the log has no space for the first entry of the epoch");
    return;
  }
  const peers = [...s.lead.peers].map(
    ([id, peer]) => [id, { ...peer, progress: onTruncated(peer.progress, from) }] as const,
  );
  setLead(turn, { peers: new Map(peers) });
  note(turn, "writes_refused", `entries from ${from} on did not fit`);
}
