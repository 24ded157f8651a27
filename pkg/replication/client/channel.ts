import type { JsonValue, Position } from "../../base/index.ts";
import type { Grant, LeaseMemory } from "../driver/read-lease.ts";
import type { ErrorData } from "../errors.ts";
import type { Health } from "../health-types.ts";
import type { BookmarkTimelines } from "../history/index.ts";
import type { AdminCommand, AdminTimeout, MemberRequest } from "../mode/mode.ts";
import type { ReadRequest } from "../mode/waiting-reads.ts";
import type { PackedPayloads } from "../payload.ts";
import type { PeerCredentials } from "../peer-credentials.ts";
import type { ConflictEvent } from "../ports/conflict-events.ts";
import type { Durability, ReplicatorEvent } from "../replicator.ts";
import type { WriteRouting } from "../write-routing.ts";

/**
 * Messages from the client to the node. The client numbers its calls, and each response echoes that
 * number. A `propose` message carries several writes, which are numbered `firstCall`, `firstCall +
 * 1`, and so on.
 */
export type ToNode =
  | {
      readonly kind: "propose";
      readonly firstCall: number;
      readonly packed: PackedPayloads;
      /** Pairs of payload index and routing, for the writes that have one. */
      readonly routings?: readonly (readonly [number, WriteRouting])[] | undefined;
      /** The time left of explicit timeouts, as pairs of payload index and milliseconds. */
      readonly timeouts?: readonly (readonly [number, number])[] | undefined;
    }
  | { readonly kind: "read"; readonly call: number; readonly request: ReadRequest }
  | {
      readonly kind: "order";
      readonly call: number;
      readonly order: AdminCommand;
      readonly timeout: AdminTimeout;
    }
  | { readonly kind: "health"; readonly call: number }
  | { readonly kind: "metrics"; readonly call: number }
  /**
   * Replaces the credentials that the node uses with its peers. The node responds with the same
   * message kinds as for an admin command.
   */
  | { readonly kind: "renew"; readonly call: number; readonly proof: PeerCredentials }
  /** Responds to the `member_request` with this number. */
  | { readonly kind: "member_response"; readonly call: number; readonly result: string | ErrorData }
  | { readonly kind: "stop" };

/** The response to one write. `value` is the state machine's result. */
export type WriteResultData =
  | {
      readonly call: number;
      readonly index: number;
      readonly term: number;
      readonly durability: Durability;
      readonly replayed: boolean;
      readonly value: JsonValue;
    }
  | { readonly call: number; readonly error: ErrorData };

export interface PositionResponse {
  readonly kind: "position";
  readonly call: number;
  readonly position: Position;
  readonly lease?: Grant | undefined;
}

/** Messages from the node to the client. */
export type FromNode =
  | { readonly kind: "started"; readonly health: Health; readonly lease?: LeaseMemory }
  | { readonly kind: "start_failed"; readonly error: ErrorData }
  | { readonly kind: "answers"; readonly answers: readonly WriteResultData[] }
  | PositionResponse
  | { readonly kind: "ordered"; readonly call: number; readonly result: JsonValue }
  /** A read or an admin command failed. */
  | { readonly kind: "refused"; readonly call: number; readonly error: ErrorData }
  | { readonly kind: "health"; readonly call: number; readonly health: Health }
  | { readonly kind: "metrics"; readonly call: number; readonly metrics: JsonValue }
  /** A request from the client of another member. The node numbers these. */
  | { readonly kind: "member_request"; readonly call: number; readonly request: MemberRequest }
  | { readonly kind: "event"; readonly event: ReplicatorEvent | ConflictEvent }
  /** For this long from now, default write timeouts do not expire. */
  | { readonly kind: "grace"; readonly ms: number }
  /** The format level that the node has applied, if its state machine has one. */
  | { readonly kind: "level"; readonly level: number }
  | { readonly kind: "timelines"; readonly timelines: BookmarkTimelines }
  | { readonly kind: "failed"; readonly error: ErrorData }
  | { readonly kind: "stopped"; readonly error?: ErrorData };

/** An ordered message channel to a node in this thread or another. */
export interface NodeChannel {
  send(message: ToNode): void;
  /**
   * Closes the channel without stopping the node. Call it after the `stopped` message has arrived.
   */
  close(): Promise<void>;
}

/**
 * Starts the node and opens a channel to it. It delivers `started` or `start_failed`, and
 * the last message is `stopped`.
 */
export type OpenChannel = (deliver: (message: FromNode) => void) => NodeChannel;
