import type { EntitySummary, RegionResults } from "./region-queries.ts";

export function sumOfHashes(hashes: readonly number[]): number {
  return hashes.reduce((sum, hash) => (sum + hash) % 2 ** 48, 0);
}

/** The digest of a page, with its summaries unless all are intact and the digest is `unless`. */
export function summaryPage(
  items: readonly EntitySummary[],
  unless: number | null,
): Pick<RegionResults["summaries"], "digest" | "entities"> {
  const areIntact = items.every(({ isIntact }) => isIntact);
  const digest = areIntact ? sumOfHashes(items.map(({ hash }) => hash)) : null;
  const entities =
    digest !== null && digest === unless
      ? null
      : items.map(({ key, hash, dots, isIntact }) => ({ key, hash, dots, isIntact }));
  return { digest, entities };
}
