/**
 * MR-73: reads a pinned state with traffic in proportion to the difference. The source sends the
 * entities to which either region has written without the other's knowledge, and for each page a
 * digest of the rest. Version vectors do not show a collected tombstone, so a page whose digest
 * differs is fetched whole.
 */

import type { RegionId } from "../../../base/index.ts";
import { compareUtf8 } from "../../../base/utf8-order.ts";
import {
  type EntityText,
  KEY_RANGES,
  type KeyRange,
  type MergePage,
  type RegionResults,
  type VectorPairs,
} from "../../ports/index.ts";
import { REGION_STREAM_LIMITS } from "../limits.ts";
import type { DeltaQuery } from "../wire/history-wire.ts";
import { closedPages, differingRange, type StateReader } from "./copy.ts";

type HashedEntity = RegionResults["hashes"]["entities"][number];
/** A local entity without its text, so that many pages fit in memory. */
type OwnEntity = Omit<HashedEntity, "text">;

interface DeltaPage {
  readonly upTo: string;
  readonly entities: readonly EntityText[];
  /** The digest of the page's other entities. */
  readonly digest: number;
}

interface DeltaResult {
  readonly pages: readonly DeltaPage[];
}

export interface DeltaSource {
  readonly region: RegionId;
  readonly pin: string;
  /** The version vector of the pinned state. */
  readonly have: VectorPairs;
}

/** Responds to a query with the pages of a prefix of its range. */
export async function readDelta(
  access: Pick<StateReader, "local">,
  { range: { after: start, upTo }, pin, delta: { have, keys } }: DeltaQuery,
): Promise<DeltaResult> {
  const { deltaPagesMax, deltaEntitiesMax, messageCharsMax } = REGION_STREAM_LIMITS;
  const wanted = new Set(keys);
  const isSent = ({ key, isCovered }: HashedEntity): boolean => !isCovered || wanted.has(key);
  const pages: DeltaPage[] = [];
  let count = 0;
  let chars = 0;
  for (let after = start; after !== upTo && pages.length < deltaPagesMax;) {
    const page = await access.local({ kind: "hashes", range: { after, upTo }, pin, have });
    const sent = page.entities.filter(isSent);
    count += sent.length;
    for (const { text } of sent) chars += text.length;
    if (chars > messageCharsMax && pages.length > 0) break;
    const digest = digestOf(page.entities.filter((entity) => !isSent(entity)));
    pages.push({ upTo: page.upTo, entities: sent.map(({ key, text }) => [key, text]), digest });
    if (count >= deltaEntitiesMax) break;
    after = page.upTo;
  }
  return { pages };
}

/**
 * Yields the source's pinned state of each entity that may differ here, then its closed conflicts.
 * @param have - this region's version vector
 */
export async function* deltaPages(
  access: StateReader,
  source: DeltaSource,
  have: VectorPairs,
): AsyncGenerator<MergePage> {
  for (const { after: start, upTo } of KEY_RANGES) {
    for (let after = start; after !== upTo;) {
      const window = await readWindow(access, { after, upTo }, source.have);
      yield* compareWindow(access, source, have, window);
      after = window.upTo;
    }
  }
  yield* closedPages(access, source.region, source.pin);
}

/** The local entities of a key range that one query can cover. */
interface Window extends KeyRange {
  readonly entities: readonly OwnEntity[];
}

async function readWindow(
  access: StateReader,
  range: KeyRange,
  have: VectorPairs,
): Promise<Window> {
  const { deltaPagesMax, deltaEntitiesMax } = REGION_STREAM_LIMITS;
  const entities: OwnEntity[] = [];
  let { after } = range;
  let uncovered = 0;
  for (let pages = 0; pages < deltaPagesMax && after !== range.upTo; pages += 1) {
    const page = await access.local({
      kind: "hashes",
      range: { ...range, after },
      pin: null,
      have,
    });
    for (const { key, hash, isCovered } of page.entities) {
      entities.push({ key, hash, isCovered });
      if (!isCovered) uncovered += 1;
    }
    after = page.upTo;
    if (uncovered >= deltaEntitiesMax) break;
  }
  return { after: range.after, upTo: after, entities };
}

async function* compareWindow(
  access: StateReader,
  { region, pin }: DeltaSource,
  have: VectorPairs,
  { after: start, upTo, entities }: Window,
): AsyncGenerator<MergePage> {
  const rest = [...entities];
  for (let after = start; after !== upTo;) {
    const keys = rest.filter(({ isCovered }) => !isCovered).map(({ key }) => key);
    const query: DeltaQuery = { kind: "texts", range: { after, upTo }, pin, delta: { have, keys } };
    const { pages } = (await access.remote(region, query)) as unknown as DeltaResult;
    for (const page of pages) {
      const end = rest.findIndex(({ key }) => compareUtf8(key, page.upTo) > 0);
      const sent = new Map(page.entities);
      const own = rest.splice(0, end < 0 ? rest.length : end).filter(({ key }) => !sent.has(key));
      if (digestOf(own.filter(({ isCovered }) => isCovered)) === page.digest) {
        const absent = own.filter(({ isCovered }) => !isCovered);
        yield* absentPages(absent.map(({ key }) => key));
        if (sent.size > 0) yield { entities: page.entities, closed: [] };
      } else yield* differingRange(access, region, pin, { after, upTo: page.upTo });
      after = page.upTo;
    }
  }
}

function* absentPages(keys: readonly string[]): Generator<MergePage> {
  const size = REGION_STREAM_LIMITS.deltaEntitiesMax;
  for (let at = 0; at < keys.length; at += size)
    yield { entities: keys.slice(at, at + size).map((key) => [key, null]), closed: [] };
}

function digestOf(entities: readonly OwnEntity[]): number {
  return entities.reduce((sum, { hash }) => (sum + hash) % 2 ** 48, 0);
}
