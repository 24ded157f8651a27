import type { LogIndex, NodeId, Term } from "../../../base/index.ts";
import { diskPressureReason } from "../../core/disk-conditions.ts";
import type { CoreView } from "../../core/effects.ts";
import { beginTurn } from "../../core/turn.ts";
import { diagnosisText } from "../../problem.ts";
import { hasAuthority } from "./failover/authority.ts";
import { type Stage, stageOf } from "./standby/stage.ts";
import type { HaState } from "./state.ts";
import type { CoreDeps, HaCoreTypes } from "./turn.ts";
import { type Refusal, refusalOf } from "./writes.ts";

/** One standby as the primary sees it. */
export interface StandbyView {
  readonly id: NodeId;
  /**
   * True if the standby has responded in this primary's epoch (its term). Until then the standby's
   * log positions are unknown.
   */
  readonly hasResponded: boolean;
  readonly inContact: boolean;
  readonly silentTicks: number;
  readonly aligned: boolean;
  readonly inSync: boolean;
  readonly isSyncOverdue: boolean;
  readonly received: LogIndex;
  readonly durable: LogIndex;
  readonly applied: LogIndex;
  readonly lagEntries: number;
  /**
   * Replication lag in timer ticks: the time since the standby last had the primary's whole log. 0
   * while it is caught up.
   */
  readonly lagTicks: number;
}

export interface HaView extends CoreView {
  readonly role: "primary" | "standby" | "fenced";
  readonly stage: Stage;
  readonly leaderId: NodeId | null;
  readonly leaderCommit: LogIndex | null;
  readonly epoch: Term;
  readonly lastIndex: LogIndex;
  readonly durableIndex: LogIndex;
  readonly baseIndex: LogIndex;
  /** This node is primary and may acknowledge writes. */
  readonly authority: boolean;
  readonly splitBrainPossible: boolean;
  /** Log compaction should keep the entries after this index. */
  readonly retainFrom: LogIndex;
  /**
   * Timer ticks since the last message from the primary. Null on a primary, and before the first
   * contact.
   */
  readonly silentTicks: number | null;
  readonly lagEntries: number;
  /** The error that a write would get now; null if writes are accepted. */
  readonly refusal: Refusal | null;
  readonly lost: boolean;
  readonly standbys: readonly StandbyView[];
}

export const LOG_INCOMPLETE = "committed entries are missing: a snapshot from a primary is needed";

export function viewOf(deps: CoreDeps, s: HaState): HaView {
  const turn = beginTurn<HaCoreTypes>(deps, s);
  const { options } = deps;
  const authority = hasAuthority(turn);
  const serves = s.lead !== null && s.phase === "ready" && s.applied >= s.lead.readyIndex;
  const refusal = refusalOf(turn) ?? null;
  // `refusal` does not cover a nearly full disk, because deletes are still accepted (DR-12).
  const readOnlyReason = (s.lead !== null ? refusal?.reason : null) ?? diskPressureReason(s.space);
  const failed = s.lost && s.rejoin === null;
  return {
    role: s.lead !== null ? "primary" : s.fenced ? "fenced" : "standby",
    stage: stageOf(deps, s),
    state: stateOf(s, readOnlyReason, failed),
    reason: failed
      ? LOG_INCOMPLETE
      : (readOnlyReason ??
        (s.blocked && followed(deps, s) === null ? diagnosisText(s.blocked) : null)),
    isLeader: serves && (authority || s.now < (s.lead?.stalledDeadline ?? 0)),
    term: s.hard.term,
    epoch: s.hard.term,
    commitIndex: s.hard.commit,
    appliedIndex: s.applied,
    leaderId: s.lead !== null ? options.id : followed(deps, s),
    leaderCommit: leaderCommitOf(deps, s),
    lastIndex: s.log.last,
    durableIndex: s.durable,
    baseIndex: s.log.base.index,
    authority,
    splitBrainPossible: options.arbiter === "peer" && options.policy === "availability",
    retainFrom: retainFrom(deps, s),
    silentTicks: s.lead !== null || s.follow === null ? null : s.now - s.follow.lastContactAt,
    lagEntries: s.lead !== null ? 0 : Math.max(0, primaryEnd(s) - s.applied),
    refusal,
    lost: s.lost,
    standbys: standbysOf(deps, s),
  };
}

function stateOf(s: HaState, readOnlyReason: string | null, failed: boolean): CoreView["state"] {
  if (s.phase !== "ready") return s.phase;
  return readOnlyReason !== null || failed ? "read_only" : "ready";
}

function followed({ options }: CoreDeps, s: HaState): NodeId | null {
  if (s.follow === null || s.follow.epoch !== s.hard.term) return null;
  return s.now - s.follow.lastContactAt < options.ticks.failoverTicks ? s.follow.primary : null;
}

function leaderCommitOf(deps: CoreDeps, s: HaState): LogIndex | null {
  if (s.lead !== null) return s.hard.commit;
  return followed(deps, s) === null ? null : (s.follow?.commit ?? null);
}

/**
 * The primary's last log index, as far as this standby knows. Only heartbeats carry that index, so
 * the commit index from a later WAL batch is used if it is higher.
 */
function primaryEnd({ follow }: HaState): number {
  return follow === null ? 0 : Math.max(follow.last, follow.commit);
}

/**
 * HA-37: returns the index after which compaction must keep entries. A primary retains the entries
 * that any standby lacks. A standby compacts nothing until its log is known to be a prefix of the
 * primary's, because its entries may exist nowhere else.
 */
function retainFrom({ options }: CoreDeps, s: HaState): LogIndex {
  if (s.lead === null) {
    return s.aligned ? (Math.min(s.hard.commit, s.applied) as LogIndex) : s.log.base.index;
  }
  const matches = options.peers.map((id) => s.lead?.peers.get(id)?.progress.match ?? 0);
  return Math.min(s.applied, ...matches) as LogIndex;
}

function standbysOf({ options }: CoreDeps, s: HaState): StandbyView[] {
  return [...(s.lead?.peers ?? [])].map(([id, peer]) => ({
    id,
    hasResponded: peer.disk !== null,
    inContact: peer.disk !== null && s.now - peer.lastContactAt < options.ticks.contactTicks,
    silentTicks: s.now - peer.lastContactAt,
    aligned: peer.aligned,
    inSync: s.lead?.inSync.includes(id) ?? false,
    isSyncOverdue: peer.overdueSince !== null,
    received: peer.received,
    durable: peer.progress.match,
    applied: peer.applied,
    lagEntries: s.log.last - peer.progress.match,
    lagTicks: peer.received === s.log.last ? 0 : s.now - peer.evenAt,
  }));
}
