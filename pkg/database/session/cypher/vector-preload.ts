/** Loads the vectors of all vector indexes into the read cache after a start. */

import type { Timers } from "../../../runtime/index.ts";
import type { Key } from "../../../storage/keyed-graph.ts";
import {
  type GraphSnapshot,
  GraphSnapshots,
} from "../../../storage/sqlite/graph/graph-snapshots.ts";
import { toVector, type Vector, VectorQuery } from "../../../storage/values/index.ts";

/** A thread evicts only its own pages, so unused preloaded vectors must leave room for others. */
const CACHE_SHARE = 3 / 4;
/** Statements run between two pages. */
const PAUSE_MS = 1;
const BUSY_PAUSE_MS = 20;

export function vectorIndexes(path: string): readonly string[] {
  const snapshots = new GraphSnapshots(path);
  try {
    const definitions = snapshots.open().source.definitions();
    return definitions.filter(({ indexType }) => indexType === "vector").map(({ name }) => name);
  } finally {
    snapshots.release();
  }
}

/**
 * Loads a page at a time, until the cache has no room or the connections are released.
 * @param isBusy - whether a statement is running, which has priority
 */
export function preloadVectors(
  indexes: readonly string[],
  snapshots: GraphSnapshots,
  timers: Timers,
  isBusy: () => boolean,
): void {
  const { generation } = snapshots;
  const pages = loadPages(indexes, snapshots);
  const step = (): void => {
    if (snapshots.generation !== generation) return;
    if (isBusy()) timers.after(BUSY_PAUSE_MS, step);
    else if (!pages.next().done) timers.after(PAUSE_MS, step);
  };
  timers.after(PAUSE_MS, step);
}

function* loadPages(indexes: readonly string[], snapshots: GraphSnapshots): Generator<void> {
  for (const index of indexes) {
    let from: Key | undefined = 0;
    while (from !== undefined && snapshots.isCacheBelow(CACHE_SHARE)) {
      from = loadPage(snapshots, index, from);
      yield;
    }
  }
}

/**
 * Each page has its own snapshot, so that the preload does not delay checkpoints.
 * @returns where the next page begins
 */
function loadPage(snapshots: GraphSnapshots, name: string, from: Key): Key | undefined {
  let snapshot: GraphSnapshot | undefined;
  try {
    snapshot = snapshots.open();
    const { keyed } = snapshot.source;
    const index = keyed.vectorIndex(name);
    if (index === undefined) return undefined;
    // A scan caches vectors of every length, and scores only those as long as its query.
    const query = new VectorQuery(toVector([1]) as Vector, index.similarity);
    return keyed.vectors(index.entity, index.property).scan(index.label, from, query).next;
  } catch {
    // A search reads the page again, and reports corruption or a lack of memory to its client.
    return undefined;
  } finally {
    snapshot?.close();
  }
}
