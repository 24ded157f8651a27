import type { Position } from "../../base/index.js";
import type { Evictable, ObjectCatalogue, ObjectOperation } from "./catalogue.js";
import { OBJECT_LIMITS } from "./limits.js";
import type { ObjectLeases } from "./object-leases.js";

/** Maximum number of objects scanned to plan one eviction pass. */
const SCANNED_MAX = 100_000;
const PAGE = 1_000;

export interface EvictionRequest {
  /**
   * Bytes to free. With 0, only objects that have no copy left on a mounted storage segment are
   * evicted.
   */
  readonly bytes: number;
  /**
   * The log position that must be applied before the object metadata is read; obtain it from
   * `Replicator.read`.
   */
  readonly atLeast: Position;
}

export interface EvictionPlan {
  readonly operation: Extract<ObjectOperation, { readonly op: "evict" }>;
  /** Bytes that the plan frees if no concurrent write intervenes. */
  readonly bytes: number;
}

/**
 * Selects the objects to evict: first those with no copy on a mounted segment, then the oldest, and
 * last those that a client has pinned. Objects that a reader has leased are never selected. Leases
 * and their clock are local to this node, so the resulting command lists the objects explicitly and
 * every node evicts the same ones.
 * @returns undefined if there is nothing to evict
 */
export async function planEviction(
  catalogue: ObjectCatalogue,
  leases: ObjectLeases,
  request: EvictionRequest,
): Promise<EvictionPlan | undefined> {
  const { hidden, free, pinned } = await candidates(catalogue, leases, request);
  const chosen = hidden.slice(0, OBJECT_LIMITS.evictedMax);
  let bytes = 0;
  for (const object of [...free, ...pinned]) {
    if (bytes >= request.bytes || chosen.length === OBJECT_LIMITS.evictedMax) break;
    chosen.push(object);
    bytes += object.bytes;
  }
  if (chosen.length === 0) return undefined;
  const objects = chosen.map(({ key, version }) => ({ key, version }));
  return { operation: { op: "evict", objects }, bytes };
}

async function candidates(
  catalogue: ObjectCatalogue,
  leases: ObjectLeases,
  { bytes, atLeast }: EvictionRequest,
) {
  const [hidden, free, pinned]: [Evictable[], Evictable[], Evictable[]] = [[], [], []];
  let freeBytes = 0;
  let cursor: string | undefined;
  for (let seen = 0; seen < SCANNED_MAX; seen += PAGE) {
    const page = await catalogue.evictable({ limit: PAGE, cursor }, atLeast);
    for (const object of page.items) {
      if (object.bytes === 0) hidden.push(object);
      else if (leases.isLeased(object.key)) continue;
      else if (leases.isPinned(object.key)) pinned.push(object);
      else {
        free.push(object);
        freeBytes += object.bytes;
      }
    }
    cursor = page.cursor;
    if (cursor === undefined || (bytes > 0 && freeBytes >= bytes)) break;
  }
  return { hidden, free, pinned };
}
