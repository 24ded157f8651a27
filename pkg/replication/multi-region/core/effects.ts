import type { RegionId, RequestId } from "../../../base/index.ts";
import type { ChangesMessage, ChangesResponse, ChangesRun, Vector } from "./messages.ts";
import type { RegionView } from "./state.ts";

/** The outcome of a `propose` effect. */
export type Proposed =
  | {
      readonly ok: true;
      readonly have: Vector;
      /**
       * Set if a change from another region could not be applied, because an earlier change of that
       * region, or a change that it depends on, has not arrived.
       */
      readonly stopped: { readonly outcome: string; readonly missing: Vector } | null;
      /**
       * Milliseconds by which the sending region's clock is ahead of the local one, if that exceeds
       * the allowed clock drift; otherwise 0.
       */
      readonly clockAheadMs: number;
    }
  | { readonly ok: false };

export type RegionInput =
  | { readonly kind: "tick" }
  /** This node became, or ceased to be, the active Raft leader of its region. */
  | { readonly kind: "role"; readonly leading: boolean; readonly leader: string | null }
  | { readonly kind: "applied"; readonly view: RegionView }
  /**
   * Another region has a new leader or history, so its position must be requested again. While it
   * is recovering, it cannot send the changes that it has lost, and they are relayed.
   */
  | { readonly kind: "peer_changed"; readonly region: RegionId; readonly isRecovering: boolean }
  /** Delivers the changes that were read from local storage to be sent to another region. */
  | {
      readonly kind: "loaded";
      readonly region: RegionId;
      readonly ticket: number;
      readonly run: ChangesRun;
    }
  | { readonly kind: "not_kept"; readonly region: RegionId; readonly ticket: number }
  /** A request from another region. The response must repeat `call`. */
  | { readonly kind: "request"; readonly call: number; readonly message: ChangesMessage }
  | {
      readonly kind: "reply";
      readonly region: RegionId;
      readonly ticket: number;
      readonly answer: ChangesResponse;
    }
  | { readonly kind: "unreachable"; readonly region: RegionId; readonly ticket: number }
  | { readonly kind: "proposed"; readonly ticket: number; readonly outcome: Proposed }
  /** Delays a client's response until another region has acknowledged the change `seq`. */
  | { readonly kind: "wait"; readonly request: RequestId; readonly seq: number }
  /** Cancels the wait for another region's acknowledgement of a write. */
  | { readonly kind: "cancel_wait"; readonly request: RequestId };

export type RegionProposal = {
  readonly op: "receive";
  readonly from: RegionId;
  readonly upTo: number;
  readonly contains: Vector;
  readonly texts: readonly string[];
  readonly streams?: ChangesMessage["streams"];
};

export type RegionNote =
  | "region_reached"
  | "region_unreachable"
  | "region_is_ahead"
  | "region_refuses"
  | "region_clock_ahead"
  | "region_relayed";

export type RegionEffect =
  /**
   * Reads stored changes to send to `region`. The protocol then receives a `loaded` event with the
   * changes, or a `not_kept` event if they are no longer retained.
   */
  | {
      readonly kind: "load";
      readonly region: RegionId;
      readonly ticket: number;
      readonly origin: RegionId;
      readonly after: number;
      readonly countMax: number;
      readonly charsMax: number;
    }
  /** Results in a `reply` or an `unreachable` input. */
  | {
      readonly kind: "send";
      readonly region: RegionId;
      readonly ticket: number;
      readonly message: ChangesMessage;
    }
  /**
   * Directs further messages for `region` to another of its nodes: `leader` if known, otherwise the
   * next one.
   */
  | { readonly kind: "retarget"; readonly region: RegionId; readonly leader: string | null }
  | { readonly kind: "propose"; readonly ticket: number; readonly operation: RegionProposal }
  | { readonly kind: "answer"; readonly call: number; readonly answer: ChangesResponse }
  /**
   * Releases a client response that was waiting for another region's acknowledgement. If `reached`
   * is false, it is unknown whether another region has the write.
   */
  | { readonly kind: "release"; readonly request: RequestId; readonly reached: boolean }
  | {
      readonly kind: "note";
      readonly event: RegionNote;
      readonly region: RegionId;
      readonly reason: string;
    };

export interface RegionStep<State> {
  readonly state: State;
  readonly effects: readonly RegionEffect[];
}
