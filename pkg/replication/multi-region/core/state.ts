import type { RegionId, RequestId } from "../../../base/index.ts";
import type { Refusal, Vector } from "./messages.ts";

/**
 * The part of the region's applied state that the cross-region streaming protocol reads. Each
 * region numbers its own changes in sequence; a version vector holds the highest applied number per
 * region. This object is immutable: each update replaces it.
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
   * Once the receiver accepts this message, it has this region's changes up to this sequence
   * number.
   */
  readonly upTo: number;
  readonly contains: Vector;
  /** The total length of its changes. */
  readonly chars: number;
}

/** The state of the outgoing stream to one region. */
export interface Sender {
  /** The version vector that the receiver last reported; null if it must be requested first. */
  readonly position: Vector | null;
  /** The last `position`, while requests fail without contradicting it. Used only to report lag. */
  readonly lastPosition: Vector | null;
  /** The sequence number of the last change of this region that was sent to the receiver. */
  readonly next: number;
  readonly inFlight: readonly SentMessage[];
  /** The total length of the changes that were accepted since the stream last resumed. */
  readonly acceptedChars: number;
  /** The storage read in progress that fetches the next changes to send; null if there is none. */
  readonly loading: { readonly ticket: number; readonly origin: RegionId } | null;
  /** The timer tick before which nothing is sent to this region. */
  readonly retryAt: number;
  readonly failures: number;
  /**
   * The tick since which unsent changes have waited for a batch to fill; null if none are waiting.
   */
  readonly waitingSince: number | null;
  /**
   * Set while the stream is blocked because the next changes depend on changes that the receiver
   * lacks. Holds those missing dependencies and the tick at which the stream became blocked.
   */
  readonly held: { readonly missing: Vector; readonly since: number } | null;
  /** The local version vector at a tick at which the receiver lacked a third region's changes. */
  readonly awaited: { readonly have: Vector; readonly since: number } | null;
  /** This region's version vector as the receiver last recorded it. */
  readonly reported: Vector;
  readonly reportedAt: number;
  readonly needsCopy: boolean;
  /** Whether the receiver has lost changes, possibly its own. */
  readonly isRecovering: boolean;
  /**
   * Why the stream is refused; null if it is not. `ahead` means that the receiver has changes of
   * this region that do not exist here.
   */
  readonly refused: Refusal | "ahead" | null;
}

export interface Proposal {
  readonly ticket: number;
  /**
   * The id of the other region's request whose changes this Raft proposal commits. The request is
   * answered once the proposal completes.
   */
  readonly call: number;
  /**
   * The sending region's latest sequence number when it sent the request. Its version vector is
   * recorded only once its changes up to this number are applied here.
   */
  readonly upTo: number;
}

/** The state of the incoming stream from one region. */
export interface Receiver {
  /**
   * The version vector that this region will have once all Raft proposals in flight are applied.
   */
  readonly planned: Vector;
  /** The version vector after the last applied proposal. `view` may not show it until the next tick. */
  readonly applied: Vector;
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
}

export const EMPTY_VECTOR: Vector = new Map();

export const NEW_SENDER: Sender = {
  position: null,
  lastPosition: null,
  next: 0,
  inFlight: [],
  acceptedChars: 0,
  loading: null,
  retryAt: 0,
  failures: 0,
  waitingSince: null,
  held: null,
  awaited: null,
  reported: EMPTY_VECTOR,
  reportedAt: 0,
  needsCopy: false,
  isRecovering: false,
  refused: null,
};

export const NEW_RECEIVER: Receiver = {
  planned: EMPTY_VECTOR,
  applied: EMPTY_VECTOR,
  proposals: [],
  learnedAt: 0,
};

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
};
