import type { LogIndex, NodeId, Position, Term } from "../../../base/index.ts";
import type { HardState } from "../../ports/index.ts";

interface StandbyPositions {
  readonly received: LogIndex;
  readonly durable: LogIndex;
}

/**
 * Inputs of the commit index calculation: the primary's durable index, and the standbys' log
 * positions for each in-sync set. An in-sync set lists the standbys eligible for promotion. The
 * arbiter stores it, so while an update is unconfirmed, several sets are possible.
 */
export interface ReplicationPositions {
  readonly durable: LogIndex;
  readonly sets: readonly (readonly StandbyPositions[])[];
}

/**
 * The safety-critical decisions of the failover protocol, one function each, so that they can be
 * reviewed in isolation. Simulations replace them with faulty versions to prove that the invariant
 * checks detect the bug. Production uses `RULES`.
 */
export interface Rules {
  /** HA-3: messages from an older epoch are rejected. */
  acceptsEpoch(messageEpoch: Term, epoch: Term): boolean;
  /** HA-2: outgoing messages wait until a pending change of the epoch is durable. */
  mustHold(isEpochSyncPending: boolean): boolean;
  /**
   * HA-4: whether the primary's lease, or a standby's time-limited promise not to seek promotion,
   * is still valid at timer tick `now`. Validity counts from `requestedAt`, when it was requested.
   */
  isUnexpired(request: {
    readonly now: number;
    readonly requestedAt: number;
    readonly floor: number;
    readonly ttlTicks: number;
    readonly driftTicks: number;
  }): boolean;
  /**
   * HA-5: whether every promotable standby has promised not to seek promotion. A primary needs this
   * to acknowledge writes while it has no valid lease.
   */
  hasAllPromises(promises: readonly boolean[]): boolean;
  /**
   * HA-6: whether a write may be acknowledged. The primary's lease, or its standbys' promises not
   * to seek promotion, must still be valid after the fsync.
   */
  mayAcknowledge(authority: boolean): boolean;
  /**
   * HA-7: the highest index that may be committed in `semi_sync` mode: it is durable on the
   * primary, and at least one standby of each non-empty in-sync set has received it.
   */
  semiSyncCommitIndex(reach: ReplicationPositions): number;
  /**
   * HA-8: the highest index that may be committed in `sync` mode: it is durable on the primary and
   * on every in-sync standby.
   */
  syncCommitIndex(reach: ReplicationPositions): number;
  /** HA-9: only a standby's responses from the current epoch count. */
  isCurrentEpoch(answerEpoch: Term, epoch: Term): boolean;
  /** HA-10: a standby joins the in-sync set once it has all acknowledged writes. */
  mayJoin(held: LogIndex, commit: LogIndex): boolean;
  /**
   * HA-11: the in-sync sets that a commit must satisfy: the confirmed set, and those of unconfirmed
   * updates. Writes therefore stop waiting for a standby only after the arbiter has recorded its
   * removal.
   */
  setsInForce(
    known: readonly NodeId[],
    unresolved: readonly (readonly NodeId[])[],
  ): readonly (readonly NodeId[])[];
  /**
   * HA-12: the index that a standby reports as durable: the last one fsynced, not merely received.
   */
  reportedDurable(received: LogIndex, durable: LogIndex): LogIndex;
  /** HA-13: log matching: the entry before a batch must have the epoch that the batch names. */
  logMatches(ownTerm: Term | undefined, prevTerm: Term): boolean;
  /**
   * HA-15: whether a divergent log tail of this length must be saved to a file before it is
   * truncated.
   */
  mustSalvage(entries: number): boolean;
  /**
   * HA-16: whether a standby must install a snapshot, because its log diverges from the primary's
   * below its commit index or at an unknown point. Committed entries are never truncated.
   */
  needsSnapshot(common: LogIndex | null, commit: LogIndex): boolean;
  /**
   * HA-19: whether a standby is eligible for promotion: the primary has reported it as in sync
   * since the standby started, and its log reaches the required commit index.
   */
  isReady(reported: {
    readonly inSync: boolean;
    readonly commit: LogIndex;
    readonly held: LogIndex;
  }): boolean;
  /** HA-19: the arbiter's in-sync set contains this node. */
  isInSyncSet(inSync: readonly NodeId[], id: NodeId): boolean;
  /** HA-20: whether this node's promise to the old primary not to seek promotion has expired. */
  hasPromiseExpired(now: number, promiseUntil: number): boolean;
  /**
   * HA-21: whether the candidate's log is at least as up to date as that of every node that
   * responded.
   */
  hasNewestLog(own: Position, others: readonly Position[]): boolean;
  /**
   * HA-21: whether all of `others` have responded to the candidate's fencing request, which makes
   * them reject older epochs. In `semi_sync` mode all other in-sync standbys must respond.
   */
  haveAllResponded(others: readonly NodeId[], hasResponded: (id: NodeId) => boolean): boolean;
  /**
   * HA-32: the expected in-sync set for the compare-and-swap that acquires the lease: acquisition
   * fails if the arbiter stores a different set. Undefined skips this check.
   */
  expectedInSyncSet(inSync: readonly NodeId[]): readonly NodeId[] | undefined;
  /** HA-22: whether this node was the primary of the arbiter's current epoch. */
  isLastPrimary(own: {
    readonly id: NodeId;
    readonly holder: NodeId | null;
    readonly epoch: Term;
    readonly hard: HardState;
    readonly lastTerm: Term;
    readonly unbroken: boolean;
  }): boolean;
  /**
   * HA-17: whether the node starts as primary. The configured role counts only on a new node, which
   * has not seen any epoch yet.
   */
  startsAsPrimary(configured: boolean, epoch: Term): boolean;
  /** HA-23: a primary steps down when a lease renewal is refused. */
  mustStepDown(granted: boolean): boolean;
  /**
   * HA-14: the highest index that a standby may commit: the minimum of the primary's commit index,
   * the last index known to match the primary's log, and the local durable index.
   */
  commitBound(reported: LogIndex, verified: LogIndex, durable: LogIndex): number;
  /**
   * HA-24: whether a standby still has the same data directory, judged by the directory's id. A
   * standby whose directory was wiped or replaced counts as a new standby.
   */
  isSameDisk(known: string | null, disk: string): boolean;
  /**
   * HA-41: whether the last primary compares logs before it resumes its role. After a restart it
   * may be running on an older disk image.
   */
  mustCompareLogs(hasRestarted: boolean): boolean;
  /** HA-48: a standby that has announced its stop counts as lost without a timeout. */
  isLostAtOnce(isStopping: boolean): boolean;
  /** HA-42: whether a node still has the epoch and the entries that it is known to have stored. */
  isIntact(stored: StoredExtent, required: StoredExtent): boolean;
}

