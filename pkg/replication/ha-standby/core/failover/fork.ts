import type { EntryKind } from "../../../ports/index.js";
import type { PromotionAttempt } from "../state.js";
import type { Turn } from "../turn.js";

interface OwnEntry {
  readonly kind: EntryKind;
  readonly payload: Uint8Array;
}

/** Replica verification, also that of earlier releases, ignores a marker that it does not know. */
const FORK_MARKER = new TextEncoder().encode('{"id":"fork","ask":"skip"}');
/** The skipped range grows with the standby's known lag, up to this multiple of `skippedEntries`. */
const SKIPPED_FACTOR_MAX = 5;

/**
 * HA-40: the first entries of an epoch. A version is the index of the entry that wrote it, so a
 * primary that may lack committed entries skips their indexes: a lost version then matches no
 * later write.
 */
export function openingEntries(turn: Turn, attempt: PromotionAttempt): readonly OwnEntry[] {
  const { s, options } = turn;
  const noop: OwnEntry = { kind: "noop", payload: new Uint8Array() };
  if (!mayFork(turn, attempt)) return [noop];
  const { skippedEntries } = options.limits;
  const knownLag = Math.max(0, (s.follow?.last ?? 0) - s.log.last);
  const count = Math.min(knownLag + skippedEntries, SKIPPED_FACTOR_MAX * skippedEntries);
  return [{ kind: "marker", payload: FORK_MARKER }, ...new Array<OwnEntry>(count).fill(noop)];
}

/** Whether another node may have committed entries that this log lacks. */
function mayFork({ s, options }: Turn, { promotionReason, fenced }: PromotionAttempt): boolean {
  if (promotionReason === "founding" || s.follow?.yielded === true || s.log.last === 0)
    return false;
  // With reason `all`, the former primary may have responded from a wiped disk.
  if (promotionReason === "order" || promotionReason === "all") return true;
  const maySplit = options.arbiter === "peer" && options.policy === "availability";
  if (maySplit && options.peers.some((id) => !fenced.has(id))) return true;
  return promotionReason === "follow" && options.syncMode === "async";
}
