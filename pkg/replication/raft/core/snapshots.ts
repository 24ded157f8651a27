import type { LogIndex } from "../../../base/index.ts";
import type { PendingBatch } from "../../core/state.ts";
import { note, refuse, send } from "../../core/turn.ts";
import { compacted, termAt } from "../../progress/index.ts";
import { applyCommitted, releaseReadyReads, setCommit } from "./commit.ts";
import type { RaftInput } from "./effects.ts";
import { becomeFollower } from "./roles.ts";
import type { Turn } from "./turn.ts";

type Of<Kind extends RaftInput["kind"]> = Extract<RaftInput, { kind: Kind }>;

/** RA-21: installs a fully received snapshot only if it is ahead of the commit index. */
export function onSnapshotReceived(turn: Turn, input: Of<"snapshot_received">): void {
  const { s, rules } = turn;
  const { position, config } = input;
  // This node can be behind the sender's term if it crashed after storing the snapshot but before
  // persisting that term.
  if (input.term > s.hard.term) {
    becomeFollower(turn, input.term, null, `${input.from} sent a snapshot in a newer term`);
  }
  if (
    !rules.isNewerSnapshot(position, s.hard.commit) ||
    s.installing !== null ||
    s.role !== "follower"
  ) {
    turn.effects.push({ kind: "discard_snapshot", position });
    note(turn, "snapshot_ignored", `entry ${position.index} is not ahead of the commit`);
    return;
  }
  const keepTail = termAt(s.log, position.index) === position.term;
  s.installing = { position, config, keepTail, requested: false };
  startInstall(turn);
}

/**
 * RA-21: starts installing the received snapshot, unless the state machine is still applying
 * entries. The two must never overlap.
 */
export function startInstall(turn: Turn): void {
  const { s } = turn;
  const { installing } = s;
  if (installing === null || installing.requested || s.applying !== s.applied) return;
  s.installing = { ...installing, requested: true };
  const { position, config, keepTail } = installing;
  turn.effects.push({ kind: "install", position, config, keepTail });
}

export function onInstalled(turn: Turn, input: Of<"installed">): void {
  const { s } = turn;
  const { installing } = s;
  if (installing === null || input.position.index !== installing.position.index) return;
  const { position, config, keepTail } = installing;
  const { index } = position;
  s.installing = null;
  s.log = keepTail ? compacted(s.log, position) : { base: position, runs: [], last: index };
  const later = keepTail ? s.configs.filter((item) => item.index > index) : [];
  s.configs = [config, ...later];
  s.persists = s.persists.map((item) => (keepTail ? item : { ...item, last: index }));
  s.durable = (keepTail ? Math.max(s.durable, index) : index) as LogIndex;
  s.applied = index;
  s.applying = index;
  s.answered = Math.max(s.answered, index) as LogIndex;
  s.verified = Math.max(keepTail ? s.verified : 0, index) as LogIndex;
  failWritesCoveredBySnapshot(turn, index);
  setCommit(turn, index);
  releaseReadyReads(turn);
  applyCommitted(turn);
  if (s.leader === null) return;
  s.acked = Math.max(s.acked, index);
  send(turn, s.leader, {
    kind: "append_response",
    term: s.hard.term,
    success: true,
    matchIndex: index,
    disk: turn.s.disk,
  });
}

/** Fails pending writes covered by the snapshot, because their results are not known locally. */
function failWritesCoveredBySnapshot(turn: Turn, index: LogIndex): void {
  const { s } = turn;
  const kept: PendingBatch[] = [];
  for (const batch of s.waiting) {
    if (batch.first > index) kept.push(batch);
    else
      refuse(
        turn,
        batch.tickets,
        "COMMIT_UNKNOWN",
        "a snapshot was installed before the write was applied",
      );
  }
  s.waiting = kept;
}

/**
 * Drops the compacted prefix from the core's in-memory log state after the driver has compacted the
 * log on disk.
 */
export function onCompacted(turn: Turn, input: Of<"compacted">): void {
  const { s } = turn;
  if (input.base.index > s.applied) return;
  s.log = compacted(s.log, input.base);
  const kept = s.configs.findLastIndex((config) => config.index <= s.log.base.index);
  if (kept > 0) s.configs = s.configs.slice(kept);
}
