import { isContained, type Register } from "./register.js";
import type { RegionRules } from "./rules.js";
import type { Thing } from "./thing.js";
import { meet, type VersionVector } from "./version-vector.js";

/** The criteria for tombstone GC. */
export interface Retention {
  /** The causally stable changes: no concurrent write can still arrive. */
  readonly stable: VersionVector;
  /** Only tombstones with an HLC timestamp before this time are collected. */
  readonly beforeMs: number;
  readonly rules: RegionRules;
}

/**
 * The pointwise minimum of the version vectors that all regions last reported. An unreachable
 * region keeps it from advancing; only regions in `lost` are ignored.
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
 * Removes the collectable tombstones of an entity. Returns undefined if the whole entity can go.
 * @param isReferenced - whether an edge still references the entity
 */
export function withoutForgotten(
  thing: Thing,
  retention: Retention,
  isHeld: () => boolean,
): Thing | undefined {
  if (isOver(thing.life, false, retention) && !isHeld()) return undefined;
  const labels = keep(thing.labels, false, retention);
  const properties = keep(thing.properties, undefined, retention);
  if (labels.size === thing.labels.size && properties.size === thing.properties.size) return thing;
  return { ...thing, labels, properties };
}

function keep(
  registers: ReadonlyMap<string, Register>,
  nothing: false | undefined,
  retention: Retention,
): ReadonlyMap<string, Register> {
  return new Map([...registers].filter(([, register]) => !isOver(register, nothing, retention)));
}

/**
 * Whether all versions are tombstones that are causally stable and old enough.
 * @param tombstone - the value that denotes a tombstone in this register
 */
function isOver(
  { versions, runs }: Register,
  nothing: false | undefined,
  { stable, beforeMs, rules }: Retention,
): boolean {
  if (versions.length === 0) return false;
  return versions.every(
    (version) =>
      version.value === nothing &&
      version.ms < beforeMs &&
      rules.mayForget(stable, version) &&
      (runs ?? []).every((run) => isContained(run, version)),
  );
}
