import { messageOf } from "../../base/message-of.ts";
import { isCorruption } from "./corruption.ts";
import { type ContentSource, ContentTotals, type Pause } from "./inspect-content.ts";

/** Maximum number of corrupt record keys that a check reports. */
export const CORRUPT_KEYS_MAX = 100;

export interface Findings {
  things: number;
  readonly damaged: string[];
  damagedCount: number;
  lookUps: number;
  readonly other: string[];
}

/**
 * How a check compares indexes with their records. `lookup` searches for each entry. `checksum`
 * scans each index once, which is much faster. It cannot count the wrong entries, and relies on the
 * inner pages of the tables being intact.
 */
export type IndexCheck = "lookup" | "checksum";

export function noFindings(): Findings {
  return { things: 0, damaged: [], damagedCount: 0, lookUps: 0, other: [] };
}

/**
 * Verifies every record against its stored hash and its index entries, and adds any corruption to
 * `found`.
 * @returns the digest shards, recomputed from the data
 */
export async function checkRecords<R>(
  source: ContentSource<R>,
  found: Findings,
  pause: Pause,
): Promise<readonly number[]> {
  const totals = new ContentTotals();
  const { keyOf, hashOf, storedHashOf } = source.shape;
  try {
    for (const slice of source.records()) {
      for (const record of slice) {
        const [key, hash] = [keyOf(record), hashOf(record)];
        totals.add(key, hash);
        found.things += 1;
        if (hash !== storedHashOf(record)) {
          found.damagedCount += 1;
          if (found.damaged.length < CORRUPT_KEYS_MAX) found.damaged.push(key);
        } else if (source.isFindable?.(record) === false) found.lookUps += 1;
      }
      await pause();
    }
    const isValid = found.damagedCount === 0 && found.lookUps === 0;
    for (const orphans of (isValid && source.orphanedEntries?.()) || []) {
      found.lookUps += orphans;
      await pause();
    }
  } catch (error) {
    recordCorruption(error, found);
  }
  return totals.result().sums;
}

/** Records a corruption error as a finding. Rethrows any other error. */
export function recordCorruption(error: unknown, found: Findings): void {
  if (!isCorruption(error)) throw error;
  const message = messageOf(error);
  if (!found.other.includes(message)) found.other.push(message);
}
