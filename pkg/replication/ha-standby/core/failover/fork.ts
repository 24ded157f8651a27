import type { EntryKind } from "../../../ports/index.ts";
import type { PromotionAttempt } from "../state.ts";
import type { Turn } from "../turn.ts";

interface OwnEntry {
  readonly kind: EntryKind;
  readonly payload: Uint8Array;
}

/**
 * Payload of the log entry that a new primary writes before it skips log indexes by filling them
 * with no-ops. The entry has the kind `marker`, which normally makes the replicas compare their
 * data. With this payload no comparison runs, even on nodes of earlier releases.
 */
const FORK_MARKER = new TextEncoder().encode('{"id":"fork","ask":"skip"}');
/**
 * Upper limit on the log indexes that a new primary skips, as a multiple of the `skippedEntries`
 * setting. Below the limit, it skips `skippedEntries` plus its known lag behind the old primary.
 */
const SKIPPED_FACTOR_MAX = 5;

/**
 * HA-40: returns the entries that a new primary appends first. A record's version is the log index
 * of the write that produced it. If committed entries may have been lost, the primary fills their
 * indexes with no-ops, so that a version that a client read from a lost write cannot match a later
 * write.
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
  // Committed entries may be lost even if all nodes responded and this one has the newest log
  // (reason `all`), because the former primary's disk may have been wiped.
  if (promotionReason === "order" || promotionReason === "all") return true;
  const maySplit = options.arbiter === "peer" && options.policy === "availability";
  if (maySplit && options.peers.some((id) => !fenced.has(id))) return true;
  return promotionReason === "follow" && options.syncMode === "async";
}
