import type { JsonValue } from "../../../base/index.ts";
import { relatedConflicts } from "../../../base/related-conflicts.ts";
import { claimOf } from "../merge/claims.ts";
import { Intent } from "../merge/intents.ts";
import type { EntityWrite } from "../merge/write-change.ts";
import type { Conflict, ConflictVersion } from "./conflict.ts";

/** An operator's resolution of a conflict between concurrent writes in different regions. */
export type Choice =
  /** `current` leaves the data as it is. With `entity`, the choice covers the whole entity. */
  | { readonly keep: "winner" | "current"; readonly entity?: boolean | undefined }
  /** Keeps a losing version, identified by the region and sequence number of its write. */
  | {
      readonly keep: "loser";
      readonly origin: string;
      readonly seq: number;
      readonly entity?: boolean | undefined;
    }
  /** Assigns a new value. Only valid for properties. */
  | { readonly value: JsonValue };

/**
 * Builds the write that resolves a conflict. It causally follows all conflicting versions, so it
 * replaces them in every region.
 * @returns undefined if the choice is not valid for this conflict
 */
export function resolveConflict(conflict: Conflict, choice: Choice): EntityWrite | undefined {
  const { key, field } = conflict;
  if ("value" in choice) {
    return field.startsWith("property:") ? writeField(key, field, choice.value) : undefined;
  }
  const chosen = chosenVersion(conflict, choice);
  return chosen && keepVersion(conflict, chosen);
}

export function chosenVersion(
  { winner, losers }: Conflict,
  choice: Extract<Choice, { readonly keep: string }>,
): ConflictVersion | undefined {
  if (choice.keep !== "loser") return winner;
  return losers.find(({ origin, seq }) => origin === choice.origin && seq === choice.seq);
}

/** The write that keeps one of the versions that the entity holds. */
export function keepVersion(
  { key, field, kind }: Conflict,
  chosen: Pick<ConflictVersion, "value">,
): EntityWrite | undefined {
  if (kind === "value" || kind === "increment") return writeField(key, field, chosen.value);
  const isThere = chosen.value !== undefined;
  if (kind === "update_delete") return { key, existence: isThere, revive: true };
  if (!isThere) return { key, existence: false };
  return { key: `n:${field.slice("end:".length)}`, existence: true, revive: true };
}

/**
 * Extends a resolution to the entity's other fields on which one of the same writes is in conflict, so
 * that values which were assigned together are kept together.
 * @param open - the open conflicts of the written entity
 */
export function withRelatedFields(
  write: EntityWrite,
  conflict: Conflict,
  choice: Choice,
  open: readonly Conflict[],
): EntityWrite {
  if ("value" in choice) return write;
  const region = choice.keep === "loser" ? choice.origin : conflict.winner.origin;
  const related = relatedConflicts(conflict, region, open).flatMap(
    ([{ key, field }, { value }]) => writeField(key, field, value) ?? [],
  );
  const all = [write, ...related];
  const intents = all.flatMap((one) => one.intents ?? []);
  const labels = new Map(all.flatMap((one) => [...(one.labels ?? [])]));
  return {
    ...write,
    shape: all.find(({ shape }) => shape !== undefined)?.shape,
    intents: intents.length === 0 ? undefined : intents,
    labels,
    rankedLabels: labels.size === 0 ? undefined : new Set(labels.keys()),
    properties: new Map(all.flatMap((one) => [...(one.properties ?? [])])),
  };
}

function writeField(
  key: string,
  field: string,
  value: JsonValue | undefined,
): EntityWrite | undefined {
  const claim = claimOf(field);
  // This only acknowledges the conflict: the entity stays as it is, also if it is deleted.
  if (claim !== undefined)
    return { key, existence: true, revive: true, keepsExistence: true, intents: [[claim]] };
  if (field === "merge") return { key, existence: true, intents: [[Intent.merge, value ?? null]] };
  if (field.startsWith("label:"))
    return {
      key,
      existence: true,
      labels: new Map([[field.slice("label:".length), value === true]]),
    };
  if (field === "shape")
    return value === undefined ? undefined : { key, existence: true, shape: value };
  return { key, existence: true, properties: new Map([[field.slice("property:".length), value]]) };
}
