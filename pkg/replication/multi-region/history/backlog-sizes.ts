import type { RegionId } from "../../../base/index.ts";
import type { RegionInfo, RegionLog, RegionResults, Vector } from "../../ports/index.ts";
import { seqOf } from "../core/index.ts";

/** Consecutive changes of one origin, which end with `upTo`. */
type Segment = RegionResults["sizes"];

const SEGMENT_BYTES = 256 * 1024;
/** Bounds the work of one call, because a new leader measures the whole backlog. */
const QUERIES_MAX = 256;

/** Follows the size of the retained changes. Each change is measured once. */
export class BacklogSizes {
  readonly #log: RegionLog;
  readonly #segments = new Map<RegionId, Segment[]>();
  #previous: Vector = new Map();

  constructor(log: RegionLog) {
    this.#log = log;
  }

  /** Reads nothing while every change is delivered before the next call. */
  async measure({ have, floor }: RegionInfo): Promise<void> {
    const previous = this.#previous;
    this.#previous = have;
    for (const [origin, last] of have) {
      const first = seqOf(floor, origin);
      const segments = (this.#segments.get(origin) ?? []).filter(({ upTo }) => upTo > first);
      this.#segments.set(origin, segments);
      if (first >= seqOf(previous, origin)) continue;
      for (let count = 0; count < QUERIES_MAX; count += 1) {
        const { upTo: after, bytes } = segments.at(-1) ?? { upTo: first, bytes: Infinity };
        if (after >= last) break;
        const query = { kind: "sizes", origin, after, bytesMax: SEGMENT_BYTES } as const;
        const next = (await this.#log.inspect?.(query)) as Segment | undefined;
        if (next === undefined || next.upTo === after) break;
        if (bytes >= SEGMENT_BYTES) segments.push(next);
        else segments.splice(-1, 1, { upTo: next.upTo, bytes: bytes + next.bytes });
      }
    }
  }

  /** The size of the retained changes that a region lacks. */
  lackedBytes(positionOf: (origin: RegionId) => number): number {
    let sum = 0;
    for (const [origin, segments] of this.#segments) {
      const position = positionOf(origin);
      for (const { upTo, bytes } of segments) if (upTo > position) sum += bytes;
    }
    return sum;
  }

  /** The floor that drops this share of an origin's changes after `position`, or about `bytesMax`. */
  floorFor(origin: RegionId, position: number, share: number, bytesMax: number): number {
    const segments = (this.#segments.get(origin) ?? []).filter(({ upTo }) => upTo > position);
    let excess = Math.min(bytesMax, share * segments.reduce((sum, { bytes }) => sum + bytes, 0));
    for (const { upTo, bytes } of segments) {
      excess -= bytes;
      if (excess <= 0) return upTo;
    }
    return 0;
  }
}
