import type { RegionId, RequestId } from "../../../base/index.js";
import type { Refusal, Vector } from "./messages.js";

/**
 * The part of the region's applied state that the streaming protocol reads. Immutable: each update
 * replaces the whole object.
 */
export interface RegionView {
  readonly have: Vector;
  /** Changes up to this version vector are no longer retained and cannot be sent. */
  readonly floor: Vector;
  /** The latest known version vector of each other region. */
  readonly known: ReadonlyMap<RegionId, Vector>;
  readonly lost: ReadonlySet<RegionId>;
}

export interface SentMessage {
  readonly ticket: number;
  /**
   * The sequence number of this region's last change that the receiver has once it accepts this
   * message.
   */
  readonly upTo: number;
  readonly contains: Vector;
}

/** The state of the outgoing stream to one region. */
export interface Sender {
  /** The receiver's reported version vector; null if it must be probed. */
  readonly position: Vector | null;
  /** The highest local sequence number sent. */
  readonly next: number;
  readonly inFlight: readonly SentMessage[];
  /** The pending read of changes to send (a `load` effect), if any. */
  readonly loading: { readonly ticket: number; readonly origin: RegionId } | null;
  /** Nothing is sent before this tick. */
  readonly retryAt: number;
  readonly failures: number;
  /**
   * The tick since which unsent changes have waited for a batch to fill; null if none are waiting.
   */
  readonly waitingSince: number | null;
  /**
   * The causal dependencies that the receiver lacks, and the tick since which they have blocked the
   * stream; null if it is not blocked.
   */
  readonly held: { readonly missing: Vector; readonly since: number } | null;
  /** This region's version vector as the receiver last recorded it. */
  readonly reported: Vector;
  readonly reportedAt: number;
  readonly needsCopy: boolean;
  /**
   * Why the stream is refused; null if it is not. `ahead` means that the receiver has changes of
   * this region that do not exist here.
   */
  readonly refused: Refusal | "ahead" | null;
}

export interface Proposal {
  readonly ticket: number;
  /** Identifies the remote request to respond to once this proposal completes. */
  readonly call: number;
  /** The sender's sequence number that must be applied before its version vector is recorded. */
  readonly upTo: number;
}

/** The state of the incoming stream from one region. */
export interface Receiver {
  /** The version vector after all proposals in flight are applied. */
  readonly planned: Vector;
  readonly proposals: readonly Proposal[];
  readonly learnedAt: number;
}

export interface RegionState {
  readonly now: number;
  readonly leading: boolean;
  /** The address of this region's leader, for redirects. */
  readonly leader: string | null;
  readonly nextTicket: number;
  readonly view: RegionView;
  readonly senders: ReadonlyMap<RegionId, Sender>;
  readonly receivers: ReadonlyMap<RegionId, Receiver>;
  readonly waits: readonly { readonly request: RequestId; readonly seq: number }[];
  /** Samples of when local changes were applied, oldest first, for measuring lag. */
  readonly marks: readonly { readonly seq: number; readonly at: number }[];
  /**
   * The id of the pending proposal to stop replicating to a region (`give_up`); null if there is
   * none.
   */
  readonly givingUp: number | null;
  /**
   * The earliest tick for the next `give_up` proposal. An applied proposal reaches `view` with a
   * delay, during which it could otherwise be proposed again.
   */
  readonly giveUpAt: number;
}

export const EMPTY_VECTOR: Vector = new Map();

export const NEW_SENDER: Sender = {
  position: null,
  next: 0,
  inFlight: [],
  loading: null,
  retryAt: 0,
  failures: 0,
  waitingSince: null,
  held: null,
  reported: EMPTY_VECTOR,
  reportedAt: 0,
  needsCopy: false,
  refused: null,
};

export const NEW_RECEIVER: Receiver = { planned: EMPTY_VECTOR, proposals: [], learnedAt: 0 };

export const INITIAL_REGION_STATE: RegionState = {
  now: 0,
  leading: false,
  leader: null,
  nextTicket: 1,
  view: { have: EMPTY_VECTOR, floor: EMPTY_VECTOR, known: new Map(), lost: new Set() },
  senders: new Map(),
  receivers: new Map(),
  waits: [],
  marks: [],
  givingUp: null,
  giveUpAt: 0,
};
