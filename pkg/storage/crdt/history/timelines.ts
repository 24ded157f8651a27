import type { RegionId } from "../../../base/index.ts";
import {
  FORK_MARK,
  type RegionHistory,
  type StreamIdentity,
  type StreamTimeline,
  streamOf,
} from "../../../replication/ports/index.ts";
import type { Region } from "../codec/region-record.ts";
import { REGION_LIMITS } from "../limits.ts";
import type { VersionVector } from "../merge/version-vector.ts";

const NEW_HISTORY: RegionHistory = { streams: [], collected: [], recovery: null, resolved: [] };

export function historyOf(region: Region): RegionHistory {
  return region.history ?? NEW_HISTORY;
}

export function withHistory(region: Region, change: Partial<RegionHistory>): Region {
  return { ...region, history: { ...historyOf(region), ...change } };
}

/** The fork mark for each region from which this one has forked. */
export function forkMarksOf({ meta }: Region): ReadonlyMap<RegionId, number> {
  const marks = new Map<RegionId, number>();
  for (const [other, vector] of meta.known) {
    const mark = vector.get(FORK_MARK);
    if (mark !== undefined) marks.set(other, mark);
  }
  return marks;
}

export function withoutForkMarks({ meta }: Region): ReadonlyMap<RegionId, VersionVector> {
  const unmarked = (vector: VersionVector): VersionVector =>
    new Map([...vector].filter(([origin]) => origin !== FORK_MARK));
  return new Map([...meta.known].map(([other, vector]) => [other, unmarked(vector)]));
}

/** Begins a timeline of the region's own stream. It replaces one without changes. */
export function beginTimeline(region: Region, nonce: string): Region {
  const { self } = region.settings;
  const { id } = streamOf(historyOf(region).streams, self);
  const first = (region.meta.have.get(self) ?? 0) + 1;
  return appended(region, { origin: self, id: id ?? nonce, timelines: [[first, nonce]] });
}

/**
 * Records the timelines of received changes.
 * @param region - the region before it applied them
 * @param have - its version vector afterwards
 */
export function followTimelines(
  region: Region,
  have: VersionVector,
  { from, streams }: { readonly from: RegionId; readonly streams: readonly StreamIdentity[] },
): Region {
  let updated = region;
  for (const origin of region.settings.others) {
    const before = region.meta.have.get(origin) ?? 0;
    const after = have.get(origin) ?? 0;
    if (after === 0 && origin !== from) continue;
    const own = streamOf(historyOf(region).streams, origin);
    const sent = streamOf(streams, origin);
    const timelines = sent.timelines.filter(([first]) => first > before && first <= after);
    const isVouched = origin === from || after > before;
    const id = isVouched && (before === 0 || own.id === null) ? sent.id : own.id;
    if (id !== own.id || timelines.length > 0)
      updated = appended(updated, { origin, id, timelines });
  }
  return updated;
}

function appended(region: Region, { origin, id, timelines }: StreamIdentity): Region {
  const { streams } = historyOf(region);
  const last = region.meta.have.get(origin) ?? 0;
  const kept = streamOf(streams, origin).timelines.filter(([first]) => first <= last);
  const all = pruned([...kept, ...timelines], region.floor.get(origin) ?? 0);
  const others = streams.filter((stream) => stream.origin !== origin);
  return withHistory(region, { streams: [...others, { origin, id, timelines: all }] });
}

/** Keeps the newest timelines, and more of them while their changes are retained. */
function pruned(timelines: readonly StreamTimeline[], floor: number): readonly StreamTimeline[] {
  const retained = timelines.filter(([first]) => first > floor).length + 1;
  const { timelinesMin, timelinesMax } = REGION_LIMITS;
  return timelines.slice(-Math.min(timelinesMax, Math.max(timelinesMin, retained)));
}
