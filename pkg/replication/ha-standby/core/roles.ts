import type { LogIndex, NodeId, Term } from "../../../base/index.js";
import { appendOwn } from "../../core/log.js";
import { inSeconds, leadershipOf, note, refuse } from "../../core/turn.js";
import type { LeaseRecord } from "../../ports/index.js";
import { advanceCommit, applyMore, endWaiting } from "./commit.js";
import { openingEntries } from "./fork.js";
import { broadcastHeartbeat } from "./heartbeats.js";
import { freshPeer } from "./peer.js";
import type { Claim, Follow, Leadership } from "./state.js";
import { askArbiter, setEpoch, type Turn } from "./turn.js";

const SETBACKS_MAX = 4;

/**
 * HA-18: persists the new epoch and its first entries. The node serves nothing until both are
 * durable.
 */
export function becomePrimary(
  turn: Turn,
  grant: { readonly epoch: Term; readonly leaseAt: number; readonly inSync: readonly NodeId[] },
  claim: Claim,
): void {
  const { s, options } = turn;
  const { cause, reason } = causeOf(turn, claim);
  const lossText = lossOf(turn, claim);
  const opening = openingEntries(turn, claim);
  const pausedSince = claim.grounds === "own" ? null : (s.follow?.heardAt ?? null);
  setEpoch(turn, grant.epoch, options.id);
  s.claim = null;
  s.failedClaims = 0;
  s.follow = null;
  s.fenced = false;
  s.aligned = false;
  s.rejoin = null;
  s.early = [];
  const inSync = grant.inSync.filter((id) => options.peers.includes(id));
  s.basis = recordOf(turn, grant.epoch, inSync);
  s.lead = {
    peers: new Map(options.peers.map((id) => [id, freshPeer(s.now, null)])),
    since: s.now,
    readyIndex: (s.log.last + opening.length) as LogIndex,
    heartbeatElapsed: 0,
    sentCommit: 0 as LogIndex,
    round: 0,
    leaseAt: grant.leaseAt,
    renewAt: grant.leaseAt + options.ticks.renewTicks,
    renewal: null,
    inSync,
    pending: null,
    unsettled: [],
    unsureSince: null,
    switchover: null,
    ticket: claim.ticket,
    cause,
    pausedSince,
    hadAuthority: true,
    aloneSince: s.now,
  };
  appendOwn(turn, opening);
  note(turn, "became_primary", `${reason}${lossText}`);
  if (options.arbiter === "peer" && options.policy === "availability") {
    note(
      turn,
      "split_brain_possible",
      "there is no arbiter to confirm that the old primary has stopped",
    );
  }
  broadcastHeartbeat(turn);
  advanceCommit(turn);
}

/** The cause of this promotion, for the failover history and metrics. */
function causeOf(
  turn: Turn,
  { grounds, ticket }: Claim,
): { readonly cause: Leadership["cause"]; readonly reason: string } {
  const { s } = turn;
  const { follow } = s;
  if (follow?.yielded === true) return { cause: "order", reason: `${follow.primary} handed over` };
  if (ticket !== null) return { cause: "order", reason: "promoted by an operator" };
  if (grounds === "founding") return { cause: "founding", reason: "first primary of the pair" };
  if (grounds === "own") return { cause: "restart", reason: "it was primary before" };
  return { cause: "automatic", reason: follow === null ? NEWEST : silence(turn, follow) };
}

/** HA-34: a message suffix that says whether the new primary may lack acknowledged writes. */
function lossOf(turn: Turn, { grounds, fenced }: Claim): string {
  const { follow } = turn.s;
  const { syncMode, arbiter, policy } = turn.options;
  if (grounds === "own" || grounds === "founding" || follow?.yielded === true) return "";
  if (grounds === "order") return "; writes that only other nodes had may be missing";
  if (grounds === "follow" && follow !== null && !fenced.has(follow.primary)) {
    const mayGoOn = arbiter === "peer" && policy === "availability";
    if (syncMode === "async" || mayGoOn) {
      return `; writes that only ${follow.primary} had may be missing`;
    }
  }
  return "; no acknowledged write is missing";
}

