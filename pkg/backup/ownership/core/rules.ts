import { BACKUP_LIMITS } from "../../limits.ts";
import type { Base, OwnershipState, Readmission, Survey, TimelineRecord } from "./state.ts";

/** The requests that a writer needs to respond to a probe, in multiples of a survey's duration. */
const RESPONSE_SURVEYS = 6;

/** `hold`: until the node has activated. `unchanged`: as before this phase. */
type WriteAccess = "accept" | "hold" | "refuse" | "unchanged";

/** The safety decisions of a handover, one function each, which the simulation replaces by bugs. */
export const HANDOVER_RULES = {
  /** BK-17 */
  writeAccess({ phase: { name }, claim }: OwnershipState): WriteAccess {
    if (name === "owner") return "accept";
    if (claim !== undefined)
      return name === "reserved" || name === "activating" ? "hold" : "refuse";
    // A restarted owner has fenced its successors, and its next snapshot may take long.
    if (name === "activating") return "accept";
    return name === "releasing" ? "refuse" : "unchanged";
  },

  /** BK-21: the timeline that may have acknowledged writes which `base` lacks. */
  successorOf(base: Base, { timelines, end }: Survey): string | undefined {
    const later = timelines.filter(({ id, isActivated }) => isActivated && id > base.timeline);
    const last = later.at(-1);
    if (last === undefined) return end.index > base.index ? base.timeline : undefined;
    return later.findLast((one) => !one.isOwn && (one === last || !one.isFenceable))?.id;
  },

  /** BK-21: whether another instance may have acknowledged writes, even if it has uploaded none. */
  hasSuccessor({ latest, followsLatest, isLatestRestored }: Readmission): boolean {
    if (latest.isReleased || followsLatest) return false;
    return latest.isFenceable ? !latest.isOwn : isLatestRestored;
  },

  /** BK-21: a later writer that has requested an owner's timeline is its successor, and no copy. */
  mustYield(own: TimelineRecord): boolean {
    return own.isRequested;
  },

  /**
   * BK-21: whether a refused node may append to the last timeline of its disk. An image of that disk
   * has the same id, and must neither extend the current history nor mix two logs.
   */
  mayComplete(own: Record<"isRequested" | "isCurrent" | "isPrefixOfLog", boolean>): boolean {
    return own.isRequested && !own.isCurrent && own.isPrefixOfLog;
  },

  /** BK-22: a successor supersedes an empty history, whose writer may yet upload its own entries. */
  replacesEmpty(hasClaim: boolean, endIndex: number | undefined): boolean {
    return hasClaim && endIndex === 0;
  },

  /** BK-22: two reservations with one sequence number fence each other. */
  isFenced(own: TimelineRecord, { timelines }: Survey): boolean {
    return timelines.some(({ id, sequence }) => id !== own.id && sequence >= own.sequence);
  },

  /** BK-22: a fenced timeline must not become current, however late its first object arrives. */
  generationAbove(generation: number, reservations: readonly number[]): number {
    return Math.max(generation, ...reservations.map((reserved) => reserved + 1));
  },

  /** BK-23: the timelines whose writers may accept or hold writes. */
  holders({ timelines }: Survey): TimelineRecord[] {
    const activated = timelines.findLast(({ isActivated }) => isActivated);
    const newest = timelines.at(-1)?.sequence;
    return timelines.filter((one) => one === activated || one.sequence === newest);
  },

  /** BK-23: a slow store also delays the response of a running writer. */
  silenceMs({ beganMs, endedMs }: Survey): number {
    return BACKUP_LIMITS.silenceMs + RESPONSE_SURVEYS * (endedMs - beganMs);
  },
};
