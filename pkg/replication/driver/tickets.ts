import { InFlightMap } from "../../base/index.js";
import type { ReplicationError } from "../errors.js";
import type { ApplyResult } from "../ports/index.js";
import type { Durability } from "../replicator.js";
import type { Proposal } from "./effects.js";

export interface Refusal {
  readonly refused: ReplicationError;
}

export interface Applied {
  readonly result: ApplyResult;
  readonly term: number;
  readonly durability: Durability;
}

/** The result of one write. */
export type WriteResult = Applied | Refusal;

/**
 * A write before it enters the core (the protocol state machine). On entry, the `onResult` callback
 * is replaced by a ticket, a number that identifies the callback.
 */
export interface Write extends Omit<Proposal, "ticket"> {
  /** Called once with the write's result, unless the node stops first. */
  readonly onResult: (result: WriteResult) => void;
}

/** A read or an admin command for the core, before it has a ticket number. */
export type CoreRequest<I> = I extends { readonly ticket: number } ? Omit<I, "ticket"> : never;

/**
 * DR-14: maps tickets to callbacks. A core's state is plain data and cannot hold callbacks, so each
 * write, read and admin command gets a ticket number when it enters the core. Each node has one
 * instance.
 */
export class TicketBook {
  readonly #callbacks = new InFlightMap<number, (result: never) => void>();
  #last = 0;

  /**
   * Registers a callback and returns its ticket.
   * @param callback - receives the core's result for the request (`T`), or a refusal
   */
  issue<T>(callback: (result: T | Refusal) => void): number {
    this.#last += 1;
    this.#callbacks.set(this.#last, callback);
    return this.#last;
  }

  /** Calls the ticket's callback and releases the ticket. */
  settle(result: { readonly ticket: number }): void {
    this.#callbacks.take(result.ticket)?.(result as never);
  }
}
