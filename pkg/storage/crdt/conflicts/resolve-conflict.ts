import type { JsonValue } from "../../../base/index.js";
import type { EntityWrite } from "../merge/write-change.js";
import type { Conflict } from "./conflict.js";

/** An operator's resolution of a conflict between concurrent writes in different regions. */
export type Choice =
  | { readonly keep: "winner" }
  /** Keeps a losing version, identified by the region and sequence number of its write. */
  | { readonly keep: "loser"; readonly origin: string; readonly seq: number }
  /** Assigns a new value. Only valid for properties. */
  | { readonly value: JsonValue };

/**
 * Builds the write that resolves a conflict. It causally follows all conflicting versions, so it
 * replaces them in every region.
 * @returns undefined if the choice is not valid for this conflict
 */
export function resolveConflict(conflict: Conflict, choice: Choice): EntityWrite | undefined {
  const { key, field, kind, winner, losers } = conflict;
  if ("value" in choice) {
    return field.startsWith("property:") ? writeField(key, field, choice.value) : undefined;
  }
  const chosen =
    choice.keep === "winner"
      ? winner
      : losers.find(({ origin, seq }) => origin === choice.origin && seq === choice.seq);
  if (chosen === undefined) return undefined;
  if (kind === "value" || kind === "increment") return writeField(key, field, chosen.value);
  const isThere = chosen.value !== undefined;
  if (kind === "update_delete") return { key, existence: isThere, revive: true };
  if (!isThere) return { key, existence: false };
  return { key: `n:${field.slice("end:".length)}`, existence: true, revive: true };
}

function writeField(
  key: string,
  field: string,
  value: JsonValue | undefined,
): EntityWrite | undefined {
  if (field === "shape")
    return value === undefined ? undefined : { key, existence: true, shape: value };
  return { key, existence: true, properties: new Map([[field.slice("property:".length), value]]) };
}
