import type { LogIndex } from "../../../base/index.js";
import { applyUpTo, releaseReads, retryApply, takeApplied } from "../../core/applying.js";
import type { Durability } from "../../core/state.js";
import { refuse } from "../../core/turn.js";
import type { HaInput } from "./effects.js";
import { hasAuthority, peersOf, setsInForce } from "./failover/authority.js";
import type { Owed, Peer } from "./state.js";
import type { Turn } from "./turn.js";

type Of<Kind extends HaInput["kind"]> = Extract<HaInput, { kind: Kind }>;

const standing = ({ received, progress }: Peer) => ({ received, durable: progress.match });

/**
 * HA-7, HA-8: advances the commit index as far as the sync mode allows. Requires write authority.
 */
export function advanceCommit(turn: Turn): void {
  const { s, rules, options } = turn;
  if (s.lead === null || s.durable <= s.hard.commit || !hasAuthority(turn)) return;
  let reached: number = s.durable;
  if (options.syncMode !== "async") {
    const sets = setsInForce(turn).map((set) => peersOf(turn, set).map(standing));
    const reach = { durable: s.durable, sets };
    reached = options.syncMode === "sync" ? rules.syncReach(reach) : rules.semiSyncReach(reach);
  }
  setCommit(turn, reached as LogIndex);
}

export function setCommit(turn: Turn, index: LogIndex): void {
  if (index <= turn.s.hard.commit) return;
  turn.s.hard = { ...turn.s.hard, commit: index };
  applyMore(turn);
}

/** HA-14: applies entries that are committed and durable, except during a snapshot install. */
export function applyMore(turn: Turn): void {
  if (mayApply(turn)) applyUpTo(turn, appliable(turn));
}

export function onApplyRetry(turn: Turn): void {
  if (mayApply(turn)) retryApply(turn, appliable(turn));
}

const mayApply = ({ s }: Turn) => s.rejoin?.kind !== "installing" && !s.lost;
const appliable = ({ s }: Turn) => Math.min(s.hard.commit, s.durable) as LogIndex;

/** The highest received index and the highest durable index among all standbys. */
function reachOf(turn: Turn): { readonly received: number; readonly durable: number } {
  let [received, durable] = [0, 0];
  for (const peer of turn.s.lead?.peers.values() ?? []) {
    received = Math.max(received, peer.received);
    durable = Math.max(durable, peer.progress.match);
  }
  return { received, durable };
}

type Reach = ReturnType<typeof reachOf>;

/** The durability level that the entry at `index` has reached. */
function durabilityOf({ received, durable }: Reach, index: LogIndex): Durability {
  if (durable >= index) return "persisted";
  return received >= index ? "received" : "local";
}

const RANK: Record<Durability, number> = {
  local: 0,
  received: 1,
  persisted: 2,
  quorum: 2,
  region: 2,
};

function isReached(reach: Reach, index: LogIndex, want: Durability | null): boolean {
  return want === null || RANK[durabilityOf(reach, index)] >= RANK[want];
}

/**
 * HA-6: a write is acknowledged once, after it is applied, and only with write authority. If
 * authority or the requested durability is missing, the driver holds the result and the
 * acknowledgement is deferred.
 */
export function onApplied(turn: Turn, input: Of<"applied">): void {
  const { s, rules } = turn;
  const may = s.waiting.length > 0 && rules.mayAnswer(hasAuthority(turn));
  const reach = reachOf(turn);
  const owed: Owed[] = [];
  takeApplied(turn, input.upTo.index, ({ first, term, tickets, wants }, offset) => {
    const index = (first + offset) as LogIndex;
    const ticket = tickets[offset] as number;
    const want = wants?.[offset] ?? null;
    if (may && isReached(reach, index, want)) {
      const durability = durabilityOf(reach, index);
      turn.effects.push({ kind: "answer", ticket, index, term, durability });
    } else {
      owed.push({ ticket, index, want });
      turn.effects.push({ kind: "hold", ticket, index, term });
    }
  });
  if (owed.length > 0) s.owed = [...s.owed, ...owed];
  answerReads(turn);
  applyMore(turn);
}

/** Acknowledges the deferred writes that have reached their requested durability. */
export function payOwed(turn: Turn): void {
  const { s, rules } = turn;
  if (s.owed.length === 0 || s.lead === null || !rules.mayAnswer(hasAuthority(turn))) return;
  const reach = reachOf(turn);
  const left = s.owed.filter(({ ticket, index, want }) => {
    if (!isReached(reach, index, want)) return true;
    turn.effects.push({ kind: "settle", ticket, durability: durabilityOf(reach, index) });
    return false;
  });
  if (left.length < s.owed.length) s.owed = left;
}

/**
 * HA-6: fails all pending requests on step-down. Logged writes may still commit, so they get
 * `COMMIT_UNKNOWN`.
 */
export function endWaiting(turn: Turn, reason: string): void {
  const { s } = turn;
  for (const { tickets } of s.waiting) refuse(turn, tickets, "COMMIT_UNKNOWN", reason);
  refuse(
    turn,
    s.owed.map(({ ticket }) => ticket),
    "COMMIT_UNKNOWN",
    reason,
  );
  refuse(
    turn,
    s.readyReads.map(({ ticket }) => ticket),
    "NOT_LEADER",
    reason,
  );
  s.waiting = [];
  s.owed = [];
  s.readyReads = [];
}

/** Releases the pending reads whose read index has been applied. */
export function answerReads(turn: Turn): void {
  const { s, rules } = turn;
  if (s.readyReads.length === 0 || !rules.mayAnswer(hasAuthority(turn))) return;
  releaseReads(turn, (applied, index) => applied >= index);
}
