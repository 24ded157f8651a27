/** Expiring flags that a listener keeps about its clients. They are replicated, so every node has them. */

export const CLIENT_FLAGS_LEVEL = 10;
/** This limit decides the result of a log entry, so it never changes. */
const FLAGS_MAX = 1_000;

/** Oldest first. */
export type ClientFlags = readonly (readonly [name: string, expiresAtMs: number])[];
/** A lifetime of 0 clears the flag. */
export type FlagChanges = readonly (readonly [name: string, lifetimeMs: number])[];

export function isFlagChanges(value: unknown): value is FlagChanges {
  return (
    Array.isArray(value) &&
    value.every(
      (one) => Array.isArray(one) && typeof one[0] === "string" && Number.isSafeInteger(one[1]),
    )
  );
}

export function changeFlags(flags: ClientFlags, changes: FlagChanges, nowMs: number): ClientFlags {
  const byName = new Map(flags);
  for (const [name, lifetimeMs] of changes) {
    byName.delete(name);
    byName.set(name, nowMs + lifetimeMs);
  }
  return [...byName].filter(([, expiresAtMs]) => expiresAtMs > nowMs).slice(-FLAGS_MAX);
}
