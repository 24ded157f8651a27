import type { Awaitable } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { Replicator } from "../replicator.ts";

interface Loser {
  readonly origin: string;
  readonly seq: number;
}

interface ConflictLookup<Conflict> {
  conflict?(id: string): Awaitable<Conflict | undefined>;
  endedConflicts(
    after: string,
    limit: number,
  ): Awaitable<{ readonly conflicts: readonly Conflict[]; readonly next: string | undefined }>;
}

const PAGE = 1_000;

/** @throws ReplicationError `NOT_FOUND` if the conflict is neither open nor recently ended */
export async function lookUpConflict<Conflict extends { readonly id: string }>(
  store: ConflictLookup<Conflict>,
  id: string,
): Promise<Conflict> {
  const open = await store.conflict?.(id);
  if (open !== undefined) return open;
  for (let after: string | undefined = ""; after !== undefined;) {
    const { conflicts, next }: Awaited<ReturnType<typeof store.endedConflicts>> =
      await store.endedConflicts(after, PAGE);
    const ended = conflicts.find((conflict) => conflict.id === id);
    if (ended !== undefined) return ended;
    after = next;
  }
  throw new ReplicationError("NOT_FOUND", `conflict "${id}" is neither open nor recently ended`);
}

export function isUnnamedLoser(choice: object): boolean {
  const { keep, origin, seq, value } = Object(choice);
  return keep === "loser" && [origin, seq, value].every((field) => field === undefined);
}

/**
 * The part of a choice that extends it to the whole entity.
 * @throws ReplicationError `INVALID`
 */
export function scopeOf(choice: object): { readonly entity?: true } {
  const { entity = false, keep } = Object(choice);
  if (entity === false) return {};
  if (entity === true && keep !== undefined) return { entity };
  const problem = entity === true ? "cannot be combined with a value" : "must be true or false";
  throw new ReplicationError("INVALID", `entity ${problem}`, { field: "entity" });
}

/**
 * Completes the choice `{ keep: "loser" }`. An ended conflict is found too, so that a retry under a
 * request id sends the same command.
 * @throws ReplicationError `NOT_FOUND`; `INVALID` if the conflict has several losers
 */
export async function keepSoleLoser(
  replicator: Pick<Replicator, "read">,
  store: ConflictLookup<{ readonly id: string; readonly losers: readonly Loser[] }>,
  id: string,
): Promise<Loser & { readonly keep: "loser" }> {
  const { losers } = await lookUpConflict(store, id).catch(async () => {
    // The caller may have the id from a node that is ahead of this one.
    await replicator.read("LEADER");
    return lookUpConflict(store, id);
  });
  const [only] = losers;
  if (only && losers.length === 1) return { keep: "loser", origin: only.origin, seq: only.seq };
  const names = losers.map(({ origin, seq }) => `${origin}:${seq}`).join(", ");
  throw new ReplicationError(
    "INVALID",
    `conflict "${id}" has ${losers.length} losers (${names}), and was not resolved`,
    {
      field: "origin",
      hint: "name one with origin and seq, or with nornicctl conflicts resolve --loser REGION:NUMBER",
    },
  );
}
