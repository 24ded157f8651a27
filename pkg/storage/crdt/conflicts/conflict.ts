import type { JsonValue, RegionId } from "../../../base/index.ts";
import { claimOf, contestsOf } from "../merge/claims.ts";
import { type Entity, existenceOf, isDetached, isUserKey } from "../merge/entity.ts";
import { formatHlc, type HlcTimestamp } from "../merge/hlc.ts";
import {
  Intent,
  isPreconditionClaim,
  isUndirected,
  withImpliedRemovals,
} from "../merge/intents.ts";
import {
  baseOf,
  type CounterRun,
  disagrees,
  effectiveValue,
  effectiveValueKey,
  isConflicted,
  missingRuns,
  type Register,
  type Version,
} from "../merge/register.ts";
import { type Dot, isSameDot } from "../merge/version-vector.ts";
import type { ConflictResolver } from "./conflict-resolver.ts";

export interface ConflictVersion {
  readonly origin: RegionId;
  readonly seq: number;
  /** The HLC timestamp, as `formatHlc` prints it. */
  readonly clock: string;
  /**
   * The value written; absent for a removal. For an update that conflicts with a delete, this is
   * the whole entity.
   */
  readonly value?: JsonValue | undefined;
}

/**
 * Concurrent writes of several regions that disagree on one field, or together violate a
 * constraint. The same writes produce the same conflict in every region, in any delivery order.
 */
export interface Conflict {
  /**
   * Derived from the entity key, the field, and the region and sequence number of each write, so it
   * is the same in all regions.
   */
  readonly id: string;
  /** The key of the `Entity` in conflict. */
  readonly key: string;
  /**
   * The subject of the conflict: `property:NAME`, `shape` (an edge's endpoints and type, or a
   * schema definition), `life` (update against delete), `end:NODE` (deleted endpoint),
   * `label:NAME`, `merge` (ON CREATE ran in several regions), `consumed` or `consumed:FIELD`
   * (a write depended on what another region also removed or changed) or `constraint:NAME`.
   */
  readonly field: string;
  readonly kind:
    | "value"
    | "update_delete"
    | "edge_end"
    | "increment"
    | "unique_violation"
    | "not_null_violation"
    | "type_violation";
  readonly winner: ConflictVersion;
  readonly losers: readonly ConflictVersion[];
  /** A later write has replaced these versions, and under `manual` has left the conflict open. */
  readonly superseded?: true | undefined;
}

/** A resolved conflict: a later write observed all the conflicting versions and replaced them. */
export interface ClosedConflict extends Conflict {
  /** How the conflict ended: `overwritten` by an ordinary write, or `resolved` explicitly. */
  readonly how: "overwritten" | "resolved";
  /** The id of the related conflict whose resolution also ended this one. */
  readonly resolvedWith?: string | undefined;
}

/**
 * Returns the conflicts between concurrent versions of the entity's fields. An entity deleted
 * without a concurrent update has no others than `consumed`, because
 * a delete resolves all conflicts that its writer had
 * observed. Nor has a user, whose versions merge by a fixed rule and must stay secret.
 */
export function conflictsOf(
  entity: Entity,
  conflictResolver: ConflictResolver,
): readonly Conflict[] {
  if (isUserKey(entity.key)) return [];
  const found: Conflict[] = [];
  const existence = existenceConflict(entity, conflictResolver);
  if (existence !== undefined) found.push(existence);
  found.push(...consumptionConflicts(entity, conflictResolver));
  if (existence === undefined && !conflictResolver.isAlive(entity)) return found;
  const shape = valueConflict(entity.key, "shape", entity.shape, conflictResolver);
  if (shape !== undefined && !isUndirected(entity)) found.push(shape);
  const { labels, properties, intents } = withImpliedRemovals(entity);
  const merged = intents?.get(Intent.merge);
  const merge = merged && valueConflict(entity.key, "merge", merged, conflictResolver);
  if (merge !== undefined) found.push(merge);
  for (const [label, register] of labels) {
    if (isLabelConflicted(register))
      found.push(labelConflict(entity.key, `label:${label}`, register, conflictResolver));
  }
  for (const [name, register] of properties) {
    const field = `property:${name}`;
    const value = valueConflict(entity.key, field, register, conflictResolver);
    if (value !== undefined) found.push(value);
    const increment = incrementConflict(entity.key, field, register, conflictResolver);
    if (increment !== undefined) found.push(increment);
  }
  return found.length < 2 ? found : found.filter((one) => !isImplied(one, found));
}

