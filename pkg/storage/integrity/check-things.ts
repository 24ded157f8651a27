import { isDamage } from "../damage.js";
import { type ContentSource, ContentTotals, type Pause } from "./inspect-content.js";

/** Maximum number of corrupt record keys that a check reports. */
export const DAMAGED_NAMED_MAX = 100;

/** The findings of an integrity check in progress; see `ContentCheck`. */
export interface Findings {
  things: number;
  readonly damaged: string[];
  damagedCount: number;
  lookUps: number;
  readonly other: string[];
}

export function noFindings(): Findings {
  return { things: 0, damaged: [], damagedCount: 0, lookUps: 0, other: [] };
}

/**
 * Verifies every record against its stored hash and its index entries.
 * @returns the recomputed digest shards
 */
export async function checkThings<Thing>(
  source: ContentSource<Thing>,
  found: Findings,
  pause: Pause,
): Promise<readonly number[]> {
  const totals = new ContentTotals();
  const { keyOf, hashOf, keptHashOf } = source.shape;
  try {
    for (const slice of source.things()) {
      for (const thing of slice) {
        const [key, hash] = [keyOf(thing), hashOf(thing)];
        totals.add(key, hash);
        found.things += 1;
        if (hash !== keptHashOf(thing)) {
          found.damagedCount += 1;
          if (found.damaged.length < DAMAGED_NAMED_MAX) found.damaged.push(key);
        } else if (source.isFindable?.(thing) === false) found.lookUps += 1;
      }
      await pause();
    }
    const isWhole = found.damagedCount === 0 && found.lookUps === 0;
    for (const stray of (isWhole && source.strayEntries?.()) || []) {
      found.lookUps += stray;
      await pause();
    }
  } catch (error) {
    noteDamage(error, found);
  }
  return totals.result().sums;
}

/** Records a corruption error as a finding. Rethrows any other error. */
export function noteDamage(error: unknown, found: Findings): void {
  if (!isDamage(error)) throw error;
  const message = error instanceof Error ? error.message : String(error);
  if (!found.other.includes(message)) found.other.push(message);
}
