import type { LogIndex } from "../../../base/index.ts";
import { applyUpTo, markApplied, releaseReads, retryApply } from "../../core/applying.ts";
import type { Acknowledgeable, Durability } from "../../core/state.ts";
import { refuse } from "../../core/turn.ts";
import type { HaInput } from "./effects.ts";
import { hasAuthority, mayServeReads, peersOf, setsInForce } from "./failover/authority.ts";
import type { DeferredAck, StandbyProgress } from "./state.ts";
import type { Turn } from "./turn.ts";

type Of<Kind extends HaInput["kind"]> = Extract<HaInput, { kind: Kind }>;

const positionsOf = ({ received, progress }: StandbyProgress) => ({
  received,
  durable: progress.match,
});

/**
 * HA-7, HA-8: advances the commit index as far as the sync mode (`async`, `semi_sync` or `sync`)
 * allows. Does nothing unless this primary may currently acknowledge writes.
 */
export function advanceCommit(turn: Turn): void {
  const { s, rules, options } = turn;
  if (s.lead === null || s.durable <= s.hard.commit || !hasAuthority(turn)) return;
  let reached: number = s.durable;
  if (options.syncMode !== "async") {
    const sets = setsInForce(turn).map((set) => peersOf(turn, set).map(positionsOf));
    const positions = { durable: s.durable, sets };
    reached =
      options.syncMode === "sync"
        ? rules.syncCommitIndex(positions)
        : rules.semiSyncCommitIndex(positions);
  }
  setCommit(turn, reached as LogIndex);
}

export function setCommit(turn: Turn, index: LogIndex): void {
  if (index <= turn.s.hard.commit) return;
  turn.s.hard = { ...turn.s.hard, commit: index };
  applyCommitted(turn);
}

/**
 * HA-14: applies entries that are committed and durable. Does nothing during a snapshot install.
 */
export function applyCommitted(turn: Turn): void {
  if (mayApply(turn)) applyUpTo(turn, appliable(turn));
}

export function onApplyRetry(turn: Turn): void {
  if (mayApply(turn)) retryApply(turn, appliable(turn));
}

const mayApply = ({ s }: Turn) => s.rejoin?.kind !== "installing" && !s.lost;
const appliable = ({ s }: Turn) => Math.min(s.hard.commit, s.durable) as LogIndex;

/** The highest received index and the highest durable index among all standbys. */
function highestPositions(turn: Turn): { readonly received: number; readonly durable: number } {
  let [received, durable] = [0, 0];
  for (const peer of turn.s.lead?.peers.values() ?? []) {
    received = Math.max(received, peer.received);
    durable = Math.max(durable, peer.progress.match);
  }
  return { received, durable };
}

type HighestPositions = ReturnType<typeof highestPositions>;

/** The durability level that the entry at `index` has reached. */
function durabilityOf({ received, durable }: HighestPositions, index: LogIndex): Durability {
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

function hasDurability(
  positions: HighestPositions,
  index: LogIndex,
  requested: Durability | null,
): boolean {
  return requested === null || RANK[durabilityOf(positions, index)] >= RANK[requested];
}

/**
 * HA-6: acknowledges applied writes, each exactly once. The acknowledgement is deferred, and the
 * write's result kept, if the primary must first reconfirm its role (for example after its lease
 * expired) or if the write is not yet as durable as its client requested.
 */
export function onApplied(turn: Turn, input: Of<"applied">): void {
  const { s, rules } = turn;
  const mayAcknowledge = s.waiting.length > 0 && rules.mayAcknowledge(hasAuthority(turn));
  const positions = highestPositions(turn);
  const deferred: DeferredAck[] = [];
  markApplied(turn, input.upTo.index, ({ first, term, tickets, wants }, offset) => {
    const index = (first + offset) as LogIndex;
    const ticket = tickets[offset] as number;
    const requested = wants?.[offset] ?? null;
    if (mayAcknowledge && hasDurability(positions, index, requested)) {
      const durability = durabilityOf(positions, index);
      turn.effects.push({ kind: "answer", ticket, index, term, durability });
    } else {
      deferred.push({ ticket, index, want: requested });
      turn.effects.push({ kind: "hold", ticket, index, term });
    }
  });
  if (deferred.length > 0) s.owed = [...s.owed, ...deferred];
  releaseReadyReads(turn);
  applyCommitted(turn);
}

/**
 * DR-16: decides before the apply which of the committed writes up to `upTo` are acknowledged after
 * it. The primary may be deposed meanwhile, so this is only for writes that a failover keeps.
 */
export function acknowledgedOnApply(turn: Turn, upTo: LogIndex): Acknowledgeable | undefined {
  const { s, options, rules } = turn;
  if (options.syncMode === "async" || !rules.mayAcknowledge(hasAuthority(turn))) return undefined;
  const positions = highestPositions(turn);
  const durability = durabilityOf(positions, upTo);
  if (durability === "local") return undefined;
  const isMet = (requested: Durability | null) => hasDurability(positions, upTo, requested);
  return { batches: s.waiting.filter(({ wants }) => wants?.every(isMet) ?? true), durability };
}

/** Sends the deferred acknowledgements of writes that have reached their requested durability. */
export function releaseDeferredAcks(turn: Turn): void {
  const { s, rules } = turn;
  if (s.owed.length === 0 || s.lead === null || !rules.mayAcknowledge(hasAuthority(turn))) return;
  const positions = highestPositions(turn);
  const left = s.owed.filter(({ ticket, index, want: requested }) => {
    if (!hasDurability(positions, index, requested)) return true;
    turn.effects.push({ kind: "settle", ticket, durability: durabilityOf(positions, index) });
    return false;
  });
  if (left.length < s.owed.length) s.owed = left;
}

/**
 * HA-6: fails all pending requests on step-down. Logged writes may still commit, so they get
 * `COMMIT_UNKNOWN`.
 */
export function failPendingRequests(turn: Turn, reason: string): void {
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
export function releaseReadyReads(turn: Turn): void {
  const { s, rules } = turn;
  if (s.readyReads.length === 0 || !rules.mayAcknowledge(mayServeReads(turn))) return;
  releaseReads(turn, (applied, index) => applied >= index);
}
