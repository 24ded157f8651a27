import { beginsHistory, type NodeId, type Term } from "../../../../base/index.ts";
import type { LeaseRecord } from "../../../ports/index.ts";
import { lastPosition } from "../../../progress/index.ts";
import type { PromotionAttempt } from "../state.ts";
import type { Turn } from "../turn.ts";

/**
 * HA-42: whether the disk of a node that took part in the epoch of `record` is empty or older than
 * what the node is known to have stored.
 */
export function isRolledBack(
  { s, options, rules }: Turn,
  { answers }: PromotionAttempt,
  record: Pick<LeaseRecord, "epoch" | "holder">,
  id: NodeId,
): boolean {
  const own = { epoch: s.hard.term, last: lastPosition(s.log) };
  const { epoch, last } = id === options.id ? own : (answers.get(id) ?? own);
  // Only the primary is certain to have stored every entry that another node has committed.
  const isWriter = id === record.holder && own.last.term === record.epoch;
  const required = { epoch: record.epoch, index: isWriter ? s.hard.commit : 0 };
  return !rules.isIntact({ epoch, index: last.index }, required);
}

/** HA-42: whether some node that had every acknowledged write still has them. */
export function hasIntactMember(
  turn: Turn,
  attempt: PromotionAttempt,
  record: LeaseRecord,
): boolean {
  const { s } = turn;
  // A restore is the operator's decision to continue from other data.
  const epochs = [s.hard.term, ...[...attempt.answers.values()].map(({ epoch }) => epoch)];
  const before = { index: s.log.last, term: record.epoch };
  if (epochs.some((term) => beginsHistory({ term }, before))) return true;
  return record.inSync.some((id) => !isRolledBack(turn, attempt, record, id));
}

/** HA-34: the last primary, if it has lost writes that this node may lack too. */
export function rolledBackPrimary(turn: Turn, attempt: PromotionAttempt): NodeId | undefined {
  const { s, options } = turn;
  const { record, answers } = attempt;
  const superseded = [...answers].find(([, answer]) => answer.superseded)?.[0];
  if (superseded !== undefined) return superseded;
  const hasLost = (id: NodeId, epoch: Term): boolean => {
    // A restore raises the epoch, so the restored disk does not look older.
    const term = answers.get(id)?.epoch ?? s.hard.term;
    if (beginsHistory({ term }, { index: s.log.last, term: epoch })) return true;
    return isRolledBack(turn, attempt, { epoch, holder: id }, id);
  };
  if (record === null || record.epoch === 0)
    return options.peers.find((id) => hasLost(id, lastPosition(s.log).term));
  const { holder, inSync } = record;
  if (holder === null || !hasLost(holder, record.epoch)) return undefined;
  const isComplete = inSync.includes(options.id) && holder !== options.id;
  return options.syncMode === "sync" && isComplete ? undefined : holder;
}
