/**
 * Which of the instances that restore one backup at start may acknowledge writes.
 *
 * A successor is `requesting` until the owner has released its timeline or is silent. It restores,
 * and is then `claiming`: it writes the identity of the next timeline, which fences all earlier
 * reservations. It stays `reserved` until its first write, for which it is `activating`: it uploads
 * the timeline's first object. It becomes the `owner` if a later listing shows no fence. A request
 * makes the owner `releasing`, and then `waiting`. It claims again once its successors are gone,
 * and is `replaced` if one has activated.
 *
 * Reservation and activation are the two phases of Disk Paxos, with the timeline's sequence number
 * as the ballot. Each writes a new object and then lists, so the store needs no conditional writes.
 */

/** The part of the backup that a node's data includes. */
export interface Base {
  /** The last activated timeline. */
  readonly timeline: string;
  readonly index: number;
}

/** The `index` of a base that includes its whole timeline, because the node wrote it. */
export const WHOLE_TIMELINE = Number.MAX_SAFE_INTEGER;

/** Held by a node that must acknowledge no write until it has activated a timeline. */
export interface Claim extends Base {
  /** The writers up to this timeline have released it or were silent. Undefined before a handover. */
  readonly granted: string | undefined;
}

export interface TimelineRecord {
  readonly id: string;
  readonly sequence: number;
  readonly isOwn: boolean;
  /** Whether it has an object besides its identity. */
  readonly isActivated: boolean;
  /** False for a writer that ignores reservations, as a node without `restore_if_empty` does. */
  readonly isFenceable: boolean;
  readonly isRequested: boolean;
  readonly isReleased: boolean;
}

/** One listing of the backup. Times are monotonic, except `end.timeMs`. */
export interface Survey {
  readonly beganMs: number;
  readonly endedMs: number;
  /** In the order of their ids. */
  readonly timelines: readonly TimelineRecord[];
  /** The end of the current history. */
  readonly end: { readonly index: number; readonly timeMs: number };
  /** The record that a running writer changes after a probe. */
  readonly writer: string;
  readonly isProbed: boolean;
  /** The time that the last requester needs for its restore. */
  readonly holdMs: number;
}

/** What an owner without a claim finds when it asks for admission again, as after a restart. */
export interface Readmission {
  /** The timeline of the last writer that was admitted. */
  readonly latest: TimelineRecord;
  /** Whether this node's log has the log timeline of the latest writer. */
  readonly followsLatest: boolean;
  /** Whether the latest writer was restored after this node's last term began. */
  readonly isLatestRestored: boolean;
}

/** Since when consecutive surveys have shown no sign of another running instance. */
export interface Quiet {
  readonly signature: string;
  readonly sinceMs: number;
}

export type Phase =
  | { readonly name: "requesting"; readonly quiet?: Quiet; readonly probedMs?: number }
  /** `isStarting`: a restart does not wait for a restore that may have failed long ago. */
  | { readonly name: "waiting"; readonly quiet?: Quiet; readonly isStarting: boolean }
  /** `after`: the timeline that the reservation must follow directly. */
  | { readonly name: "claiming"; readonly after?: string; readonly wasOwner?: boolean }
  | { readonly name: "reserved" | "activating"; readonly timeline: string; readonly base: Base }
  | { readonly name: "owner"; readonly timeline: string }
  | { readonly name: "releasing"; readonly timeline: string; readonly untilMs: number }
  | { readonly name: "replaced"; readonly by: string };

export interface OwnershipState {
  readonly phase: Phase;
  /** Undefined on an owner, also after a restart: it may have writes that the backup lacks. */
  readonly claim: Claim | undefined;
}

export type OwnershipInput =
  /** `isNeeded`: a reservation should be activated. While activating, a survey follows the upload. */
  | { readonly kind: "surveyed"; readonly survey: Survey; readonly isNeeded: boolean }
  | { readonly kind: "reserved"; readonly timeline: string; readonly base: Base }
  | { readonly kind: "requested"; readonly timeline: string; readonly untilMs: number }
  | { readonly kind: "tick"; readonly nowMs: number }
  /** The node accepts no more writes, and has uploaded all that it has acknowledged. */
  | { readonly kind: "completed" }
  /** The node's timeline or reservation cannot be continued. */
  | { readonly kind: "abandoned" }
  /** A request to the store has failed. */
  | { readonly kind: "failed" }
  /** The backup belongs to another history. */
  | { readonly kind: "refused" }
  /** `backup replace` has named this node. */
  | { readonly kind: "chosen" };

export type OwnershipEvent = "awaited" | "silent" | "handover" | "resuming" | "replaced";

export type OwnershipEffect =
  | { readonly kind: "probe" }
  | { readonly kind: "request" | "release"; readonly timeline: string }
  | { readonly kind: "saveClaim"; readonly claim: Claim }
  | { readonly kind: "removeClaim" }
  | { readonly kind: "log"; readonly event: OwnershipEvent; readonly timeline: string };

/** The state takes effect once the effects have succeeded, in order. */
export interface Transition extends OwnershipState {
  readonly effects: readonly OwnershipEffect[];
}

/** The state of an empty node before its restore. */
export const EMPTY_NODE: OwnershipState = { phase: { name: "requesting" }, claim: undefined };

export function startingState(claim: Claim | undefined): OwnershipState {
  if (claim === undefined) return { phase: { name: "claiming" }, claim };
  if (claim.granted === undefined) return { phase: { name: "requesting" }, claim };
  return { phase: { name: "waiting", isStarting: true }, claim };
}
