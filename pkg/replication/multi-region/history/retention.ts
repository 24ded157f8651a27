import type { RegionId } from "../../../base/index.ts";
import type { Clock } from "../../../runtime/index.ts";
import { heldBytesMax } from "../../mode/log-retention.ts";
import type { RegionInfo, RegionLog, Vector } from "../../ports/index.ts";
import { seqOf } from "../core/index.ts";
import { REGION_STREAM_LIMITS } from "../limits.ts";
import type { RegionEvent } from "../notes.ts";
import type { Propose } from "../region-proposals.ts";
import { BacklogSizes } from "./backlog-sizes.ts";
import { type HistoryReport, peersOf } from "./report.ts";

/** One entry deletes about this much at most, so that it does not stall writes. */
const TRIM_BYTES_MAX = 256 * 1024 * 1024;

export interface RetentionDeps {
  readonly clock: Clock;
  /** The changes of each origin that are retained for a region which lacks them; 0 for all that fit. */
  readonly keptChangesMax: number;
  readonly propose: Propose;
  readonly regions: RegionLog;
  info(): RegionInfo;
  spareBytes(): number;
  isConnected(region: RegionId): boolean;
  reportOf(region: RegionId): HistoryReport | undefined;
  note(event: RegionEvent, region: RegionId, reason: string): void;
}

/** Keeps the changes after a pinned state, with which its reader will continue. */
interface Hold {
  readonly pinned: Vector;
  readonly sinceMs: number;
  activeMs: number;
}

/** MR-41: bounds the retained changes. A region that lacks dropped ones merges the state. */
export class Retention {
  readonly #deps: RetentionDeps;
  readonly #holds = new Map<RegionId, Hold>();
  readonly #sizes: BacklogSizes;
  #isProposing = false;
  #isMeasuring = false;

  constructor(deps: RetentionDeps) {
    this.#deps = deps;
    this.#sizes = new BacklogSizes(deps.regions);
  }

  /** Called before the state is pinned for the region. */
  hold(region: RegionId): void {
    const nowMs = this.#deps.clock.monotonicMs();
    this.#holds.set(region, { pinned: this.#deps.info().have, sinceMs: nowMs, activeMs: nowMs });
  }

  /** Called whenever the region is seen to read or apply the pinned state. */
  renew(region: RegionId): void {
    const hold = this.#holds.get(region);
    if (hold !== undefined) hold.activeMs = this.#deps.clock.monotonicMs();
  }

  tick(): void {
    const { keptChangesMax, propose, note } = this.#deps;
    const info = this.#deps.info();
    if (!info.canMerge || this.#isProposing) return;
    if (!this.#isMeasuring) void this.#measure(info);
    const peers = peersOf(info);
    const forSpace = this.#floorForSpace(info);
    const floor = new Map<RegionId, number>();
    for (const [origin, last] of info.have) {
      const held = peers.map((region) => this.#heldAfter(region, origin));
      const byCount = keptChangesMax === 0 ? 0 : Math.min(last - keptChangesMax, ...held);
      const seq = Math.max(byCount, seqOf(forSpace, origin));
      const isLacked = peers.some((region) => this.#positionOf(region, origin) < seq);
      if (isLacked && seq > seqOf(info.floor, origin)) floor.set(origin, seq);
    }
    if (floor.size === 0) return;
    for (const region of peers) {
      const position = this.#positionOf(region, info.self);
      const limit =
        position < seqOf(forSpace, info.self)
          ? "the free disk space can hold"
          : `${keptChangesMax} changes`;
      if (position >= seqOf(info.floor, info.self) && position < seqOf(floor, info.self))
        note("region_past_retention", region, `it lacks more than ${limit}`);
    }
    this.#isProposing = true;
    propose({ op: "trim", floor: [...floor] }, () => {
      this.#isProposing = false;
    });
  }

  async #measure(info: RegionInfo): Promise<void> {
    this.#isMeasuring = true;
    // The next tick continues. A failure of the store is reported by the next apply.
    await this.#sizes.measure(info).catch(() => {});
    this.#isMeasuring = false;
  }

  /** The bound on disk space applies during a merge too, which then starts again. */
  #floorForSpace(info: RegionInfo): Vector {
    const { isConnected, spareBytes } = this.#deps;
    const floor = new Map<RegionId, number>();
    for (const region of peersOf(info)) {
      const positionOf = (origin: RegionId): number => this.#positionOf(region, origin);
      const bytes = this.#sizes.lackedBytes(positionOf);
      const share = bytes && 1 - heldBytesMax(isConnected(region), spareBytes()) / bytes;
      if (share <= 0) continue;
      for (const origin of info.have.keys()) {
        const seq = this.#sizes.floorFor(origin, positionOf(origin), share, TRIM_BYTES_MAX);
        floor.set(origin, Math.max(seq, seqOf(floor, origin)));
      }
    }
    return floor;
  }

  #positionOf(region: RegionId, origin: RegionId): number {
    const { info, reportOf } = this.#deps;
    const known = info().known.get(region)?.get(origin) ?? 0;
    return Math.max(known, reportOf(region)?.have.get(origin) ?? 0);
  }

  /** The backlog grows with the duration of a merge, and so does the time allowed to drain it. */
  #heldAfter(region: RegionId, origin: RegionId): number {
    const hold = this.#holds.get(region);
    if (hold === undefined) return Number.POSITIVE_INFINITY;
    const { pinned, sinceMs, activeMs } = hold;
    const untilMs = activeMs + Math.max(REGION_STREAM_LIMITS.mergeHoldMs, activeMs - sinceMs);
    if (this.#deps.clock.monotonicMs() > untilMs) return Number.POSITIVE_INFINITY;
    return Math.max(seqOf(pinned, origin), this.#positionOf(region, origin));
  }
}
