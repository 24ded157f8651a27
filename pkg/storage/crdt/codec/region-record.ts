import type { RegionId } from "../../../base/index.ts";
import type { Promotion, RegionHistory } from "../../../replication/ports/index.ts";
import type { BaseWrite } from "../apply/base-write.ts";
import type { ClosedEntry } from "../conflicts/closed-conflicts.ts";
import type { RegionMeta } from "../merge/region-state.ts";
import { type VersionVector, vectorPairs } from "../merge/version-vector.ts";
import type { RegionSettings } from "./region-settings.ts";

/** The settings and replication progress of a region that has been bootstrapped. */
export interface Region {
  readonly settings: RegionSettings;
  readonly base: BaseWrite | undefined;
  readonly meta: RegionMeta;
  /**
   * The version vector of the changes that every region has received. These changes are no longer
   * retained for sending.
   */
  readonly floor: VersionVector;
  readonly promotion?: Promotion | undefined;
  readonly history?: RegionHistory | undefined;
}

/**
 * The id of the row in table `region_notes` that holds the region's metadata. The table's other
 * rows hold resolved conflicts, with ids prefixed by `CLOSED_NOTE`.
 */
export const REGION_NOTE = "region";
export const CLOSED_NOTE = "closed:";

type Pairs = readonly (readonly [RegionId, number])[];

interface RegionData {
  readonly settings: RegionSettings;
  readonly base?: BaseWrite | undefined;
  readonly clock: readonly [ms: number, counter: number];
  readonly have: Pairs;
  readonly known: readonly (readonly [RegionId, Pairs])[];
  readonly lost: readonly RegionId[];
  readonly floor: Pairs;
  readonly promotion?: Promotion | undefined;
  readonly history?: RegionHistory | undefined;
}

/** Omits the resolved conflicts, which are stored in one row each. */
export function encodeRegion({ settings, base, meta, floor, promotion, history }: Region): string {
  const known = [...meta.known].sort(([a], [b]) => (a < b ? -1 : 1));
  return JSON.stringify({
    settings,
    base,
    clock: [meta.clock.ms, meta.clock.counter],
    have: vectorPairs(meta.have),
    known: known.map(([region, vector]) => [region, vectorPairs(vector)] as const),
    lost: [...meta.lost].sort(),
    floor: vectorPairs(floor),
    promotion,
    history,
  } satisfies RegionData);
}

/**
 * Decodes the region's metadata.
 * @param text - the output of `encodeRegion`
 * @param closed - the resolved conflicts, read from their own rows
 */
export function decodeRegion(text: string, closed: readonly ClosedEntry[]): Region {
  const data = JSON.parse(text) as RegionData;
  const [ms, counter] = data.clock;
  return {
    settings: data.settings,
    base: data.base,
    meta: {
      clock: { ms, counter },
      have: new Map(data.have),
      known: new Map(data.known.map(([region, pairs]) => [region, new Map(pairs)])),
      lost: new Set(data.lost),
      closed,
    },
    floor: new Map(data.floor),
    promotion: data.promotion,
    history: data.history,
  };
}
