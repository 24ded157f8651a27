import type { JsonValue } from "../../base/index.ts";
import { SequenceMap } from "../../base/sequence-map.ts";
import type { Proposal } from "../core/effects.ts";
import type { PendingBatch } from "../core/state.ts";
import type { ReplicationError } from "../errors.ts";
import type { ApplyResult, Entry } from "../ports/index.ts";
import type { Durability } from "../replicator.ts";
import type { WriteRouting } from "../write-routing.ts";

export interface Refusal {
  readonly refused: ReplicationError;
}

export interface Applied {
  readonly result: ApplyResult;
  readonly term: number;
  readonly durability: Durability;
}

export type WriteResult = Applied | Refusal;

/** A write before it enters the core. On entry, the `onResult` callback is replaced by a ticket. */
export interface Write extends Omit<Proposal, "ticket"> {
  /** The id of the client's call, for a write from this node's own client. */
  readonly call?: number | undefined;
  readonly routing?: WriteRouting | undefined;
  /** Opaque to replication. The leader's write gate checks it before the write is appended. */
  readonly claim?: JsonValue | undefined;
  /** When the caller's timeout ends, on this thread's monotonic clock. Undefined for the default. */
  readonly deadlineMs?: number | undefined;
  /** True if an earlier attempt of a write with a claim may be in the log. */
  readonly isRetry?: boolean | undefined;
  /** Called once with the write's result, unless the node stops first. */
  readonly onResult: (result: WriteResult) => void;
}

/** DR-16: the calls of this node's client that a batch of entries acknowledges once it is applied. */
export interface WaitingCalls {
  /** One element per entry: the id of a call, or 0. */
  readonly ids: readonly number[];
  readonly durability: Durability;
}

/** A read or an admin command for the core, before it has a ticket number. */
export type CoreRequest<I> = I extends { readonly ticket: number } ? Omit<I, "ticket"> : never;

interface TicketOwner {
  readonly callback: (result: never) => void;
  readonly call: number | undefined;
}

/**
 * DR-14: maps tickets to callbacks. A core's state is plain data and cannot hold callbacks, so each
 * write, read and admin command gets a ticket number when it enters the core. Each node has one
 * instance.
 */
export class TicketBook {
  readonly #owners = new SequenceMap<TicketOwner>();
  #last = 0;

  /**
   * Registers a callback and returns its ticket.
   * @param callback - receives the core's result for the request (`T`), or a refusal
   * @param call - the id of the client's call, for a write from this node's own client
   */
  issue<T>(callback: (result: T | Refusal) => void, call?: number): number {
    this.#last += 1;
    this.#owners.set(this.#last, { callback, call });
    return this.#last;
  }

  /**
   * Returns, for each entry, the id of the local client's call that waits for it, or 0 if none does.
   * @param entries - consecutive log entries
   */
  callsWaitingFor(entries: readonly Entry[], pending: readonly PendingBatch[]): number[] {
    const calls = new Array<number>(entries.length).fill(0);
    const firstIndex = entries[0]?.index ?? 0;
    for (const { first, term, tickets } of pending) {
      const end = Math.min(first + tickets.length, firstIndex + entries.length);
      for (let index = Math.max(first, firstIndex); index < end; index += 1) {
        const entry = entries[index - firstIndex];
        // A skipped command reaches the state machine as a `noop`, which has no result there.
        if (entry?.term !== term || entry.kind === "noop") continue;
        calls[index - firstIndex] = this.#owners.get(tickets[index - first] as number)?.call ?? 0;
      }
    }
    return calls;
  }

  /** Calls the ticket's callback and releases the ticket. */
  settle(result: { readonly ticket: number }): void {
    this.#owners.take(result.ticket)?.callback(result as never);
  }
}
