import { compareUtf8, type RegionId } from "../../../base/index.ts";
import { type EntitySummary, KEY_RANGES, type KeyRange } from "../../ports/index.ts";
import { REGION_STREAM_LIMITS } from "../limits.ts";
import type { RegionAccess } from "../region-access.ts";
import { compareCopies } from "./compare.ts";

export interface ScanResult {
  /** The keys whose copies seemed to differ. */
  readonly suspects: readonly string[];
  readonly compared: number;
  /** The entities that were skipped because one of their changes was in transit. */
  readonly skipped: number;
  /** The ranges that remain. */
  readonly rest: readonly KeyRange[];
}

/** Compares pages of entities with another region. Only pages whose digests differ are sent. */
export async function scan(
  access: RegionAccess,
  region: RegionId,
  ranges: readonly KeyRange[] = KEY_RANGES,
  pagesMax: number = Number.POSITIVE_INFINITY,
): Promise<ScanResult> {
  const rest = [...ranges];
  const suspects: string[] = [];
  const counts = { equal: 0, different: 0, in_transit: 0 };
  for (
    let pages = 0;
    pages < pagesMax && suspects.length < REGION_STREAM_LIMITS.differencesMax;
    pages += 1
  ) {
    const range = rest.shift();
    if (range === undefined) break;
    const { upTo, outcomes } = await comparePage(access, region, range);
    if (upTo !== range.upTo) rest.unshift({ after: upTo, upTo: range.upTo });
    for (const [key, outcome] of outcomes) {
      counts[outcome] += 1;
      if (outcome === "different") suspects.push(key);
    }
  }
  return { suspects, compared: counts.equal + counts.different, skipped: counts.in_transit, rest };
}

interface PageResult {
  readonly upTo: string;
  readonly outcomes: readonly (readonly [string, ReturnType<typeof compareCopies>])[];
}

async function comparePage(
  access: RegionAccess,
  region: RegionId,
  wanted: KeyRange,
): Promise<PageResult> {
  const own = await access.local({ kind: "summaries", range: wanted, unless: null });
  const range = { after: wanted.after, upTo: own.upTo };
  const other = await access.remote(region, { kind: "summaries", range, unless: own.digest });
  // The other page may end earlier. Requesting it again would not end while keys are inserted.
  const { upTo } = other;
  const here = byKey(own.entities?.filter(({ key }) => compareUtf8(key, upTo) <= 0));
  const there = other.entities === null ? here : byKey(other.entities);
  const ownHave = new Map(own.have);
  const otherHave = new Map(other.have);
  const outcomes = [...new Set([...here.keys(), ...there.keys()])].map((key) => {
    const absent = { key, hash: 0, dots: [], isIntact: true };
    const outcome = compareCopies(
      { entity: here.get(key) ?? absent, have: ownHave },
      { entity: there.get(key) ?? absent, have: otherHave },
    );
    return [key, outcome] as const;
  });
  return { upTo, outcomes };
}

function byKey(entities: readonly EntitySummary[] = []): ReadonlyMap<string, EntitySummary> {
  return new Map(entities.map((entity) => [entity.key, entity]));
}
