/** The gate's safety decisions. Simulations replace each with a bug, which they must detect. */

import type { CoreView } from "../../../replication/core/effects.ts";

type Ordered = { readonly sequence: number };

/** A new leader queues writes while it applies its backlog. */
export function leads({ isLeader, role, appliedIndex, commitIndex }: CoreView): boolean {
  return isLeader || ((role === "leader" || role === "primary") && appliedIndex < commitIndex);
}

export const GATE_RULES = {
  /** WG-3: a primary that pauses to renew its lease stays in its term, and keeps its work. */
  isCurrentTerm(term: number, view: CoreView): boolean {
    return term === view.term && (leads(view) || view.role === "primary");
  },

  /** WG-2: a stale write returns to its place, ahead of all that arrived after it. */
  requeueAt(queue: readonly Ordered[], { sequence }: Ordered): number {
    const at = queue.findIndex((one) => one.sequence > sequence);
    return at < 0 ? queue.length : at;
  },

  /** WG-2: whether a group with outstanding results holds the next one back. */
  blocksNextGroup(mayBeStale: boolean, isApplied: boolean): boolean {
    return mayBeStale || !isApplied;
  },
};

export type GateRules = typeof GATE_RULES;
