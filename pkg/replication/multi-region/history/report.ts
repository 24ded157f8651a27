import type { RegionId } from "../../../base/index.ts";
import type { RegionInfo, StreamIdentity, Vector } from "../../ports/index.ts";

export const REGION_CONDITIONS = ["open", "behind", "copying", "forked"] as const;
export type RegionCondition = (typeof REGION_CONDITIONS)[number];

/** What a region's leader states about its history, in every request and response. */
export interface HistoryReport {
  /** Random for each leadership. */
  readonly session: string;
  /** Orders the reports of a session, which travel on two connections. */
  readonly serial: number;
  readonly condition: RegionCondition;
  /** Whether the region's format level records timelines. */
  readonly hasTimelines: boolean;
  readonly have: Vector;
  readonly floor: Vector;
  readonly collected: Vector;
  readonly streams: readonly StreamIdentity[];
  /** See `RegionHistory.resolved`. */
  readonly resolved: readonly number[];
  readonly merge: MergeReport;
}

interface MergeReport {
  /** Whether the region's format level allows a merge. */
  readonly isEnabled: boolean;
  /** See `RegionInfo.base`. */
  readonly base: RegionId | null;
  /** The changes that the report's recipient once had. If it lacks any, it runs on an old disk. */
  readonly acknowledged: Vector;
}

export function reportOf(
  info: RegionInfo,
  session = "",
  serial = 0,
  acknowledged: Vector = new Map(),
): HistoryReport {
  const { have, floor, history } = info;
  return {
    session,
    serial,
    condition: conditionOf(info),
    hasTimelines: history !== undefined,
    have,
    floor,
    collected: new Map(history?.collected),
    streams: history?.streams ?? [],
    resolved: history?.resolved ?? [],
    merge: { isEnabled: info.canMerge === true, base: info.base ?? null, acknowledged },
  };
}

/** Omits the timelines that end before the floor. */
export function withoutOldTimelines(report: HistoryReport): HistoryReport {
  const streams = report.streams.map(({ origin, id, timelines }) => {
    const floor = report.floor.get(origin) ?? 0;
    const start = timelines.findLastIndex(([first]) => first <= floor);
    return { origin, id, timelines: timelines.slice(Math.max(0, start)) };
  });
  return { ...report, streams };
}

/** The regions from which this one is marked as forked, except those that it has given up. */
export function forkedFrom({ forks, lost }: RegionInfo): readonly RegionId[] {
  return forks === undefined ? [] : [...forks.keys()].filter((region) => !lost.has(region));
}

export function conditionOf(info: RegionInfo): RegionCondition {
  return forkedFrom(info).length > 0 ? "forked" : (info.history?.recovery?.phase ?? "open");
}

/** Whether a region in this condition exchanges nothing with the others. */
export function isIsolated(condition: RegionCondition): boolean {
  return condition === "forked" || condition === "copying";
}

/** The other regions, except those that were given up. */
export function peersOf({ others, lost }: RegionInfo): readonly RegionId[] {
  return others.filter((region) => !lost.has(region));
}
