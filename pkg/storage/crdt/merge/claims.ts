/** Finds the writes that have consumed the same entity, label or count concurrently. */

import type { JsonObject } from "../../../base/index.ts";
import type { Entity } from "./entity.ts";
import { CLAIM, isClaim, isPreconditionClaim } from "./intents.ts";
import { byOrigin, isConflicted, type Register, type Version } from "./register.ts";
import { isSameDot } from "./version-vector.ts";

const FIELD = "consumed";
export const PROPERTY_CLAIM = `${CLAIM}:property:`;
export const LABEL_CLAIM = `${CLAIM}:label:`;

export interface Contest {
  /** The `Conflict.field`. */
  readonly field: string;
  readonly versions: readonly Version[];
}

const NONE: readonly Contest[] = [];

/** The name of the intent behind a `Conflict.field`; undefined if that is no claim. */
export function claimOf(field: string): string | undefined {
  return field.startsWith(FIELD) ? CLAIM + field.slice(FIELD.length) : undefined;
}

/** MR-68: the claims that are concurrent with another, or with a write of what they claim. */
export function contestsOf(entity: Entity): readonly Contest[] {
  if (entity.intents === undefined) return NONE;
  let contests = NONE;
  for (const [name, register] of entity.intents) {
    if (!isClaim(name)) continue;
    // A deletion ends the conflicts of the entity's fields.
    if (name !== CLAIM && entity.existence.versions.every(({ value }) => value !== true)) continue;
    const versions = contestants(entity, name, register);
    if (versions.length > 1)
      contests = [...contests, { field: FIELD + name.slice(CLAIM.length), versions }];
  }
  return contests;
}

function contestants(entity: Entity, name: string, register: Register): readonly Version[] {
  // Any write without a precondition could have followed this one on a single node.
  if (isPreconditionClaim(name)) return register.versions.filter(({ guarded }) => guarded);
  if (isConflicted(register)) return register.versions;
  const claim = register.versions.find(({ guarded }) => guarded);
  if (claim === undefined) return [];
  const competing = competingWith(entity, name, claim).filter(
    ({ origin }) => origin !== claim.origin,
  );
  return byOrigin([claim, ...competing.map((one) => ({ ...one, value: undefined }))]);
}

function competingWith(entity: Entity, name: string, claim: Version): readonly Version[] {
  if (name.startsWith(PROPERTY_CLAIM)) {
    // An increment replaces no version, so its claim records the assignments that it saw.
    const seen = (claim.value as JsonObject | null)?.seen as JsonObject | undefined;
    const versions = entity.properties.get(name.slice(PROPERTY_CLAIM.length))?.versions ?? [];
    return versions.filter(({ origin, seq }) => !(seq <= Number(seen?.[origin])));
  }
  const written =
    name === CLAIM ? entity.existence : entity.labels.get(name.slice(LABEL_CLAIM.length));
  const own = written?.versions.find((one) => isSameDot(one, claim));
  // A write with the opposite result is an ordinary conflict.
  return (own && written?.versions.filter(({ value }) => !value === !own.value)) ?? [];
}
