import { hash } from "node:crypto";
import type { QueryContext, WriteSet } from "../../cypher/index.js";
import { edgeKey, nodeKey } from "../../storage/graph/command-keys.js";
import type { QuerySource } from "../../storage/index.js";
import { ID_END, ID_FIRST, RANGE_IDS } from "./id-blocks.js";
import type { WriteMode } from "./protocol.js";

/**
 * The ids of one statement are consecutive, so that related rows are stored together. A statement
 * that exhausts its range continues at a random id.
 */
export function freshIds(
  writeSet: Pick<WriteSet, "isTaken">,
  random: () => number,
  firstId: number | undefined,
): QueryContext["newId"] {
  let next = firstId ?? 0;
  let end = firstId === undefined ? 0 : firstId + RANGE_IDS;
  return (kind) => {
    for (;;) {
      if (next === end) {
        next = ID_FIRST + Math.floor(random() * (ID_END - RANGE_IDS - ID_FIRST));
        end = next + RANGE_IDS;
      }
      const id = String(next);
      next += 1;
      if (!writeSet.isTaken(kind, id)) return id;
    }
  };
}

/**
 * Ids derived from a MERGE's pattern, for writers that share no lock manager.
 * @param skipped - receives the keys of the ids that were tried
 * @returns undefined if locks exclude all other writers
 */
export function derivedIds(
  { hasClusterLocks, isMultiRegion }: WriteMode,
  source: () => QuerySource,
  skipped: Set<string>,
): QueryContext["mergedId"] {
  if (hasClusterLocks && !isMultiRegion) return undefined;
  return (kind, description, salt) => {
    const id = derive(description, salt);
    skipped.add((kind === "node" ? nodeKey : edgeKey)(id));
    // Below level 4, members of earlier versions must arrive at the same id.
    return hasClusterLocks && source().hasRegionHistory?.(kind, id) ? undefined : id;
  };
}

/** A cluster without locks relies on equal ids, so it derives them as its oldest members do. */
export function mergeIdentityOf({
  isMultiRegion,
  recordsIntents,
}: WriteMode): QueryContext["mergeIdentity"] {
  if (recordsIntents) return "canonical";
  return isMultiRegion ? "pattern" : "entity";
}

function derive(description: string, salt: number): string {
  const digest = hash("sha256", `${salt}\0${description}`, "hex");
  return String(ID_FIRST + (Number.parseInt(digest.slice(0, 13), 16) % (ID_END - ID_FIRST)));
}
