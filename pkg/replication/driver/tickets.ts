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

/** What became of one write. */
export type Answer = Applied | Refusal;

/** A write on its way to the core, which knows it by a ticket instead of `onAnswer`. */
export interface Write extends Omit<Proposal, "ticket"> {
  /** Called once, unless the node ends first. */
  readonly onAnswer: (answer: Answer) => void;
}

/** The reads and orders among a core's inputs, before they have a ticket. */
export type Question<I> = I extends { readonly ticket: number } ? Omit<I, "ticket"> : never;

/**
 * DR-14: who waits for which answer of the core. A core's state is plain data and holds no
 * callback, so each write, read and order gets a number as it enters the core. A node has one book.
 */
export class TicketBook {
  readonly #owners = new InFlightMap<number, (answer: never) => void>();
  #last = 0;

  /** @param owner - gets a refusal, or the effect `T` with which the core ends such an input */
  issue<T>(owner: (answer: T | Refusal) => void): number {
    this.#last += 1;
    this.#owners.set(this.#last, owner);
    return this.#last;
  }

  /** Hands the answer to the owner of its ticket, and forgets the ticket. */
  settle(answer: { readonly ticket: number }): void {
    this.#owners.take(answer.ticket)?.(answer as never);
  }
}
