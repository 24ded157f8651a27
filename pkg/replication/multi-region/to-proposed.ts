import type { JsonValue, RegionId } from "../../base/index.ts";
import type { Proposed } from "./core/index.ts";

type Outcome = { readonly ok: true; readonly value: JsonValue } | { readonly ok: false };

/**
 * Converts the result of a Raft proposal into an input event for the cross-region replication
 * protocol. Such a proposal applies, for example, a batch of another region's changes.
 */
export function toProposed(outcome: Outcome): Proposed {
  if (!outcome.ok) return { ok: false };
  const value = outcome.value as {
    readonly have?: readonly (readonly [RegionId, number])[];
    readonly stopped?: {
      readonly outcome: string;
      readonly missing: readonly (readonly [RegionId, number])[];
    } | null;
    readonly clockAheadMs?: number;
  };
  const { stopped } = value;
  return {
    ok: true,
    have: new Map(value.have ?? []),
    stopped: stopped ? { outcome: stopped.outcome, missing: new Map(stopped.missing) } : null,
    clockAheadMs: value.clockAheadMs ?? 0,
  };
}
