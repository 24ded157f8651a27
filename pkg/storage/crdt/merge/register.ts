import type { JsonValue, RegionId } from "../../../base/index.ts";
import { canonicalText } from "../../canonical.ts";
import { wholeNumberOf } from "../../graph/write-intent.ts";
import type { ClockReading } from "./hlc.ts";
import type { RegionRules } from "./rules.ts";
import type { Dot, VersionVector } from "./version-vector.ts";

/** The value that one write assigned to a register. An undefined `value` is a tombstone. */
export interface Version extends Dot, ClockReading {
  readonly value: JsonValue | undefined;
  /**
   * For a field that is incremented as a counter: each region's sum of increments that `value`
   * already includes, so that it is not added again.
   */
  readonly contains?: readonly CounterRun[] | undefined;
  /**
   * For a property: the value was computed from an earlier version of the entity. For a label: see
   * `EntityChange.rankedLabels`.
   */
  readonly guarded?: true | undefined;
}

/**
 * One region's component of a PN-counter, called a run: the sum of that region's increments from
 * sequence number `since` through `seq`. A run with a higher `seq` replaces the region's earlier
 * one.
 */
export interface CounterRun extends Dot, ClockReading {
  readonly since: number;
  readonly total: number;
  /** The value that the latest increment produced in its region. Absent below format level 8. */
  readonly result?: JsonValue | undefined;
  /** With `result`: the sequence number of the latest increment of an absent property, or 0. */
  readonly createdAt?: number | undefined;
}

/**
 * A multi-value register for a property, a label, an edge's endpoints or an entity's existence. It
 * holds the versions that no other version causally follows, at most one per region. They are
 * sorted by region, so that equal sets encode identically.
 */
export interface Register {
  readonly versions: readonly Version[];
  readonly runs?: readonly CounterRun[] | undefined;
}

export const EMPTY_REGISTER: Register = { versions: [] };

/** Adds a version and drops those that its writer had observed. */
export function addVersion(
  register: Register,
  version: Version,
  seen: VersionVector,
  rules: RegionRules,
): Register {
  if (register.versions.length === 0 && register.runs === undefined) return { versions: [version] };
  const kept = register.versions.filter((other) => !rules.knew(seen, version, other));
  if (register.runs === undefined)
    return { versions: kept.length === 0 ? [version] : byOrigin([...kept, version]) };
  const known = register.runs.filter((run) => rules.knew(seen, version, run));
  return { ...register, versions: byOrigin([...kept, containing(version, known)]) };
}

/**
 * Marks the version as including the runs that its writer had observed. A remote version may omit
 * some, because its region may have collected a run that still exists here.
 */
function containing(version: Version, runs: readonly CounterRun[]): Version {
  if (runs.length === 0) return version;
  const named = (version.contains ?? []).filter(
    ({ origin }) => !runs.some((run) => run.origin === origin),
  );
  return { ...version, contains: byOrigin([...named, ...runs]) };
}

/** Returns the register without the versions and increment totals that `writer` had observed. */
export function dropObserved(
  register: Register,
  writer: Dot,
  seen: VersionVector,
  rules: RegionRules,
): Register {
  const versions = register.versions.filter((other) => !rules.knew(seen, writer, other));
  const runs = register.runs?.filter((run) => !rules.knew(seen, writer, run)) ?? [];
  return runs.length === 0 ? { versions } : { versions, runs };
}

export function setRun(register: Register, run: CounterRun): Register {
  const others = (register.runs ?? []).filter(({ origin }) => origin !== run.origin);
  return { ...register, runs: byOrigin([...others, run]) };
}

/** Whether the version's value already includes all increments summed in `run`. */
export function isContained(run: CounterRun, version: Version): boolean {
  const known = version.contains?.find(({ origin }) => origin === run.origin);
  return known !== undefined && known.since === run.since && known.seq >= run.seq;
}

const NO_RUNS: readonly CounterRun[] = [];

/** Per region, the increments that the version's value does not include. */
export function missingRuns(
  register: Register,
  version: Version | undefined,
): readonly CounterRun[] {
  if (register.runs === undefined) return NO_RUNS;
  const missing = register.runs.map((run) => {
    const known = version?.contains?.find(({ origin }) => origin === run.origin);
    const contained = known !== undefined && known.since === run.since;
    if (!contained) return run;
    return known.seq >= run.seq ? undefined : { ...run, total: run.total - known.total };
  });
  return missing.filter((run) => run !== undefined);
}

/**
 * Returns the value that readers see if this version wins: its value (0 if absent) plus any
 * increments not yet included. It is a float if the value or an increment is.
 */
export function effectiveValue(
  register: Register,
  version: Version | undefined,
): JsonValue | undefined {
  const value = version?.value;
  const missing = missingRuns(register, version);
  if (missing.length === 0) return value;
  const base = baseOf(version, missing);
  if (base === undefined) return value;
  const sum = missing.reduce((sum, { total }) => sum + total, base);
  const isFloat =
    typeof value === "object" || missing.some(({ result }) => typeof result === "object");
  return isFloat && Number.isSafeInteger(sum) ? { $float: sum } : sum;
}

/**
 * Returns the number to which a version's missing increments are added, or undefined if they are lost:
 * the version is not a number, or has removed the value that they incremented.
 */
export function baseOf(
  version: Version | undefined,
  missing: readonly CounterRun[],
): number | undefined {
  if (version === undefined) return 0;
  const { value, contains } = version;
  if (typeof value === "number") return value;
  if (value !== undefined)
    return missing.some(({ result }) => result !== undefined) ? wholeNumberOf(value) : undefined;
  const isCreated = missing.some(
    ({ origin, createdAt = Infinity }) =>
      createdAt > (contains?.find((run) => run.origin === origin)?.seq ?? 0),
  );
  return isCreated ? 0 : undefined;
}

/** Whether the register's concurrent versions differ in value once increments are added. */
export function disagrees(register: Register): boolean {
  const { versions } = register;
  if (versions.length < 2) return false;
  const text = effectiveValueKey(register, versions[0] as Version);
  return versions.some((version, at) => at > 0 && effectiveValueKey(register, version) !== text);
}

/**
 * Whether a property's concurrent versions conflict. Two read-modify-writes do even if their results
 * are equal, because neither has seen the other.
 */
export function isConflicted(register: Register): boolean {
  if (register.versions.length < 2) return false;
  return disagrees(register) || register.versions.filter(({ guarded }) => guarded).length > 1;
}

/** Returns a canonical encoding of the result of `effectiveValue`, for equality tests. */
export function effectiveValueKey(register: Register, version: Version): string {
  const value = effectiveValue(register, version);
  return value === undefined ? "" : canonicalText(value);
}

export function byOrigin<T extends { readonly origin: RegionId }>(items: T[]): T[] {
  return items.sort((a, b) => (a.origin < b.origin ? -1 : 1));
}