const NEWEST = "no node was primary, and this one has the newest writes";

/** Describes how long the primary has been silent, for the log and the failover history. */
export function silence(turn: Turn, { primary, heardAt }: Follow): string {
  return `${primary} has been silent for ${inSeconds(turn, turn.s.now - heardAt)}`;
}

function recordOf(turn: Turn, epoch: Term, inSync: readonly NodeId[]): LeaseRecord {
  return { epoch, holder: turn.options.id, inSync: [turn.options.id, ...inSync], held: true };
}

/**
 * HA-6, HA-23: gives up the primary role. No further write is acknowledged, and pending writes have
 * an unknown outcome.
 */
export function stepDown(turn: Turn, reason: string): void {
  const { s, options } = turn;
  if (s.lead === null) return;
  const { ticket, switchover, since } = leadershipOf(turn);
  if (s.now - since < options.ticks.dampingTicks) {
    s.setbacks = Math.min(s.setbacks + 1, SETBACKS_MAX);
  }
  s.lead = null;
  s.fenced = true;
  s.quietSince = s.now;
  endWaiting(turn, reason);
  const left = [ticket, switchover?.ticket ?? null].filter((one) => one !== null);
  refuse(turn, left, "NO_LEADER", reason);
  note(turn, "became_standby", reason);
}

/** HA-39: no other node is about to be promoted, so the next tick starts a promotion attempt. */
export function claimWithoutDelay({ s }: Turn): void {
  s.quietSince = Number.NEGATIVE_INFINITY;
  s.claimAfter = s.now;
}

/** HA-39: the epoch is obsolete, but no other node can take over. Damping does not count this. */
export function stepDownToReclaim(turn: Turn, reason: string): void {
  const { setbacks } = turn.s;
  stepDown(turn, reason);
  turn.s.setbacks = setbacks;
  claimWithoutDelay(turn);
}

/** Ends a failed promotion attempt and backs off before the next one. */
export function endClaim(turn: Turn, reason: string, hint?: string): void {
  const { s, options } = turn;
  if (s.claim === null) return;
  const { ticket, stage } = s.claim;
  if (ticket !== null) refuse(turn, [ticket], "CONFLICT", reason, hint);
  s.claim = null;
  // HA-33: a manual promotion that failed before fencing does not delay automatic failover.
  if (ticket !== null && stage === "asking") {
    note(turn, "claim_failed", reason);
    return;
  }
  s.failedClaims = Math.min(s.failedClaims + 1, 4);
  const rank = [...options.peers, options.id].sort().indexOf(options.id);
  const { heartbeatTicks } = options.ticks;
  s.claimAfter = s.now + Math.ceil((s.failedClaims * heartbeatTicks) / 2) + rank;
  note(turn, "claim_failed", reason);
}

/** HA-1, HA-3: follows the primary of a newer epoch, or of the current epoch if none was known. */
export function followPrimary(turn: Turn, primary: NodeId, epoch: Term): void {
  const { s } = turn;
  stepDown(turn, `${primary} is primary in epoch ${epoch}`);
  endClaim(turn, `${primary} is primary in epoch ${epoch}`);
  setEpoch(turn, epoch, primary);
  s.seen = Math.max(s.seen, epoch) as Term;
  s.basis = null;
  s.fenced = false;
  s.failedClaims = 0;
  s.claimAfter = s.now;
  s.aligned = false;
  s.early = [];
  // A snapshot install must finish first. A salvage in progress is redone against the new primary.
  if (s.rejoin?.kind !== "installing") s.rejoin = null;
  s.follow = {
    primary,
    epoch,
    heardAt: s.now,
    told: false,
    joinedAt: 0 as LogIndex,
    commit: 0 as LogIndex,
    last: 0 as LogIndex,
    gone: false,
    yielded: false,
  };
  applyMore(turn);
}

/** Releases the lease, so that the next primary need not wait for it to expire. */
export function releaseLease(turn: Turn, epoch: Term): void {
  if (turn.options.arbiter === "lease") askArbiter(turn, { op: "release", epoch });
}
