import type { MergePage } from "../../../replication/ports/index.ts";
import type { DigestSums } from "../../integrity/digest-sums.ts";
import { entityDigestKey, entityRecord, type RegionStore } from "./region-store.ts";

/**
 * The pages of a merge are rows of the entity table, so that snapshots, the digest and repair cover
 * them. Their keys sort after `KEY_RANGES`, which hides them from other regions.
 */
const PREFIX = "~page:";
const UNINDEXED = { marks: 0, addedEndpoints: [], removedEndpoints: [] } as const;

/** Without a page, the row is deleted. */
export type PageWrite = readonly [number: number, page?: MergePage];

export function isPageKey(key: string): boolean {
  return key.startsWith(PREFIX);
}

export function pageText(store: RegionStore, number: number): string | undefined {
  return store.entity(PREFIX + number)?.text;
}

export function writePages(
  store: RegionStore,
  writes: readonly PageWrite[],
  version: number,
  digest: DigestSums,
): void {
  for (const [number, page] of writes) {
    const key = PREFIX + number;
    const before = store.entity(key);
    const after = page && entityRecord(key, JSON.stringify(page), version);
    if (before === undefined && after === undefined) continue;
    digest.change(entityDigestKey(key), before?.hash ?? 0, after?.hash ?? 0);
    store.changeEntity(before, after, UNINDEXED);
  }
}
