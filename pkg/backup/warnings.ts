import { type Catalog, firstGapOf } from "./catalog.ts";
import { historyWithFormerKey } from "./encryption.ts";
import type { Repository } from "./repository.ts";

/** Reports earlier positions of the current history that cannot be restored. */
export function gapWarnings({ histories: [current] }: Catalog): string[] {
  const gap = current && firstGapOf(current);
  if (gap === undefined) return [];
  return [
    `the entries ${gap.join(" to ")} are missing, so positions from there to the next snapshot cannot be restored`,
  ];
}

/** Reports a changed key, as long as a history needs the former one. */
export async function keyWarnings(catalog: Catalog, repository: Repository): Promise<string[]> {
  const former = repository.isEncrypted && (await historyWithFormerKey(catalog, repository));
  if (!former) return [];
  return [`the encryption key has changed; keep the former one to restore timeline ${former.id}`];
}