/** MR-77: preconditions are listed only if no field shows that the same writes conflict. */
function isImplied(conflict: Conflict, all: readonly Conflict[]): boolean {
  const isOfPreconditions = ({ field }: Conflict): boolean => isPreconditionClaim(claimOf(field));
  const sidesOf = ({ winner, losers }: Conflict) => [winner, ...losers];
  const hasSameWrites = (other: Conflict): boolean =>
    sidesOf(conflict).every((side) => sidesOf(other).some((one) => isSameDot(one, side)));
  return (
    isOfPreconditions(conflict) && all.some((one) => !isOfPreconditions(one) && hasSameWrites(one))
  );
}

/** Both sides have taken effect, so the strategy decides only which is shown first. */
export function consumptionConflicts(
  entity: Entity,
  resolver: ConflictResolver,
): readonly Conflict[] {
  const { key } = entity;
  return contestsOf(entity).map(({ field, versions }) => {
    const [winner, ...losers] = resolver
      .ranked({ versions })
      .map((one) => toConflictVersion(one, Object(one.value).result ?? one.value));
    const id = idOf(key, field, versions);
    return { id, key, field, kind: "value", winner: winner as ConflictVersion, losers };
  });
}

/** The register behind `Conflict.field`, for the kinds `value` and `increment`. */
export function registerOf(entity: Entity, field: string): Register | undefined {
  const claim = claimOf(field);
  if (claim !== undefined) return entity.intents?.get(claim);
  if (field === "shape") return entity.shape;
  if (field === "merge") return entity.intents?.get(Intent.merge);
  if (field.startsWith("label:")) return entity.labels.get(field.slice("label:".length));
  return field.startsWith("property:")
    ? entity.properties.get(field.slice("property:".length))
    : undefined;
}

/**
 * Whether `conflictsOf` would find a conflict, without the cost of building the list. Also true for an
 * undirected edge whose direction depends on the strategy.
 */
export function hasConflicts(entity: Entity, conflictResolver: ConflictResolver): boolean {
  if (isUserKey(entity.key)) return false;
  if (disagrees(existenceOf(entity)) || contestsOf(entity).length > 0) return true;
  if (!conflictResolver.isAlive(entity)) return false;
  if (disagrees(entity.shape)) return true;
  const { labels, properties, intents } = withImpliedRemovals(entity);
  const merged = intents?.get(Intent.merge);
  if (merged !== undefined && isConflicted(merged)) return true;
  for (const register of labels.values()) if (isLabelConflicted(register)) return true;
  for (const register of properties.values()) {
    if (isConflicted(register) || lostIncrements(register, conflictResolver).length > 0)
      return true;
  }
  return false;
}

/**
 * The conflict between a live edge and a concurrent delete of one of its endpoints. The delete
 * wins: the edge is hidden until the node exists again.
 */
export function endpointConflict(
  edge: Entity,
  end: Entity,
  conflictResolver: ConflictResolver,
): Conflict | undefined {
  const deleted = conflictResolver.winner(end.existence);
  if (!conflictResolver.isAlive(edge) || isDetached(edge) || deleted?.value !== false)
    return undefined;
  const existence = conflictResolver.winner(existenceOf(edge)) as Version;
  const value = conflictResolver.image(edge) as unknown as JsonValue;
  const field = `end:${end.key.slice(2)}`;
  return {
    id: idOf(edge.key, field, [deleted, existence]),
    key: edge.key,
    field,
    kind: "edge_end",
    winner: toConflictVersion(deleted, undefined),
    losers: [toConflictVersion(existence, value)],
  };
}

