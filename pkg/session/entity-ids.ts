import { hash } from "node:crypto";
import type { QueryContext, WriteSet } from "../cypher/index.js";
import { edgeKey, type GraphSource, nodeKey } from "../storage/index.js";
import type { WriteMode } from "./protocol.js";

/** Decimal ids of 16 digits below 2^52: strings and numbers have the same order. */
const ID_FIRST = 10 ** 15;
const ID_END = 2 ** 52 - 1;

/** The ids of one statement are consecutive, so that related rows are stored together. */
export function freshIds(writeSet: WriteSet, random: () => number): QueryContext["newId"] {
  let next: number | undefined;
  return (kind) => {
    next ??= ID_FIRST + Math.floor(random() * (ID_END - ID_FIRST));
    for (;;) {
      next = next >= ID_END ? ID_FIRST : next + 1;
      if (!writeSet.isTaken(kind, String(next))) return String(next);
    }
  };
}

/**
 * Ids derived from a MERGE's pattern, for writers that share no lock manager.
 * @param skipped - receives the keys of the ids that were passed over
 * @returns undefined if locks exclude all other writers
 */
export function derivedIds(
  { hasClusterLocks, isMultiRegion }: WriteMode,
  source: () => GraphSource,
  skipped: Set<string>,
): QueryContext["mergedId"] {
  if (hasClusterLocks && !isMultiRegion) return undefined;
  return (kind, description, salt) => {
    if (salt > 0) skipped.add((kind === "node" ? nodeKey : edgeKey)(derive(description, salt - 1)));
    const id = derive(description, salt);
    // Below level 4, members of earlier versions must arrive at the same id.
    return hasClusterLocks && source().hasRegionHistory?.(kind, id) ? undefined : id;
  };
}

function derive(description: string, salt: number): string {
  const digest = hash("sha256", `${salt}\0${description}`, "hex");
  return String(ID_FIRST + (Number.parseInt(digest.slice(0, 13), 16) % (ID_END - ID_FIRST)));
}
