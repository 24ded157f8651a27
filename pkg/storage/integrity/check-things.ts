import { isDamage } from "../damage.js";
import { type ContentSource, ContentTotals, type Pause } from "./inspect-content.js";

/** Keys of damaged things that a check names. */
export const DAMAGED_NAMED_MAX = 100;

/** What a check has found so far; see `ContentCheck`. */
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

/** Things as they are against the hashes they were written with. @returns the sums of what is there */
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

/** Damage of the file ends what was read, and is a finding; anything else goes on its way. */
export function noteDamage(error: unknown, found: Findings): void {
  if (!isDamage(error)) throw error;
  const message = error instanceof Error ? error.message : String(error);
  if (!found.other.includes(message)) found.other.push(message);
}