function existenceConflict(
  entity: Entity,
  conflictResolver: ConflictResolver,
): Conflict | undefined {
  const existence = existenceOf(entity);
  if (!disagrees(existence)) return undefined;
  const [winner, ...others] = conflictResolver.ranked(existence) as readonly [
    Version,
    ...Version[],
  ];
  const image = conflictResolver.image(entity) as unknown as JsonValue;
  const show = (version: Version) =>
    toConflictVersion(version, version.value === true ? image : undefined);
  return {
    id: idOf(entity.key, "life", existence.versions),
    key: entity.key,
    field: "life",
    kind: "update_delete",
    winner: show(winner),
    losers: others.filter(({ value }) => value !== winner.value).map(show),
  };
}

/** Labels that were written below format level 8 have no guarded versions, and never conflict. */
function isLabelConflicted(register: Register): boolean {
  return disagrees(register) && register.versions.some(({ guarded }) => guarded);
}

function labelConflict(
  key: string,
  field: string,
  register: Register,
  conflictResolver: ConflictResolver,
): Conflict {
  const winner = conflictResolver.labelWinner(register) as Version;
  const losers = conflictResolver.ranked(register).filter(({ value }) => value !== winner.value);
  return {
    id: idOf(key, field, register.versions),
    key,
    field,
    kind: "value",
    winner: toConflictVersion(winner, winner.value),
    losers: losers.map((version) => toConflictVersion(version, version.value)),
  };
}

function valueConflict(
  key: string,
  field: string,
  register: Register,
  conflictResolver: ConflictResolver,
): Conflict | undefined {
  if (!isConflicted(register)) return undefined;
  const [winner, ...others] = conflictResolver.ranked(register) as readonly [Version, ...Version[]];
  const shown = effectiveValueKey(register, winner);
  const guarded = register.versions.filter((version) => version.guarded);
  const isLost = (version: Version): boolean => guarded.length > 1 && guarded.includes(version);
  return {
    id: idOf(key, field, register.versions),
    key,
    field,
    kind: "value",
    winner: toConflictVersion(winner, effectiveValue(register, winner)),
    losers: others
      .filter((version) => isLost(version) || effectiveValueKey(register, version) !== shown)
      .map((version) => toConflictVersion(version, effectiveValue(register, version))),
  };
}

/**
 * Returns the conflict, if any, between increments of a property and a concurrent assignment of a
 * non-numeric value, or its removal.
 */
function incrementConflict(
  key: string,
  field: string,
  register: Register,
  conflictResolver: ConflictResolver,
): Conflict | undefined {
  const missing = lostIncrements(register, conflictResolver);
  if (missing.length === 0) return undefined;
  const winner = conflictResolver.winner(register) as Version;
  const dots = missing.map(({ origin, seq }) => `${origin}:${seq}`);
  return {
    id: `${idOf(key, field, [winner])}+${dots.join(",")}`,
    key,
    field,
    kind: "increment",
    winner: toConflictVersion(winner, winner.value),
    losers: missing.map((run) => toConflictVersion(run, run.result ?? run.total)),
  };
}

export function lostIncrements(
  register: Register,
  conflictResolver: ConflictResolver,
): readonly CounterRun[] {
  const winner = register.runs && conflictResolver.winner(register);
  if (winner === undefined || typeof winner.value === "number") return [];
  const missing = missingRuns(register, winner);
  return baseOf(winner, missing) === undefined ? missing : [];
}

export function toConflictVersion(
  version: Dot & HlcTimestamp,
  value: JsonValue | undefined,
): ConflictVersion {
  const { origin, seq } = version;
  const clock = formatHlc(version);
  return value === undefined ? { origin, seq, clock } : { origin, seq, clock, value };
}

function idOf(key: string, field: string, versions: readonly Version[]): string {
  return `${key}/${field}/${versions.map(({ origin, seq }) => `${origin}:${seq}`).join(",")}`;
}