interface StoredExtent {
  readonly epoch: Term;
  readonly index: number;
}

const least = (numbers: readonly number[]) => Math.min(...numbers);

export const RULES: Rules = {
  acceptsEpoch: (messageEpoch, epoch) => messageEpoch >= epoch,
  mustHold: (isEpochSyncPending) => isEpochSyncPending,
  isUnexpired: ({ now, requestedAt, floor, ttlTicks, driftTicks }) =>
    requestedAt >= floor && now - requestedAt < ttlTicks - driftTicks,
  hasAllPromises: (promises) => promises.length > 0 && promises.every((promise) => promise),
  mayAcknowledge: (authority) => authority,
  semiSyncCommitIndex: ({ durable, sets }) => {
    const furthest = sets.map((set) => Math.max(...set.map((one) => one.received)));
    return least([durable, ...furthest.filter((_, at) => sets[at]?.length)]);
  },
  syncCommitIndex: ({ durable, sets }) =>
    least([durable, ...sets.flat().map((one) => one.durable)]),
  isCurrentEpoch: (answerEpoch, epoch) => answerEpoch === epoch,
  mayJoin: (held, commit) => held >= commit,
  setsInForce: (known, unresolved) => [known, ...unresolved],
  reportedDurable: (_, durable) => durable,
  logMatches: (ownTerm, prevTerm) => ownTerm === prevTerm,
  mustSalvage: (entries) => entries > 0,
  needsSnapshot: (common, commit) => common === null || common < commit,
  isReady: ({ inSync, commit, held }) => inSync && held >= commit,
  isInSyncSet: (inSync, id) => inSync.includes(id),
  hasPromiseExpired: (now, promiseUntil) => now >= promiseUntil,
  hasNewestLog: (own, others) =>
    others.every((one) => own.term > one.term || (own.term === one.term && own.index >= one.index)),
  haveAllResponded: (others, hasResponded) => others.every(hasResponded),
  expectedInSyncSet: (inSync) => inSync,
  isLastPrimary: ({ id, holder, epoch, hard, lastTerm, unbroken }) =>
    holder === id &&
    (unbroken || lastTerm === epoch || (hard.term === epoch && hard.votedFor === id)),
  startsAsPrimary: (configured, epoch) => configured && epoch === 0,
  mustStepDown: (granted) => !granted,
  commitBound: (reported, verified, durable) => least([reported, verified, durable]),
  isSameDisk: (known, disk) => known === disk,
  mustCompareLogs: (hasRestarted) => hasRestarted,
  isLostAtOnce: (isStopping) => isStopping,
  isIntact: (stored, required) => stored.epoch >= required.epoch && stored.index >= required.index,
};
