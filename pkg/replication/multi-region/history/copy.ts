import type { RegionId } from "../../../base/index.ts";
import { type EntityText, KEY_RANGES, type KeyRange, type MergePage } from "../../ports/index.ts";
import type { RegionAccess } from "../region-access.ts";

export type StateReader = Pick<RegionAccess, "local" | "remote">;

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
  for await (const page of differingPages(access, source, pin)) {
    await access.write({ op: "copy", ...page });
    written += page.entities.length;
  }
  return written;
}

/** Yields the source's pinned state of each entity that differs here, then its closed conflicts. */
async function* differingPages(
  access: StateReader,
  source: RegionId,
  pin: string,
): AsyncGenerator<MergePage> {
  for (const range of KEY_RANGES) yield* differingRange(access, source, pin, range);
  yield* closedPages(access, source, pin);
}

/** Fetches every pinned entity of the range, and yields those that differ here. */
export async function* differingRange(
  access: StateReader,
  source: RegionId,
  pin: string,
  { after: start, upTo }: KeyRange,
): AsyncGenerator<MergePage> {
  for (let after = start; after !== upTo;) {
    const page = await access.remote(source, { kind: "texts", range: { after, upTo }, pin });
    yield* differences(access, { after, upTo: page.upTo }, page.entities);
    after = page.upTo;
  }
}

/** Yields the pinned closed conflicts, and releases the pin. */
export async function* closedPages(
  access: StateReader,
  source: RegionId,
  pin: string,
): AsyncGenerator<MergePage> {
  for (let offset = 0; ;) {
    const closed = await access.remote(source, { kind: "closed", offset, pin });
    if (closed.length === 0) return;
    yield { entities: [], closed };
    offset += closed.length;
  }
}

async function* differences(
  access: StateReader,
  { after: start, upTo }: KeyRange,
  source: readonly EntityText[],
): AsyncGenerator<MergePage> {
  const wanted = new Map(source.filter(([, text]) => text !== null));
  for (let after = start; after !== upTo;) {
    const page = await access.local({ kind: "texts", range: { after, upTo }, pin: null });
    const surplus = page.entities.filter(([key]) => !wanted.has(key));
    if (surplus.length > 0) yield { entities: surplus.map(([key]) => [key, null]), closed: [] };
    for (const [key, text] of page.entities) if (wanted.get(key) === text) wanted.delete(key);
    after = page.upTo;
  }
  if (wanted.size > 0) yield { entities: [...wanted], closed: [] };
}
