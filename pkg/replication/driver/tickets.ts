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
export type Answer = Applied | Refusal;

/** A write before it enters the core, where a ticket replaces `onAnswer`. */
export interface Write extends Omit<Proposal, "ticket"> {
  /** Called once, unless the node stops first. */
  readonly onAnswer: (answer: Answer) => void;
}

/** A core's read and admin inputs, without their ticket. */
export type Question<I> = I extends { readonly ticket: number } ? Omit<I, "ticket"> : never;

/**
 * DR-14: maps tickets to callbacks. A core's state is plain data and cannot hold callbacks, so each
 * write, read and admin command gets a ticket number when it enters the core. Each node has one
 * book.
 */
export class TicketBook {
  readonly #owners = new InFlightMap<number, (answer: never) => void>();
  #last = 0;

  /**
   * @param callback - receives a refusal, or the effect `T` with which the core completes the input
   */
  issue<T>(owner: (answer: T | Refusal) => void): number {
    this.#last += 1;
    this.#owners.set(this.#last, owner);
    return this.#last;
  }

  /** Calls the ticket's callback and releases the ticket. */
  settle(answer: { readonly ticket: number }): void {
    this.#owners.take(answer.ticket)?.(answer as never);
  }
}
