import { contestsOf } from "./claims.ts";
import { type Entity, isDetached } from "./entity.ts";
import { CLAIM, isResolved, isRetention } from "./intents.ts";
import { isConflicted, isContained, type Register } from "./register.ts";
import type { RegionRules } from "./rules.ts";
import { meet, type VersionVector } from "./version-vector.ts";

export interface GcCriteria {
  /**
   * The version vector of the causally stable changes: every region has applied them, so no write
   * concurrent with them can still arrive.
   */
  readonly stable: VersionVector;
  /** Only tombstones whose hybrid logical clock timestamp is before this time are collected. */
  readonly beforeMs: number;
  readonly rules: RegionRules;
  /** Keeps removals that conflict with each other. Format levels below 8 collect them. */
  readonly keepsConflicts: boolean;
}

/**
 * Returns the pointwise minimum of this region's version vector and those that the other regions
 * last reported. An unreachable region keeps the minimum from advancing, unless the caller excludes
 * it by listing it in `lost`.
 */
export function stableVector(
  own: VersionVector,
  known: ReadonlyMap<string, VersionVector>,
  lost: ReadonlySet<string>,
): VersionVector {
  const others = [...known].filter(([region]) => !lost.has(region)).map(([, vector]) => vector);
  return meet([own, ...others]);
}

/**
 * Returns the entity without its collectable tombstones, or undefined if the whole entity can be
 * removed.
 * @param isReferenced - whether an edge still references the entity
 */
export function withoutStableTombstones(
  entity: Entity,
  retention: GcCriteria,
  isReferenced: () => boolean,
): Entity | undefined {
  if (contestsOf(entity).length > 0) return entity;
  if (isStablyDeleted(entity, retention) && !isDetached(entity) && !isReferenced())
    return undefined;
  const labels = retain(entity.labels, false, retention);
  const properties = retain(entity.properties, undefined, retention);
  const intents = withoutStableResolutions(entity.intents, retention);
  const isSame = labels.size === entity.labels.size && properties.size === entity.properties.size;
  return isSame && intents === entity.intents ? entity : { ...entity, labels, properties, intents };
}

function withoutStableResolutions(
  intents: Entity["intents"],
  retention: GcCriteria,
): Entity["intents"] {
  const kept = [...(intents ?? [])].filter(
    ([name, register]) => !isRetention(name) || !isStablyResolved(register, retention),
  );
  if (kept.length === (intents?.size ?? 0)) return intents;
  return kept.length === 0 ? undefined : new Map(kept);
}

/** No write that retains the conflict can arrive any more, so the resolution has nothing to win over. */
function isStablyResolved(register: Register, { stable, rules }: GcCriteria): boolean {
  return isResolved(register) && register.versions.every((one) => rules.mayForget(stable, one));
}

/** Whether every version of the entity's existence deletes or detaches it, and can be collected. */
export function isStablyDeleted(entity: Entity, retention: GcCriteria): boolean {
  const { stable, beforeMs, rules } = retention;
  const { versions } = entity.existence;
  // The resolution of a conflict between claims writes no version of the existence.
  const claims = entity.intents?.get(CLAIM)?.versions ?? [];
  return (
    versions.length > 0 &&
    claims.every((one) => rules.mayForget(stable, one)) &&
    contestsOf(entity).length === 0 &&
    [...(entity.intents ?? [])].every(
      ([name, register]) => !isRetention(name) || isStablyResolved(register, retention),
    ) &&
    versions.every((one) => one.value !== true && one.ms < beforeMs && rules.mayForget(stable, one))
  );
}

function retain(
  registers: ReadonlyMap<string, Register>,
  tombstone: false | undefined,
  retention: GcCriteria,
): ReadonlyMap<string, Register> {
  return new Map(
    [...registers].filter(([, register]) => !isCollectable(register, tombstone, retention)),
  );
}

/**
 * Whether every version of a field is a tombstone that is causally stable and old enough.
 * @param tombstone - the value that denotes a deletion in this field
 */
function isCollectable(
  register: Register,
  tombstone: false | undefined,
  { stable, beforeMs, rules, keepsConflicts }: GcCriteria,
): boolean {
  const { versions, runs } = register;
  if (versions.length === 0) return false;
  if (keepsConflicts && tombstone === undefined && isConflicted(register)) return false;
  return versions.every(
    (version) =>
      version.value === tombstone &&
      version.ms < beforeMs &&
      rules.mayForget(stable, version) &&
      (runs ?? []).every((run) => isContained(run, version)),
  );
}
