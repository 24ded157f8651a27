import type { Term } from "../../base/index.ts";

export const UNCHECKED_PRIMARY =
  "its state differs from that of a primary whose release cannot check its own; upgrade the primary, or name the replica to keep: nornicctl verify --keep ID";

/**
 * VF-26: a standby that has refused the snapshot of a 0.10.0 primary. That primary would send another
 * one after every comparison, so the standby takes part only in those that an operator starts.
 */
export class UncheckedPrimary {
  #term: Term | undefined;
  #isRecheckDue = false;
  /** Whether the standby stays out of the comparison at the last marker. */
  isAvoided = false;

  onRefused(term: Term): void {
    this.#term = term;
    this.#isRecheckDue = true;
  }

  onRepaired(): void {
    this.#term = undefined;
  }

  /** @param isFull - true for an operator's comparison, and for the one that follows a repair */
  onComparison(term: Term, isFull: boolean): void {
    this.isAvoided = term === this.#term && (this.#isRecheckDue || !isFull);
    this.#isRecheckDue = false;
  }
}
