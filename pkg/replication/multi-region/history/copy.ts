import type { RegionId } from "../../../base/index.js";
import { type EntityText, KEY_RANGES, type KeyRange } from "../../ports/index.js";
import type { RegionAccess } from "../region-access.js";

/**
 * Makes the entities and closed conflicts equal to the pinned ones of the source. Only the entities
 * that differ go through the log.
 * @returns their number
 */
export async function copyContent(
  access: RegionAccess,
  source: RegionId,
  pin: string,
): Promise<number> {
  let written = 0;
  for (const { after: start, upTo } of KEY_RANGES) {
    for (let after = start; after !== upTo; ) {
      const page = await access.remote(source, { kind: "texts", range: { after, upTo }, pin });
      written += await overwrite(access, { after, upTo: page.upTo }, page.entities);
      after = page.upTo;
    }
  }
  for (let offset = 0; ; ) {
    const closed = await access.remote(source, { kind: "closed", offset, pin });
    if (closed.length === 0) return written;
    await access.write({ op: "copy", entities: [], closed });
    offset += closed.length;
  }
}

async function overwrite(
  access: RegionAccess,
  { after: start, upTo }: KeyRange,
  source: readonly EntityText[],
): Promise<number> {
  const wanted = new Map(source.filter(([, text]) => text !== null));
  const write = async (entities: readonly EntityText[]): Promise<number> => {
    if (entities.length > 0) await access.write({ op: "copy", entities, closed: [] });
    return entities.length;
  };
  let removed = 0;
  for (let after = start; after !== upTo; ) {
    const page = await access.local({ kind: "texts", range: { after, upTo }, pin: null });
    const surplus = page.entities.filter(([key]) => !wanted.has(key));
    removed += await write(surplus.map(([key]) => [key, null]));
    for (const [key, text] of page.entities) if (wanted.get(key) === text) wanted.delete(key);
    after = page.upTo;
  }
  return removed + (await write([...wanted]));
}
