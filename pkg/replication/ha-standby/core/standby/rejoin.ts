import type { LogIndex, Position } from "../../../../base/index.ts";
import { truncateLog } from "../../../core/log.ts";
import { note } from "../../../core/turn.ts";
import { compacted, type LogTerms, lastPosition, termAt } from "../../../progress/index.ts";
import type { EpochTable } from "../../messages.ts";
import { applyCommitted, setCommit } from "../commit.ts";
import type { HaInput } from "../effects.ts";
import { commonIndex } from "../epoch-table.ts";
import { nextRequestId, type Turn } from "../turn.ts";
import { acknowledge, followCommit } from "./reported-positions.ts";

type Of<Kind extends HaInput["kind"]> = Extract<HaInput, { kind: Kind }>;

/**
 * Handles the primary's epoch table: the first log index of each epoch. The primary sends the table
 * as long as it cannot stream from the end of this standby's log.
 */
export function onEpochTable(turn: Turn, table: EpochTable): void {
  const { s } = turn;
  // HA-25: the primary would add this node to its in-sync set, and then wait for it after its exit.
  if (s.phase === "stopping") return;
  if (!s.aligned) alignWith(turn, table);
  else if (table.base.index > s.log.last) {
    // HA-16: the primary has compacted the entries that this standby needs next. The logs have not
    // diverged, so no entries need to be saved before the snapshot replaces the log.
    s.aligned = false;
    fetchSnapshot(turn);
  }
}

/**
 * HA-15, HA-16: finds where this log diverges from the primary's and saves the divergent tail to a
 * file for later recovery, then truncates the tail or requests a snapshot.
 */
function alignWith(turn: Turn, table: EpochTable): void {
  const { s, rules } = turn;
  if (s.rejoin !== null || s.follow === null) return;
  if (s.superseded) {
    fetchSnapshot(turn);
    return;
  }
  const primaryLog: LogTerms = { base: table.base, runs: table.runs, last: table.last };
  const shared = s.lost ? null : commonIndex(s.log, primaryLog);
  // The epoch table may predate entries that the primary has since sent. Local entries past the
  // table's end that have the primary's epoch are such entries, so they do not diverge.
  const isTableStale =
    shared === primaryLog.last && termAt(s.log, (shared + 1) as LogIndex) === s.follow.epoch;
  const common = isTableStale ? s.log.last : shared;
  const needsSnapshot = s.lost || rules.needsSnapshot(common, s.hard.commit);
  // If the divergence point is already compacted, the log may lack some divergent writes, so a
  // snapshot of the state machine is saved too.
  const state = common === null && !s.lost && mayHaveDiverged(s.log, primaryLog);
  const from = ((common ?? s.log.base.index) + 1) as LogIndex;
  const cutFrom = needsSnapshot ? null : from;
  if (rules.mustSalvage(s.log.last - from + 1) || state) {
    const id = nextRequestId(turn);
    s.rejoin = { kind: "salvaging", id, from, cutFrom };
    const { epoch, primary } = s.follow;
    turn.effects.push({ kind: "salvage", id, from, upTo: s.log.last, state, epoch, primary });
    return;
  }
  truncateOrFetchSnapshot(turn, from, cutFrom);
}

/**
 * Given two logs with no known common entry, returns false if compaction has merely removed their
 * overlap, or if this log is complete and may be a prefix of the primary's.
 */
function mayHaveDiverged(own: LogTerms, primaryLog: LogTerms): boolean {
  if (own.last === 0) return false;
  if (primaryLog.last < own.base.index || own.last >= primaryLog.base.index) return true;
  const { term } = lastPosition(own);
  // A later epoch may have begun before the end of this log, even before its first entry.
  return term > primaryLog.base.term || (term < primaryLog.base.term && own.base.index > 0);
}

