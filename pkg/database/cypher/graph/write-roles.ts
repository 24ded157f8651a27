import type { ValueMap } from "../../../storage/values/index.ts";
import type { EdgeEntry, MergeOrigin, NodeEntry } from "./entries.ts";

/**
 * How an assigned value relates to the entity, which decides how regions merge it.
 * - `increment`: the old value plus a delta
 * - `initial`: assigned by ON CREATE only
 * - `independent`: known before the MERGE that bound the entity
 * - `computed`: may depend on anything
 */
export type WriteRole = "increment" | "initial" | "independent" | "computed";

/** The written properties that have only been incremented, apart from an initial value. */
export function incrementedAfter(
  entry: NodeEntry | EdgeEntry,
  patch: ValueMap,
  role: WriteRole,
): ReadonlySet<string> | undefined {
  const { incremented, base, origin } = entry;
  if (role !== "increment" || (base ?? origin) === undefined)
    return incremented && new Set([...incremented].filter((key) => !patch.has(key)));
  const added = [...patch.keys()].filter(
    (key) => !origin?.pattern.has(key) && (!entry.patch.has(key) || origin?.initial.has(key)),
  );
  return new Set([...(incremented ?? []), ...added]);
}

export function originAfter(origin: MergeOrigin, patch: ValueMap, role: WriteRole): MergeOrigin {
  const initial = new Map(origin.initial);
  const computed = new Set(origin.computed);
  for (const [key, value] of patch) {
    if (role === "initial") initial.set(key, value);
    else if (role !== "increment") initial.delete(key);
    if (role === "increment" || role === "computed") computed.add(key);
    else computed.delete(key);
  }
  return { ...origin, initial, computed };
}
