import type { Position } from "../../base/index.ts";
import type { Evictable, ObjectCatalogue } from "./catalogue.ts";
import type { Holds } from "./holds.ts";
import { OBJECT_LIMITS } from "./limits.ts";

/** Maximum number of objects that one pass scans, beyond those that were read or pinned. */
const SCANNED_MAX = 100_000;
const PAGE = 1_000;

/** Scans the objects in the order of their puts, until those that were never read hold `bytes`. */
export async function findCandidates(
  catalogue: ObjectCatalogue,
  holds: Holds,
  bytes: number,
  atLeast: Position,
): Promise<readonly Evictable[]> {
  const found: Evictable[] = [];
  let unreadBytes = 0;
  let cursor: string | undefined;
  do {
    const page = await catalogue.evictable({ limit: PAGE, cursor }, atLeast);
    found.push(...page.items);
    for (const object of page.items)
      if (holds.get(object.key) === undefined) unreadBytes += object.bytes;
    cursor = page.cursor;
  } while (
    cursor !== undefined &&
    found.length < SCANNED_MAX + holds.size &&
    (bytes === 0 || unreadBytes < bytes)
  );
  return found;
}

/**
 * OC-12: selects first the objects with no copy on a mounted segment, then the least recently
 * written or read ones, and last those that a client has pinned.
 */
export function chooseVictims(
  candidates: readonly Evictable[],
  holds: Holds,
  bytes: number,
): readonly Evictable[] {
  const chosen = candidates.filter((one) => one.bytes === 0).slice(0, OBJECT_LIMITS.evictedMax);
  const ranked = candidates
    .filter((one) => one.bytes > 0)
    .map((object) => {
      const { readIndex = 0, readNumber = 0 } = holds.get(object.key) ?? {};
      const pinned = Number(holds.isPinned(object.key));
      return { object, pinned, usedIndex: Math.max(object.version, readIndex), readNumber };
    })
    .sort(
      (a, b) => a.pinned - b.pinned || a.usedIndex - b.usedIndex || a.readNumber - b.readNumber,
    );
  let freed = 0;
  for (const { object } of ranked) {
    if (freed >= bytes || chosen.length === OBJECT_LIMITS.evictedMax) break;
    chosen.push(object);
    freed += object.bytes;
  }
  return chosen;
}