export function onSalvaged(turn: Turn, input: Of<"salvaged">): void {
  const { s } = turn;
  if (s.rejoin?.kind !== "salvaging" || s.rejoin.id !== input.id) return;
  const { from, cutFrom } = s.rejoin;
  s.rejoin = null;
  note(turn, "tail_salvaged", `entries ${from} to ${s.log.last} are in a salvage file`);
  truncateOrFetchSnapshot(turn, from, cutFrom);
}

function truncateOrFetchSnapshot(turn: Turn, from: LogIndex, cutFrom: LogIndex | null): void {
  const { s } = turn;
  if (s.follow === null) return;
  if (cutFrom === null) {
    fetchSnapshot(turn);
    return;
  }
  if (from <= s.log.last) {
    truncateLog(turn, from);
    note(turn, "tail_dropped", `entries from ${from} on diverge from the primary's log`);
  }
  becomeAligned(turn);
}

function fetchSnapshot(turn: Turn): void {
  const { s } = turn;
  if (s.follow === null) return;
  s.rejoin = { kind: "full_sync" };
  const { primary, epoch } = s.follow;
  turn.effects.push({ kind: "full_sync", from: primary, epoch, minIndex: 0 as LogIndex });
  note(turn, "full_sync_needed", `${primary} cannot stream from the end of this node's log`);
}

function becomeAligned(turn: Turn): void {
  const { s } = turn;
  s.aligned = true;
  s.logged = s.durable;
  followCommit(turn);
  if (s.follow !== null) acknowledge(turn, s.follow.primary, null);
}

/**
 * HA-16: installs a received snapshot only if it came from the current primary in its current
 * epoch.
 */
export function onSnapshotReceived(turn: Turn, input: Of<"copy_received">): void {
  const { s } = turn;
  const wanted =
    s.rejoin?.kind === "full_sync" &&
    s.follow?.primary === input.from &&
    s.follow.epoch === input.epoch;
  if (!wanted) {
    turn.effects.push({ kind: "discard_copy", position: input.position });
    note(turn, "copy_ignored", `the snapshot at entry ${input.position.index} is no longer needed`);
    return;
  }
  s.rejoin = { kind: "installing", position: input.position, requested: false };
  startInstall(turn);
}

export function onSnapshotFailed(turn: Turn, input: Of<"copy_failed">): void {
  const { s } = turn;
  if (s.rejoin?.kind === "full_sync" && s.follow?.epoch === input.epoch) s.rejoin = null;
}

/** Starts the snapshot install once no apply is in flight: the two must not overlap. */
export function startInstall(turn: Turn): void {
  const { s } = turn;
  if (s.rejoin?.kind !== "installing" || s.rejoin.requested || s.applying !== s.applied) return;
  s.rejoin = { ...s.rejoin, requested: true };
  turn.effects.push({ kind: "install", position: s.rejoin.position });
}

export function onInstalled(turn: Turn, input: Of<"installed">): void {
  const { s } = turn;
  if (s.rejoin?.kind !== "installing" || !isSamePosition(s.rejoin.position, input.position)) return;
  const { index } = input.position;
  s.rejoin = null;
  s.lost = false;
  s.superseded = false;
  s.log = { base: input.position, runs: [], last: index };
  s.persists = s.persists.map((one) => ({ ...one, last: index }));
  s.durable = index;
  s.logged = index;
  s.applied = index;
  s.applying = index;
  s.answered = index;
  // The snapshot replaces the log and all applied state, so the commit index may decrease here.
  s.hard = { ...s.hard, commit: index };
  s.aligned = false;
  note(turn, "full_sync_done", `the state is at ${index}`);
  setCommit(turn, index);
  applyCommitted(turn);
}

const isSamePosition = (a: Position, b: Position) => a.index === b.index && a.term === b.term;

/**
 * Records that the log was compacted. Of the removed entries, only the last one's position is kept.
 */
export function onCompacted(turn: Turn, input: Of<"compacted">): void {
  const { s } = turn;
  if (input.base.index > s.applied || termAt(s.log, input.base.index) === undefined) return;
  s.log = compacted(s.log, input.base);
}
