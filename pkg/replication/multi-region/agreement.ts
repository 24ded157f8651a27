import type { RegionId } from "../../base/index.ts";
import type { RegionInfo, Vector } from "../ports/index.ts";
import { allRegions } from "./mode-deps.ts";
import type { RegionAgreement } from "./wire/index.ts";

export interface Disagreement {
  readonly reason: string;
  readonly isRefused: boolean;
}

/**
 * MR-49: regions that merge under different settings would diverge permanently. Their lists may
 * differ by a region from which neither has a change, so that it can be added to one after another.
 * @param contains - the version vector of the region `from`
 * @param reported - the settings that each region has last sent
 */
export function findDisagreement(
  info: RegionInfo,
  { from, contains }: { readonly from: RegionId; readonly contains: Vector },
  reported: ReadonlyMap<RegionId, RegionAgreement>,
): Disagreement | undefined {
  const theirs = reported.get(from);
  if (theirs === undefined) return undefined;
  if (theirs.strategy !== info.strategy) {
    const reason = `NORNICDB_CLUSTER_CONFLICT_STRATEGY is ${theirs.strategy} there and ${info.strategy} here`;
    return { reason, isRefused: true };
  }
  // All later changes of this region would depend on one that the unaware region cannot apply.
  const isFirstChange = contains.has(from) && !info.have.has(from);
  const isUnaware = (other: RegionId): boolean =>
    !info.lost.has(other) && reported.get(other)?.regions.includes(from) === false;
  const unaware = isFirstChange ? info.others.find(isUnaware) : undefined;
  if (unaware !== undefined) {
    const reason = `its changes wait until region "${unaware}" lists it in cluster.remote_regions`;
    return { reason, isRefused: true };
  }
  const here = allRegions(info);
  const there = theirs.regions.toSorted();
  const disputed = [...here, ...there].filter((one) => here.includes(one) !== there.includes(one));
  if (disputed.length === 0) return undefined;
  return {
    reason: `its regions are ${there.join(", ")}; here they are ${here.join(", ")} (NORNICDB_CLUSTER_REMOTE_REGIONS)`,
    isRefused: disputed.some((region) => info.have.has(region) || contains.has(region)),
  };
}
