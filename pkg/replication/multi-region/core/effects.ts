import type { RegionId, RequestId } from "../../../base/index.js";
import type { ChangesMessage, ChangesResponse, ChangesRun, Vector } from "./messages.js";
import type { RegionView } from "./state.js";

/** The outcome of a command that the core proposed. */
export type Proposed =
  | {
      readonly ok: true;
      readonly have: Vector;
      /** Set if a change could not be applied because of a gap or a missing dependency. */
      readonly stopped: { readonly outcome: string; readonly missing: Vector } | null;
      /**
       * Milliseconds by which the sender's clock is ahead, if that exceeds the drift limit;
       * otherwise 0.
       */
      readonly clockAheadMs: number;
    }
  | { readonly ok: false };

export type RegionInput =
  | { readonly kind: "tick" }
  /** This node became, or ceased to be, the serving leader of its region. */
  | { readonly kind: "role"; readonly leading: boolean; readonly leader: string | null }
  | { readonly kind: "applied"; readonly view: RegionView }
  /** The result of a `load` effect. */
  | {
      readonly kind: "loaded";
      readonly region: RegionId;
      readonly ticket: number;
      readonly run: ChangesRun;
    }
  | { readonly kind: "not_kept"; readonly region: RegionId; readonly ticket: number }
  /**
   * A request from another region. The `answer` effect that responds to it carries the same `call`
   * number.
   */
  | { readonly kind: "request"; readonly call: number; readonly message: ChangesMessage }
  | {
      readonly kind: "reply";
      readonly region: RegionId;
      readonly ticket: number;
      readonly answer: ChangesResponse;
    }
  | { readonly kind: "unreachable"; readonly region: RegionId; readonly ticket: number }
  | { readonly kind: "proposed"; readonly ticket: number; readonly outcome: Proposed }
  /** Delays a client's response until another region has acknowledged the local change `seq`. */
  | { readonly kind: "wait"; readonly request: RequestId; readonly seq: number }
  /** Cancels a `wait`. */
  | { readonly kind: "cancel_wait"; readonly request: RequestId };

export type RegionProposal =
  | {
      readonly op: "receive";
      readonly from: RegionId;
      readonly upTo: number;
      readonly contains: Vector;
      readonly texts: readonly string[];
    }
  | { readonly op: "give_up"; readonly region: RegionId };

export type RegionNote =
  | "region_reached"
  | "region_unreachable"
  | "region_needs_copy"
  | "region_is_ahead"
  | "region_refuses"
  | "region_clock_ahead"
  | "region_given_up"
  | "region_relayed";

export type RegionEffect =
  /**
   * Reads stored changes to send to `region`. The driver reports the result as a `loaded` or
   * `not_kept` input.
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
  /**
   * Sends a message to `region`. The driver reports the result as a `reply` or `unreachable` input.
   */
  | {
      readonly kind: "send";
      readonly region: RegionId;
      readonly ticket: number;
      readonly message: ChangesMessage;
    }
  /** Switches to another node of the region: `leader` if known, otherwise the next one. */
  | { readonly kind: "retarget"; readonly region: RegionId; readonly leader: string | null }
  | { readonly kind: "propose"; readonly ticket: number; readonly operation: RegionProposal }
  | { readonly kind: "answer"; readonly call: number; readonly answer: ChangesResponse }
  /**
   * Releases a client response delayed by a `wait` input. If `reached` is false, it is unknown
   * whether another region has the write.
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
